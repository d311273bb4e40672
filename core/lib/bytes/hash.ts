/**
 * The hash functions of the index segment format. Their results are stored, so changing one
 * requires a new format version.
 */
import { TextBuffer } from "./text-buffer.ts";

/** Returns the hash updated with one 32-bit word. */
export function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/**
 * Hashes a byte range. The two lowest bits of the result are zero, so that `Interner` can store a
 * tag in them.
 */
export function hashBytes(text: DataView, start: number, end: number): number {
  let hash = Math.imul(end - start, 0x85ebca77);
  if (end - start < 4) {
    for (let offset = start; offset < end; offset++) hash = mix(hash, text.getUint8(offset));
  } else {
    for (let offset = start; offset < end - 4; offset += 4)
      hash = mix(hash, text.getInt32(offset, true));
    // The last four bytes may overlap the previous word, which avoids a loop over the remainder.
    hash = mix(hash, text.getInt32(end - 4, true));
  }
  return Math.imul(hash, 0x85ebca77) & ~3;
}

export function hashString(text: string, buffer = new TextBuffer()): number {
  const size = buffer.encode(text);
  return hashBytes(buffer.view, 0, size);
}

/**
 * Hashes a short substring ("gram") of 4 to 8 bytes. Setting bit 0x20 of each byte makes the hash
 * ignore ASCII case.
 */
export function hashGram(text: DataView, start: number, size: number): number {
  const first = text.getInt32(start, true) | 0x20202020;
  const last = text.getInt32(start + size - 4, true) | 0x20202020;
  return mix(mix(mix(mix(size, first), 0), last), 0);
}
