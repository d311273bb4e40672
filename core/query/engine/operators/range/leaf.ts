/**
 * Executes one range aggregation, such as `rate(...[5m])`, which is a leaf of the metric plan. The
 * query is evaluated at regular timestamps (steps), each over a window of time. The window
 * boundaries (edges) cut time into non-overlapping buckets called panes.
 *
 * During the scan, each sample is added to one pane of its series' accumulator. Partial states from
 * other threads or ingesters can be merged in. Finally, `series` combines the panes into one value
 * per series and step.
 */

import { toLanes } from "../../../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { LabelSet } from "../../../../logql/stages/label-set.ts";
import type { Samples } from "../../../../logql/stages/samples.ts";
import type { Block, StreamId } from "../../../../model/block.ts";
import type { Labels } from "../../../../model/labels.ts";
import type { Leaf } from "../../plan/scans.ts";
import type { Steps } from "../../plan/steps.ts";
import { sortCooperatively } from "../cooperative-sort.ts";
import { inBatches, labelsBytes, Points, type Series } from "../vector/series.ts";
import type { Accumulator, ReserveMemory, SampleSink } from "./accumulator.ts";
import { FOLDS, getStreamHash, sumFold } from "./fold.ts";
import { FoldAccumulator } from "./fold-column.ts";
import { HiddenSeries } from "./hidden-series.ts";
import { type PackedSeries, packSeries, unpackSeries } from "./packed-series.ts";
import { Panes } from "./panes.ts";
import { QuantileAccumulator } from "./quantile.ts";
import { CounterAccumulator } from "./rate-counter.ts";
import { createSeriesCounter } from "./series-limit.ts";
import { ValueCounts } from "./value-counts.ts";

/** The estimated heap size of a series' state, apart from its labels and samples. */
const SERIES_STATE_BYTES = 300;

/** The number of series merged between clock checks. */
const MERGE_BATCH_SERIES = 256;

interface SeriesState {
  readonly key: string;
  readonly labels: Labels;
  readonly accumulator: SampleSink;
}

/** The state of one range aggregation while a query runs. */
export class LeafRun {
  readonly panes: Panes;
  /** The memory that the series and their states have reserved. */
  stateBytes = 0;
  readonly #reserve: ReserveMemory;
  /**
   * Enforces the series limit during the scan. It is set if the leaf has an `answer`, which says
   * how its series map to those of the query's result.
   */
  readonly #countSeries: ReturnType<typeof createSeriesCounter> | undefined;
  readonly #newAccumulator: () => SampleSink;
  /**
   * Each window's result is divided by this: the range in seconds for `rate` and `bytes_rate`,
   * otherwise 1.
   */
  readonly #divisor: number;
  /**
   * Whether a caller may sum the samples of one series and pane, and add them as a single sample.
   */
  readonly isAdditive: boolean = false;
  /** 1 if only the largest sample of each pane matters, -1 for the smallest, and otherwise 0. */
  readonly extremeSign: number = 0;
  /** Samples that have no series yet. `pack` leaves them out, so they stay in this process. */
  valueCounts: ValueCounts | undefined;
  readonly #reserveFromBudget: ReserveMemory;
  readonly #byLabelSet = new Map<LabelSet, SeriesState>();
  readonly #byKey = new Map<string, SeriesState>();
  /** Caches the previous sample's series, which the next sample usually shares. */
  #lastSet: LabelSet | undefined;
  #lastState: SeriesState | undefined;

  constructor(leaf: Leaf, steps: Steps, reserveFromBudget: ReserveMemory) {
    const reserve = (bytes: number) => {
      reserveFromBudget(bytes);
      this.stateBytes += bytes;
    };
    this.panes = new Panes(steps, leaf);
    this.#reserve = reserve;
    this.#reserveFromBudget = reserveFromBudget;
    this.#countSeries = leaf.answer && createSeriesCounter(leaf.answer);
    const { op, parameter = 0 } = leaf;
    const seconds = Number(leaf.range) / 1e9;
    this.#divisor = op === "rate" || op === "bytes_rate" ? seconds : 1;
    if (leaf.hasHiddenSeries && op !== "rate_counter") {
      const method = op === "quantile_over_time" ? parameter : FOLDS[op];
      this.#newAccumulator = () => new HiddenSeries(method, reserve);
      return;
    }
    if (op === "max_over_time") this.extremeSign = 1;
    if (op === "min_over_time") this.extremeSign = -1;
    if (op === "quantile_over_time")
      this.#newAccumulator = () => new QuantileAccumulator(parameter, reserve);
    else if (op === "rate_counter")
      this.#newAccumulator = () => new CounterAccumulator(seconds, reserve);
    else {
      this.#newAccumulator = () => new FoldAccumulator(FOLDS[op], reserve);
      this.isAdditive = FOLDS[op] === sumFold;
    }
  }

  /** Whether a row is in any window. */
  isInWindow({ times }: Block, row: number): boolean {
    const { scale, isInWindow } = this.panes;
    return isInWindow[this.panes.findPane(scale.scaleTimestamp(toLanes(times), row))] === 1;
  }

