/**
 * String operations for templates that count UTF-8 bytes, as Go does, where JavaScript would count
 * UTF-16 units.
 *
 * A slice may therefore end inside a character: the first byte of "é" is 0xC3. A JavaScript string
 * cannot hold a bare byte, so it is escaped as the lone surrogate U+DCC3 (see bytes/raw-text.ts)
 * until the template's output is complete.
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
