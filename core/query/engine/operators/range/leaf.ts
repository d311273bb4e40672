/** A range aggregation at work: takes the samples of blocks, then gives its series at each step. */

import { toLanes } from "../../../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { LabelSet } from "../../../../logql/stages/label-set.ts";
import type { Samples } from "../../../../logql/stages/samples.ts";
import type { Block, StreamId } from "../../../../model/block.ts";
import type { Labels } from "../../../../model/labels.ts";
import type { Leaf } from "../../plan/scans.ts";
import type { Steps } from "../../plan/steps.ts";
import { sortInTurns } from "../sort-in-turns.ts";
import { inBatches, Points, type Series } from "../vector/series.ts";
import type { Accumulator, Hold } from "./accumulator.ts";
import { FOLDS, hashOf, sumFold } from "./fold.ts";
import { FoldColumn } from "./fold-column.ts";
import { type PackedSeries, packSeries, unpackSeries } from "./packed-series.ts";
import { Panes } from "./panes.ts";
import { QuantileColumn } from "./quantile.ts";
import { CounterColumn } from "./rate-counter.ts";
import { seriesCounter } from "./series-limit.ts";

/** Series that are joined between two looks at the clock. */
const JOINED_SERIES = 256;

interface Collected {
  readonly key: string;
  readonly labels: Labels;
  readonly accumulator: Accumulator;
}

export class LeafRun {
  readonly panes: Panes;
  readonly #hold: Hold;
  readonly #count: ReturnType<typeof seriesCounter> | undefined;
  readonly #newAccumulator: () => Accumulator;
  /** What each window's result is divided by. */
  readonly #divisor: number;
  /** Whether samples of one series and pane may be added up before they are handed on. */
  readonly addsUp: boolean = false;
  readonly #bySet = new Map<LabelSet, Collected>();
  readonly #byKey = new Map<string, Collected>();
  /** The series of the sample before, which is mostly that of the next. */
  #lastSet: LabelSet | undefined;
  #last: Collected | undefined;

  constructor(leaf: Leaf, steps: Steps, hold: Hold) {
    this.panes = new Panes(steps, leaf);
    this.#hold = hold;
    this.#count = leaf.answer && seriesCounter(leaf.answer);
    const { op, parameter = 0 } = leaf;
    const seconds = Number(leaf.range) / 1e9;
    this.#divisor = op === "rate" || op === "bytes_rate" ? seconds : 1;
    if (op === "quantile_over_time")
      this.#newAccumulator = () => new QuantileColumn(parameter, hold);
    else if (op === "rate_counter") this.#newAccumulator = () => new CounterColumn(seconds, hold);
    else {
      this.#newAccumulator = () => new FoldColumn(FOLDS[op], hold);
      this.addsUp = FOLDS[op] === sumFold;
    }
  }

  /** Whether a row is in any window. */
  counts({ times }: Block, row: number): boolean {
    const { scale, live } = this.panes;
    return live[this.panes.at(scale.at(toLanes(times), row))] === 1;
  }

  /** Takes samples of a block. Their rows ascend; those outside all windows are passed over. */
  take(stream: StreamId, block: Block, { count, rows, labels, values }: Samples): void {
    const lanes = toLanes(block.times);
    const panes = this.panes;
    const origin = { time: 0, hash: this.addsUp ? 0 : hashOf(stream) };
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
      this.#collected(set).accumulator.add(pane, values[index]!, origin);
    }
  }

  /** All that was collected so far, as plain data: parts may be collected apart and joined. */
  part(): PackedSeries {
    return packSeries(this.#byKey);
  }

  /** Adds what was collected elsewhere for the same leaf and steps. */
  async join(part: PackedSeries, pacer: Pacer): Promise<void> {
    for (let index = 0; index < part.count; index++) {
      const { key, stretch, labels } = unpackSeries(part, index);
      (this.#byKey.get(key) ?? this.#collect(key, labels())).accumulator.join(part.states, stretch);
      if ((index + 1) % JOINED_SERIES === 0) await pacer.step();
    }
  }

  /** The series, each with the steps at which it has samples; in an order that does not depend on blocks. */
  async *series(pacer: Pacer): AsyncGenerator<readonly Series[]> {
    const all = await sortInTurns(
      [...this.#byKey.values()],
      (a, b) => (a.key < b.key ? -1 : 1),
      pacer,
    );
    const points = new Points();
    const take = ({ labels, key }: Collected) => divided(points.take(labels, key), this.#divisor);
    const seriesOf = (it: Collected) =>
      it.accumulator.windows(this.panes, points, pacer)?.then(() => take(it)) ?? take(it);
    yield* inBatches(all, seriesOf, pacer);
  }

  /** Creates the series if it is new, so the caller must have a sample in a live pane. */
  accumulator(set: LabelSet): Accumulator {
    return this.#collect(set.key, set.labels).accumulator;
  }

  #collected(set: LabelSet): Collected {
    if (set === this.#lastSet) return this.#last!;
    let collected = this.#bySet.get(set);
    if (collected === undefined) {
      collected = this.#collect(set.key, set.labels);
      this.#bySet.set(set, collected);
    }
    this.#lastSet = set;
    this.#last = collected;
    return collected;
  }

  #collect(key: string, labels: Labels): Collected {
    let collected = this.#byKey.get(key);
    if (collected === undefined) {
      this.#count?.(key, labels);
      this.#hold(300 + 4 * key.length);
      collected = { key, labels, accumulator: this.#newAccumulator() };
      this.#byKey.set(key, collected);
    }
    return collected;
  }
}

function divided(series: Series, divisor: number): Series {
  const { values } = series;
  if (divisor !== 1) for (let at = 0; at < values.length; at++) values[at]! /= divisor;
  return series;
}

export const NO_ORIGIN = { time: 0, hash: 0 };
