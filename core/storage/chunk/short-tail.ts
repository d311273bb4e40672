/**
 * Decodes the last few rows of an open block without allocating columns. The ingester indexes the new
 * rows of thousands of chunks at a time, and most chunks have one or two.
 */
import { copyBytes, toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { toLanes, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";

export const MAX_TAIL_ROWS = 128;
export const MAX_TAIL_BYTES = 32 << 10;

const text = new Uint8Array(MAX_TAIL_BYTES);
const textView = toDataView(text);
const cursor = new ByteCursor(text);
const times = new BigInt64Array(MAX_TAIL_ROWS);
const lanes = toLanes(times);
const starts = new Uint32Array(MAX_TAIL_ROWS);
const ends = new Uint32Array(MAX_TAIL_ROWS);
const pairStarts = new Uint32Array(MAX_TAIL_ROWS + 1);
/** A symbol index takes at least one byte. */
const pairs = new Uint32Array(MAX_TAIL_BYTES);

/** Encoded rows in time order, within the limits above. */
export interface EncodedTail {
  /** An array is copied whole, since a view of a small one would enlarge it for good. */
  readonly source: Uint8Array | DataView;
  readonly start: number;
  readonly end: number;
  /** Undefined if the format has no metadata. */
  readonly symbols: readonly string[] | undefined;
}

/**
 * Returns the rows whose time, rounded up, is `firstMs` or later. The block is valid until the next
 * call, and its columns are longer than its rows.
 */
export function decodeTail({ source, start, end, symbols }: EncodedTail, firstMs: number): Block {
  if (source instanceof Uint8Array) text.set(source);
  else copyBytes(source, start, end, textView, 0);
  cursor.offset = source instanceof Uint8Array ? start : 0;
  const endOffset = cursor.offset + end - start;
  let rows = 0;
  while (cursor.offset < endOffset) {
    cursor.varint64Into(lanes, rows);
    const size = cursor.uvarint();
    starts[rows] = cursor.offset;
    cursor.offset += size;
    ends[rows] = cursor.offset;
    if (symbols !== undefined) readPairs(rows);
    if (rows > 0 || toMsCeil(lanes[0]!, lanes[1]! | 0) >= firstMs) rows++;
  }
  const metadata = symbols && { symbols, pairStarts, pairs };
  return metadata
    ? { rows, times, text, starts, ends, metadata }
    : { rows, times, text, starts, ends };
}

function readPairs(row: number): void {
  // The size in bytes precedes the number of pairs.
  cursor.uvarint();
  const first = pairStarts[row]!;
  const end = first + cursor.uvarint();
  pairStarts[row + 1] = end;
  for (let position = 2 * first; position < 2 * end; position++) pairs[position] = cursor.uvarint();
}
