/**
 * Go's strings are bytes, and templates may cut them within a rune. Such a byte is kept as bytes/raw-text.ts keeps it.
 * When the output is made the bytes come together again, and those that still are no UTF-8 become U+FFFD.
 */

import { rawBytes, rawText } from "../bytes/raw-text.ts";

const LENIENT = new TextDecoder("utf-8", { ignoreBOM: true });

const LONE = /[\udc80-\udcff]/u;
const ASCII = /^[\0-\x7f]*$/;

function isAscii(text: string): boolean {
  return ASCII.test(text);
}

/** The text with bytes that make a rune together as that rune. */
export function joinBytes(text: string): string {
  return LONE.test(text) ? rawText(rawBytes(text)) : text;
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

/** The text without bytes that are no UTF-8. */
export function wellFormed(text: string): string {
  return LONE.test(text) ? LENIENT.decode(rawBytes(text)) : text;
}
