/** The ordered merge: lines, samples and the lines of files all get their order here. */
import type { Pacer } from "../../concurrency/pacer.ts";
import type { Direction } from "../../ports/query-service.ts";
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

export async function* mergeRuns<T>(
  runs: AsyncIterable<Run<T>> | Iterable<Run<T>>,
  options: MergeOptions<T>,
): AsyncGenerator<readonly T[]> {
  const merge = new Merge(options);
  if (merge.remaining <= 0) return;
  for await (const run of runs) {
    while (merge.hasBefore(run.watermark)) {
      const items = await merge.take(run.watermark);
      if (items.length > 0) yield items;
      if (merge.remaining <= 0) return;
    }
    merge.add(run);
    if (merge.isOversized) await merge.compact();
    await options.pacer?.step();
  }
  while (merge.remaining > 0 && merge.hasBefore(undefined)) {
    const items = await merge.take(undefined);
    if (items.length > 0) yield items;
  }
}

interface Cursor<T> {
  readonly run: Pick<Run<T>, "bytes" | "next">;
  readonly order: number;
  /** Undefined until the next batch is read; `time` is then a lower bound. */
  batch: SortedBatch<T> | undefined;
  index: number;
  time: bigint;
}

class Merge<T> {
  remaining: number;
  readonly #options: MergeOptions<T>;
  readonly #isForward: boolean;
  readonly #heap = new Heap<Cursor<T>>((a, b) => this.#precedes(a, b));
  #order = 0;
  #bytes = 0;
  #compactedBytes = 0;

  constructor(options: MergeOptions<T>) {
    this.remaining = options.limit ?? Infinity;
    this.#options = options;
    this.#isForward = options.direction === "forward";
  }

  get isOversized(): boolean {
    const allowed = Math.max(COMPACT_BYTES, COMPACT_BYTES_PER_ITEM * this.remaining);
    return this.#bytes - this.#compactedBytes > allowed;
  }

  add(run: Omit<Run<T>, "watermark">, batch?: SortedBatch<T>): void {
    this.#options.budget?.hold(run.bytes);
    this.#bytes += run.bytes;
    this.#heap.push({ run, order: this.#order++, batch, index: 0, time: run.start });
  }

  hasBefore(bound: bigint | undefined): boolean {
    const top = this.#heap.peek();
    if (top === undefined || bound === undefined) return top !== undefined;
    return this.#isForward ? top.time < bound : top.time > bound;
  }

  /** One output batch of the items before `bound`. */
  async take(bound: bigint | undefined): Promise<T[]> {
    const items: T[] = [];
    let bytes = 0;
    await this.#drain(bound, (batch, index) => {
      const item = batch.item(index);
      items.push(item);
      bytes += this.#options.size(item);
      return --this.remaining > 0 && bytes < OUTPUT_BYTES;
    });
    return items;
  }

  /** Replaces all open runs with one that has as many of their first items as may still be wanted. */
  async compact(): Promise<void> {
    const best: { time: bigint; rank: bigint; item: T }[] = [];
    await this.#drain(undefined, (batch, index) => {
      best.push({ time: batch.time(index), rank: batch.rank(index), item: batch.item(index) });
      return best.length < this.remaining;
    });
    while (this.#heap.size > 0) this.#close(this.#heap.pop()!);
    this.#compactedBytes = best.reduce((sum, { item }) => sum + this.#options.size(item), 0);
    if (best.length === 0) return;
    this.add(
      { start: best[0]!.time, bytes: this.#compactedBytes, next: async () => undefined },
      {
        count: best.length,
        time: (index) => best[index]!.time,
        rank: (index) => best[index]!.rank,
        item: (index) => best[index]!.item,
      },
    );
  }

  /** Consumes items in order, until `visit` returns false. */
  async #drain(
    bound: bigint | undefined,
    visit: (batch: SortedBatch<T>, index: number) => boolean,
  ): Promise<void> {
    for (let goesOn = true; goesOn && this.hasBefore(bound); ) {
      const cursor = this.#heap.pop()!;
      if (cursor.batch !== undefined) {
        goesOn = visit(cursor.batch, cursor.index++);
      } else {
        await this.#options.pacer?.step();
        cursor.batch = await cursor.run.next();
        cursor.index = 0;
      }
      if (cursor.batch === undefined) {
        this.#close(cursor);
        continue;
      }
      if (cursor.index < cursor.batch.count) cursor.time = cursor.batch.time(cursor.index);
      else cursor.batch = undefined;
      this.#heap.push(cursor);
    }
  }

  #close({ run }: Cursor<T>): void {
    this.#options.budget?.release(run.bytes);
    this.#bytes -= run.bytes;
  }

  #precedes(a: Cursor<T>, b: Cursor<T>): boolean {
    if (a.time !== b.time) return a.time < b.time === this.#isForward;
    // A run whose next item is not known yet may win the tie.
    if (a.batch === undefined || b.batch === undefined) return b.batch !== undefined;
    const left = a.batch.rank(a.index);
    const right = b.batch.rank(b.index);
    return left === right ? a.order < b.order : left < right;
  }
}
