/**
 * Helpers with which `lokits ingest` builds, slices and sorts blocks. A block holds many log
 * entries in a few typed arrays, which takes far less memory than one object per entry. Row `i` has
 * the timestamp `times[i]`, and its line is the bytes of `text` from `starts[i]` to `ends[i]`.
 */

import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { Block, Entry, MetadataColumn } from "../../../core/model/block.ts";
import type { Label } from "../../../core/model/labels.ts";
import { MetadataBuilder } from "../../../core/model/metadata-builder.ts";
import { concatenate } from "../../../core/storage/chunk/merge.ts";
import { copyRows, sortedByTime } from "../../../core/storage/chunk/sort.ts";
import type { NumberedLine } from "../../platform/line-sort.ts";

export function entriesToBlock(entries: readonly Entry[]): Block {
  return buildBlock(
    entries.map(({ time, line, metadata }) => ({ time, text: utf8(line), metadata })),
  );
}

/** Builds a block from sorted lines whose metadata comes from `encodeRowMetadata`. */
export function linesToBlock(lines: readonly NumberedLine[]): Block {
  return buildBlock(
    lines.map(({ time, text, metadata }) => ({
      time,
      text,
      metadata: metadata === undefined ? [] : (JSON.parse(fromUtf8(metadata)) as Label[]),
    })),
  );
}

export function encodeRowMetadata({ metadata }: Block, row: number): Uint8Array | undefined {
  return metadata && utf8(JSON.stringify(readRowMetadata(metadata, row)));
}

function buildBlock(rows: readonly (Omit<Entry, "line"> & { text: Uint8Array })[]): Block {
  const text = new Uint8Array(rows.reduce((size, row) => size + row.text.length, 0));
  const times = new BigInt64Array(rows.length);
  const starts = new Uint32Array(rows.length);
  const ends = new Uint32Array(rows.length);
  let offset = 0;
  rows.forEach((row, index) => {
    times[index] = row.time;
    starts[index] = offset;
    text.set(row.text, offset);
    ends[index] = offset += row.text.length;
  });
  const block = { rows: rows.length, times, text, starts, ends };
  if (rows.every(({ metadata }) => metadata.length === 0)) return block;
  const column = new MetadataBuilder();
  for (const { metadata } of rows) {
    for (const [name, value] of metadata) column.add(name, value);
    column.endRow();
  }
  return { ...block, metadata: column.build() };
}

/** Decodes one row of a block to an entry object. */
export function entryAt({ times, text, starts, ends, metadata }: Block, row: number): Entry {
  return {
    time: times[row]!,
    line: fromUtf8(text, starts[row]!, ends[row]!),
    metadata: metadata === undefined ? [] : readRowMetadata(metadata, row),
  };
}

/** Each label is a pair of indexes into the string table `symbols`: its name and its value. */
function readRowMetadata({ symbols, pairStarts, pairs }: MetadataColumn, row: number): Label[] {
  const labels: Label[] = [];
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++)
    labels.push([symbols[pairs[2 * pair]!]!, symbols[pairs[2 * pair + 1]!]!]);
  return labels;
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
