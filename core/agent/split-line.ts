/** Cuts text that is too long for one entry, without cutting a character. */
import { rawBytes, rawText } from "../lib/bytes/raw-text.ts";

export function splitLine(line: string, maxBytes: number): string[] {
  const pieces: string[] = [];
  for (let rest = rawBytes(line); rest.length > 0;) {
    const end = findPieceEnd(rest, maxBytes);
    pieces.push(rawText(rest.subarray(0, end)));
    rest = rest.subarray(end);
  }
  return pieces;
}

/** Returns the size of the first piece of UTF-8 text. */
export function findPieceEnd(bytes: Uint8Array, maxBytes: number): number {
  if (bytes.length <= maxBytes) return bytes.length;
  // A character has at most three continuation bytes, which begin with the bits 10.
  for (let end = maxBytes; end > Math.max(0, maxBytes - 4); end--)
    if (bytes[end]! >> 6 !== 0b10) return end;
  return maxBytes;
}
