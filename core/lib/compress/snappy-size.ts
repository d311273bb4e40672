/** Reads the declared size of a raw snappy block: a leading varint of at most 32 bits. */
import { Corrupt } from "../../model/errors.ts";

/** Returns the decoded size, and the offset at which the compressed data starts. */
export function readBlockSize(
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
): { size: number; dataOffset: number } {
  let size = 0;
  let scale = 1;
  for (let dataOffset = start; dataOffset < end && dataOffset < start + 5;) {
    const byte = bytes[dataOffset++]!;
    size += (byte & 0x7f) * scale;
    if (byte < 0x80 && size < 2 ** 32) return { size, dataOffset };
    scale *= 128;
  }
  throw new Corrupt(`snappy block of ${end - start} bytes does not start with its size`);
}
