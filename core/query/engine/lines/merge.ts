/**
 * A lazy k-way merge of sorted inputs, called runs, into timestamp order. Open runs are kept in a
 * heap, and an item is emitted once no run that is still to come can precede it. It is used for
 * both log lines and samples.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { Heap } from "../../../lib/spill/heap.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { Cutoff } from "../spans/scan-request.ts";

/** Items in merge order. Each is materialized only when it is taken. */
export interface SortedBatch<T> {
  readonly count: number;
  time(index: number): bigint;
  /** Breaks ties, lowest first in both directions. Equal ranks keep the order of their runs. */
  rank(index: number): bigint;
  item(index: number): T;
}

/** A sorted input that is evaluated on demand. "Before" is meant in the direction of the merge. */
export interface Run<T> {
  /** No item of this run, or of any later run, comes before this timestamp. */
  readonly watermark: bigint;
  /** No item of this run comes before this timestamp. */
  readonly start: bigint;
  /** The memory that the run retains while it is open. */
  readonly bytes: number;
  /**
   * Returns the next batch, or undefined at the end of the run. The merge holds one batch of each of
   * its `openRuns`.
   */
  next(openRuns: number): Promise<SortedBatch<T> | undefined>;
}

export interface MergeOptions<T> {
  readonly direction: Direction;
  /** Estimates an item's size in bytes. */
  readonly size: (item: T) => number;
  readonly limit?: number;
  /** Receives the timestamp of the last item within the limit, among those seen so far. */
  readonly cutoff?: Cutoff | undefined;
  readonly budget?: MemoryReservation;
  readonly pacer?: Pacer;
}

const OUTPUT_BATCH_BYTES = 512 << 10;
/**
 * Compaction discards the items that cannot fit within the query's limit. It runs once the open
 * runs have grown by this much memory, or by this fraction of the query's maximum if that is less.
 */
const COMPACT_BYTES = 8 << 20;
const COMPACT_FRACTION = 1 / 8;
/**
 * Raises the compaction threshold for large limits, to this many bytes per item still to return.
 * Compacting then costs no more than reading did.
 */
const COMPACT_BYTES_PER_ITEM = 1024;

/** The read position in an open run. */
interface Cursor<T> {
  readonly run: Pick<Run<T>, "bytes" | "next">;
  /** The run's sequence number, which breaks ties between equal ranks. */
  readonly order: number;
  /** Undefined until the next batch is read; `time` is then a lower bound. */
  batch: SortedBatch<T> | undefined;
  index: number;
  time: bigint;
}

/**
 * Yields the items of all runs in timestamp order, in batches, up to `limit` items. The runs must
 * arrive ordered by their `watermark`.
 */
export async function* mergeRuns<T>(
  runs: AsyncIterable<Run<T>> | Iterable<Run<T>>,
  { direction, size, limit: remaining = Infinity, cutoff, budget, pacer }: MergeOptions<T>,
): AsyncGenerator<readonly T[]> {
  const isForward = direction === "forward";
  const heap = new Heap<Cursor<T>>((a, b) => precedes(a, b, isForward));
  const compactBytes = Math.min(COMPACT_BYTES, COMPACT_FRACTION * (budget?.limitBytes ?? Infinity));
  let order = 0;
  let openBytes = 0;
  let compactedBytes = 0;

  function open(run: Omit<Run<T>, "watermark">, batch?: SortedBatch<T>): void {
    budget?.reserve(run.bytes);
    openBytes += run.bytes;
    heap.push({ run, order: order++, batch, index: 0, time: run.start });
  }

  function close({ run }: Cursor<T>): void {
    budget?.release(run.bytes);
    openBytes -= run.bytes;
  }

  // Whether the merge can advance before reaching `bound`. An undefined bound means no bound.
  function hasItemBefore(bound: bigint | undefined): boolean {
    const top = heap.peek();
    if (top === undefined || remaining <= 0) return false;
    return bound === undefined || (isForward ? top.time < bound : top.time > bound);
  }

  /** Consumes items in order, until `visit` returns false. */
  async function drain(visit: (batch: SortedBatch<T>, index: number) => boolean, bound?: bigint) {
    for (let shouldContinue = true; shouldContinue && hasItemBefore(bound);) {
      const cursor = heap.pop()!;
      if (cursor.batch !== undefined) {
        shouldContinue = visit(cursor.batch, cursor.index++);
      } else {
        await pacer?.step();
        cursor.batch = await cursor.run.next(heap.size + 1);
        cursor.index = 0;
      }
      // The batch is still missing only if the run has ended.
      if (cursor.batch === undefined) {
        close(cursor);
        continue;
      }
      if (cursor.index < cursor.batch.count) cursor.time = cursor.batch.time(cursor.index);
      else cursor.batch = undefined;
      heap.push(cursor);
    }
  }

  async function* emit(bound?: bigint): AsyncGenerator<T[]> {
    while (hasItemBefore(bound)) {
      const items: T[] = [];
      let bytes = 0;
      await drain((batch, index) => {
        const item = batch.item(index);
        items.push(item);
        bytes += size(item);
        return --remaining > 0 && bytes < OUTPUT_BATCH_BYTES;
      }, bound);
      if (items.length > 0) yield items;
    }
  }

  /** Frees memory by replacing all open runs with a single run of their first `remaining` items. */
  async function compact(): Promise<void> {
    const retained: { time: bigint; rank: bigint; item: T }[] = [];
    await drain((batch, index) => {
      retained.push({ time: batch.time(index), rank: batch.rank(index), item: batch.item(index) });
      return retained.length < remaining;
    });
    while (heap.size > 0) close(heap.pop()!);
    compactedBytes = retained.reduce((sum, { item }) => sum + size(item), 0);
    if (retained.length === 0) return;
    if (cutoff !== undefined && retained.length === remaining) cutoff.time = retained.at(-1)!.time;
    const run = { start: retained[0]!.time, bytes: compactedBytes, next: async () => undefined };
    open(run, {
      count: retained.length,
      time: (index) => retained[index]!.time,
      rank: (index) => retained[index]!.rank,
      item: (index) => retained[index]!.item,
    });
  }

  if (remaining <= 0) return;
  try {
    for await (const run of runs) {
      if (hasItemBefore(run.watermark)) yield* emit(run.watermark);
      if (remaining <= 0) return;
      open(run);
      const allowed = Math.max(compactBytes, COMPACT_BYTES_PER_ITEM * remaining);
      if (openBytes - compactedBytes > allowed) await compact();
      await pacer?.step();
    }
    yield* emit();
  } finally {
    budget?.release(openBytes);
  }
}

function precedes<T>(a: Cursor<T>, b: Cursor<T>, isForward: boolean): boolean {
  if (a.time !== b.time) return isForward ? a.time < b.time : a.time > b.time;
  // A cursor without a loaded batch goes first, because its next item might win the tie.
  if (a.batch === undefined || b.batch === undefined) return b.batch !== undefined;
  const left = a.batch.rank(a.index);
  const right = b.batch.rank(b.index);
  return left === right ? a.order < b.order : left < right;
}
