/**
 * String operations that count bytes, as Go does. A template may therefore cut a UTF-8 character
 * apart. Each stray byte is then escaped as a lone surrogate (see bytes/raw-text.ts). On output,
 * such bytes are rejoined, and those that are still invalid become U+FFFD.
 */

import { rawBytes, rawText } from "../bytes/raw-text.ts";

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

const ESCAPED_BYTE = /[\udc80-\udcff]/u;
const ASCII = /^[\0-\x7f]*$/;

function isAscii(text: string): boolean {
  return ASCII.test(text);
}

/** Recombines escaped bytes that form a valid rune. */
export function joinBytes(text: string): string {
  return ESCAPED_BYTE.test(text) ? rawText(rawBytes(text)) : text;
}

/** The length in bytes. */
export function byteSize(text: string): number {
  return isAscii(text) ? text.length : rawBytes(text).length;
}

/** The bytes [start, end) of a text. */
export function sliceBytes(text: string, start: number, end: number): string {
  if (isAscii(text)) return text.slice(start, end);
  return rawText(rawBytes(text).subarray(start, end));
}

/** Recombines escaped bytes, and replaces the invalid ones with U+FFFD. */
export function wellFormed(text: string): string {
  return ESCAPED_BYTE.test(text) ? DECODER.decode(rawBytes(text)) : text;
}
