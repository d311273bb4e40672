/**
 * Runs the stages over a block in batches, so that neither long lines nor many stages block the
 * event loop and the query's timeout. The batch size adapts to measured durations; most blocks are
 * one batch.
 */

import type { Pacer } from "../../concurrency/pacer.ts";
import { TIME_SLICE_MS } from "../../concurrency/scheduler.ts";
import type { RowRange } from "../../logql/stages/machine.ts";
import type { RunOptions } from "../../logql/stages/pipeline.ts";
import { joinSamples, type Samples } from "../../logql/stages/samples.ts";
import { joinSurvivors, type Survivors } from "../../logql/stages/survivors.ts";
import type { Block } from "../../model/block.ts";
import type { Clock } from "../../ports/clock.ts";

/** The weight of a batch is its bytes plus this much per row. */
const ROW_WEIGHT = 64;
const WEIGHT_FIRST = 1 << 19;
const WEIGHT_MIN = ROW_WEIGHT;

/**
 * A fixed cap on weight times stages: rows that an early filter drops say nothing about the cost of
 * those that pass.
 */
const WORK_MAX = 1 << 22;

/** The stages of one stream: what pipelines and extractors have in common. */
export interface Stages<T> {
  /** The approximate number of operations per row. */
  readonly steps: number;
  run(block: Block, rows: RowRange, options: RunOptions): T;
}

export class TimeSlicer {
  readonly #clock: Clock;
  readonly #pacer: Pacer;
  #weight = WEIGHT_FIRST;

  constructor({ clock, pacer }: { clock: Clock; pacer: Pacer }) {
    this.#clock = clock;
    this.#pacer = pacer;
  }

  /** As `run` of the pipeline. A promise only when there is more than one batch. */
  survivors(
    pipeline: Stages<Survivors>,
    block: Block,
    rows: RowRange,
    options: RunOptions = {},
  ): Survivors | Promise<Survivors> {
    const batch = this.#nextBatch(block, rows, pipeline.steps, options.backward);
    const first = this.#timed(pipeline, block, batch, options);
    if (isAll(batch.rows, rows)) return first;
    const results = this.#runRemaining(pipeline, block, rows, { options, batch, first });
    return results.then((each) => joinSurvivors(block, each));
  }

  /** As `run` of the extractor. A promise only when there is more than one batch. */
  samples(extractor: Stages<Samples>, block: Block, rows: RowRange): Samples | Promise<Samples> {
    const batch = this.#nextBatch(block, rows, extractor.steps);
    const first = this.#timed(extractor, block, batch, {});
    if (isAll(batch.rows, rows)) return first;
    return this.#runRemaining(extractor, block, rows, { options: {}, batch, first }).then(
      joinSamples,
    );
  }

  /** Runs the batches after the first, and returns all results in row order. */
  async #runRemaining<T extends { readonly count: number }>(
    stages: Stages<T>,
    block: Block,
    rows: RowRange,
    done: { options: RunOptions; batch: Batch; first: T },
  ): Promise<T[]> {
    const { backward = false, limit = Number.POSITIVE_INFINITY } = done.options;
    const results = [done.first];
    let { batch } = done;
    let { first, end } = rows;
    let left = limit - done.first.count;
    for (;;) {
      if (backward) end = batch.rows.first;
      else first = batch.rows.end;
      if (first >= end || left <= 0) break;
      await this.#pacer.step();
      batch = this.#nextBatch(block, { first, end }, stages.steps, backward);
      const part = this.#timed(stages, block, batch, { backward, limit: left });
      results.push(part);
      left -= part.count;
    }
    return backward ? results.reverse() : results;
  }

  /** The next rows, at least one: from the start, or backward from the end. */
  #nextBatch(
    { starts, ends, scattered }: Block,
    { first, end }: RowRange,
    steps: number,
    backward = false,
  ): Batch {
    const allowed = Math.min(this.#weight, WORK_MAX / Math.max(1, steps));
    // Fast path: the whole range fits in one batch.
    if (!scattered && end > first) {
      const weight = ends[end - 1]! - starts[first]! + ROW_WEIGHT * (end - first);
      if (weight <= allowed) return { rows: { first, end }, weight };
    }
    let weight = 0;
    let count = 0;
    while (count < end - first && (count === 0 || weight < allowed)) {
      const row = backward ? end - 1 - count : first + count;
      weight += ends[row]! - starts[row]! + ROW_WEIGHT;
      count++;
    }
    const rows = backward ? { first: end - count, end } : { first, end: first + count };
    return { rows, weight };
  }

  #timed<T>(stages: Stages<T>, block: Block, { rows, weight }: Batch, options: RunOptions): T {
    const startMs = this.#clock.ticksMs();
    const result = stages.run(block, rows, options);
    const ms = this.#clock.ticksMs() - startMs;
    if (ms > 2 * TIME_SLICE_MS) {
      this.#weight = Math.max(WEIGHT_MIN, Math.floor((weight * TIME_SLICE_MS) / ms));
    } else if (ms < TIME_SLICE_MS / 2 && weight > this.#weight / 2) {
      this.#weight = Math.min(WORK_MAX, 4 * this.#weight);
    }
    return result;
  }
}

interface Batch {
  readonly rows: RowRange;
  readonly weight: number;
}

function isAll(part: RowRange, { first, end }: RowRange): boolean {
  return part.end - part.first >= end - first;
}
