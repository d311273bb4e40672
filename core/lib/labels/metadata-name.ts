/**
 * Normalizes external attribute names, such as `http.method`, to valid label and metadata names.
 */

/**
 * Returns a name of letters, digits and underscores that does not start with a digit. As in Loki 3,
 * each run of non-alphanumeric characters becomes one underscore, but a reserved name such as
 * `__x__` keeps its outer underscores.
 */
export function metadataName(name: string): string {
  if (VALID_NAME.test(name) && !name.includes("__")) return name;
  const reserved = /^__(\w+)__$/.exec(name)?.[1];
  if (reserved !== undefined) return `__${collapseSeparators(reserved)}__`;
  const clean = collapseSeparators(name);
  // The name has no ASCII letter or digit. If it consists only of underscores, it is kept.
  if (clean === "_") return /^_+$/.test(name) ? name : encodeCodePoints(name);
  return /^[0-9]/.test(clean) ? `key_${clean}` : clean || "_";
}

/** Whether some other name could normalize to this one. Every rewritten name has an underscore. */
export function mayBeRewritten(name: string): boolean {
  return name.includes("_");
}

const VALID_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

function collapseSeparators(name: string): string {
  return name.replace(/[^a-zA-Z0-9]+/g, "_");
}

/**
 * Encodes a name without Latin letters or digits as its code points, so that different names stay
 * distinct: `서울` becomes `U_c11c_c6b8`. Loki would reject the whole push instead.
 */
function encodeCodePoints(name: string): string {
  return ["U", ...Array.from(name, (char) => char.codePointAt(0)!.toString(16))].join("_");
}
