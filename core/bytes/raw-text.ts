/**
 * Text that may hold bytes which are no UTF-8, and gives them back as they were: each such byte is a lone surrogate
 * from U+DC80 on, which no text has. Where such a text becomes JSON, `toWellFormed` makes them U+FFFD.
 */
import { runeSize } from "./rune.ts";

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
const ENCODER = new TextEncoder();
const LONE = 0xdc00;

export function rawText(bytes: Uint8Array): string {
  const text = DECODER.decode(bytes);
  return text.includes("\ufffd") ? escaped(bytes) : text;
}

function escaped(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; ) {
    const size = runeSize(bytes, at, bytes.length);
    text +=
      size === 0
        ? String.fromCharCode(LONE + bytes[at]!)
        : DECODER.decode(bytes.subarray(at, at + size));
    at += Math.max(1, size);
  }
  return text;
}

/** The bytes of a text, those among them that are no UTF-8 too. */
export function rawBytes(text: string): Uint8Array {
  if (text.isWellFormed()) return ENCODER.encode(text);
  const pieces = text.split(/([\udc80-\udcff])/u);
  const bytes = new Uint8Array(3 * text.length);
  let size = 0;
  for (const piece of pieces) {
    const unit = piece.length === 1 ? piece.charCodeAt(0) - LONE : 0;
    if (unit >= 0x80 && unit <= 0xff) bytes[size++] = unit;
    else size += ENCODER.encodeInto(piece, bytes.subarray(size)).written;
  }
  return bytes.subarray(0, size);
}
