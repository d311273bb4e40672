/** Loki's template functions over text. Offsets and lengths are bytes unless said otherwise. */

import { GoError } from "../go/go-error.ts";
import { toLower, toTitle, toUpper } from "../go/letter-case.ts";
import { trimSpace } from "../go/space.ts";
import { lineLevel } from "../log-format/line-level.ts";
import { decodeUnpaddedBase64, encodeBase64 } from "./base64.ts";
import { byteSize, sliceBytes } from "./byte-text.ts";
import { escapeQuery, unescapeQuery } from "./escape.ts";
import { countMatches, replaceMatches } from "./funcs-regex.ts";
import { define, defineVariadic, type FunctionTable, type GoFunction } from "./functions.ts";
import { checkSize } from "./limits.ts";
import { includesText, splitText } from "./text-search.ts";
import { Int } from "./values.ts";

export const TEXT_FUNCTIONS: FunctionTable = {
  logLevel: {
    ...defineVariadic(["string"], "string", ([line], labels) => lineLevel(line, labels)),
    ignoresFirst: (labels) => labels.some(Boolean),
  },
  __line__: define([], (_, { row }) => row.line),
  // The functions from Go's strings package take the input string first.
  ToLower: define(["string"], ([text]) => toLower(text)),
  ToUpper: define(["string"], ([text]) => toUpper(text)),
  TrimSpace: define(["string"], ([text]) => trimSpace(text)),
  Trim: define(["string", "string"], ([text, cutset]) => trimEnd(trimStart(text, cutset), cutset)),
  TrimLeft: define(["string", "string"], ([text, cutset]) => trimStart(text, cutset)),
  TrimRight: define(["string", "string"], ([text, cutset]) => trimEnd(text, cutset)),
  TrimPrefix: define(["string", "string"], ([text, prefix]) => trimPrefix(text, prefix)),
  TrimSuffix: define(["string", "string"], ([text, suffix]) => trimSuffix(text, suffix)),
  Replace: define(["string", "string", "string", "int"], ([text, old, replacement, count]) =>
    replace(text, old, replacement, Number(count.value)),
  ),
  // The functions from Sprig take the input string last, so that it can be piped.
  lower: define(["string"], ([text]) => toLower(text)),
  upper: define(["string"], ([text]) => toUpper(text)),
  title: define(["string"], ([text]) => toTitle(text)),
  trim: define(["string"], ([text]) => trimSpace(text)),
  trimAll: define(["string", "string"], ([cutset, text]) =>
    trimEnd(trimStart(text, cutset), cutset),
  ),
  trimPrefix: define(["string", "string"], ([prefix, text]) => trimPrefix(text, prefix)),
  trimSuffix: define(["string", "string"], ([suffix, text]) => trimSuffix(text, suffix)),
  replace: define(["string", "string", "string"], ([old, replacement, text]) =>
    replace(text, old, replacement, -1),
  ),
  repeat: define(["int", "string"], ([count, text]) => repeat(text, Number(count.value))),
  trunc: define(["int", "string"], ([count, text]) => trunc(text, Number(count.value))),
  substr: define(["int", "int", "string"], ([start, end, text]) =>
    substr(text, Number(start.value), Number(end.value)),
  ),
  contains: define(["string", "string"], ([part, text]) => includesText(text, part)),
  hasPrefix: define(["string", "string"], ([prefix, text]) => text.startsWith(prefix)),
  hasSuffix: define(["string", "string"], ([suffix, text]) => text.endsWith(suffix)),
  indent: define(["int", "string"], ([spaces, text]) => indent(text, Number(spaces.value))),
  nindent: define(["int", "string"], ([spaces, text]) => `\n${indent(text, Number(spaces.value))}`),
  alignLeft: defineAlign((runes, count) => runes.slice(0, count), "end"),
  alignRight: defineAlign((runes, count) => runes.slice(-count), "start"),
  b64enc: define(["string"], ([text]) => encodeBase64(text)),
  b64dec: define(["string"], ([text]) => decodeUnpaddedBase64(text)),
  urlencode: define(["string"], ([text]) => escapeQuery(text)),
  urldecode: define(["string"], ([text]) => unescapeQuery(text)),
  regexReplaceAll: define(["string", "string", "string"], ([pattern, text, replacement], context) =>
    replaceMatches(context.regex(pattern), text, replacement, context),
  ),
  regexReplaceAllLiteral: define(
    ["string", "string", "string"],
    ([pattern, text, replacement], context) =>
      replaceMatches(context.regex(pattern), text, replacement, { ...context, literal: true }),
  ),
  count: define(["string", "string"], ([pattern, text], context) => {
    return new Int(countMatches(context.regex(pattern), text, context.budget));
  }),
};

