/** Aggregations of series by labels, at each step for itself. */

import type { Pacer } from "../../../concurrency/pacer.ts";
import { printLabels } from "../../../labels/labels.ts";
import type { Grouping } from "../../../logql/syntax/ast.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Budget } from "../../runtime/budget.ts";
import {
  deviationFold,
  type Fold,
  maxFold,
  minFold,
  sumFold,
  takeFirst,
  varianceFold,
} from "../range/fold.ts";
import { groupLabels, withoutEmpty } from "./grouping.ts";
import { inBatches, Points, type Series, type SeriesBatches } from "./series.ts";
import { StepStates } from "./step-states.ts";

/** Aggregations that make one number of the samples of a group. */
export type FoldingOp = keyof typeof FOLDS;

/** A mean that follows the values one by one. Other than the one over time it gives NaN for infinities. */
const vectorMeanFold: Fold = {
  width: 2,
  start: (state, at, value) => {
    state[at] = 1;
    state[at + 1] = value;
  },
  add: (state, at, value) => {
    const count = ++state[at]!;
    state[at + 1]! += (value - state[at + 1]!) / count;
  },
  join: () => {},
  result: (state, at) => state[at + 1]!,
};

/** One value is no distance from itself, even when it is infinite. */
const startVariance: Fold["start"] = (state, at, value) => {
  state[at] = 1;
  state[at + 1] = value;
  state[at + 2] = 0;
};

const FOLDS = {
  sum: { ...sumFold, start: takeFirst },
  avg: vectorMeanFold,
  min: minFold,
  max: maxFold,
  count: countFold(),
  stddev: { ...deviationFold, start: startVariance },
  stdvar: { ...varianceFold, start: startVariance },
  count_distinct: countFold(),
  approx_count_distinct: countFold(),
} as const satisfies Record<string, Fold>;

export function isFolding(op: string): op is FoldingOp {
  return Object.hasOwn(FOLDS, op);
}

function countFold(): Fold {
  return {
    ...sumFold,
    start: (state, at) => {
      state[at] = 1;
    },
    add: (state, at) => {
      state[at]! += 1;
    },
  };
}

interface Group {
  readonly labels: Labels;
  readonly key: string | undefined;
  /** The group's only series so far, where that is also its result. */
  only: Series | undefined;
  states: StepStates | undefined;
}

/** One series a group. */
export async function* aggregate(
  op: FoldingOp,
  grouping: Grouping,
  inner: SeriesBatches,
  { budget, pacer, stepCount }: { budget: Budget; pacer: Pacer; stepCount: number },
): SeriesBatches & AsyncGenerator<readonly Series[]> {
  const groups = new Map<string, Group>();
  const hold = (bytes: number) => budget.hold(bytes);
  const distinct =
    op === "count_distinct" || op === "approx_count_distinct" ? new Seen(hold) : undefined;
  // A grouping that was pushed down leaves one series per group.
  const keepsSingle = op === "sum" || op === "min" || op === "max";
  const add = (series: Series) => {
    const labels = groupLabels(series.labels, grouping);
    const key = labels.length === series.labels.length ? series.key : printLabels(labels);
    let group = groups.get(key);
    if (group === undefined) {
      // Series that differ in an empty label stay apart here, and have the same labels from now on.
      const own = grouping.without ? withoutEmpty(labels) : labels;
      const only = keepsSingle && hasDistinctSteps(series) ? series : undefined;
      hold(400 + 4 * key.length + 12 * (only?.steps.length ?? 0));
      group = {
        labels: own,
        key: own.length === labels.length ? key : undefined,
        only,
        states: undefined,
      };
      groups.set(key, group);
      if (only !== undefined) return;
    }
    group.states ??= new StepStates(FOLDS[op], stepCount, hold);
    if (group.only !== undefined) addSeries(group.states, group.only, distinct);
    group.only = undefined;
    addSeries(group.states, series, distinct);
  };
  for await (const batch of inner) batch.forEach(add);
  const points = new Points();
  const seriesOf = ({ labels, key = printLabels(labels), only, states }: Group) => {
    if (only !== undefined) return { labels, key, steps: only.steps, values: only.values };
    states!.results(points);
    return points.take(labels, key);
  };
  yield* inBatches(groups.values(), seriesOf, pacer);
}

function hasDistinctSteps({ steps }: Series): boolean {
  for (let at = 1; at < steps.length; at++) if (steps[at - 1]! >= steps[at]!) return false;
  return true;
}

function addSeries(states: StepStates, series: Series, distinct: Seen | undefined): void {
  const { steps, values } = series;
  for (let index = 0; index < steps.length; index++) {
    if (distinct?.has(series.key, steps[index]!)) continue;
    states.add(steps[index]!, values[index]!);
  }
}

/** Which label sets were met at which steps: `label_replace` can make two series one. */
class Seen {
  readonly #steps = new Map<string, Set<number>>();
  readonly #hold: (bytes: number) => void;

  constructor(hold: (bytes: number) => void) {
    this.#hold = hold;
  }

  /** Whether it was met before; from now on it was. */
  has(key: string, step: number): boolean {
    let steps = this.#steps.get(key);
    if (steps === undefined) this.#steps.set(key, (steps = new Set()));
    if (steps.has(step)) return true;
    steps.add(step);
    this.#hold(40);
    return false;
  }
}
