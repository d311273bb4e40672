/**
 * Support for testing the counting routes (`line_counts`, `top_values` and `field_counts`).
 * `queryCounts` calls a route, and `computeExpectedCounts` computes the expected result from the query's log
 * lines.
 */
import { lineLevel } from "../../../core/lib/log-format/line-level.ts";
import { LEVEL_LABELS } from "../../../core/model/line-level.ts";
import type { StringMap } from "./data.ts";

export type CountRoute = "line_counts" | "top_values" | "field_counts";

interface CountParams {
  readonly route?: CountRoute;
  readonly query: string;
  readonly start?: string;
  readonly end?: string;
  readonly step?: number;
  readonly label?: string;
}

interface CountResult {
  readonly rows: readonly { labels: string; time: string; value: number }[];
  readonly error?: { readonly status: number; readonly message: string };
}

/** Sends a GET request to a path below `/loki/api/v1/`. */
export type ApiGet = (path: string, params: Record<string, string>) => Promise<Response>;

interface JsonCounts {
  readonly lines?: number;
  readonly distinct?: number;
  readonly storedLevels?: boolean;
  readonly values?: { value: string; lines: number }[];
  readonly fields?: { name: string; lines: number }[];
  readonly series?: { value: string; level: string; counts: [number, number][] }[];
}

interface JsonLine {
  readonly labels: StringMap;
  readonly line: string;
  readonly timestamp: string;
  readonly error?: string;
}

/**
 * The maximum number of values that `top_values` returns. Larger sets are not compared by value,
 * because ties are broken arbitrarily.
 */
const MAX_VALUES = 10_000;

export function httpGet(url: string, headers: StringMap = {}): ApiGet {
  return (path, params) =>
    fetch(`${url}/loki/api/v1/${path}?${new URLSearchParams(params)}`, { headers });
}

export async function queryCounts(get: ApiGet, request: CountParams): Promise<CountResult> {
  const { route, query, start, end, step, label = "" } = request;
  const params = { query, start: start!, end: end!, step: `${step}`, limit: `${MAX_VALUES}` };
  const response = await get(route!, { ...params, by: label, field: label });
  if (!response.ok) return await toErrorResult(response);
  const { data } = (await response.json()) as { data: JsonCounts };
  const counts = new Counts();
  counts.add("lines", data.lines ?? 0);
  counts.add("distinct", data.distinct ?? 0);
  if (data.storedLevels === false) counts.add("detected levels", 1);
  if ((data.distinct ?? 0) <= MAX_VALUES)
    for (const { value, lines } of data.values ?? []) counts.add(`value ${value}`, lines);
  for (const { name, lines } of data.fields ?? []) counts.add(`field ${name}`, lines);
  for (const { value, level, counts: points } of data.series ?? [])
    for (const [ms, lines] of points) counts.add(`${ms} ${level} ${value}`, lines);
  return counts.toResult();
}

/** Computes what `queryCounts` must return, without the counting routes. */
export async function computeExpectedCounts(
  get: ApiGet,
  request: CountParams,
): Promise<CountResult> {
  const { route, query, start, end, step, label = "" } = request;
  // With streaming and no limit, the response has one JSON object per log line. A failure is
  // reported in the last object.
  const params = { query, start: start!, end: end!, limit: "0", stream: "true" };
  const response = await get("query_range", params);
  if (!response.ok) return await toErrorResult(response);
  const texts = (await response.text()).split("\n").slice(0, -1);
  const lines = texts.map((text) => JSON.parse(text) as JsonLine);
  const message = lines.at(-1)?.error;
  if (message !== undefined) return { rows: [], error: { status: 400, message } };

  const counts = new Counts();
  if (route === "field_counts") {
    counts.add("lines", lines.length);
    for (const [name, value] of lines.flatMap(({ labels }) => Object.entries(labels)))
      if (value !== "" && !name.startsWith("__")) counts.add(`field ${name}`, 1);
  } else if (route === "top_values") {
    const values = lines.flatMap(({ labels }) => labels[label] || []);
    const distinct = new Set(values).size;
    counts.add("lines", values.length);
    counts.add("distinct", distinct);
    if (distinct <= MAX_VALUES) for (const value of values) counts.add(`value ${value}`, 1);
  } else {
    // This key is a flag for "some lines have no stored level", which the route reports as
    // `storedLevels: false`.
    if (lines.some(({ labels }) => !labels["detected_level"])) counts.add("detected levels", 1);
    for (const { labels, line, timestamp } of lines) {
      const ms = Date.parse(timestamp);
      const level = lineLevel(
        line,
        LEVEL_LABELS.map((name) => labels[name]),
      );
      counts.add(`${ms - (ms % (1000 * step!))} ${level} ${labels[label] ?? ""}`, 1);
    }
  }
  return counts.toResult();
}

async function toErrorResult(response: Response): Promise<CountResult> {
  return { rows: [], error: { status: response.status, message: await response.text() } };
}

/**
 * Sums counts under descriptive keys. `toResult` shapes them like query rows, so that the usual
 * comparison applies.
 */
class Counts {
  readonly #counts = new Map<string, number>();

  add(key: string, count: number): void {
    if (count > 0) this.#counts.set(key, (this.#counts.get(key) ?? 0) + count);
  }

  toResult(): CountResult {
    const keys = [...this.#counts.keys()].sort();
    return { rows: keys.map((key) => ({ labels: key, time: "", value: this.#counts.get(key)! })) };
  }
}
