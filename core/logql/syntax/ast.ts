/**
 * The LogQL AST: plain readonly objects with a `kind`. parse.ts builds it, validate.ts rejects what
 * Loki rejects, print.ts formats it, and the query planner compiles it.
 */

import type { Matcher } from "../../model/matcher.ts";
import type { LabelFilter, Stage } from "./ast-stages.ts";

export type Expr = LogExpr | MetricExpr;

// ---- Log queries ----

/** A stream selector with a pipeline, such as `{app="x"} |= "a" | json`. */
export interface LogExpr {
  readonly kind: "log";
  readonly matchers: readonly Matcher[];
  readonly stages: readonly Stage[];
}

// ---- Metric queries ----

export type MetricExpr =
  | RangeAggregation
  | VectorAggregation
  | BinaryExpr
  | LiteralExpr
  | VectorExpr
  | LabelReplaceExpr
  | VariantsExpr;

export type RangeOp =
  | "rate"
  | "rate_counter"
  | "count_over_time"
  | "bytes_rate"
  | "bytes_over_time"
  | "avg_over_time"
  | "sum_over_time"
  | "min_over_time"
  | "max_over_time"
  | "stdvar_over_time"
  | "stddev_over_time"
  | "quantile_over_time"
  | "first_over_time"
  | "last_over_time"
  | "absent_over_time";

/** Whether the aggregation uses each line's size in bytes as its sample. */
export function countsBytes(op: RangeOp): boolean {
  return op === "bytes_over_time" || op === "bytes_rate";
}

export interface RangeAggregation {
  readonly kind: "range";
  readonly op: RangeOp;
  /** The quantile of `quantile_over_time`. */
  readonly parameter?: number;
  readonly range: LogRange;
  readonly grouping?: Grouping;
}

/**
 * The argument of a range aggregation, such as `{app="x"} | json | unwrap bytes(size) [5m] offset
 * 1h`.
 */
export interface LogRange {
  readonly log: LogExpr;
  readonly unwrap?: Unwrap;
  /** Nanoseconds. */
  readonly range: bigint;
  /** Nanoseconds; positive looks back. */
  readonly offset: bigint;
}

export interface Unwrap {
  readonly name: string;
  readonly conversion?: "bytes" | "duration" | "duration_seconds";
  /** The label filters that follow `unwrap`, as in `| unwrap x | __error__=""`. */
  readonly filters: readonly LabelFilter[];
}

/** A `by (…)` or `without (…)` clause. */
export interface Grouping {
  /**
   * Groups by which labels a row has and where they come from, whatever their values. It has no
   * syntax; `field_counts` uses it.
   */
  readonly bySource?: true;
  /**
   * With `without`: the parent reads only these labels, and needs no more of the others than to tell
   * series apart. It has no syntax either.
   */
  readonly visibleNames?: readonly string[];
  readonly without: boolean;
  readonly names: readonly string[];
}

export type VectorOp =
  | "sum"
  | "avg"
  | "max"
  | "min"
  | "count"
  | "stddev"
  | "stdvar"
  | "bottomk"
  | "topk"
  | "approx_topk"
  | "sort"
  | "sort_desc"
  /** Extensions that count the distinct values of the labels outside the grouping. */
  | "count_distinct"
  | "approx_count_distinct";

export interface VectorAggregation {
  readonly kind: "vector-aggregation";
  readonly op: VectorOp;
  /** The k of `topk`, `bottomk` and `approx_topk`. */
  readonly parameter?: number;
  readonly inner: MetricExpr;
  readonly grouping?: Grouping;
}

export type BinaryOp =
  | "or"
  | "and"
  | "unless"
  | "=="
  | "!="
  | ">"
  | ">="
  | "<"
  | "<="
  | "+"
  | "-"
  | "*"
  | "/"
  | "%"
  | "^";

export interface BinaryExpr {
  readonly kind: "binary";
  readonly op: BinaryOp;
  readonly left: MetricExpr;
  readonly right: MetricExpr;
  /** The `bool` modifier, with which a comparison yields 1 or 0 instead of filtering. */
  readonly bool: boolean;
  readonly matching?: VectorMatching;
}

/**
 * An `on (…)` or `ignoring (…)` clause, with the cardinality that `group_left` or `group_right`
 * sets.
 */
export interface VectorMatching {
  readonly on: boolean;
  readonly names: readonly string[];
  readonly card: "one-to-one" | "many-to-one" | "one-to-many";
  /** The labels in `group_left(…)` or `group_right(…)`. */
  readonly include: readonly string[];
}

export interface LiteralExpr {
  readonly kind: "literal";
  readonly value: number;
}

export interface VectorExpr {
  readonly kind: "vector";
  readonly value: number;
}

export interface LabelReplaceExpr {
  readonly kind: "label-replace";
  readonly inner: MetricExpr;
  readonly target: string;
  readonly replacement: string;
  readonly source: string;
  readonly pattern: string;
}

/**
 * A multi-variant query of Loki 3.x, such as `variants(count_over_time(…), rate(…)) of ({app="x"}
 * [5m])`.
 */
export interface VariantsExpr {
  readonly kind: "variants";
  readonly variants: readonly MetricExpr[];
  readonly of: LogRange;
}
