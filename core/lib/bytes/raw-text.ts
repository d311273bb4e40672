/**
 * Converts bytes to a string and back without loss. Log lines need not be valid UTF-8, and
 * TextDecoder would replace their invalid bytes irreversibly. Here, an invalid byte such as 0xE9
 * becomes the lone surrogate U+DCE9, which valid text never contains. For JSON output,
 * `toWellFormed` turns these into U+FFFD.
 */
import { runeSize } from "./rune.ts";

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
const ENCODER = new TextEncoder();
const SURROGATE_BASE = 0xdc00;

/** Decodes UTF-8, representing each invalid byte as a lone surrogate. */
export function rawText(bytes: Uint8Array): string {
  const text = DECODER.decode(bytes);
  return text.includes("\ufffd") ? decodeWithEscapes(bytes) : text;
}

/** Decodes each valid run in one call, which is many times faster than a call per rune. */
function decodeWithEscapes(bytes: Uint8Array): string {
  let text = "";
  let start = 0;
  for (let offset = 0; offset < bytes.length;) {
    const size = runeSize(bytes, offset, bytes.length);
    offset += size;
    if (size > 0) continue;
    if (offset > start) text += DECODER.decode(bytes.subarray(start, offset));
    text += escapeByte(bytes[offset]!);
    start = ++offset;
  }
  return text + DECODER.decode(bytes.subarray(start));
}

/** Returns the surrogate that represents a byte of 128 or more. */
export function escapeByte(byte: number): string {
  return String.fromCharCode(SURROGATE_BASE + byte);
}

/** Encodes text as UTF-8, restoring the escaped invalid bytes. */
export function rawBytes(text: string): Uint8Array {
  if (text.isWellFormed()) return ENCODER.encode(text);
  // Each escaped byte becomes its own piece. The `u` flag keeps surrogate pairs intact.
  const pieces = text.split(/([\udc80-\udcff])/u);
  const bytes = new Uint8Array(3 * text.length);
  let size = 0;
  for (const piece of pieces) {
    const unit = piece.length === 1 ? piece.charCodeAt(0) - SURROGATE_BASE : 0;
    if (unit >= 0x80 && unit <= 0xff) bytes[size++] = unit;
    else size += ENCODER.encodeInto(piece, bytes.subarray(size)).written;
  }
  return bytes.subarray(0, size);
}
