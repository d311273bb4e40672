/**
 * Formats benchmark results as a Markdown table, and finds queries that failed or returned
 * different results.
 */
import { createHash } from "node:crypto";
import { geometricMean } from "../../harness/statistics.ts";
import type { Query } from "./queries.ts";

/** Measured values by row title. */
export type Rows = Record<string, number>;

export interface QueryMeasurement {
  readonly query: Query;
  readonly ms: number;
  /** The number of S3 reads during the query. */
  readonly requests?: number;
  /**
   * A hash of the result. It is absent for VictoriaLogs, whose queries are not exactly equivalent,
   * and for time ranges that still receive lines.
   */
  readonly digest?: string;
  readonly error?: string;
}

/** The measurements of one server configuration. */
export interface Column {
  readonly name: string;
  readonly rows: Rows;
  /** One measurement per query, in the same order in every column. */
  readonly answers: readonly QueryMeasurement[];
  /** Failures that are not those of the answers. */
  readonly problems?: readonly string[];
}

interface Series {
  readonly metric?: Record<string, string>;
  readonly value?: [number, string];
  readonly values?: [number | string, string][];
}

/**
 * Hashes a query response for comparison. The hash ignores order and rounds to six significant
 * digits. It also ignores a vector's labels, because `topk` breaks ties arbitrarily.
 */
export function digestResponse(body: string): string {
  const result: Series[] = JSON.parse(body).data.result;
  const round = (value: string) => Number(value).toPrecision(6);
  const rows = result.flatMap(({ metric, value, values = [] }) => {
    if (value) return [round(value[1])];
    if (metric === undefined) return values.map(([time, line]) => `${time} ${line}`);
    const labels = Object.entries(metric).sort().join();
    return values.map(([time, sample]) => `${labels} ${time} ${round(sample)}`);
  });
  const hash = createHash("md5").update(rows.sort().join("\n")).digest("hex");
  return `${rows.length} rows ${hash.slice(0, 8)}`;
}

/** Returns the geometric means of each query family and of all queries. */
export function summarizeFamilies(
  measurements: readonly QueryMeasurement[],
  unit: "ms" | "requests",
): Rows {
  const mean = (group: readonly QueryMeasurement[]) =>
    geometricMean(group.map((measurement) => measurement[unit] ?? 0));
  const rows: Rows = {};
  for (const [family, group] of Map.groupBy(measurements, ({ query }) => query.family))
    rows[`${family} ${unit}`] = mean(group);
  rows[`all queries ${unit}`] = mean(measurements);
  return rows;
}

/**
 * Formats the table. The ratio in parentheses is the first column's value divided by the cell's
 * value.
 */
export function formatTable(columns: readonly Column[]): string {
  const titles = new Set(columns.flatMap(({ rows }) => Object.keys(rows)));
  const cells = (title: string) =>
    columns.map(({ rows }, index) => {
      const value = rows[title];
      if (value === undefined) return "–";
      const first = columns[0]!.rows[title];
      const ratio = index > 0 && first && value ? ` (×${(first / value).toFixed(2)})` : "";
      return (value < 100 ? value.toPrecision(3) : value.toFixed(0)) + ratio;
    });
  return formatMarkdown(
    ["", ...columns.map(({ name }) => name)],
    [...titles].map((title) => [title, ...cells(title)]),
  );
}

export function formatMarkdown(header: readonly string[], body: readonly string[][]): string {
  const lines = [header, header.map(() => "---"), ...body];
  return lines.map((line) => `| ${line.join(" | ")} |`).join("\n");
}

/** Describes each query that failed, or whose result differs from that of the first column. */
export function* findProblems(columns: readonly Column[]): Generator<string> {
  for (const { name, answers, problems } of columns) {
    for (const problem of new Set(problems)) yield `${name}: ${problem}`;
    for (const [index, { query, digest, error }] of answers.entries()) {
      const expected = columns[0]!.answers[index]!.digest;
      if (error !== undefined) yield `${name}: ${error}: ${query.logql}`;
      else if (digest && expected && digest !== expected)
        yield `${name}: ${digest}; ${columns[0]!.name}: ${expected}: ${query.logql}`;
    }
  }
}
