/**
 * Fetches and compares query results for the differential test, which checks that every read path
 * agrees with a plain scan. Responses from HTTP and from the library are flattened to the same
 * rows. Only what the API leaves unspecified, such as the order of series, may differ.
 */
import type { Logs } from "../../../cmd/library/types.d.ts";
import { type CountRoute, computeExpectedCounts, httpGet, queryCounts } from "./counts.ts";
import type { StringMap } from "./data.ts";

/** Parameters of the query API. Times are Unix nanoseconds, the step is in seconds, and only log queries have a limit. */
export interface TestRequest {
  readonly query: string;
  readonly time?: string;
  readonly start?: string;
  readonly end?: string;
  readonly step?: number;
  readonly limit?: number;
  readonly direction?: "forward" | "backward";
  /** Requests stream labels, structured metadata and parsed labels as separate groups. */
  readonly categorize?: boolean;
  /** Counts the lines of the log query with this route. */
  readonly route?: CountRoute;
  /** The label that the route counts by. */
  readonly label?: string;
}

/** A log line or a sample. */
interface Row {
  readonly labels: string;
  readonly time: string;
  readonly value: string | number;
}

export interface QueryOutcome {
  /** In the order of the response. */
  readonly rows: readonly Row[];
  readonly error?: { readonly status?: number; readonly message: string };
  readonly stats?: {
    readonly totalBytesProcessed: number;
    readonly totalPostFilterLines: number;
    readonly splits: number;
    readonly shards: number;
  };
}

export interface ComparedOutcome extends QueryOutcome {
  /** Replaces the result of the common reference, for a setup that changes its data. */
  readonly expected?: QueryOutcome;
}

type JsonValue = [
  time: string | number,
  value: string,
  categories?: { structuredMetadata?: StringMap; parsed?: StringMap },
];

interface JsonData {
  readonly resultType: string;
  readonly result: {
    stream?: StringMap;
    metric?: StringMap;
    values?: JsonValue[];
    value?: JsonValue;
  }[];
  readonly stats: { readonly summary: NonNullable<QueryOutcome["stats"]> };
}

/**
 * Returns the expected result. Counts come from the query's lines, so that the counting routes do
 * not check themselves.
 */
export function queryReference(url: string, request: TestRequest): Promise<QueryOutcome> {
  return request.route ? computeExpectedCounts(httpGet(url), request) : queryServer(url, request);
}

export async function queryServer(
  url: string,
  { categorize, ...request }: TestRequest,
  headers: StringMap = {},
): Promise<QueryOutcome> {
  if (request.route) return await queryCounts(httpGet(url, headers), request);
  const params = new URLSearchParams(
    Object.entries(request).map(([name, value]): [string, string] => [name, `${value}`]),
  );
  const response = await fetch(
    `${url}/loki/api/v1/${request.time ? "query" : "query_range"}?${params}`,
    {
      headers: {
        ...headers,
        "Accept-Encoding": "identity",
        ...(categorize && { "X-Loki-Response-Encoding-Flags": "categorize-labels" }),
      },
    },
  );
  if (!response.ok)
    return { rows: [], error: { status: response.status, message: await response.text() } };
  const { data } = (await response.json()) as { data: JsonData };
  if (data.resultType === "scalar")
    return { rows: [{ labels: "", time: "", value: Number(data.result[1]) }] };
  const rows = data.result.flatMap(({ stream, metric, values, value: single }) => {
    const labels = printLabels(stream ?? metric);
    return (values ?? [single!]).map(([time, value, entryLabels]): Row => {
      if (stream === undefined)
        return {
          labels,
          time: `${Math.round(Number(time) * 1000)}`,
          value: Number(value.replace("Inf", "Infinity")),
        };
      const categories = categorize
        ? ` ${printLabels(entryLabels?.structuredMetadata)} ${printLabels(entryLabels?.parsed)}`
        : "";
      return { labels, time: `${time}`, value: value + categories };
    });
  });
  return { rows, stats: data.stats.summary };
}

export async function queryLibrary(
  logs: Logs,
  { query, time, start, end, step, limit, direction }: TestRequest,
): Promise<QueryOutcome> {
  const rows: Row[] = [];
  const window = start === undefined ? {} : { from: start, to: end! };
  try {
    if (limit !== undefined) {
      const lines = logs.lines(query, { ...window, limit, direction: direction! });
      for await (const { labels, timeNs, line } of lines)
        rows.push({ labels: printLabels(labels), time: `${timeNs}`, value: line.toWellFormed() });
      return { rows };
    }
    const range = time ? { at: time } : { ...window, step: `${step}s` };
    for (const series of await logs.series(query, range)) {
      const labels = printLabels(series.labels);
      for (const point of series.points)
        rows.push({ labels, time: `${point.time.getTime()}`, value: point.value });
    }
    return { rows };
  } catch (error) {
    return { rows: [], error: { message: (error as Error).message } };
  }
}

function printLabels(labels: StringMap = {}): string {
  const pairs = Object.keys(labels)
    .sort()
    .map((name) => `${name}=${JSON.stringify(labels[name]!.toWellFormed())}`);
  return `{${pairs.join(",")}}`;
}

