/** The results of a run: a Markdown table, and the answers that failed or differ. */
import { createHash } from "node:crypto";
import type { Query } from "./queries.ts";

export type Rows = Record<string, number>;

export interface QueryMeasurement {
  readonly query: Query;
  readonly ms: number;
  readonly requests: number;
  /** Absent for the peer, whose queries are only similar. */
  readonly digest?: string;
  readonly error?: string;
}

export interface Column {
  readonly name: string;
  readonly rows: Rows;
  readonly answers: readonly QueryMeasurement[];
}

interface Series {
  readonly metric?: Record<string, string>;
  readonly value?: [number, string];
  readonly values?: [number | string, string][];
}

/** Ignores order, digits after the sixth, and the labels of a vector, since `topk` breaks ties freely. */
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

/** Later columns show in parentheses how many times their figure the first column's is. */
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
