/** Vector aggregations that reduce the samples of each group and step to one value. */
import { createLabels, printLabels } from "../../../../lib/labels/labels.ts";
import type { Grouping } from "../../../../logql/syntax/ast.ts";
import { type Labels, METRIC_NAME } from "../../../../model/labels.ts";
import {
  inBatches,
  Points,
  type Series,
  type SeriesBatches,
  seriesBytes,
  type VectorContext,
} from "./series.ts";

interface Reducer {
  /** The running value starts as the first sample. `count` includes the new one. */
  readonly update: (running: number, value: number, count: number) => number;
  /** Without it the running value is the result. `squares` sums the squared distances from it. */
  readonly finish?: (count: number, squares: number) => number;
  readonly needsSquares?: boolean;
}

/** Unlike `avg_over_time`, this gives NaN after an infinity, as Loki does. */
const mean: Reducer["update"] = (running, value, count) => running + (value - running) / count;

const COUNT: Reducer = { update: () => 0, finish: (count) => count };

const REDUCERS = {
  sum: { update: (sum, value) => sum + value },
  min: { update: (min, value) => (value < min || Number.isNaN(min) ? value : min) },
  max: { update: (max, value) => (value > max || Number.isNaN(max) ? value : max) },
  avg: { update: mean },
  stdvar: { update: mean, needsSquares: true, finish: (n, squares) => squares / n },
  stddev: { update: mean, needsSquares: true, finish: (n, squares) => Math.sqrt(squares / n) },
  count: COUNT,
  count_distinct: COUNT,
  approx_count_distinct: COUNT,
} satisfies Record<string, Reducer>;

export function isFolding(op: string): boolean {
  return Object.hasOwn(REDUCERS, op);
}

/** The labels that a grouping keeps. A listed label that is not there is left out, not empty. */
export function groupLabels(labels: Labels, { without, names }: Grouping): Labels {
  if (!without && labels.every((label) => names.includes(label[0]))) return labels;
  return without
    ? labels.filter(([name]) => name !== METRIC_NAME && !names.includes(name))
    : labels.filter(([name]) => names.includes(name));
}

/** One series per group. Without a grouping, only series with equal labels are combined. */
export async function* aggregate(
  op: keyof typeof REDUCERS,
  grouping: Grouping | undefined,
  input: SeriesBatches,
  context: VectorContext,
): SeriesBatches {
  const reducer: Reducer = REDUCERS[op];
  const groups = new Map<string, Series | Group>();
  const add = (series: Series) => {
    const labels = grouping ? groupLabels(series.labels, grouping) : series.labels;
    const isUnchanged = labels.length === series.labels.length;
    const key = isUnchanged ? series.key : printLabels(labels);
    const known = groups.get(key);
    if (known instanceof Group) return known.add(series);
    // Series that differ in an empty label are separate groups, which then have the same labels.
    const output = grouping?.without ? createLabels(labels) : labels;
    // Fast path: a grouping that was pushed down leaves one series per group, which is its result.
    if (known === undefined && output.length === series.labels.length && !reducer.finish) {
      context.budget.hold(seriesBytes(series));
      groups.set(key, series);
      return;
    }
    context.budget.hold(400 + 4 * key.length);
    const group = new Group(output, reducer, context);
    groups.set(key, group);
    if (known !== undefined) group.add(known);
    group.add(series);
  };
  for await (const batch of input) batch.forEach(add);
  const points = new Points();
  const result = (group: Series | Group) => (group instanceof Group ? group.result(points) : group);
  yield* inBatches(groups.values(), result, context.pacer);
}

const PAGE_STEPS = 64;

/** State is allocated in pages, so that a short-lived group costs little in a query of many steps. */
class Group {
  readonly #labels: Labels;
  readonly #reducer: Reducer;
  readonly #context: VectorContext;
  /** Numbers per step: the count, the running value and, if needed, the squares. */
  readonly #width: number;
  readonly #pages: Float64Array[] = [];

  constructor(labels: Labels, reducer: Reducer, context: VectorContext) {
    this.#labels = labels;
    this.#reducer = reducer;
    this.#context = context;
    this.#width = reducer.needsSquares ? 3 : 2;
  }

  add({ steps, values }: Series): void {
    const { update, needsSquares } = this.#reducer;
    for (let index = 0; index < steps.length; index++) {
      const step = steps[index]!;
      const value = values[index]!;
      const page = (this.#pages[Math.floor(step / PAGE_STEPS)] ??= this.#newPage());
      const at = (step % PAGE_STEPS) * this.#width;
      const count = ++page[at]!;
      const previous = page[at + 1]!;
      page[at + 1] = count === 1 ? value : update(previous, value, count);
      // Welford's method.
      if (needsSquares && count > 1) page[at + 2]! += (value - previous) * (value - page[at + 1]!);
    }
  }

  result(points: Points): Series {
    const { finish, needsSquares } = this.#reducer;
    this.#pages.forEach((page, number) => {
      for (let at = 0, step = number * PAGE_STEPS; at < page.length; at += this.#width, step++) {
        if (page[at] === 0) continue;
        points.add(step, finish?.(page[at]!, needsSquares ? page[at + 2]! : 0) ?? page[at + 1]!);
      }
    });
    return points.take(this.#labels);
  }

  #newPage(): Float64Array {
    const length = Math.min(PAGE_STEPS, this.#context.stepCount) * this.#width;
    this.#context.budget.hold(8 * length);
    return new Float64Array(length);
  }
}
