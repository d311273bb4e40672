/** Formats the results of metric queries: as logcli does, as JSON lines or as CSV. */

import { formatFloat } from "../../core/lib/go/float.ts";
import { escapeHtmlInJson } from "../../core/lib/go/json-text.ts";
import { labelValue } from "../../core/lib/labels/labels.ts";
import { formatCsvRow } from "../../core/lib/text/csv.ts";
import type { QueryResult } from "../../core/model/result.ts";
import { resultSeries } from "../../core/model/result.ts";

export type MetricResult = Exclude<QueryResult, { kind: "streams" }>;

/** Formats the result as logcli does: indented JSON without a trailing newline. */
export function formatMetricJson(result: MetricResult): string {
  return escapeHtmlInJson(JSON.stringify([...toResponseJson(result)], null, 2));
}

/** Yields the items of the API's `result`. Those of a scalar are its time and its value. */
function* toResponseJson(result: MetricResult): Generator<unknown> {
  const point = (timeMs: number, value: number) => [timeMs / 1000, formatFloat(value)];
  switch (result.kind) {
    case "scalar":
      return yield* point(result.timeMs, result.value);
    case "vector":
      for (const { labels, timeMs, value } of result.samples)
        yield { metric: Object.fromEntries(labels), value: point(timeMs, value) };
      return;
    case "matrix":
      for (const { labels, times, values } of result.series) {
        const points = times.map((time, index) => point(time, values[index]!));
        yield { metric: Object.fromEntries(labels), values: points };
      }
  }
}

/** Yields one JSON line for each series or sample. */
export function* formatMetricJsonLines(result: MetricResult): Generator<string> {
  if (result.kind === "scalar") {
    yield JSON.stringify({ timestamp: result.timeMs / 1000, value: formatFloat(result.value) });
  } else for (const item of toResponseJson(result)) yield JSON.stringify(item);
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
