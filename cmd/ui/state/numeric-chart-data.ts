/**
 * Loads the data for the two charts of a numeric log field, such as `took_ms`: its average and
 * percentiles over time, and a histogram of its values. The server computes both over all matching
 * lines.
 */
import { fetchCounts, type TopValues } from "./counts.ts";
import type { LabelMap } from "./line.ts";
import {
  BUCKET_LABEL,
  buildBucketQuery,
  buildCombinedStatisticsQuery,
  buildLeftOutQuery,
  buildStatisticQuery,
  chooseEdges,
  type NumericField,
  STATISTIC_LABEL,
  type Statistic,
} from "./numeric-field.ts";
import { chartStep, fetchSeries, fetchWithWarnings } from "./search.ts";
import { buildSeriesTable, type SeriesTable } from "./series-table.ts";
import type { TimeBounds } from "./time-range.ts";

/** The field to chart, and the lines to take it from. */
export interface NumericSource extends TimeBounds {
  readonly logQuery: string;
  readonly field: NumericField;
}

export interface Distribution {
  /** The statistics of the whole time range. */
  readonly summary: Readonly<Record<Statistic, number>>;
  /** Bucket `i` holds the values from `edges[i]` up to, but not including, `edges[i + 1]`. */
  readonly edges: readonly number[];
  /** The number of lines in each bucket. */
  readonly counts: readonly number[];
}

export const CHARTED_STATISTICS: readonly Statistic[] = ["average", "p50", "p95", "p99"];
/** Percentiles need many lines per point, so this chart has fewer points than others. */
const MAX_STEPS = 90;

/**
 * Returns a series for each charted statistic or, with `groupLabel`, one statistic for each label value.
 */
export async function loadTimeline(
  source: NumericSource,
  { by: groupLabel, statistic }: { by: string; statistic: Statistic },
  signal: AbortSignal,
): Promise<SeriesTable> {
  const step = chartStep(source, MAX_STEPS);
  const request = { ...source, range: `[${step}s]`, by: groupLabel };
  const query = groupLabel
    ? buildStatisticQuery(statistic, request)
    : buildCombinedStatisticsQuery(CHARTED_STATISTICS, request);
  const table = buildSeriesTable(await fetchSeries(query, source, step, signal), source, step);
  const columns = table.columns.map((column) => ({
    ...column,
    name: column.labels[groupLabel || STATISTIC_LABEL] ?? "(none)",
  }));
  // A fixed order gives each statistic the same colour in every chart.
  if (!groupLabel) columns.sort((a, b) => a.name.localeCompare(b.name));
  return { ...table, columns };
}

export async function loadDistribution(
  source: NumericSource,
  signal: AbortSignal,
): Promise<Distribution> {
  const { logQuery, field } = source;
  const summary = await loadSummary(source, signal);
  if (!Number.isFinite(summary.max - summary.min))
    throw new Error(`${field.name} has no finite range of values in these lines`);
  const edges = chooseEdges(summary, field);
  const query = buildBucketQuery(logQuery, field, edges);
  const { values } = await fetchCounts(
    "top_values",
    source,
    { query, field: BUCKET_LABEL, limit: edges.length },
    signal,
  );
  const counts = Array<number>(edges.length - 1).fill(0);
  for (const { value, lines } of values) counts[Number(value)] = lines;
  return { summary, edges, counts };
}

/** Counts the lines whose value has another unit or is no number, and gives the most frequent such value. */
export async function countLeftOut(source: NumericSource, signal: AbortSignal): Promise<TopValues> {
  const { query, label } = buildLeftOutQuery(source.logQuery, source.field);
  return await fetchCounts("top_values", source, { query, field: label, limit: 1 }, signal);
}

async function loadSummary(
  source: NumericSource,
  signal: AbortSignal,
): Promise<Distribution["summary"]> {
  // A metric range covers (start, end], whereas a search covers [start, end).
  const range = `[${Math.ceil(Number(source.end - source.start) / 1e6)}ms] offset 1ns`;
  const query = buildCombinedStatisticsQuery(["min", "max", ...CHARTED_STATISTICS], {
    ...source,
    range,
    by: "",
  });
  const { result } = await fetchWithWarnings<{
    result: { metric: LabelMap; value: [seconds: number, value: string] }[];
  }>("query", { query, time: source.end }, signal);
  return Object.fromEntries(
    result.map(({ metric, value }) => [metric[STATISTIC_LABEL], Number(value[1])]),
  );
}