/** Describes the first difference; undefined when there is none. */
export function findDifference(
  request: TestRequest,
  expected: QueryOutcome,
  actual: QueryOutcome,
): string | undefined {
  if (expected.error !== undefined || actual.error !== undefined)
    return isSameError(expected, actual)
      ? undefined
      : `expected ${summarize(expected)}\nreceived ${summarize(actual)}`;
  const unsortedDifference = findRowDifference(expected.rows, actual.rows);
  if (unsortedDifference === undefined) return undefined;
  return (
    findRowDifference(canonicalize(request, expected), canonicalize(request, actual)) ??
    findOrderDifference(request, expected.rows, actual.rows)
  );
}

/**
 * Compares only the status and the first 11 characters of the expected message. Later text may name
 * the first bad line or series, which depends on the read order.
 */
function isSameError({ error: expected }: QueryOutcome, { error: actual }: QueryOutcome): boolean {
  if (expected === undefined || actual === undefined) return false;
  return (
    // Errors from the library have no status, so only their message is compared.
    (actual.status ?? expected.status) === expected.status &&
    actual.message.includes(expected.message.slice(0, 11))
  );
}

function summarize({ error, rows }: QueryOutcome): string {
  return error === undefined
    ? `${rows.length} rows`
    : `error ${error.status ?? ""} ${error.message.slice(0, 400)}`;
}

/**
 * Sorts the rows for comparison. If the limit was reached, rows at the cut-off timestamp become
 * placeholders, because any of the tied lines may be returned.
 */
function canonicalize({ limit, direction, query }: TestRequest, { rows }: QueryOutcome): Row[] {
  const sorted = rows.toSorted(
    (a, b) => compare(a.time, b.time) || compare(a.labels, b.labels) || compare(a.value, b.value),
  );
  if (rows.length !== limit || query.includes("| sort by")) return sorted;
  const cutOffTime = sorted.at(direction === "forward" ? -1 : 0)!.time;
  return sorted.map((row) =>
    row.time === cutOffTime ? { time: cutOffTime, labels: "", value: "(at the limit)" } : row,
  );
}

/**
 * Checks the row order where the API defines it: by value after `sort()`, by label after `| sort
 * by`, and otherwise by time within each log stream.
 */
function findOrderDifference(
  { query, time, direction, categorize }: TestRequest,
  expected: readonly Row[],
  actual: readonly Row[],
): string | undefined {
  const compareBy = (view: (rows: readonly Row[]) => Row[]) => {
    const found = findRowDifference(view(expected), view(actual));
    return found && `in another order: ${found}`;
  };
  if (time !== undefined && /^sort(_desc)?\(/.test(query))
    return compareBy((rows) => rows.map((row) => ({ ...row, labels: "" })));
  // Capture the first key of the last `sort by` stage.
  const sortKey = /.*\| sort by (\w+)/s.exec(query)?.[1];
  if (sortKey !== undefined) {
    const pattern = new RegExp(`[{,]${sortKey}="(.*?)"[,}]`);
    const key = ({ labels, value }: Row) =>
      pattern.exec(categorize ? `${labels}${value}` : labels)?.[1] ?? "";
    // Equal numbers may be spelled differently.
    const normalized = (text: string) =>
      text.trim() !== "" && Number.isFinite(Number(text)) ? Number(text) : text;
    const view = (rows: readonly Row[]) =>
      rows.map((row) => ({
        labels: categorize ? row.labels : "",
        time: "",
        value: normalized(key(row)),
      }));
    // With categorized labels, rows are grouped by stream, so the order is compared within each
    // stream.
    return compareBy((rows) => view(rows).sort((a, b) => compare(a.labels, b.labels)));
  }
  if (direction === undefined) return undefined;
  const sign = direction === "backward" ? -1 : 1;
  const wrong = actual.find(
    (row, index) =>
      actual[index - 1]?.labels === row.labels &&
      sign * compare(actual[index - 1]!.time, row.time) > 0,
  );
  return wrong && `out of time order: ${printRow(wrong)}`;
}

function findRowDifference(expected: readonly Row[], actual: readonly Row[]): string | undefined {
  for (let index = 0; index < Math.max(expected.length, actual.length); index++) {
    const a = expected[index];
    const b = actual[index];
    if (a && b && a.time === b.time && a.labels === b.labels && isClose(a.value, b.value)) continue;
    return `row ${index + 1}\nexpected ${printRow(a)} (of ${expected.length})\nreceived ${printRow(b)} (of ${actual.length})`;
  }
  return undefined;
}

const RELATIVE_TOLERANCE = 1e-9;

function isClose(a: string | number, b: string | number): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a === "string" || typeof b === "string") return false;
  const magnitude = Math.max(1, Math.min(Math.abs(a), Math.abs(b)));
  return Number.isFinite(a - b) && Math.abs(a - b) <= RELATIVE_TOLERANCE * magnitude;
}

function printRow(row: Row | undefined): string {
  if (row === undefined) return "nothing";
  const value = typeof row.value === "string" ? JSON.stringify(row.value.slice(0, 400)) : row.value;
  return `${row.time} ${row.labels.slice(0, 400)} ${value}`;
}

function compare<T>(a: T, b: T): number {
  if (a < b) return -1;
  return a > b ? 1 : 0;
}
