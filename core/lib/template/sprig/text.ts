/** Sprig's functions over text that Loki's templates lack. */
import { GoError } from "../../go/go-error.ts";
import { toLower, toTitle, toUpper } from "../../go/letter-case.ts";
import { quote } from "../../go/quote.ts";
import { byteSize, sliceBytes } from "../byte-text.ts";
import { define, defineVariadic, type FunctionTable } from "../functions.ts";
import { checkSize } from "../limits.ts";
import { Int, isArray, printValue, type Value } from "../values.ts";

export const SPRIG_TEXT: FunctionTable = {
  abbrev: define(["int", "string"], ([{ value }, s]) => abbreviated(s, Number(value))),
  abbrevboth: define(["int", "int", "string"], ([left, right, s]) =>
    abbreviatedBoth(s, Number(left.value), Number(right.value)),
  ),
  untitle: define(["string"], ([s]) => s.replace(/(^|\s)(\S)/g, (_, a, b) => a + toLower(b))),
  swapcase: define(["string"], ([s]) =>
    Array.from(s, (char) => (toUpper(char) === char ? toLower(char) : toUpper(char))).join(""),
  ),
  nospace: define(["string"], ([s]) => s.replace(/\s+/g, "")),
  initials: define(["string"], ([s]) =>
    Array.from(s.matchAll(/(?:^|\s)(\S)/gu), (match) => match[1]).join(""),
  ),
  snakecase: define(["string"], ([s]) => words(s).join("_")),
  kebabcase: define(["string"], ([s]) => words(s).join("-")),
  camelcase: define(["string"], ([s]) => words(s).map(toTitle).join("")),
  wrap: define(["int", "string"], ([{ value }, s]) => wrapped(s, Number(value), "\n")),
  wrapWith: define(["int", "string", "string"], ([{ value }, line, s]) =>
    wrapped(s, Number(value), line),
  ),
  plural: define(["string", "string", "int"], ([one, many, { value }]) =>
    value === 1n ? one : many,
  ),
  quote: defineVariadic([], "any", (_, values) =>
    present(values)
      .map((value) => quote(textOf(value)))
      .join(" "),
  ),
  squote: defineVariadic([], "any", (_, values) =>
    present(values)
      .map((value) => `'${textOf(value)}'`)
      .join(" "),
  ),
  cat: defineVariadic([], "any", (_, values) => present(values).map(textOf).join(" ")),
  toString: define(["any"], ([value]) => textOf(value)),
  toStrings: define(["any"], ([value]) => textsOf(value)),
  join: define(["string", "any"], ([separator, value]) => {
    const texts = textsOf(value);
    checkSize(texts.reduce((size, text) => size + text.length + separator.length, 0));
    return texts.join(separator);
  }),
  splitList: define(["string", "string"], ([separator, s]) => s.split(separator)),
  split: define(["string", "string"], ([separator, s]) => numbered(s.split(separator))),
  splitn: define(["string", "int", "string"], ([separator, count, s]) =>
    numbered(cutAt(s, separator, Number(count.value))),
  ),
  sortAlpha: define(["any"], ([value]) => [...textsOf(value)].sort()),
  atoi: define(["string"], ([s]) => new Int(/^[+-]?\d+$/.test(s) ? BigInt(s) : 0n)),
};

/** What Go prints with %v, and sprig takes for the text of a value. */
export function textOf(value: Value): string {
  return printValue(value);
}

/** A list of texts; of one value a list of it. */
export function textsOf(value: Value): readonly string[] {
  if (value === undefined || value === null) return [];
  return isArray(value) ? present(value).map(textOf) : [textOf(value)];
}

function present(values: readonly Value[]): Value[] {
  return values.filter((value) => value !== undefined && value !== null);
}

function numbered(parts: readonly string[]): Value {
  return Object.fromEntries(parts.map((part, index) => [`_${index}`, part]));
}

function cutAt(text: string, separator: string, count: number): string[] {
  const parts = text.split(separator);
  if (count < 0 || parts.length <= count) return parts;
  if (count === 0) return [];
  return [...parts.slice(0, count - 1), parts.slice(count - 1).join(separator)];
}

/** The least width that has room for three dots and a letter. */
const ABBREVIATED_MIN = 4;

function abbreviated(text: string, width: number): string {
  const size = byteSize(text);
  if (width < ABBREVIATED_MIN || size <= width) return text;
  return `${sliceBytes(text, 0, width - 3)}...`;
}

function abbreviatedBoth(text: string, offset: number, width: number): string {
  const size = byteSize(text);
  const isTooSmall = width < ABBREVIATED_MIN || (offset > 0 && width < 7);
  if (isTooSmall || size <= width) return text;
  const from = Math.min(offset, size);
  const start = size - from < width - 3 ? size - (width - 3) : from;
  if (start <= 4) return `${sliceBytes(text, 0, width - 3)}...`;
  if (width < 7) throw new GoError("stringutils illegal argument: Minimum abbreviation width is 7");
  if (start + width - 3 < size) {
    return `...${abbreviated(sliceBytes(text, start, size), width - 3)}`;
  }
  return `...${sliceBytes(text, size - (width - 3), size)}`;
}

/** `HTTPServer_id-2` → http, server, id, 2. */
function words(text: string): string[] {
  return text
    .replace(/([\p{Lu}]+)([\p{Lu}][\p{Ll}])/gu, "$1 $2")
    .replace(/([\p{Ll}\d])([\p{Lu}])/gu, "$1 $2")
    .split(/[\s_.-]+/)
    .filter((word) => word !== "")
    .map(toLower);
}

function wrapped(text: string, width: number, lineEnd: string): string {
  const size = Math.max(1, width);
  let out = "";
  let rest = text;
  while (rest.length > size) {
    if (rest.startsWith(" ")) {
      rest = rest.slice(1);
      continue;
    }
    const before = rest.lastIndexOf(" ", size);
    const cut = before >= 0 ? before : rest.indexOf(" ", size);
    if (cut < 0) break;
    out += rest.slice(0, cut) + lineEnd;
    rest = rest.slice(cut + 1);
    checkSize(out.length);
  }
  return out + rest;
}
