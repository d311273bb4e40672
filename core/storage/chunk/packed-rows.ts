/**
 * An encoding of rows that needs no symbol table, so that rows of any streams can be joined by
 * copying their bytes, and sent to another thread as one buffer. Only scratch files store it.
 *
 *     timestamp (8 bytes, little-endian) | size | line | number of pairs | size, name, size, value ...
 *
 * Sizes and the number of pairs are varints.
 */
import { getViews } from "../../lib/bytes/block-views.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";

export interface PackedRows {
  readonly rows: number;
  readonly bytes: Uint8Array;
}

/** `metadata` is the block's, or undefined to leave it out. */
export function packRow(
  out: ByteWriter,
  block: Block,
  row: number,
  metadata: MetadataColumn | undefined,
): void {
  const { lanes, text } = getViews(block);
  out.u32le(lanes[2 * row]!);
  out.u32le(lanes[2 * row + 1]!);
  out.uvarint(block.ends[row]! - block.starts[row]!);
  out.copy(text, block.starts[row]!, block.ends[row]!);
  if (metadata === undefined) {
    out.u8(0);
    return;
  }
  const { symbols, pairStarts, pairs } = metadata;
  out.uvarint(pairStarts[row + 1]! - pairStarts[row]!);
  for (let position = 2 * pairStarts[row]!; position < 2 * pairStarts[row + 1]!; position++)
    out.string(symbols[pairs[position]!] ?? "");
}

/** Returns a block without metadata. That of a row begins at the end of its line in `text`. */
export function unpackLines({ rows, bytes }: PackedRows): Block {
  const times = new BigInt64Array(rows);
  const lanes = toLanes(times);
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  const cursor = new ByteCursor(bytes);
  for (let row = 0; row < rows; row++) {
    lanes[2 * row] = cursor.u32le();
    lanes[2 * row + 1] = cursor.u32le();
    const size = cursor.uvarint();
    starts[row] = cursor.offset;
    cursor.skip(size);
    ends[row] = cursor.offset;
    for (let left = 2 * cursor.uvarint(); left > 0; left--) cursor.skip(cursor.uvarint());
  }
  return { rows, times, text: bytes, starts, ends };
}

/** Like `unpackLines`, with the metadata. */
export function unpackRows(packed: PackedRows): Block {
  const block = unpackLines(packed);
  const { rows, text, ends } = block;
  const indexes = new Map<string, number>();
  const pairStarts = new Uint32Array(rows + 1);
  const pairs: number[] = [];
  const cursor = new ByteCursor(text);
  for (let row = 0; row < rows; row++) {
    cursor.skip(ends[row]! - cursor.offset);
    for (let left = 2 * cursor.uvarint(); left > 0; left--) {
      const size = cursor.uvarint();
      const symbol = sharedTextCache.read(text, cursor.offset, cursor.offset + size);
      cursor.skip(size);
      const index = indexes.get(symbol) ?? indexes.size;
      if (index === indexes.size) indexes.set(symbol, index);
      pairs.push(index);
    }
    pairStarts[row + 1] = pairs.length / 2;
  }
  if (pairs.length === 0) return block;
  const metadata = { symbols: [...indexes.keys()], pairStarts, pairs: new Uint32Array(pairs) };
  return { rows, times: block.times, text, starts: block.starts, ends, metadata };
}
