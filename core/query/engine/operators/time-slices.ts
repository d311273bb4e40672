/**
 * Runs a query's pipeline stages over a block of log lines in batches, and lets the event loop run
 * between batches. Otherwise, long lines or many stages could delay other requests and the query's
 * own timeout. The batch size adapts so that a batch takes about `TIME_SLICE_MS`. Most blocks fit
 * in one batch.
 */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { TIME_SLICE_MS } from "../../../lib/concurrency/scheduler.ts";
import type { RunOptions } from "../../../logql/stages/pipeline.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { Block } from "../../../model/block.ts";
import type { Clock } from "../../../ports/clock.ts";

/** A batch's cost is estimated as its bytes plus this amount per row. */
const ROW_COST = 64;
const INITIAL_BATCH_COST = 1 << 19;

/**
 * A hard cap on a batch's cost multiplied by the number of stages. Timing alone is not enough: a
 * batch is fast if an early filter drops its rows, but the next batch may reach every stage.
 */
const MAX_BATCH_WORK = 1 << 22;

/** A log pipeline or a sample extractor, compiled for one stream. */
interface Stages<T> {
  /** The approximate number of operations per row. */
  readonly steps: number;
  run(block: Block, rows: RowRange, options: RunOptions): T;
}

/** Runs one pipeline in batches, and remembers the batch size from block to block. */
export class TimeSlicer {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  #batchCost = INITIAL_BATCH_COST;

  constructor(clock: Clock, signal?: AbortSignal) {
    this.#clock = clock;
    this.#pacer = new Pacer(clock, signal);
  }

  /** Returns one result per batch, in row order. There is always at least one batch. */
  async run<T extends { readonly count: number }>(
    stages: Stages<T>,
    block: Block,
    { first, end }: RowRange,
    { backward = false, limit = Infinity }: RunOptions = {},
  ): Promise<T[]> {
    const results: T[] = [];
    for (;;) {
      const maxCost = Math.min(this.#batchCost, MAX_BATCH_WORK / Math.max(1, stages.steps));
      const { count, cost } = nextBatch(block, { first, end }, maxCost, backward);
      const rows = backward ? { first: end - count, end } : { first, end: first + count };
      const startMs = this.#clock.ticksMs();
      const result = stages.run(block, rows, { backward, limit });
      this.#adaptBatchCost(cost, this.#clock.ticksMs() - startMs);
      results.push(result);
      limit -= result.count;
      if (backward) end -= count;
      else first += count;
      if (first >= end || limit <= 0) return backward ? results.reverse() : results;
      await this.#pacer.step();
    }
  }

  /**
   * Shrinks the batch size in proportion after a slow batch, and quadruples it after a fast one
   * that was over half full.
   */
  #adaptBatchCost(cost: number, ms: number): void {
    if (ms > 2 * TIME_SLICE_MS) {
      this.#batchCost = Math.max(ROW_COST, Math.floor((cost * TIME_SLICE_MS) / ms));
    } else if (ms < TIME_SLICE_MS / 2 && cost > this.#batchCost / 2) {
      this.#batchCost = Math.min(MAX_BATCH_WORK, 4 * this.#batchCost);
    }
  }
}

/** Takes rows from one end of the range until they have the allowed cost. */
function nextBatch(block: Block, { first, end }: RowRange, maxCost: number, backward: boolean) {
  const { starts, ends, scattered } = block;
  // Fast path: the lines are contiguous in the buffer (not `scattered`), and the whole range fits
  // in one batch.
  if (!scattered && end > first) {
    const cost = ends[end - 1]! - starts[first]! + ROW_COST * (end - first);
    if (cost <= maxCost) return { count: end - first, cost };
  }
  let cost = 0;
  let count = 0;
  for (; count < end - first && cost < maxCost; count++) {
    const row = backward ? end - 1 - count : first + count;
    cost += ends[row]! - starts[row]! + ROW_COST;
  }
  return { count, cost };
}
