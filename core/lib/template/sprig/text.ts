/**
 * The string functions of Sprig (Go's template function library) that Promtail offers in addition
 * to Loki's.
 */

import { rawBytes, rawText } from "../../bytes/raw-text.ts";
import { GoError } from "../../go/go-error.ts";
import { toLower, toTitle, toUpper } from "../../go/letter-case.ts";
import { quote } from "../../go/quote.ts";
import { byteSize, sliceBytes } from "../byte-text.ts";
import { define, defineVariadic, type FunctionTable } from "../functions.ts";
import { checkSize } from "../limits.ts";
import { Int, isArray, printValue, type Value } from "../values.ts";

export const SPRIG_TEXT: FunctionTable = {
  abbrev: define(["int", "string"], ([{ value }, text]) => abbreviate(text, Number(value))),
  abbrevboth: define(["int", "int", "string"], ([left, right, text]) =>
    abbreviateBoth(text, Number(left.value), Number(right.value)),
  ),
  untitle: define(["string"], ([text]) =>
    text.replace(/(^|\s)(\S)/g, (_, space, initial) => space + toLower(initial)),
  ),
  swapcase: define(["string"], ([text]) =>
    Array.from(text, (char) => (toUpper(char) === char ? toLower(char) : toUpper(char))).join(""),
  ),
  nospace: define(["string"], ([text]) => text.replace(/\s+/g, "")),
  initials: define(["string"], ([text]) =>
    Array.from(text.matchAll(/(?:^|\s)(\S)/gu), (match) => match[1]).join(""),
  ),
  snakecase: define(["string"], ([text]) => splitWords(text).join("_")),
  kebabcase: define(["string"], ([text]) => splitWords(text).join("-")),
  camelcase: define(["string"], ([text]) => splitWords(text).map(toTitle).join("")),
  wrap: define(["int", "string"], ([{ value }, text]) =>
    wrapText(text, { width: Number(value), lineEnd: "\n", breaksWords: false }),
  ),
  wrapWith: define(["int", "string", "string"], ([{ value }, lineEnd, text]) =>
    wrapText(text, { width: Number(value), lineEnd: lineEnd || "\n", breaksWords: true }),
  ),
  plural: define(["string", "string", "int"], ([one, many, { value }]) =>
    value === 1n ? one : many,
  ),
  quote: defineVariadic([], "any", (_, values) =>
    withoutNils(values)
      .map((value) => quote(printValue(value)))
      .join(" "),
  ),
  squote: defineVariadic([], "any", (_, values) =>
    withoutNils(values)
      .map((value) => `'${printValue(value)}'`)
      .join(" "),
  ),
  cat: defineVariadic([], "any", (_, values) => withoutNils(values).map(printValue).join(" ")),
  toString: define(["any"], ([value]) => printValue(value)),
  toStrings: define(["any"], ([value]) => toStringList(value)),
  join: define(["string", "any"], ([separator, value]) => {
    const texts = toStringList(value);
    checkSize(texts.reduce((size, text) => size + text.length + separator.length, 0));
    return texts.join(separator);
  }),
  splitList: define(["string", "string"], ([separator, text]) => text.split(separator)),
  split: define(["string", "string"], ([separator, text]) => toIndexedMap(text.split(separator))),
  splitn: define(["string", "int", "string"], ([separator, count, text]) =>
    toIndexedMap(splitN(text, separator, Number(count.value))),
  ),
  sortAlpha: define(["any"], ([value]) => [...toStringList(value)].sort()),
  atoi: define(["string"], ([text]) => new Int(/^[+-]?\d+$/.test(text) ? BigInt(text) : 0n)),
};

/** Converts a list, or a single value, to a list of strings. */
function toStringList(value: Value): readonly string[] {
  if (value === undefined || value === null) return [];
  return isArray(value) ? withoutNils(value).map(printValue) : [printValue(value)];
}

function withoutNils(values: readonly Value[]): Value[] {
  return values.filter((value) => value !== undefined && value !== null);
}

function toIndexedMap(parts: readonly string[]): Value {
  return Object.fromEntries(parts.map((part, index) => [`_${index}`, part]));
}

function splitN(text: string, separator: string, count: number): string[] {
  const parts = text.split(separator);
  if (count < 0 || parts.length <= count) return parts;
  if (count === 0) return [];
  return [...parts.slice(0, count - 1), parts.slice(count - 1).join(separator)];
}

const ELLIPSIS = "...";
/** The smallest width that fits an ellipsis and one character. */
const MIN_ABBREVIATED = 4;
/** The smallest width that fits one character between two ellipses. */
const MIN_ABBREVIATED_BOTH = 7;

function abbreviate(text: string, width: number): string {
  const size = byteSize(text);
  if (width < MIN_ABBREVIATED || size <= width) return text;
  return `${sliceBytes(text, 0, width - ELLIPSIS.length)}...`;
}

/**
 * Shortens the text to `width` bytes from about `offset`, with `...` in place of each end that is
 * cut off.
 */
function abbreviateBoth(text: string, offset: number, width: number): string {
  const size = byteSize(text);
  const isTooSmall = width < MIN_ABBREVIATED || (offset > 0 && width < MIN_ABBREVIATED_BOTH);
  if (isTooSmall || size <= width) return text;
  const lastStart = size - (width - ELLIPSIS.length);
  const start = Math.min(offset, lastStart);
  // If little would be cut from the start, only the end is cut.
  if (start <= MIN_ABBREVIATED) return `${sliceBytes(text, 0, width - ELLIPSIS.length)}...`;
  if (width < MIN_ABBREVIATED_BOTH)
    throw new GoError("stringutils illegal argument: Minimum abbreviation width is 7");
  if (start < lastStart) {
    return `...${abbreviate(sliceBytes(text, start, size), width - ELLIPSIS.length)}`;
  }
  return `...${sliceBytes(text, lastStart, size)}`;
}

/** Splits an identifier into lower-case words. `HTTPServer_id-2` gives http, server, id and 2. */
function splitWords(text: string): string[] {
  // Insert a space after an acronym ("HTTP Server"), then before a capital that starts a word.
  return text
    .replace(/([\p{Lu}]+)([\p{Lu}][\p{Ll}])/gu, "$1 $2")
    .replace(/([\p{Ll}\d])([\p{Lu}])/gu, "$1 $2")
    .split(/[\s_.-]+/)
    .filter((word) => word !== "")
    .map(toLower);
}

const SPACE = 0x20;

interface WrapOptions {
  /** The length of a line in bytes. */
  readonly width: number;
  readonly lineEnd: string;
  /** Whether a word that is longer than a line is split. Otherwise it overflows its line. */
  readonly breaksWords: boolean;
}

function wrapText(text: string, { width, lineEnd, breaksWords }: WrapOptions): string {
  const lineBytes = Math.max(1, width);
  let wrapped = "";
  let rest = rawBytes(text);
  while (rest.length > lineBytes) {
    if (rest[0] === SPACE) {
      rest = rest.subarray(1);
      continue;
    }
    let end = rest.lastIndexOf(SPACE, lineBytes);
    if (end < 0) end = breaksWords ? lineBytes : rest.indexOf(SPACE, lineBytes);
    if (end < 0) break;
    wrapped += rawText(rest.subarray(0, end)) + lineEnd;
    rest = rest.subarray(rest[end] === SPACE ? end + 1 : end);
    checkSize(wrapped.length);
  }
  return wrapped + rawText(rest);
}
