/**
 * Executes a range aggregation: accumulates the samples of blocks, then produces each series' value
 * at each step.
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
import { inBatches, Points, type Series } from "../vector/series.ts";
import type { Accumulator, ReserveMemory } from "./accumulator.ts";
import { FOLDS, getStreamHash, sumFold } from "./fold.ts";
import { FoldColumn } from "./fold-column.ts";
import { type PackedSeries, packSeries, unpackSeries } from "./packed-series.ts";
import { Panes } from "./panes.ts";
import { QuantileColumn } from "./quantile.ts";
import { CounterColumn } from "./rate-counter.ts";
import { createSeriesCounter } from "./series-limit.ts";

/** The number of series merged between clock checks. */
const MERGE_BATCH_SERIES = 256;

interface SeriesState {
  readonly key: string;
  readonly labels: Labels;
  readonly accumulator: Accumulator;
}

export class LeafRun {
  readonly panes: Panes;
  readonly #reserve: ReserveMemory;
  readonly #count: ReturnType<typeof createSeriesCounter> | undefined;
  readonly #newAccumulator: () => Accumulator;
  /** What each window's result is divided by. */
  readonly #divisor: number;
  /** Whether samples of one series and pane may be added up before they are handed on. */
  readonly isAdditive: boolean = false;
  readonly #bySet = new Map<LabelSet, SeriesState>();
  readonly #byKey = new Map<string, SeriesState>();
  /** Caches the previous sample's series, which the next sample usually shares. */
  #lastSet: LabelSet | undefined;
  #last: SeriesState | undefined;

  constructor(leaf: Leaf, steps: Steps, reserve: ReserveMemory) {
    this.panes = new Panes(steps, leaf);
    this.#reserve = reserve;
    this.#count = leaf.answer && createSeriesCounter(leaf.answer);
    const { op, parameter = 0 } = leaf;
    const seconds = Number(leaf.range) / 1e9;
    this.#divisor = op === "rate" || op === "bytes_rate" ? seconds : 1;
    if (op === "quantile_over_time")
      this.#newAccumulator = () => new QuantileColumn(parameter, reserve);
    else if (op === "rate_counter")
      this.#newAccumulator = () => new CounterColumn(seconds, reserve);
    else {
      this.#newAccumulator = () => new FoldColumn(FOLDS[op], reserve);
      this.isAdditive = FOLDS[op] === sumFold;
    }
  }

  /** Whether a row is in any window. */
  isInWindow({ times }: Block, row: number): boolean {
    const { scale, live } = this.panes;
    return live[this.panes.at(scale.at(toLanes(times), row))] === 1;
  }

  /** Adds a block's samples, whose rows must ascend. Samples outside all windows are skipped. */
  addSamples(stream: StreamId, block: Block, { count, rows, labels, values }: Samples): void {
    const lanes = toLanes(block.times);
    const panes = this.panes;
    const origin = { time: 0, hash: this.isAdditive ? 0 : getStreamHash(stream) };
    let pane = 0;
    let upper = panes.edges[0]!;
    for (let index = 0; index < count; index++) {
      origin.time = panes.scale.at(lanes, rows[index]!);
      if (origin.time > upper) {
        pane = panes.from(pane, origin.time);
        upper = panes.edges[pane] ?? Number.POSITIVE_INFINITY;
      }
      if (panes.live[pane] !== 1) continue;
      const set = labels instanceof LabelSet ? labels : labels[index]!;
      this.#getStateBySet(set).accumulator.add(pane, values[index]!, origin);
    }
  }

  /** Returns the partial state as plain data, for `merge`. */
  pack(): PackedSeries {
    return packSeries(this.#byKey);
  }

  /** Merges a partial state of the same leaf and steps. */
  async merge(part: PackedSeries, pacer: Pacer): Promise<void> {
    for (let index = 0; index < part.count; index++) {
      const { key, stretch, labels } = unpackSeries(part, index);
      (this.#byKey.get(key) ?? this.#getOrCreateState(key, labels())).accumulator.join(
        part.states,
        stretch,
      );
      if ((index + 1) % MERGE_BATCH_SERIES === 0) await pacer.step();
    }
  }

  /** The series, each with the steps at which it has samples; in an order that does not depend on blocks. */
  async *series(pacer: Pacer): AsyncGenerator<readonly Series[]> {
    const all = await sortCooperatively(
      [...this.#byKey.values()],
      (a, b) => (a.key < b.key ? -1 : 1),
      pacer,
    );
    const points = new Points();
    const take = ({ labels, key }: SeriesState) =>
      divideValues(points.take(labels, key), this.#divisor);
    const buildSeries = (state: SeriesState) =>
      state.accumulator.windows(this.panes, points, pacer)?.then(() => take(state)) ?? take(state);
    yield* inBatches(all, buildSeries, pacer);
  }

  /** Creates the series if it is new, so the caller must have a sample in a live pane. */
  accumulator(set: LabelSet): Accumulator {
    return this.#getOrCreateState(set.key, set.labels).accumulator;
  }

  #getStateBySet(set: LabelSet): SeriesState {
    if (set === this.#lastSet) return this.#last!;
    let state = this.#bySet.get(set);
    if (state === undefined) {
      state = this.#getOrCreateState(set.key, set.labels);
      this.#bySet.set(set, state);
    }
    this.#lastSet = set;
    this.#last = state;
    return state;
  }

  #getOrCreateState(key: string, labels: Labels): SeriesState {
    let state = this.#byKey.get(key);
    if (state === undefined) {
      this.#count?.(key, labels);
      this.#reserve(300 + 4 * key.length);
      state = { key, labels, accumulator: this.#newAccumulator() };
      this.#byKey.set(key, state);
    }
    return state;
  }
}

function divideValues(series: Series, divisor: number): Series {
  const { values } = series;
  if (divisor !== 1) for (let at = 0; at < values.length; at++) values[at]! /= divisor;
  return series;
}

export const NO_ORIGIN = { time: 0, hash: 0 };
