/**
 * Splits a large push into batches so that the ingester can yield between them. Each is appended
 * and logged like a separate push, so checkpoints and flushes may interleave. After a crash, the
 * first batches of an unacknowledged push may survive; a retry is deduplicated.
 */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block } from "../../model/block.ts";
import type { PushStream } from "../../model/push.ts";
import { sliceRows } from "../../storage/chunk/replicas.ts";
import { compactSymbols } from "../../storage/chunk/sort.ts";
import { isDuplicateRow } from "./append.ts";

/** Consecutive rows of one pushed stream. */
export interface StreamSlice {
  readonly pushed: PushStream;
  readonly rows: Block;
}

/** The unit is the work for one short line, about 0.25 µs. Promtail's 1 MB push is one batch. */
const BATCH_WEIGHT = 32_768;
/** This many line bytes cost one unit, as does a metadata pair. */
const LINE_BYTES = 128;
const STREAM_WEIGHT = 32;

/** Yields at least one batch and preserves row order. */
export function* splitPush(streams: readonly PushStream[]): Generator<StreamSlice[]> {
  let batch: StreamSlice[] = [];
  let left = BATCH_WEIGHT;
  for (const pushed of streams) {
    const { rows } = pushed;
    let first = 0;
    do {
      if (left <= 0) {
        yield batch;
        batch = [];
        left = BATCH_WEIGHT;
      }
      const { end, weight } = findSliceEnd(rows, first, left);
      batch.push({
        pushed,
        rows: end - first === rows.rows ? rows : createSlice(rows, first, end),
      });
      left -= STREAM_WEIGHT + weight;
      first = end;
    } while (first < rows.rows);
  }
  yield batch;
}

/** Takes rows from `first` until their weight reaches `weightMax`. */
function findSliceEnd(
  rows: Block,
  first: number,
  weightMax: number,
): { end: number; weight: number } {
  const { starts, ends } = rows;
  const firsts = rows.metadata?.firsts;
  let end = first;
  let weight = 0;
  for (; end < rows.rows && weight < weightMax; end++) {
    weight += 1 + (((ends[end]! - starts[end]!) / LINE_BYTES) | 0);
    if (firsts !== undefined) weight += firsts[end + 1]! - firsts[end]!;
  }
  if (end === rows.rows) return { end, weight };
  // A duplicate stays in the batch of its original, where it can be detected.
  const lines = { ...rows, lanes: toLanes(rows.times) };
  while (end < rows.rows && isDuplicateRow(rows, lines, end - 1, end)) end++;
  return { end, weight };
}

/** Drops unused symbols, since the WAL and tails iterate over all symbols of every slice. */
function createSlice(rows: Block, first: number, end: number): Block {
  const slice = sliceRows(rows, first, end);
  if (slice.metadata === undefined) return slice;
  const { symbols, firsts, pairs } = slice.metadata;
  const from = firsts[0]!;
  const to = firsts.at(-1)!;
  if (symbols.length <= 2 * (to - from)) return slice;
  const rebased = {
    firsts: firsts.map((at) => at - from),
    pairs: pairs.subarray(2 * from, 2 * to),
  };
  return compactSymbols({ ...slice, metadata: { symbols, ...rebased } });
}
