/**
 * The form in which lokits members send each other the rows of several streams. It is the layout of a
 * block in memory, so the receiver uses it without decoding a row, and it is no larger than protobuf.
 *
 * Numbers are little-endian, and have 32 bits except for the timestamps.
 *
 *     counts      of the streams, rows, metadata pairs and symbols
 *     times       of each row
 *     offsets     0, then the end of each line in the text
 *     pairStarts  0, then the end of each row's pairs
 *     pairs       the symbols of each pair's name and value
 *     streamEnds  the end of each stream's rows
 *     text        the lines
 *     strings     the labels of each stream, then the symbols, each after its size as a varint
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes, rangeOf } from "../../model/row-range.ts";
import { type RawStream, RawStreamCollector } from "./raw-stream.ts";

const COUNTS = 4;
/** The buffer is presized with this for each pair, because growing it dominates the cost. */
const SYMBOL_BYTES_PER_PAIR = 20;

export function encodeColumns(streams: readonly Omit<PushStream, "labels">[]): Uint8Array {
  const ranges = streams.map(rangeOf);
  let rows = 0;
  let pairs = 0;
  let textBytes = 0;
  for (let index = 0; index < streams.length; index++) {
    const { batch, first, end } = ranges[index]!;
    rows += end - first;
    if (batch.metadata && end > first)
      pairs += batch.metadata.pairStarts[end]! - batch.metadata.pairStarts[first]!;
    textBytes += countLineBytes(streams[index]!) + streams[index]!.labelText.length + 16;
  }
  const at = locateColumns(streams.length, rows, pairs);
  const out = new ByteWriter(4 * at.end + textBytes + SYMBOL_BYTES_PER_PAIR * pairs);
  out.zeros(4 * at.end);
  // The text fits, so the buffer is not replaced until the strings are written.
  const words = new Uint32Array(out.view().buffer, 0, at.end);
  const symbols: string[] = [];
  /** For each symbol of a batch, its index in `symbols` plus one. */
  const newIndexes = new Map<readonly string[], Uint32Array>();
  let row = 0;
  let word = at.pairs;
  for (let index = 0; index < streams.length; index++) {
    const { batch, first, end } = ranges[index]!;
    const { starts, ends, metadata } = batch;
    const { lanes, text } = getViews(batch);
    const indexes =
      metadata &&
      newIndexes.getOrInsertComputed(
        metadata.symbols,
        () => new Uint32Array(metadata.symbols.length + 1),
      );
    for (let source = first; source < end; source++, row++) {
      words[COUNTS + 2 * row] = lanes[2 * source]!;
      words[COUNTS + 2 * row + 1] = lanes[2 * source + 1]!;
      out.copy(text, starts[source]!, ends[source]!);
      words[at.offsets + row + 1] = out.size - 4 * at.end;
      if (metadata !== undefined) {
        const last = 2 * metadata.pairStarts[source + 1]!;
        for (let position = 2 * metadata.pairStarts[source]!; position < last; position++) {
          // All indexes past the table read as "", and share a slot.
          const symbol = Math.min(metadata.pairs[position]!, metadata.symbols.length);
          indexes![symbol] ||= symbols.push(metadata.symbols[symbol] ?? "");
          words[word++] = indexes![symbol]! - 1;
        }
      }
      words[at.pairStarts + row + 1] = (word - at.pairs) >> 1;
    }
    words[at.streamEnds + index] = row;
  }
  words.set([streams.length, rows, pairs, symbols.length]);
  for (const { labelText } of streams) out.string(labelText);
  for (const symbol of symbols) out.string(symbol);
  return out.view();
}

/** Throws Corrupt or LimitExceeded. The streams share one batch, whose text is a view of `bytes`. */
export function decodeColumns(bytes: Uint8Array): RawStream[] {
  const cursor = new ByteCursor(bytes);
  const streamCount = cursor.u32le();
  const rows = cursor.u32le();
  const pairCount = cursor.u32le();
  const symbolCount = cursor.u32le();
  const at = locateColumns(streamCount, rows, pairCount);
  cursor.skip(4 * (at.end - COUNTS));
  // The copy aligns the columns.
  const words = new Uint32Array(new Uint8Array(bytes.subarray(0, cursor.offset)).buffer);
  const textBytes = words[at.pairStarts - 1]!;
  const pairs = words.subarray(at.pairs, at.streamEnds);
  const isConsistent =
    ascendsTo(words, at.offsets, at.pairStarts, textBytes) &&
    ascendsTo(words, at.pairStarts, at.pairs, pairCount) &&
    ascendsTo(words, at.streamEnds, at.end, rows) &&
    symbolCount <= pairs.length &&
    pairs.every((symbol) => symbol < symbolCount);
  if (!isConsistent) throw new Corrupt(`the columns of ${rows} rows contradict each other`);
  const times = new BigInt64Array(words.buffer, 4 * COUNTS, rows);
  const text = cursor.take(textBytes);
  const starts = words.subarray(at.offsets, at.pairStarts - 1);
  const ends = words.subarray(at.offsets + 1, at.pairStarts);
  const streams = new RawStreamCollector();
  for (let word = at.streamEnds; word < at.end; word++) streams.add(cursor.string(), words[word]!);
  const symbols = decodeSymbols(cursor.take(cursor.remaining), symbolCount);
  const pairStarts = words.subarray(at.pairStarts, at.pairs);
  const metadata = { symbols, symbolSizes: symbols.map(utf8Size), pairStarts, pairs };
  const batch: Block =
    pairCount === 0
      ? { rows, times, text, starts, ends }
      : { rows, times, text, starts, ends, metadata };
  return streams.take(batch);
}

/** Returns the positions of the columns, in words. */
function locateColumns(streams: number, rows: number, pairCount: number) {
  const offsets = COUNTS + 2 * rows;
  const pairStarts = offsets + rows + 1;
  const pairs = pairStarts + rows + 1;
  const streamEnds = pairs + 2 * pairCount;
  return { offsets, pairStarts, pairs, streamEnds, end: streamEnds + streams };
}

function ascendsTo(words: Uint32Array, first: number, end: number, last: number): boolean {
  let previous = 0;
  for (let index = first; index < end; previous = words[index++]!)
    if (words[index]! < previous) return false;
  return previous === last;
}
