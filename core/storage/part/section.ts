/** The unit in which a part is stored: a Snappy block and its checksum. */

import { toDataView } from "../../lib/bytes/copy.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyDecodeBlock, snappyEncodeToScratch } from "../../lib/compress/snappy.ts";
import { Corrupt } from "../../model/errors.ts";
import { MAX_RECORD_SIZE } from "../wal/layout.ts";

const CHECKSUM_SIZE = 4;
const TRAILER_SIZE = 8;

export type ReadRange = (offset: number, size: number) => Promise<Uint8Array>;

/** A byte range of a file. */
export interface Extent {
  readonly start: number;
  readonly end: number;
}

export function writeSection(out: ByteWriter, plain: Uint8Array): Extent {
  const start = out.size;
  const compressed = snappyEncodeToScratch(plain);
  out.raw(compressed);
  out.u32(crc32c(compressed));
  return { start, end: out.size };
}

/** Throws Corrupt. */
export function decodeSection(
  stored: Uint8Array,
  allocate?: (size: number) => Uint8Array,
): Uint8Array {
  const end = stored.length - CHECKSUM_SIZE;
  if (end <= 0 || toDataView(stored).getUint32(end) !== crc32c(stored, 0, end))
    throw new Corrupt("a checksum is wrong");
  return snappyDecodeBlock(stored.subarray(0, end), MAX_RECORD_SIZE, allocate);
}

/** Ends a file with a section, its size and a number that names the format. */
export function writeLastSection(out: ByteWriter, plain: Uint8Array, magic: number): void {
  const { start, end } = writeSection(out, plain);
  out.u32(end - start);
  out.u32(magic);
}

/** `size` is that of the file. Throws Corrupt. */
export async function readLastSection(
  read: ReadRange,
  size: number,
  magic: number,
): Promise<Uint8Array> {
  if (size < TRAILER_SIZE) throw new Corrupt("it is missing or cut off");
  const trailer = toDataView(await read(size - TRAILER_SIZE, TRAILER_SIZE));
  const start = size - TRAILER_SIZE - trailer.getUint32(0);
  if (start < 0 || trailer.getUint32(4) !== magic) throw new Corrupt("its end is damaged");
  return decodeSection(await read(start, size - TRAILER_SIZE - start));
}

/** Returns an `allocate` for sections that are used one at a time. */
export function createScratchAllocator(): (size: number) => Uint8Array {
  let scratch = new Uint8Array(0);
  return (size) => {
    if (size > scratch.length) scratch = new Uint8Array(size + (size >> 2));
    return scratch.subarray(0, size);
  };
}
