/**
 * Formats benchmark results as a Markdown table, and finds queries that failed or returned
 * different results.
 */
import { createHash } from "node:crypto";
import type { Query } from "./queries.ts";

/** Measured values by row title. */
export type Rows = Record<string, number>;

export interface QueryMeasurement {
  readonly query: Query;
  readonly ms: number;
  /** The number of S3 reads during the query, or 0 without S3. */
  readonly requests: number;
  /**
   * A hash of the result. It is absent for VictoriaLogs, whose queries are not exactly equivalent.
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
  const lines = [
    ["", ...columns.map(({ name }) => name)],
    ["---", ...columns.map(() => "---")],
    ...[...titles].map((title) => [title, ...cells(title)]),
  ];
  return lines.map((line) => `| ${line.join(" | ")} |`).join("\n");
}

/** Describes each query that failed, or whose result differs from that of the first column. */
export function* findProblems(columns: readonly Column[]): Generator<string> {
  for (const { name, answers } of columns) {
    for (const [index, { query, digest, error }] of answers.entries()) {
      const expected = columns[0]!.answers[index]!.digest;
      if (error !== undefined) yield `${name}: ${error}: ${query.logql}`;
      else if (digest && expected && digest !== expected)
        yield `${name}: ${digest}; ${columns[0]!.name}: ${expected}: ${query.logql}`;
    }
  }
}
