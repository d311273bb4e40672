/**
 * Merges decoded blocks of one stream into one block in time order, without duplicates. Blocks
 * overlap when entries arrive late, are replicated or are flushed twice. The file also has the
 * helpers that compare the time ranges of blocks. See core/model/block.ts for a block's columns.
 */

import { compareTimes, firstRowAt, timeOrder, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { assert } from "../../model/errors.ts";
import { NO_ROW, withoutDuplicates } from "./deduplicate.ts";
import { pickRows } from "./sort.ts";

/**
 * Merges blocks in time order, and counts the duplicates removed. Duplicates come from replicas and
 * repeated flushes.
 *
 * Rows with equal timestamps keep their input order. If `replicaIds` names each block's replica,
 * `orderByReplicas` orders such rows instead.
 */
export function mergeBlocks(
  blocks: readonly Block[],
  replicaIds?: readonly number[],
): { block: Block; duplicates: number } {
  if (blocks.length === 1) return { block: blocks[0]!, duplicates: 0 };
  const all = concatenate(blocks);
  const lanes = toLanes(all.times);
  const order = timeOrder(lanes, all.rows);
  const deduplicated = withoutDuplicates(all, order);
  if (deduplicated === undefined) {
    return { block: order === undefined ? all : pickRows(all, order), duplicates: 0 };
  }
  const { kept, duplicateOf } = deduplicated;
  if (replicaIds !== undefined) {
    const replicaByRow = new Uint32Array(all.rows);
    let row = 0;
    for (const [index, { rows }] of blocks.entries()) {
      replicaByRow.fill(replicaIds[index]!, row, row + rows);
      row += rows;
    }
    orderByReplicas({ lanes, order, duplicateOf, replicaByRow }, kept);
  }
  return { block: pickRows(all, kept), duplicates: all.rows - kept.length };
}

/**
 * Groups consecutive blocks that overlap in time. Each group ends before all later blocks begin, so
 * it can be merged independently.
 */
export function groupOverlappingBlocks<T extends TimeBounds>(blocks: readonly T[]): T[][] {
  const runs: { first: number; maxTime: bigint }[] = [];
  blocks.forEach(({ minTime, maxTime }, index) => {
    const run = { first: index, maxTime };
    while (runs.length > 0 && runs.at(-1)!.maxTime >= minTime) {
      const before = runs.pop()!;
      run.first = before.first;
      if (before.maxTime > run.maxTime) run.maxTime = before.maxTime;
    }
    runs.push(run);
  });
  return runs.map(({ first }, index) => blocks.slice(first, runs[index + 1]?.first));
}

type TimeBounds = { minTime: bigint; maxTime: bigint };

/** The time bounds of the blocks and the head. At least one must exist. */
export function computeTimeBounds(
  blocks: readonly TimeBounds[],
  head: TimeBounds | undefined,
): TimeBounds {
  const first = head ?? blocks[0];
  assert(first !== undefined, "a chunk without rows has no bounds");
  let { minTime, maxTime } = first;
  for (const block of blocks) {
    if (block.minTime < minTime) minTime = block.minTime;
    if (block.maxTime > maxTime) maxTime = block.maxTime;
  }
  return { minTime, maxTime };
}

/** Returns the row range [first, end) whose timestamps are in [from, through). */
export function rowsWithin(
  { times, rows }: Block,
  from: bigint,
  through: bigint,
): { first: number; end: number } {
  // Fast path: most blocks lie entirely within the range.
  if (rows > 0 && times[0]! >= from && times[rows - 1]! < through) return { first: 0, end: rows };
  const lanes = toLanes(times);
  const first = firstRowAt(lanes, rows, from);
  return { first, end: Math.max(first, firstRowAt(lanes, rows, through)) };
}

/** Concatenates blocks without sorting or deduplicating. */
export function concatenate(blocks: readonly Block[]): Block {
  const rows = blocks.reduce((sum, block) => sum + block.rows, 0);
  const text = new Uint8Array(blocks.reduce((sum, block) => sum + block.text.length, 0));
  const times = new BigInt64Array(rows);
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  let row = 0;
  let position = 0;
  for (const block of blocks) {
    text.set(block.text, position);
    times.set(block.times.subarray(0, block.rows), row);
    for (let from = 0; from < block.rows; from++, row++) {
      starts[row] = position + block.starts[from]!;
      ends[row] = position + block.ends[from]!;
    }
    position += block.text.length;
  }
  const scattered = blocks.some((block) => block.scattered);
  const metadata = concatenateMetadata(blocks, rows);
  return {
    rows,
    times,
    text,
    starts,
    ends,
    ...(scattered && { scattered }),
    ...(metadata && { metadata }),
  };
}

/**
 * Concatenates the metadata columns and their symbol tables. A table that several blocks share is
 * included once.
 */
function concatenateMetadata(blocks: readonly Block[], rows: number): MetadataColumn | undefined {
  const columns = blocks.flatMap(({ metadata }) => metadata ?? []);
  if (columns.length === 0) return undefined;
  const offsets = new Map<readonly string[], number>();
  let symbolCount = 0;
  for (const { symbols } of columns) {
    if (offsets.has(symbols)) continue;
    offsets.set(symbols, symbolCount);
    symbolCount += symbols.length;
  }
  const symbols = [...offsets.keys()].flat();
  const pairStarts = new Uint32Array(rows + 1);
  const pairs = new Uint32Array(columns.reduce((sum, column) => sum + column.pairs.length, 0));
  let row = 0;
  let count = 0;
  for (const { rows: blockRows, metadata } of blocks) {
    const offset = metadata === undefined ? 0 : offsets.get(metadata.symbols)!;
    for (let from = 0; from < blockRows; from++) {
      const start = metadata === undefined ? 0 : 2 * metadata.pairStarts[from]!;
      const end = metadata === undefined ? 0 : 2 * metadata.pairStarts[from + 1]!;
      for (let position = start; position < end; position++) {
        const index = metadata!.pairs[position]!;
        // An index past its own table must not reach into the next one.
        pairs[count++] = index < metadata!.symbols.length ? offset + index : symbolCount;
      }
      pairStarts[++row] = count / 2;
    }
  }
  return { symbols, pairStarts, pairs: pairs.subarray(0, count) };
}

/** The concatenated rows of several replicas. */
export interface ReplicaRows {
  /** The timestamps, each as two 32-bit words. */
  readonly lanes: Uint32Array;
  /** Row numbers sorted by time, then replica. Undefined if the rows are already in that order. */
  readonly order: Uint32Array | undefined;
  /** For each row, the earlier row that it duplicates, or NO_ROW. */
  readonly duplicateOf: Int32Array;
  /** The replica ID of each row. */
  readonly replicaByRow: Uint32Array;
}

/**
 * Orders entries with equal timestamps when replicas differ, and writes the result to `kept`.
 * Entries that precede a shared entry in one replica stay before it, whichever replica is read
 * first: [b] and [a, b] merge to [a, b]. Entries already placed keep their order, even if a third
 * replica has them reversed.
 *
 * The rows form a linked list (`previous`), so that several can be moved in constant time.
 */
function orderByReplicas(
  { lanes, order, duplicateOf, replicaByRow }: ReplicaRows,
  kept: Uint32Array,
): void {
  const previous = new Int32Array(duplicateOf.length);
  /**
   * The last replica that had each kept row. A duplicate within one replica says nothing about
   * order.
   */
  const seenIn = replicaByRow.slice();
  let last = NO_ROW;
  /** The start of the trailing run of rows that only the current replica has. */
  let runStart = NO_ROW;
  for (let position = 0; position < duplicateOf.length; position++) {
    const row = order === undefined ? position : order[position]!;
    const original = duplicateOf[row]!;
    const replica = replicaByRow[row]!;
    if (
      runStart !== NO_ROW &&
      (replicaByRow[runStart] !== replica || compareTimes(lanes, runStart, lanes, row) !== 0)
    )
      runStart = NO_ROW;
    if (original === NO_ROW) {
      previous[row] = last;
      last = row;
      if (runStart === NO_ROW) runStart = row;
    } else if (seenIn[original] !== replica) {
      seenIn[original] = replica;
      if (runStart === NO_ROW) continue;
      // Unlink the run from the end of the list, and insert it before `original`.
      const runEnd = last;
      last = previous[runStart]!;
      previous[runStart] = previous[original]!;
      previous[original] = runEnd;
      runStart = NO_ROW;
    }
  }
  for (let position = kept.length - 1, row = last; position >= 0; position--, row = previous[row]!)
    kept[position] = row;
}
