/**
 * Tells the fields of a line from text that only has an equals sign, such as `timed out (idle=0,
 * waiting=3)`. The logfmt parser reads that as `_idle` with the value `0,` and `waiting` with `3)`.
 */

const STARTS_AS_LOGFMT = /^[\w.@-]+=(?:"|\S*[^\s,;](?:\s|$))/;
const BRACKETS = ["()", "[]", "{}"];

/** A quick test that needs no line. `name` is the label's name, which has `_` for punctuation. */
export function mayBeProse(name: string, value: string): boolean {
  return name.startsWith("_") || endsInPunctuation(value);
}

export function isProsePair(name: string, value: string, line: string): boolean {
  if (!mayBeProse(name, value) || /^\s*\{\s*"/.test(line)) return false;
  // `/a?b=c` gives `_a_b`, but `--quota=5%`, `@t=1` and `5xx=2` have real keys.
  const key = name.replace(/^_(?=\d)|_extracted$/g, "").replaceAll("_", "[-._@\\P{ASCII}]");
  if (/^_\w*$/.test(name) && !new RegExp(`${key}=`, "u").test(line)) return true;
  return endsInPunctuation(value) && line.includes(`=${value}`) && !STARTS_AS_LOGFMT.test(line);
}

function endsInPunctuation(value: string): boolean {
  const last = value.at(/[.:]/.test(value.at(-1) ?? "") ? -2 : -1);
  if (last === "," || last === ";") return true;
  const pair = BRACKETS.find((brackets) => brackets[1] === last);
  return pair !== undefined && value.split(pair[1]!).length > value.split(pair[0]!).length;
}
