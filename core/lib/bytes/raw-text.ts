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

/** What lies between two such bytes is decoded in one piece: a call for each rune takes many times as long. */
function escaped(bytes: Uint8Array): string {
  let text = "";
  let start = 0;
  for (let at = 0; at < bytes.length; ) {
    const size = runeSize(bytes, at, bytes.length);
    at += size;
    if (size > 0) continue;
    if (at > start) text += DECODER.decode(bytes.subarray(start, at));
    text += escapeByte(bytes[at]!);
    start = ++at;
  }
  return text + DECODER.decode(bytes.subarray(start));
}

/** The text that stands for one byte from 128. */
export function escapeByte(byte: number): string {
  return String.fromCharCode(LONE + byte);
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
