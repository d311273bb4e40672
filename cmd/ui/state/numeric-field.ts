/**
 * Recognizes log fields that hold numbers, durations or sizes, such as `took_ms=250`, and builds
 * the LogQL with which the web UI charts them: statistics such as the 95th percentile, and a
 * histogram.
 *
 * Histogram bucket `i` holds the values from `edges[i]` up to, but not including, `edges[i + 1]`.
 */
import { inferFieldType } from "../../../core/analysis/patterns/field-type.ts";
import { formatBytes, formatNumber } from "../text/format-number.ts";
import { extractLogQuery, withoutErrors, withParser } from "./query-edit.ts";
import { addTerms, removeTerms } from "./search-terms.ts";

export interface NumericField {
  readonly name: string;
  /** Durations are computed in seconds, and sizes in bytes. */
  readonly unit: "number" | "duration" | "bytes";
}

export interface ValueRange {
  readonly from: number;
  readonly to: number;
}

/** The start of each statistic's LogQL call. */
const STATISTIC_CALLS = {
  min: "min_over_time(",
  average: "avg_over_time(",
  p50: "quantile_over_time(0.5, ",
  p95: "quantile_over_time(0.95, ",
  p99: "quantile_over_time(0.99, ",
  max: "max_over_time(",
};
export type Statistic = keyof typeof STATISTIC_CALLS;

export const STATISTIC_LABEL = "statistic";
export const BUCKET_LABEL = "value_bucket";

const UNITS_BY_TYPE = new Map<string, NumericField["unit"]>([
  ["int", "number"],
  ["float", "number"],
  ["duration", "duration"],
  ["bytes", "bytes"],
]);
const UNIT_SUFFIXES = { number: "", duration: "s", bytes: "B" };
/** Seconds, or a finer unit, since 1970. */
const UNIX_TIME = /^1[5-9]\d{8}(\d{3})*(\.\d+)?$/;
/** Names of numbers that identify something, so that their average has no meaning. */
const IDENTIFIER_NAME =
  /(^|_)([ptug]?id|status|code|port|level|version|ts|timestamp)$|[a-z](Id|ID|Code)$/;

/**
 * Returns undefined unless most of the sampled values are quantities of one unit. The others may be
 * placeholders, such as the `-` of access logs.
 */
export function detectNumericField(
  name: string,
  values: readonly string[],
): NumericField | undefined {
  if (IDENTIFIER_NAME.test(name) || values.every((value) => UNIX_TIME.test(value)))
    return undefined;
  const units = values.map((value) => UNITS_BY_TYPE.get(inferFieldType(value)));
  for (const unit of UNITS_BY_TYPE.values()) {
    if (2 * units.filter((other) => other === unit).length > values.length) return { name, unit };
  }
  return undefined;
}

/** Formats the field as the operand of `unwrap`: `took_ms` or `duration(took)`. */
export function formatNumericField({ name, unit }: NumericField): string {
  return unit === "number" ? name : `${unit}(${name})`;
}

export function parseNumericField(text: string): NumericField {
  const [, unit = "number", name = text] = /^(duration|bytes)\((\w+)\)$/.exec(text) ?? [];
  return { name, unit: unit as NumericField["unit"] };
}

export function formatQuantity(value: number, { unit }: NumericField): string {
  if (unit === "bytes") return formatBytes(value);
  if (unit === "number") return formatNumber(value);
  return Math.abs(value) < 1 ? `${formatNumber(1000 * value)} ms` : `${formatNumber(value)} s`;
}

export interface StatisticRequest {
  readonly logQuery: string;
  readonly field: NumericField;
  /** A LogQL range with an optional offset, such as `[5m]`. */
  readonly range: string;
  /** The label whose values get a series each; "" for a single series. */
  readonly by: string;
}

/** Lines that lack the field, or whose value is not a quantity, are left out. */
export function buildStatisticQuery(
  statistic: Statistic,
  { logQuery, field, range, by }: StatisticRequest,
): string {
  const { query, label } = extractField(logQuery, field);
  const unwrap = `| unwrap ${formatNumericField({ ...field, name: label })} | __error__=""`;
  return `${STATISTIC_CALLS[statistic]}${query} ${unwrap} ${range}) by (${by})`;
}

/**
 * Combines statistics in one query, so that they share a scan. `STATISTIC_LABEL` tells them apart.
 */
export function buildCombinedStatisticsQuery(
  statistics: readonly Statistic[],
  request: StatisticRequest,
): string {
  // With an empty source label and regex, `label_replace` adds the label to every series.
  const buildLabelled = (statistic: Statistic) =>
    `label_replace(${buildStatisticQuery(statistic, request)}, "${STATISTIC_LABEL}", "${statistic}", "", "")`;
  return statistics.map(buildLabelled).join(" or ");
}

function extractField(logQuery: string, { name }: NumericField): { query: string; label: string } {
  const { query, label } = withParser(extractLogQuery(logQuery)!, {
    name,
    origin: "text",
  });
  return { query: withoutErrors(query), label };
}

/** Builds a log query that gives each line the index of its bucket, as `BUCKET_LABEL`. */
export function buildBucketQuery(
  logQuery: string,
  field: NumericField,
  edges: readonly number[],
): string {
  const { query, label } = extractField(logQuery, field);
  const conversion = field.unit === "number" ? "float64" : field.unit;
  const template = `{{$v := ${conversion} .${label}}}${buildBinarySearch(edges, 0, edges.length - 1)}`;
  // No value is below the first edge, so this only drops lines that have no valid quantity.
  const hasQuantity = `| ${label}>=${formatOperand(edges[0]!, field)} | __error__=""`;
  return `${query} ${hasQuantity} | label_format ${BUCKET_LABEL}="${template}"`;
}

