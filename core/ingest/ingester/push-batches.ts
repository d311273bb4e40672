/** Cuts a push into batches, so that a large one does not block the event loop. */

import type { PushStream } from "../../model/push.ts";
import { BatchRows, type RowRange, rangeOf } from "../../model/row-range.ts";

/** Consecutive rows of one pushed stream. */
export class StreamSlice extends BatchRows {
  readonly pushed: PushStream;

  constructor({ batch, first, end }: RowRange, pushed: PushStream) {
    super(batch, first, end);
    this.pushed = pushed;
  }
}

/**
 * The amount of work per batch. One unit is the work for a short line, about 0.25 µs, so Promtail's
 * 1 MB push fits in one batch.
 */
const BATCH_WEIGHT = 32_768;
/** This many line bytes cost one unit, as does a metadata pair. */
const LINE_BYTES_PER_WEIGHT = 128;
const STREAM_WEIGHT = 32;

/**
 * Splits a push into one or more batches, preserving row order. Each is appended and logged like a
 * separate push, so checkpoints and flushes may interleave. After a crash, the first batches of an
 * unacknowledged push may survive; a retry is deduplicated.
 */
export function* splitPush(streams: readonly PushStream[]): Generator<StreamSlice[]> {
  let batch: StreamSlice[] = [];
  let remainingWeight = BATCH_WEIGHT;
  for (const pushed of streams) {
    const range = rangeOf(pushed);
    let { first } = range;
    do {
      if (remainingWeight <= 0) {
        yield batch;
        batch = [];
        remainingWeight = BATCH_WEIGHT;
      }
      const { end, weight } = findSliceEnd(range, first, remainingWeight);
      batch.push(new StreamSlice({ batch: range.batch, first, end }, pushed));
      remainingWeight -= STREAM_WEIGHT + weight;
      first = end;
    } while (first < range.end);
  }
  yield batch;
}

/**
 * Takes rows from `first` until their weight reaches the limit. Returns the exclusive end row and
 * the weight taken.
 */
function findSliceEnd(
  { batch: rows, end: rangeEnd }: RowRange,
  first: number,
  maxWeight: number,
): { end: number; weight: number } {
  const { starts, ends } = rows;
  const pairStarts = (rows.encodedRows ?? rows.metadata)?.pairStarts;
  let end = first;
  let weight = 0;
  for (; end < rangeEnd && weight < maxWeight; end++) {
    weight += 1 + (((ends[end]! - starts[end]!) / LINE_BYTES_PER_WEIGHT) | 0);
    if (pairStarts !== undefined) weight += pairStarts[end + 1]! - pairStarts[end]!;
  }
  return { end, weight };
}
