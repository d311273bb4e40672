/**
 * A slow reference implementation of metric queries, independent of the engine. It evaluates every
 * line again for each step.
 */
import { printLabels } from "../../../lib/labels/labels.ts";
import { QUANTITIES } from "../../../logql/stages/quantity.ts";
import { type NeededLabels, evaluate as rowOf } from "../../../logql/stages/testing/reference.ts";
import { passesFilter } from "../../../logql/stages/testing/reference-filters.ts";
import type {
  BinaryExpr,
  Expr,
  Grouping,
  RangeAggregation,
  VectorMatching,
} from "../../../logql/syntax/ast.ts";
import type { LabelFilter, Stage } from "../../../logql/syntax/ast-stages.ts";
import type { Entry } from "../../../model/block.ts";
import type { Labels } from "../../../model/labels.ts";
import { evaluateWindowsNaively } from "./reference-ranges.ts";

export interface ReferenceStream {
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly entries: readonly Entry[];
}

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** The query fails, because a counted line has an error or two vectors do not match. */
export class EvaluationError extends Error {}

/** Evaluates the query at one timestamp. Throws EvaluationError. */
export function evaluateAt(
  expr: Expr,
  time: bigint,
  streams: readonly ReferenceStream[],
): Sample[] {
  switch (expr.kind) {
    case "range":
      return rangeAt(expr, time, streams);
    case "vector-aggregation": {
      const grouping = expr.grouping ?? { without: false, names: [] };
      const { inner } = expr;
      // A sum pushes its grouping down into the range aggregation.
      const isPushed = expr.op === "sum" && inner.kind === "range" && inner.grouping === undefined;
      const input = isPushed && ADDITIVE_OPS.has(inner.op) ? { ...inner, grouping } : inner;
      return aggregateVector(expr.op, grouping, evaluateAt(input, time, streams));
    }
    case "binary":
      return evaluateBinary(expr, time, streams);
    default:
      throw new Error(`no reference for ${expr.kind}`);
  }
}

const ADDITIVE_OPS = new Set([
  "rate",
  "count_over_time",
  "bytes_rate",
  "bytes_over_time",
  "sum_over_time",
]);

function rangeAt(
  expr: RangeAggregation,
  time: bigint,
  streams: readonly ReferenceStream[],
): Sample[] {
  const { op, range, grouping, parameter } = expr;
  const { unwrap, log, offset } = range;
  const isBytes = op.startsWith("bytes_");
  const stages = isBytes ? log.stages : dropUnusedLineFormats(log.stages);
  const requiredLabels = getRequiredLabels(stages, expr);
  const end = time - offset;
  const groups = new Map<string, { labels: Labels; samples: NaiveRow[] }>();
  for (const stream of streams) {
    for (const entry of stream.entries) {
      if (entry.time <= end - range.range || entry.time > end) continue;
      const row = rowOf({ ...log, stages }, stream.labels, entry, requiredLabels);
      const value = row && sampleValue(row, unwrap, isBytes);
      if (row === undefined || value === undefined) continue;
      if (row.error !== "" && row.get("__preserve_error__") !== "true") throw new EvaluationError();
      const labels =
        row.error !== "" ? row.labels() : sampleLabels(row.labels(), grouping, unwrap?.name);
      const key = printLabels(labels);
      const group = groups.get(key) ?? { labels, samples: [] };
      groups.set(key, group);
      group.samples.push({ time: entry.time, hash: stream.fingerprint, value });
    }
  }
  const leaf = {
    op,
    range: range.range,
    offset,
    ...(parameter === undefined ? {} : { parameter }),
  };
  return [...groups.values()].map(({ labels, samples }) => {
    const [value] = evaluateWindowsNaively(samples, leaf, { first: time, step: 1n, count: 1 });
    return { labels, value: value! };
  });
}

type NaiveRow = Parameters<typeof evaluateWindowsNaively>[0][number];
type Row = NonNullable<ReturnType<typeof rowOf>>;

function sampleValue(
  row: Row,
  unwrap: RangeAggregation["range"]["unwrap"],
  isBytes: boolean,
): number | undefined {
  if (unwrap === undefined) return isBytes ? new TextEncoder().encode(row.line).length : 1;
  const text = row.get(unwrap.name);
  if (text === undefined || text === "") return undefined;
  const convertedKind = unwrap.conversion === "bytes" ? "bytes" : "duration";
  const kind = unwrap.conversion ? convertedKind : "number";
  const value = QUANTITIES[kind].parse(text);
  if (value === undefined) {
    row.error = "SampleExtractionErr";
    row.details = QUANTITIES[kind].describeError(text);
  }
  return unwrap.filters.every((filter) => passesFilter(row, filter)) ? (value ?? 0) : undefined;
}

/** Applies the grouping to the labels of a row without an error. */
function sampleLabels(
  labels: Labels,
  grouping: Grouping | undefined,
  unwrapped: string | undefined,
): Labels {
  if (grouping?.without === false) return labels.filter(([name]) => grouping.names.includes(name));
  if (grouping === undefined && unwrapped === undefined) return labels;
  const dropped = [...(grouping?.names ?? []), unwrapped, "__error_details__"];
  return labels.filter(([name]) => !dropped.includes(name));
}

const LINE_READING_STAGES = new Set([
  "line-filter",
  "json",
  "logfmt",
  "regexp",
  "pattern",
  "unpack",
]);