function trimStart(text: string, cutset: string): string {
  const cut = new Set(cutset);
  let start = 0;
  for (const char of text) {
    if (!cut.has(char)) break;
    start += char.length;
  }
  return text.slice(start);
}

function trimEnd(text: string, cutset: string): string {
  const cut = new Set(cutset);
  let end = text.length;
  while (end > 0) {
    const isPair = end > 1 && text.codePointAt(end - 2)! > 0xffff;
    const size = isPair ? 2 : 1;
    if (!cut.has(text.slice(end - size, end))) break;
    end -= size;
  }
  return text.slice(0, end);
}

function trimPrefix(text: string, prefix: string): string {
  return text.startsWith(prefix) ? text.slice(prefix.length) : text;
}

function trimSuffix(text: string, suffix: string): string {
  return suffix !== "" && text.endsWith(suffix) ? text.slice(0, -suffix.length) : text;
}

/** Replaces the first `count` occurrences, or all if it is negative. "" matches between runes. */
function replace(text: string, old: string, replacement: string, count: number): string {
  if (old === replacement || count === 0) return text;
  const parts = old === "" ? ["", ...text] : splitText(text, old);
  const hits = old === "" ? parts.length : parts.length - 1;
  const times = count < 0 ? hits : Math.min(count, hits);
  checkSize(text.length + times * (replacement.length - old.length));
  let out = parts[0]!;
  for (let index = 1; index < parts.length; index++) {
    out += (index <= times ? replacement : old) + parts[index];
  }
  // The empty string also matches after the last rune.
  return old === "" && times === hits ? out + replacement : out;
}

function repeat(text: string, count: number): string {
  if (count < 0) throw new GoError("strings: negative Repeat count");
  checkSize(text.length * count);
  return text.repeat(count);
}

/** Keeps the first `count` bytes, or the last ones if `count` is negative. */
function trunc(text: string, count: number): string {
  const size = byteSize(text);
  if (count < 0 && size + count > 0) return sliceBytes(text, size + count, size);
  return count >= 0 && size > count ? sliceBytes(text, 0, count) : text;
}

function substr(text: string, start: number, end: number): string {
  const size = byteSize(text);
  const outOfRange = (bounds: string) =>
    new GoError(`runtime error: slice bounds out of range ${bounds}`);
  // As in Sprig, a negative start means 0, and in that case the end is not clamped.
  if (start < 0) {
    if (end < 0) throw outOfRange(`[:${end}]`);
    if (end > size) throw outOfRange(`[:${end}] with length ${size}`);
    return sliceBytes(text, 0, end);
  }
  const stop = end < 0 || end > size ? size : end;
  if (start > stop) throw outOfRange(`[${start}:${stop}]`);
  return sliceBytes(text, start, stop);
}

function indent(text: string, spaces: number): string {
  const pad = repeat(" ", spaces);
  return pad + replace(text, "\n", `\n${pad}`, -1);
}

/** Defines a function that truncates or pads a string to a number of runes. */
function defineAlign(
  cut: (runes: string[], count: number) => string[],
  padded: "start" | "end",
): GoFunction {
  return define(["int", "string"], ([{ value }, text]) => {
    const count = Number(value);
    const runes = [...text];
    if (count < 0 || runes.length === count) return text;
    if (runes.length > count) return count === 0 ? "" : cut(runes, count).join("");
    checkSize(count);
    const spaces = " ".repeat(count - runes.length);
    return padded === "end" ? text + spaces : spaces + text;
  });
}
