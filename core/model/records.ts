import { Corrupt } from "./errors.ts";

/** Joins messages of fixed-size records into one buffer, which typed arrays can view. Throws Corrupt. */
export function joinRecords(parts: readonly Uint8Array[], recordBytes: number): ArrayBuffer {
  const joined = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    if (part.length % recordBytes !== 0)
      throw new Corrupt(`${part.length} bytes are no list of ${recordBytes}-byte records`);
    joined.set(part, offset);
    offset += part.length;
  }
  return joined.buffer;
}
