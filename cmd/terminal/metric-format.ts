/** Formats the results of metric queries: as logcli does, as JSON lines or as CSV. */

import { formatFloat } from "../../core/lib/go/float.ts";
import { escapeHtmlInJson } from "../../core/lib/go/json-text.ts";
import { labelValue } from "../../core/lib/labels/labels.ts";
import { formatCsvRow } from "../../core/lib/text/csv.ts";
import type { Labels } from "../../core/model/labels.ts";
import type { MatrixResult, QueryResult, VectorResult } from "../../core/model/result.ts";
import { resultSeries } from "../../core/model/result.ts";

export type MetricResult = Exclude<QueryResult, { kind: "streams" }>;

/** Formats the result as logcli does: indented JSON without a trailing newline. */
export function formatMetricJson(result: MetricResult): string {
  return escapeHtmlInJson(JSON.stringify(toResponseJson(result), null, 2));
}

function toResponseJson(result: MetricResult): unknown {
  const metric = (labels: Labels) => Object.fromEntries(labels);
  const point = (timeMs: number, value: number) => [timeMs / 1000, formatFloat(value)];
  switch (result.kind) {
    case "scalar":
      return point(result.timeMs, result.value);
    case "vector":
      return result.samples.map(({ labels, timeMs, value }) => {
        return { metric: metric(labels), value: point(timeMs, value) };
      });
    case "matrix":
      return result.series.map(({ labels, times, values }) => {
        const points = times.map((time, index) => point(time, values[index]!));
        return { metric: metric(labels), values: points };
      });
  }
}

/** Yields one JSON line for each series or sample. */
export function* formatMetricJsonLines(result: MetricResult): Generator<string> {
  if (result.kind === "scalar") {
    yield JSON.stringify({
      timestamp: result.timeMs / 1000,
      value: formatFloat(result.value),
    });
  } else yield* formatSeriesLines(result);
}

function* formatSeriesLines(result: MatrixResult | VectorResult): Generator<string> {
  if (result.kind === "vector") {
    for (const { labels, timeMs, value } of result.samples) {
      yield JSON.stringify({
        metric: Object.fromEntries(labels),
        value: [timeMs / 1000, formatFloat(value)],
      });
    }
    return;
  }
  for (const { labels, times, values } of result.series) {
    const points = times.map((time, index) => [time / 1000, formatFloat(values[index]!)]);
    yield JSON.stringify({ metric: Object.fromEntries(labels), values: points });
  }
}

/** Yields a header and one row for each sample, with a column for each label. */
export function* formatMetricCsv(result: MetricResult): Generator<string> {
  const series = resultSeries(result);
  const names = [...new Set(series.flatMap(({ labels }) => labels.map(([name]) => name)))].sort();
  yield formatCsvRow(["time", ...names, "value"]);
  for (const { labels, times, values } of series) {
    const labelCells = names.map((name) => labelValue(labels, name));
    for (const [index, timeMs] of times.entries())
      yield formatCsvRow([
        new Date(timeMs).toISOString(),
        ...labelCells,
        formatFloat(values[index]!),
      ]);
  }
}
