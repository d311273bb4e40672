/** The unit in which a part is stored: a Snappy block and its checksum. */

import { toDataView } from "../../lib/bytes/copy.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyDecodeBlock, snappyEncodeToScratch } from "../../lib/compress/snappy.ts";
import { Corrupt } from "../../model/errors.ts";
import { MAX_RECORD_SIZE } from "../wal/layout.ts";

const CHECKSUM_SIZE = 4;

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

/** Returns an `allocate` for sections that are used one at a time. */
export function createScratchAllocator(): (size: number) => Uint8Array {
  let scratch = new Uint8Array(0);
  return (size) => {
    if (size > scratch.length) scratch = new Uint8Array(size + (size >> 2));
    return scratch.subarray(0, size);
  };
}
