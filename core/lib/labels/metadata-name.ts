/** Names that come from elsewhere, such as `http.method`, as names of labels and of metadata. */
import { isDigit, isLetter } from "../bytes/ascii.ts";

/**
 * Letters, digits and underscores, of which the first is no digit. As in Loki 3, whatever lies between two
 * letters becomes one underscore; only `__x__` keeps its own.
 */
export function metadataName(name: string): string {
  if (PLAIN.test(name) && !name.includes("__")) return name;
  const reserved = /^__(\w+)__$/.exec(name)?.[1];
  if (reserved !== undefined) return `__${joined(reserved)}__`;
  const clean = joined(name);
  if (clean === "_") return /^_+$/.test(name) ? name : spelled(name);
  return /^[0-9]/.test(clean) ? `key_${clean}` : clean || "_";
}

/**
 * Whether a stored symbol, read as a name, is one of `names`. Older versions of Loki stored names
 * as they were sent. A chunk has up to 100,000 symbols, so most are ruled out by their first character.
 */
export function storedNameTest(names: ReadonlySet<string>): (symbol: string) => boolean {
  const rewritten = [...names].filter(mayBeRewritten);
  const initials = new Set(rewritten.map((name) => name.charCodeAt(0)));
  const hasKeyPrefix = rewritten.some((name) => name.startsWith("key_"));
  return (symbol) => {
    const first = symbol.charCodeAt(0);
    const isCandidate = isDigit(first) ? hasKeyPrefix : !isLetter(first) || initials.has(first);
    return names.has(isCandidate && rewritten.length > 0 ? metadataName(symbol) : symbol);
  };
}

/** Whether `metadataName` can return this name for a different one. */
export function mayBeRewritten(name: string): boolean {
  return name.includes("_");
}

const PLAIN = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

function joined(name: string): string {
  return name.replace(/[^a-zA-Z0-9]+/g, "_");
}

/**
 * A name without a Latin letter or digit, which Loki refuses with the whole push: the numbers of its characters
 * in Unicode, so that two of them stay two. `서울` is `U_c11c_c6b8`.
 */
function spelled(name: string): string {
  return ["U", ...Array.from(name, (char) => char.codePointAt(0)!.toString(16))].join("_");
}
