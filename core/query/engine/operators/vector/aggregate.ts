/**
 * Implements vector aggregations such as `sum by (...)`, `avg` and `count`. Input series are
 * grouped by their labels, and each group keeps a running state for every step (evaluation time of
 * the query).
 */
import { createLabels, printLabels } from "../../../../lib/labels/labels.ts";
import type { Grouping } from "../../../../logql/syntax/ast.ts";
import { type Labels, METRIC_NAME } from "../../../../model/labels.ts";
import {
  inBatches,
  labelsBytes,
  Points,
  type Series,
  type SeriesBatches,
  seriesBytes,
  type VectorContext,
} from "./series.ts";

/** The estimated heap size of a group, apart from its labels and pages. */
const GROUP_BYTES = 400;

interface Reducer {
  /**
   * Returns the new running value, which starts as the first sample. `count` includes the new
   * sample.
   */
  readonly update: (running: number, value: number, count: number) => number;
  /**
   * Computes the result, which defaults to the running value. `squares` is the sum of squared
   * deviations from the mean.
   */
  readonly finish?: (count: number, squares: number) => number;
  readonly needsSquares?: boolean;
}

/** Updates a running mean. An infinite one stays so, unless NaN or the opposite infinity follows. */
const mean: Reducer["update"] = (running, value, count) =>
  Number.isFinite(running) ? running + (value - running) / count : running + value;

const COUNT: Reducer = { update: () => 0, finish: (count) => count };

const REDUCERS = {
  sum: { update: (sum, value) => sum + value },
  min: { update: (min, value) => (value < min || Number.isNaN(min) ? value : min) },
  max: { update: (max, value) => (value > max || Number.isNaN(max) ? value : max) },
  avg: { update: mean },
  stdvar: { update: mean, needsSquares: true, finish: (count, squares) => squares / count },
  stddev: {
    update: mean,
    needsSquares: true,
    finish: (count, squares) => Math.sqrt(squares / count),
  },
  count: COUNT,
  count_distinct: COUNT,
  approx_count_distinct: COUNT,
} satisfies Record<string, Reducer>;

/** Whether the operator reduces each group to a single value, unlike `topk` or `sort`. */
export function isReducingOp(op: string): boolean {
  return Object.hasOwn(REDUCERS, op);
}

/**
 * Returns the labels that a `by` or `without` clause keeps. Missing labels are not added as empty
 * values.
 */
export function groupLabels(labels: Labels, { without, names }: Grouping): Labels {
  if (!without && labels.every((label) => names.includes(label[0]))) return labels;
  return without
    ? labels.filter(([name]) => name !== METRIC_NAME && !names.includes(name))
    : labels.filter(([name]) => names.includes(name));
}

/**
 * Yields one aggregated series per group. Without a grouping, only series with equal labels are
 * combined.
 */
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
    const existing = groups.get(key);
    if (existing instanceof Group) return existing.add(series);
    // Empty labels are dropped from the output but not from the key, so two groups can have equal
    // output labels.
    const output = grouping?.without ? createLabels(labels) : labels;
    // Fast path: a group with a single series is its own result. This is common after a grouping
    // was pushed down.
    if (
      existing === undefined &&
      output.length === series.labels.length &&
      !reducer.finish &&
      isAscending(series.steps)
    ) {
      context.budget.reserve(seriesBytes(series));
      groups.set(key, series);
      return;
    }
    context.budget.reserve(GROUP_BYTES + labelsBytes(key));
    const group = new Group(output, reducer, context);
    groups.set(key, group);
    if (existing !== undefined) group.add(existing);
    group.add(series);
  };
  for await (const batch of input) batch.forEach(add);
  const points = new Points();
  const result = (group: Series | Group) => (group instanceof Group ? group.result(points) : group);
  yield* inBatches(groups.values(), result, context.pacer);
}

function isAscending(steps: Uint32Array): boolean {
  for (let index = 1; index < steps.length; index++)
    if (steps[index]! <= steps[index - 1]!) return false;
  return true;
}

const PAGE_STEPS = 64;
/** The positions within a step's state, which begins with the count. */
const VALUE_FIELD = 1;
const SQUARES_FIELD = 2;

/**
 * The running state of one output series. It is allocated in pages of `PAGE_STEPS` steps, so that a
 * group with samples at few steps uses little memory.
 */
class Group {
  readonly #labels: Labels;
  readonly #reducer: Reducer;
  readonly #context: VectorContext;
  /**
   * The array elements per step: the count, the running value and, if needed, the sum of squares.
   */
  readonly #stateSize: number;
  readonly #pages: Float64Array[] = [];

  constructor(labels: Labels, reducer: Reducer, context: VectorContext) {
    this.#labels = labels;
    this.#reducer = reducer;
    this.#context = context;
    this.#stateSize = reducer.needsSquares ? 3 : 2;
  }

  add({ steps, values }: Series): void {
    const { update, needsSquares } = this.#reducer;
    for (let index = 0; index < steps.length; index++) {
      const step = steps[index]!;
      const value = values[index]!;
      const pageIndex = Math.floor(step / PAGE_STEPS);
      this.#pages[pageIndex] ??= this.#newPage();
      const page = this.#pages[pageIndex];
      const offset = (step % PAGE_STEPS) * this.#stateSize;
      const count = ++page[offset]!;
      const previous = page[offset + VALUE_FIELD]!;
      page[offset + VALUE_FIELD] = count === 1 ? value : update(previous, value, count);
      // Welford's method.
      if (needsSquares && count > 1)
        page[offset + SQUARES_FIELD]! += (value - previous) * (value - page[offset + VALUE_FIELD]!);
    }
  }

  result(points: Points): Series {
    const { finish, needsSquares } = this.#reducer;
    this.#pages.forEach((page, pageIndex) => {
      for (let offset = 0; offset < page.length; offset += this.#stateSize) {
        const count = page[offset]!;
        if (count === 0) continue;
        const step = pageIndex * PAGE_STEPS + offset / this.#stateSize;
        const squares = needsSquares ? page[offset + SQUARES_FIELD]! : 0;
        points.add(step, finish ? finish(count, squares) : page[offset + VALUE_FIELD]!);
      }
    });
    return points.take(this.#labels);
  }

  #newPage(): Float64Array {
    const length = Math.min(PAGE_STEPS, this.#context.stepCount) * this.#stateSize;
    this.#context.budget.reserve(Float64Array.BYTES_PER_ELEMENT * length);
    return new Float64Array(length);
  }
}