function dropUnusedLineFormats(stages: readonly Stage[]): Stage[] {
  return stages.filter(
    ({ kind }, index) =>
      kind !== "line-format" ||
      stages.slice(index).some((stage) => LINE_READING_STAGES.has(stage.kind)),
  );
}

/**
 * Returns the labels that parsers must extract for a query with `by`, or undefined for all labels.
 */
function getRequiredLabels(
  stages: readonly Stage[],
  { grouping, range }: RangeAggregation,
): NeededLabels {
  if (grouping === undefined || grouping.without) return undefined;
  const names = [...grouping.names, ...(range.unwrap ? [range.unwrap.name] : [])];
  for (const filter of range.unwrap?.filters ?? []) names.push(...namesIn(filter));
  for (const stage of stages) {
    if (stage.kind === "label-filter") names.push(...namesIn(stage.filter));
    if (stage.kind === "line-format") names.push(...fieldsIn(stage.template));
    if (stage.kind !== "label-format") continue;
    for (const format of stage.formats) {
      names.push(...(format.kind === "rename" ? [format.source] : fieldsIn(format.template)));
    }
  }
  return new Set(names.flatMap((name) => [name, name.replace(/_extracted$/, "")]));
}

function namesIn(filter: LabelFilter): string[] {
  if ("left" in filter) return [...namesIn(filter.left), ...namesIn(filter.right)];
  return [filter.kind === "string" ? filter.matcher.name : filter.name];
}

/**
 * Returns the labels that a template reads. It handles only the templates that the query generator
 * produces.
 */
function fieldsIn(template: string): string[] {
  return [...template.matchAll(/\.([a-z_]\w*)/g)].map(([, name]) => name!);
}

const dropEmptyLabels = (labels: Labels): Labels => labels.filter(([, value]) => value !== "");

function aggregateVector(op: string, grouping: Grouping, samples: readonly Sample[]): Sample[] {
  const groups = new Map<string, { labels: Labels; values: number[] }>();
  for (const { labels: all, value } of samples) {
    // `by` keeps the listed names, and `without` keeps all the others.
    const labels = all.filter(([name]) => grouping.names.includes(name) !== grouping.without);
    const group = groups.get(printLabels(labels)) ?? { labels, values: [] };
    groups.set(printLabels(labels), group);
    group.values.push(value);
  }
  return [...groups.values()].map(({ labels, values }) => ({
    labels: grouping.without ? dropEmptyLabels(labels) : labels,
    value: reduceValues(op, values),
  }));
}

function reduceValues(op: string, values: readonly number[]): number {
  // Reduce without an initial value, so that a lone -0 keeps its sign.
  const sum = values.reduce((a, b) => a + b);
  switch (op) {
    case "sum":
      return sum;
    case "count":
      return values.length;
    case "avg":
      if (!values.every(Number.isFinite)) return values.reduce((sum, value) => sum + value);
      return values.reduce((mean, value, index) => mean + (value - mean) / (index + 1));
    case "min":
      return values.reduce((a, b) => (b < a || Number.isNaN(a) ? b : a));
    case "max":
      return values.reduce((a, b) => (b > a || Number.isNaN(a) ? b : a));
    default:
      throw new Error(`no reference for ${op}`);
  }
}

function evaluateBinary(
  expr: BinaryExpr,
  time: bigint,
  streams: readonly ReferenceStream[],
): Sample[] {
  const { op, left, right } = expr;
  const { on, names }: Pick<VectorMatching, "on" | "names"> = expr.matching ?? {
    on: false,
    names: [],
  };
  if (right.kind === "literal") {
    return evaluateAt(left, time, streams).flatMap((sample) =>
      applyOperator(op, sample, right.value),
    );
  }
  const leftSamples = evaluateAt(left, time, streams);
  const rightSamples = evaluateAt(right, time, streams);
  const matchingLabels = ({ labels }: Sample) =>
    dropEmptyLabels(labels).filter(([name]) => names.includes(name) === on);
  const key = (sample: Sample) => printLabels(matchingLabels(sample));
  const has = (side: readonly Sample[], sample: Sample) =>
    side.some((other) => key(other) === key(sample));
  if (op === "and") return leftSamples.filter((sample) => has(rightSamples, sample));
  if (op === "unless") return leftSamples.filter((sample) => !has(rightSamples, sample));
  if (op === "or")
    return [...leftSamples, ...rightSamples.filter((sample) => !has(leftSamples, sample))];
  // One-to-one matching fails on duplicate keys on the right, or among the left samples that have a
  // match.
  if (new Set(rightSamples.map(key)).size < rightSamples.length) throw new EvaluationError();
  const matched = leftSamples.filter((sample) => has(rightSamples, sample));
  if (new Set(matched.map(key)).size < matched.length) throw new EvaluationError();
  return matched.flatMap((sample) => {
    const other = rightSamples.find((candidate) => key(candidate) === key(sample))!;
    return applyOperator(op, { ...sample, labels: matchingLabels(sample) }, other.value);
  });
}

/** Applies `>`, `*` or `+`. Returns no sample if the comparison is false. */
function applyOperator(op: string, { labels, value }: Sample, operand: number): Sample[] {
  if (op === ">") return value > operand ? [{ labels, value }] : [];
  return [{ labels, value: op === "*" ? value * operand : value + operand }];
}
