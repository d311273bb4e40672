/**
 * Decodes the escape sequences in quoted JSON and logfmt strings: `\" \\ \/ \b \f \n \r \t \uXXXX`.
 */
import { hexValue } from "../../lib/bytes/ascii.ts";
import { decodeText, encodeInto } from "./decode-text.ts";

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;

/** Maps the byte after a backslash to its value, or to 0 if the escape is invalid. */
const SHORT_ESCAPES = new Uint8Array(128);
for (const [index, char] of [...'"\\/bfnrt'].entries()) {
  SHORT_ESCAPES[char.charCodeAt(0)] = '"\\/\b\f\n\r\t'.charCodeAt(index);
}
const APOSTROPHE = 0x27;

const scratch = new Uint8Array(16 << 10);

export interface UnescapeOptions {
  /** In logfmt, `\'` is also an escape, and a lone surrogate becomes U+FFFD. */
  readonly logfmt?: boolean;
}

/** Unescapes the bytes between the quotes. Returns undefined for an invalid escape. */
export function unescapeText(
  bytes: Uint8Array,
  start: number,
  end: number,
  options: UnescapeOptions = {},
): string | undefined {
  const logfmt = options.logfmt ?? false;
  // No escape is shorter than its UTF-8, and one decoding costs less than one for each piece.
  const out = end - start <= scratch.length ? scratch : new Uint8Array(end - start);
  let size = 0;
  for (let offset = start; offset < end; offset++) {
    const byte = bytes[offset]!;
    if (byte !== BACKSLASH) {
      out[size++] = byte;
      continue;
    }
    if (offset + 1 >= end) return undefined;
    const next = bytes[offset + 1]!;
    if (next === LETTER_U) {
      const unit = parseHexUnit(bytes, offset + 2, end);
      if (unit < 0) return undefined;
      const length = unicodeEscapeLength(bytes, offset, end, unit, logfmt);
      if (length === 0) return undefined;
      // A surrogate pair takes 12 bytes, `\uXXXX\uXXXX`, and its second group of digits starts at
      // byte 8.
      const char =
        length === 12
          ? decodeSurrogatePair(unit, parseHexUnit(bytes, offset + 8, end))
          : decodeUnit(unit);
      if (unit < 0x80) out[size++] = unit;
      else size += encodeInto(char, out.subarray(size));
      offset += length - 1;
    } else {
      let char = next < 0x80 ? SHORT_ESCAPES[next]! : 0;
      if (logfmt && next === APOSTROPHE) char = APOSTROPHE;
      if (char === 0) return undefined;
      out[size++] = char;
      offset += 1;
    }
  }
  return decodeText(out, 0, size);
}

/**
 * Returns the byte length of the `\u` escape at `offset`: 12 for a surrogate pair, 6 for a single code
 * unit, or 0 for a lone surrogate in JSON, which is invalid.
 */
function unicodeEscapeLength(
  bytes: Uint8Array,
  offset: number,
  end: number,
  unit: number,
  logfmt: boolean,
): number {
  if (!isSurrogate(unit)) return 6;
  const hasSecondEscape =
    bytes[offset + 6] === BACKSLASH && bytes[offset + 7] === LETTER_U && offset + 12 <= end;
  if (isHigh(unit) && hasSecondEscape && isLow(parseHexUnit(bytes, offset + 8, end))) return 12;
  return logfmt ? 6 : 0;
}

function decodeUnit(unit: number): string {
  return isSurrogate(unit) ? "\ufffd" : String.fromCharCode(unit);
}

function decodeSurrogatePair(high: number, low: number): string {
  return String.fromCharCode(high, low);
}

function isSurrogate(unit: number): boolean {
  return (unit & 0xf800) === 0xd800;
}

function isHigh(unit: number): boolean {
  return (unit & 0xfc00) === 0xd800;
}

function isLow(unit: number): boolean {
  return (unit & 0xfc00) === 0xdc00;
}

/** Parses four hexadecimal digits, or returns -1 if they are invalid. */
function parseHexUnit(bytes: Uint8Array, offset: number, end: number): number {
  if (offset + 4 > end) return -1;
  let unit = 0;
  for (let index = offset; index < offset + 4; index++) {
    const value = hexValue(bytes[index]!);
    if (value < 0) return -1;
    unit = unit * 16 + value;
  }
  return unit;
}