/** Builds a log query for the lines that have the field, but not as a quantity of the charted unit. */
export function buildLeftOutQuery(
  logQuery: string,
  field: NumericField,
): { query: string; label: string } {
  const { query, label } = extractField(logQuery, field);
  // A value that cannot be compared passes the filter, with an error.
  const hasError = `| ${label}!="" | ${label}<${formatOperand(0, field)} | __error__!=""`;
  return { query: withoutErrors(`${query} ${hasError}`), label };
}

/** Builds a template that prints the bucket of `$v`, which is at least `first` and below `end`. */
function buildBinarySearch(edges: readonly number[], first: number, end: number): string {
  if (end - first === 1) return String(first);
  const middle = Math.floor((first + end) / 2);
  const lower = buildBinarySearch(edges, first, middle);
  const upper = buildBinarySearch(edges, middle, end);
  // The exponent makes the edge a float, which a template requires for this comparison.
  return `{{if lt $v ${edges[middle]!.toExponential()}}}${lower}{{else}}${upper}{{end}}`;
}

const MAX_LINEAR_BUCKETS = 24;
/** Buckets grow logarithmically if the maximum is more than this many times the median. */
const LONG_TAIL_RATIO = 10;
const LOGARITHMIC_STEPS = [1, 2, 3, 5, 7];
const MAX_DECADES = 6;

/** Returns round, ascending edges whose buckets cover the values from `min` to `max`. */
export function chooseEdges(
  { min, p50, max }: Record<"min" | "p50" | "max", number>,
  { unit }: NumericField,
): number[] {
  const hasLongTail = min >= 0 && p50 > 0 && max > LONG_TAIL_RATIO * p50;
  // The smallest useful width of a bucket. Filters cannot express less than a byte or a nanosecond.
  const isWhole = unit === "bytes" || ([min, p50, max].every(Number.isInteger) && max - min > 1);
  const resolution = isWhole ? 1 : 1e-9;
  const edges = hasLongTail
    ? listLogarithmicEdges(Math.max(min, p50 / 100, max / 10 ** MAX_DECADES, resolution), max)
    : listLinearEdges(min, max, resolution);
  // Remove the errors of binary arithmetic, as in 0.30000000000000004.
  const rounded = edges.map((edge) => Number(edge.toPrecision(15)));
  return rounded.slice(
    rounded.findLastIndex((edge) => edge <= min),
    rounded.findIndex((edge) => edge > max) + 1,
  );
}

function listLogarithmicEdges(lowest: number, max: number): number[] {
  const edges = [0];
  for (let exponent = Math.floor(Math.log10(lowest)); edges.at(-1)! <= 2 * max; exponent++)
    edges.push(...LOGARITHMIC_STEPS.map((step) => step * 10 ** exponent));
  return edges;
}

function listLinearEdges(min: number, max: number, resolution: number): number[] {
  // If all values are equal, fall back to their magnitude, or to 1 if they are zero.
  const span = max - min || Math.abs(max) || 1;
  // Edges of large numbers must still differ after rounding.
  const width = roundUp(Math.max(span / MAX_LINEAR_BUCKETS, resolution, Math.abs(max) * 1e-12));
  // Add spare edges at both ends. `chooseEdges` trims those that are not needed.
  const first = Math.floor(min / width) - 1;
  return Array.from({ length: MAX_LINEAR_BUCKETS + 4 }, (_, index) => (first + index) * width);
}

/** Rounds a positive number up to 1, 2 or 5 times a power of ten. */
export function roundUp(value: number): number {
  const exponent = Math.floor(Math.log10(value));
  return (
    [1, 2, 5, 10]
      .map((factor) => Number(`${factor}e${exponent}`))
      .find((round) => round >= value) ?? value
  );
}

/** Adds the search terms for a range, such as `took_ms>=100 took_ms<200`. */
export function withValueRange(
  words: string,
  field: NumericField,
  { from, to }: ValueRange,
): string {
  const { name } = field;
  return addTerms(
    words,
    `${name}>=${formatOperand(from, field)} ${name}<${formatOperand(to, field)}`,
  );
}

/** The inverse of `withValueRange`: returns the range, if there is one, and the other terms. */
export function splitValueRange(
  words: string,
  { name, unit }: NumericField,
): { words: string; range?: ValueRange } {
  const operand = String.raw`(-?[\d.]+)${UNIT_SUFFIXES[unit]}`;
  const [terms, from, to] = new RegExp(`${name}>=${operand} ${name}<${operand}`).exec(words) ?? [];
  const otherWords = terms ? removeTerms(words, terms) : words;
  if (otherWords === words) return { words };
  return { words: otherWords, range: { from: Number(from), to: Number(to) } };
}

/** Avoids exponents, which durations and sizes cannot have. */
function formatOperand(value: number, { unit }: NumericField): string {
  // LogQL reads `0B` as the start of a binary number.
  if (value === 0 && unit === "bytes") return "0.0B";
  return (
    value.toLocaleString("en-US", { useGrouping: false, maximumFractionDigits: 9 }) +
    UNIT_SUFFIXES[unit]
  );
}
