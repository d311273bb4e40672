/**
 * Helpers with which `lokits ingest` builds, slices and sorts blocks. A block holds many log
 * entries in a few typed arrays, which takes far less memory than one object per entry. Row `i` has
 * the timestamp `times[i]`, and its line is the bytes of `text` from `starts[i]` to `ends[i]`.
 */

import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { Block, Entry } from "../../../core/model/block.ts";
import { buildBlock, readRowMetadata } from "../../../core/model/build-block.ts";
import type { Label } from "../../../core/model/labels.ts";
import { concatenate } from "../../../core/storage/chunk/merge.ts";
import { sliceRows } from "../../../core/storage/chunk/replicas.ts";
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

export function encodeRowMetadata(block: Block, row: number): Uint8Array | undefined {
  return block.metadata && utf8(JSON.stringify(readRowMetadata(block, row)));
}

/** Decodes one row of a block to an entry object. */
export function entryAt(block: Block, row: number): Entry {
  const { times, text, starts, ends } = block;
  return {
    time: times[row]!,
    line: fromUtf8(text, starts[row]!, ends[row]!),
    metadata: readRowMetadata(block, row),
  };
}

/** Copies rows [first, end), so that the original block can be freed. */
export function copyRowRange(block: Block, first: number, end: number): Block {
  if (first === 0 && end === block.rows) return block;
  return copyRows(sliceRows(block, first, end));
}

/** All rows of the blocks in time order. The sort is stable and keeps duplicates. */
export function sortRows(blocks: readonly Block[]): Block {
  return sortedByTime(blocks.length === 1 ? blocks[0]! : concatenate(blocks));
}