  /** Adds a block's samples, whose rows must ascend. Samples outside all windows are skipped. */
  addSamples(
    stream: StreamId,
    block: Block,
    { count, rows, labels, values, digests }: Samples,
  ): void {
    const timeWords = toLanes(block.times);
    const panes = this.panes;
    // Sums ignore the origin, so they need no stream hash.
    const origin = { time: 0, hash: this.isAdditive ? 0 : getStreamHash(stream) };
    let pane = 0;
    let paneEnd = panes.edges[0]!;
    for (let index = 0; index < count; index++) {
      origin.time = panes.scale.scaleTimestamp(timeWords, rows[index]!);
      if (origin.time > paneEnd) {
        pane = panes.findPaneFrom(pane, origin.time);
        paneEnd = panes.edges[pane] ?? Number.POSITIVE_INFINITY;
      }
      if (panes.isInWindow[pane] !== 1) continue;
      const labelSet = labels instanceof LabelSet ? labels : labels[index]!;
      this.#getStateBySet(labelSet).accumulator.add(pane, values[index]!, origin, digests?.[index]);
    }
  }

  /** Returns the partial state as plain data, for `merge`. */
  pack(): PackedSeries {
    return packSeries(this.#byKey);
  }

  /** Merges a partial state of the same leaf and steps. */
  async merge(partial: PackedSeries, pacer: Pacer): Promise<void> {
    for (let index = 0; index < partial.count; index++) {
      const { key, stateRange, labels } = unpackSeries(partial, index);
      // Skip a series whose state is empty.
      if (stateRange.numberFrom === stateRange.numberEnd) continue;
      const state = this.#byKey.get(key) ?? this.#getOrCreateState(key, labels());
      state.accumulator.mergeState(partial.states, stateRange);
      if ((index + 1) % MERGE_BATCH_SERIES === 0) await pacer.step();
    }
  }

  /**
   * Yields the finished series sorted by key, so that the order does not depend on how the data was
   * read.
   */
  async *series(pacer: Pacer): AsyncGenerator<readonly Series[]> {
    const all = await sortCooperatively(
      [...this.#byKey.values()],
      (a, b) => (a.key < b.key ? -1 : 1),
      pacer,
    );
    const points = new Points();
    const finishSeries = ({ labels, key }: SeriesState) =>
      divideValues(points.take(labels, key), this.#divisor);
    if (all[0]?.accumulator instanceof HiddenSeries) {
      for (const state of all) {
        for await (const _ of (state.accumulator as HiddenSeries).evaluate(
          this.panes,
          points,
          pacer,
        ))
          yield [finishSeries(state)];
        await pacer.step();
      }
      return;
    }
    // `evaluateWindows` returns a promise only if it is asynchronous. Otherwise the series is
    // finished at once.
    const buildSeries = (state: SeriesState) =>
      (state.accumulator as Accumulator)
        .evaluateWindows(this.panes, points, pacer)
        ?.then(() => finishSeries(state)) ?? finishSeries(state);
    yield* inBatches(all, buildSeries, pacer);
  }

  /**
   * Returns a series' accumulator, creating the series if needed. Call it only for a sample that
   * lies inside a window.
   */
  accumulator(labelSet: Pick<LabelSet, "key" | "labels">): SampleSink {
    return this.#getOrCreateState(labelSet.key, labelSet.labels).accumulator;
  }

  getValueCounts(): ValueCounts {
    this.valueCounts ??= new ValueCounts(!this.panes.areDisjoint, this.#reserveFromBudget);
    return this.valueCounts;
  }

  get seriesCount(): number {
    return this.#byKey.size;
  }

  /** Returns the labels of the series so far. */
  listLabels(): Labels[] {
    return Array.from(this.#byKey.values(), ({ labels }) => labels);
  }

  #getStateBySet(labelSet: LabelSet): SeriesState {
    if (labelSet === this.#lastSet) return this.#lastState!;
    let state = this.#byLabelSet.get(labelSet);
    if (state === undefined) {
      state = this.#getOrCreateState(labelSet.key, labelSet.labels);
      this.#byLabelSet.set(labelSet, state);
    }
    this.#lastSet = labelSet;
    this.#lastState = state;
    return state;
  }

  #getOrCreateState(key: string, labels: Labels): SeriesState {
    let state = this.#byKey.get(key);
    if (state === undefined) {
      this.#countSeries?.(key, labels);
      this.#reserve(SERIES_STATE_BYTES + labelsBytes(key));
      state = { key, labels, accumulator: this.#newAccumulator() };
      this.#byKey.set(key, state);
    }
    return state;
  }
}

function divideValues(series: Series, divisor: number): Series {
  const { values } = series;
  if (divisor !== 1) for (let index = 0; index < values.length; index++) values[index]! /= divisor;
  return series;
}

/** A placeholder for aggregations that ignore a sample's timestamp and stream. */
export const NO_ORIGIN = { time: 0, hash: 0 };
