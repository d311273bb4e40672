/** Ends the index file of a part with what a later process needs to open it. See ../wal/FORMAT.md. */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { GroupDescription } from "./part-index.ts";
import { type ReadRange, readLastSection, writeLastSection } from "./section.ts";

/** "LKI" and a version. An index of another version is built again. */
const MAGIC = 0x4c4b4901;

export interface IndexLayout {
  /** The size of the segment, which the tables follow. */
  readonly segmentSize: number;
  readonly footerSize: number;
  readonly groups: readonly GroupDescription[];
}

export interface IndexTrailer {
  readonly layout: IndexLayout;
  /** The chunks that have rows in the part, but not in its index. */
  readonly omittedKeys: readonly number[];
}

export function encodeIndexTrailer({ layout, omittedKeys }: IndexTrailer): Uint8Array {
  const plain = new ByteWriter();
  plain.string(JSON.stringify(layout));
  let previous = 0;
  for (const key of Float64Array.from(omittedKeys).sort()) {
    plain.uvarint(key - previous);
    previous = key;
  }
  const out = new ByteWriter();
  writeLastSection(out, plain.view(), MAGIC);
  return out.take();
}

/** `size` is that of the file. Throws Corrupt. */
export async function readIndexTrailer(read: ReadRange, size: number): Promise<IndexTrailer> {
  const cursor = new ByteCursor(await readLastSection(read, size, MAGIC));
  const layout: IndexLayout = JSON.parse(cursor.string());
  const omittedKeys: number[] = [];
  while (cursor.remaining > 0) omittedKeys.push((omittedKeys.at(-1) ?? 0) + cursor.uvarint());
  return { layout, omittedKeys };
}
