/**
 * Helpers with which `lokits ingest` builds, slices and sorts blocks. A block holds many log
 * entries in a few typed arrays, which takes far less memory than one object per entry. Row `i` has
 * the timestamp `times[i]`, and its line is the bytes of `text` from `starts[i]` to `ends[i]`.
 */

import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import { ByteWriter } from "../../../core/lib/bytes/writer.ts";
import type { Block, Entry } from "../../../core/model/block.ts";
import type { Label } from "../../../core/model/labels.ts";
import { MetadataBuilder } from "../../../core/model/metadata-builder.ts";
import { concatenate } from "../../../core/storage/chunk/merge.ts";
import { copyRows, sortedByTime } from "../../../core/storage/chunk/sort.ts";

export function entriesToBlock(entries: readonly Entry[]): Block {
  const text = new ByteWriter(entries.reduce((size, { line }) => size + line.length, 1));
  const times = new BigInt64Array(entries.length);
  const starts = new Uint32Array(entries.length);
  const ends = new Uint32Array(entries.length);
  entries.forEach(({ time, line }, row) => {
    times[row] = time;
    starts[row] = text.size;
    text.raw(utf8(line));
    ends[row] = text.size;
  });
  const block = { rows: entries.length, times, text: text.take(), starts, ends };
  if (entries.every(({ metadata }) => metadata.length === 0)) return block;
  const column = new MetadataBuilder();
  for (const { metadata } of entries) {
    for (const [name, value] of metadata) column.add(name, value);
    column.endRow();
  }
  return { ...block, metadata: column.build() };
}

/** Decodes one row of a block to an entry object. */
export function entryAt({ times, text, starts, ends, metadata }: Block, row: number): Entry {
  const labels: Label[] = [];
  if (metadata !== undefined) {
    // Each label is a pair of indexes into the string table `symbols`: its name and its value.
    const { symbols, pairStarts, pairs } = metadata;
    for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++)
      labels.push([symbols[pairs[2 * pair]!]!, symbols[pairs[2 * pair + 1]!]!]);
  }
  return {
    time: times[row]!,
    line: fromUtf8(text, starts[row]!, ends[row]!),
    metadata: labels,
  };
}

/** Copies rows [first, end), so that the original block can be freed. */
export function copyRowRange(block: Block, first: number, end: number): Block {
  if (first === 0 && end === block.rows) return block;
  const rows = end - first;
  if (block.metadata !== undefined)
    return copyRows(
      block,
      Uint32Array.from({ length: rows }, (_, row) => first + row),
    );
  let size = 0;
  for (let row = first; row < end; row++) size += block.ends[row]! - block.starts[row]!;
  const text = new Uint8Array(size);
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  let offset = 0;
  for (let row = 0; row < rows; row++) {
    const from = block.starts[first + row]!;
    const to = block.ends[first + row]!;
    text.set(block.text.subarray(from, to), offset);
    starts[row] = offset;
    offset += to - from;
    ends[row] = offset;
  }
  return { rows, times: block.times.slice(first, end), text, starts, ends };
}

/** All rows of the blocks in time order. The sort is stable and keeps duplicates. */
export function sortRows(blocks: readonly Block[]): Block {
  return sortedByTime(blocks.length === 1 ? blocks[0]! : concatenate(blocks));
}
