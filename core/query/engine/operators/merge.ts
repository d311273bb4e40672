/** The ordered merge: lines, samples and the lines of files all get their order here. */
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { Budget } from "../runtime/budget.ts";
import { Heap } from "./heap.ts";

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
  /** No item of this or any later run is before it. */
  readonly watermark: bigint;
  /** No item of this run is before it. */
  readonly start: bigint;
  /** The memory it keeps alive. */
  readonly bytes: number;
  /** Undefined at the end. */
  next(): Promise<SortedBatch<T> | undefined>;
}

export interface MergeOptions<T> {
  readonly direction: Direction;
  /** The memory of a materialized item. */
  readonly size: (item: T) => number;
  readonly limit?: number;
  readonly budget?: Budget;
  readonly pacer?: Pacer;
}

const OUTPUT_BYTES = 512 << 10;
/** Under a limit, open runs are reduced to their best items once they hold this much. */
const COMPACT_BYTES = 8 << 20;
/** And this much per item still wanted, so that compaction costs no more than reading did. */
const COMPACT_BYTES_PER_ITEM = 1024;

interface Cursor<T> {
  readonly run: Pick<Run<T>, "bytes" | "next">;
  readonly order: number;
  /** Undefined until the next batch is read; `time` is then a lower bound. */
  batch: SortedBatch<T> | undefined;
  index: number;
  time: bigint;
}

export async function* mergeRuns<T>(
  runs: AsyncIterable<Run<T>> | Iterable<Run<T>>,
  { direction, size, limit: remaining = Infinity, budget, pacer }: MergeOptions<T>,
): AsyncGenerator<readonly T[]> {
  const isForward = direction === "forward";
  const heap = new Heap<Cursor<T>>((a, b) => precedes(a, b, isForward));
  let order = 0;
  let openBytes = 0;
  let compactedBytes = 0;

  function open(run: Omit<Run<T>, "watermark">, batch?: SortedBatch<T>): void {
    budget?.hold(run.bytes);
    openBytes += run.bytes;
    heap.push({ run, order: order++, batch, index: 0, time: run.start });
  }

  function close({ run }: Cursor<T>): void {
    budget?.release(run.bytes);
    openBytes -= run.bytes;
  }

  function hasBefore(bound: bigint | undefined): boolean {
    const top = heap.peek();
    if (top === undefined || remaining <= 0) return false;
    return bound === undefined || (isForward ? top.time < bound : top.time > bound);
  }

  /** Consumes items in order, until `visit` returns false. */
  async function drain(visit: (batch: SortedBatch<T>, index: number) => boolean, bound?: bigint) {
    for (let goesOn = true; goesOn && hasBefore(bound); ) {
      const cursor = heap.pop()!;
      if (cursor.batch !== undefined) {
        goesOn = visit(cursor.batch, cursor.index++);
      } else {
        await pacer?.step();
        cursor.batch = await cursor.run.next();
        cursor.index = 0;
      }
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
    while (hasBefore(bound)) {
      const items: T[] = [];
      let bytes = 0;
      await drain((batch, index) => {
        const item = batch.item(index);
        items.push(item);
        bytes += size(item);
        return --remaining > 0 && bytes < OUTPUT_BYTES;
      }, bound);
      if (items.length > 0) yield items;
    }
  }

  /** Replaces all open runs with one that has as many of their first items as may still be wanted. */
  async function compact(): Promise<void> {
    const best: { time: bigint; rank: bigint; item: T }[] = [];
    await drain((batch, index) => {
      best.push({ time: batch.time(index), rank: batch.rank(index), item: batch.item(index) });
      return best.length < remaining;
    });
    while (heap.size > 0) close(heap.pop()!);
    compactedBytes = best.reduce((sum, { item }) => sum + size(item), 0);
    if (best.length === 0) return;
    const run = { start: best[0]!.time, bytes: compactedBytes, next: async () => undefined };
    open(run, {
      count: best.length,
      time: (index) => best[index]!.time,
      rank: (index) => best[index]!.rank,
      item: (index) => best[index]!.item,
    });
  }

  if (remaining <= 0) return;
  try {
    for await (const run of runs) {
      if (hasBefore(run.watermark)) yield* emit(run.watermark);
      if (remaining <= 0) return;
      open(run);
      const allowed = Math.max(COMPACT_BYTES, COMPACT_BYTES_PER_ITEM * remaining);
      if (openBytes - compactedBytes > allowed) await compact();
      await pacer?.step();
    }
    yield* emit();
  } finally {
    budget?.release(openBytes);
  }
}

function precedes<T>(a: Cursor<T>, b: Cursor<T>, isForward: boolean): boolean {
  if (a.time !== b.time) return a.time < b.time === isForward;
  // A run whose next item is not known yet may win the tie.
  if (a.batch === undefined || b.batch === undefined) return b.batch !== undefined;
  const left = a.batch.rank(a.index);
  const right = b.batch.rank(b.index);
  return left === right ? a.order < b.order : left < right;
}
