/**
 * Reduces the log entries that a query receives from several replicas to one copy. Each ingester
 * has divided the entries into blocks differently, so this takes three steps:
 * - `sliceRows` cuts a block down to some of its rows;
 * - `trimBlockText` and `compactBlock` drop the data that such a slice no longer uses;
 * - `mergeReplicas` combines the blocks and removes the duplicates.
 *
 * A `Block` keeps all its lines in one buffer, `text`. Row i is the entry with the timestamp
 * `times[i]` and the line from `starts[i]` to `ends[i]`.
 */

import { areRangesEqual, toDataView } from "../../lib/bytes/copy.ts";
import { compareTimes, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";
import { getRowPairs, samePairs } from "./deduplicate.ts";
import { mergeBlocks, rowsWithin } from "./merge.ts";
import { copyRows } from "./sort.ts";

/** Returns the rows [first, end) as a block, without copying. */
export function sliceRows(block: Block, first: number, end: number): Block {
  const { times, starts, ends, metadata } = block;
  return {
    ...block,
    rows: end - first,
    times: times.subarray(first, end),
    starts: starts.subarray(first, end),
    ends: ends.subarray(first, end),
    ...(metadata && {
      metadata: { ...metadata, pairStarts: metadata.pairStarts.subarray(first, end + 1) },
    }),
  };
}

/**
 * Returns the block with its text narrowed to the bytes from its first line to its last, without
 * copying them. The narrowed text is a new view, which is never returned to the buffer pool.
 */
export function trimBlockText(block: Block): Block {
  const { rows, text } = block;
  // The lines of a scattered block may lie anywhere in the text, so all of it is kept.
  if (block.scattered || rows === 0) return { ...block, text: text.subarray() };
  const first = block.starts[0]!;
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  for (let row = 0; row < rows; row++) {
    starts[row] = block.starts[row]! - first;
    ends[row] = block.ends[row]! - first;
  }
  return { ...block, text: text.subarray(first, block.ends[rows - 1]), starts, ends };
}

/**
 * Merges non-empty blocks of one stream in time order, and counts the duplicates removed. Usually
 * one block has every entry, and it is returned without copying.
 *
 * `replicaIds[i]` identifies the ingester that `blocks[i]` came from, which matters for the order
 * of entries with equal timestamps. The blocks of one ingester must be adjacent.
 */
export function mergeReplicas(
  blocks: readonly Block[],
  replicaIds: readonly number[] = blocks.map((_, index) => index),
): { block: Block; duplicates: number } {
  const largest = blocks.reduce((best, block) => (block.rows > best.rows ? block : best));
  const largestHasAll = blocks.every((block) => block === largest || isSliceOf(block, largest));
  if (!largestHasAll) return mergeBlocks(blocks.map(compactBlock), replicaIds);
  const totalRows = blocks.reduce((sum, { rows }) => sum + rows, 0);
  return { block: largest, duplicates: totalRows - largest.rows };
}

/**
 * Returns a block with the same rows that is cheap to copy or send to a worker. A slice still
 * refers to the whole text of its block and to all metadata strings (symbols) of its chunk.
 */
function compactBlock(block: Block): Block {
  const { scattered, metadata, rows } = block;
  // With no more symbols than rows, the table is small enough to keep whole.
  if (!scattered && (metadata?.symbols.length ?? 0) <= rows) return trimBlockText(block);
  return copyRows(block);
}

/**
 * Whether, within the time range of `part`, both blocks have the same entries in the same order.
 */
function isSliceOf(part: Block, whole: Block): boolean {
  const { first, end } = rowsWithin(whole, part.times[0]!, part.times[part.rows - 1]! + 1n);
  if (end - first !== part.rows) return false;
  const partTimeWords = toLanes(part.times);
  const wholeTimeWords = toLanes(whole.times);
  const partText = toDataView(part.text);
  const wholeText = toDataView(whole.text);
  const hasMetadata = part.metadata !== undefined || whole.metadata !== undefined;
  for (let row = 0, wholeRow = first; wholeRow < end; row++, wholeRow++) {
    const size = part.ends[row]! - part.starts[row]!;
    const isSame =
      compareTimes(partTimeWords, row, wholeTimeWords, wholeRow) === 0 &&
      whole.ends[wholeRow]! - whole.starts[wholeRow]! === size &&
      areRangesEqual(partText, part.starts[row]!, wholeText, whole.starts[wholeRow]!, size) &&
      (!hasMetadata ||
        samePairs(getRowPairs(part.metadata, row), getRowPairs(whole.metadata, wholeRow)));
    if (!isSame) return false;
  }
  return true;
}
