/**
 * Runs the stages over a block in batches, so that neither long lines nor many stages block the
 * event loop and the query's timeout. The batch size adapts to measured durations; most blocks are
 * one batch.
 */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { TIME_SLICE_MS } from "../../../lib/concurrency/scheduler.ts";
import type { RunOptions } from "../../../logql/stages/pipeline.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { Block } from "../../../model/block.ts";
import type { Clock } from "../../../ports/clock.ts";

/** The weight of a batch is its bytes plus this much per row. */
const ROW_WEIGHT = 64;
const WEIGHT_FIRST = 1 << 19;

/**
 * A fixed cap on weight times stages: rows that an early filter drops say nothing about the cost of
 * those that pass.
 */
const WORK_MAX = 1 << 22;

/** The stages of one stream: what pipelines and extractors have in common. */
interface Stages<T> {
  /** The approximate number of operations per row. */
  readonly steps: number;
  run(block: Block, rows: RowRange, options: RunOptions): T;
}

export class TimeSlicer {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  #weight = WEIGHT_FIRST;

  constructor(clock: Clock, signal?: AbortSignal) {
    this.#clock = clock;
    this.#pacer = new Pacer(clock, signal);
  }

  /** The results of all batches, in row order. There is at least one. */
  async run<T extends { readonly count: number }>(
    stages: Stages<T>,
    block: Block,
    { first, end }: RowRange,
    { backward = false, limit = Infinity }: RunOptions = {},
  ): Promise<T[]> {
    const results: T[] = [];
    for (;;) {
      const allowed = Math.min(this.#weight, WORK_MAX / Math.max(1, stages.steps));
      const { count, weight } = nextBatch(block, { first, end }, allowed, backward);
      const rows = backward ? { first: end - count, end } : { first, end: first + count };
      const startMs = this.#clock.ticksMs();
      const result = stages.run(block, rows, { backward, limit });
      this.#adapt(weight, this.#clock.ticksMs() - startMs);
      results.push(result);
      limit -= result.count;
      if (backward) end -= count;
      else first += count;
      if (first >= end || limit <= 0) return backward ? results.reverse() : results;
      await this.#pacer.step();
    }
  }

  #adapt(weight: number, ms: number): void {
    if (ms > 2 * TIME_SLICE_MS) {
      this.#weight = Math.max(ROW_WEIGHT, Math.floor((weight * TIME_SLICE_MS) / ms));
    } else if (ms < TIME_SLICE_MS / 2 && weight > this.#weight / 2) {
      this.#weight = Math.min(WORK_MAX, 4 * this.#weight);
    }
  }
}

/** Takes rows from one end of the range until they have the allowed weight. */
function nextBatch(block: Block, { first, end }: RowRange, allowed: number, backward: boolean) {
  const { starts, ends, scattered } = block;
  // Fast path: the whole range fits in one batch.
  if (!scattered && end > first) {
    const weight = ends[end - 1]! - starts[first]! + ROW_WEIGHT * (end - first);
    if (weight <= allowed) return { count: end - first, weight };
  }
  let weight = 0;
  let count = 0;
  for (; count < end - first && weight < allowed; count++) {
    const row = backward ? end - 1 - count : first + count;
    weight += ends[row]! - starts[row]! + ROW_WEIGHT;
  }
  return { count, weight };
}
