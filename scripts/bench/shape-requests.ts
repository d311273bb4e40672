/**
 * The read requests that the scaling benchmark (shapes.ts) times on each of its workloads. They
 * cover common LogQL stages, aggregations and metadata routes, and are keyed by the name shown in
 * the report.
 */

export interface ShapeRequest {
  /** The path relative to `/loki/api/v1/`. */
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
}

const ALL = '{app="a"}';
const range = (query: string): ShapeRequest => ({
  path: "query_range",
  params: { query, limit: "5000", step: "10" },
});
const manySteps = (query: string): ShapeRequest => ({
  path: "query_range",
  params: { query, step: "0.025" },
});
const logs = (stages: string) => range(`${ALL} ${stages}`);
const countOverTime = (stages: string) => `count_over_time(${ALL} ${stages} [1m])`;
const route = (path: string): ShapeRequest => ({ path, params: { query: ALL, step: "10" } });
const UNWRAPPED_DURATION = `${ALL} | logfmt took | unwrap duration(took) | __error__="" [1m]`;

export const SHAPE_REQUESTS: Readonly<Record<string, ShapeRequest>> = {
  lines: logs(""),
  categorized: {
    ...logs("| logfmt"),
    headers: { "X-Loki-Response-Encoding-Flags": "categorize-labels" },
  },
  needle: logs('|= "deadbeefcafe"'),
  regex: logs('|~ "(?i)z+y [0-9]"'),
  trace: logs('| trace_id="none"'),
  json: logs("| json"),
  logfmt: logs("| logfmt"),
  "json filter": logs('| json | k1="none"'),
  "logfmt filter": logs('| logfmt | k1="none"'),
  formatted: logs(
    '| logfmt | line_format "{{.k1}} {{.user}}" | label_format b=k1 | drop k2 | keep b, app',
  ),
  distinct: logs("| logfmt | distinct user"),
  sorted: logs("| logfmt | sort by user desc | first 10"),
  count: range(`sum(${countOverTime("")})`),
  "count each": range(countOverTime("")),
  "count parsed": range(`sum by (k1) (${countOverTime("| json | drop __error__")})`),
  "top traces": range(`topk(5, sum by (trace_id, pod) (${countOverTime("")}))`),
  without: range(`count(sum without (k1) (${countOverTime("| logfmt")}))`),
  quantile: range(`quantile_over_time(0.9, ${UNWRAPPED_DURATION}) by (app)`),
  ratio: range(
    `sum(sum by (pod) (${countOverTime('|= "1"')}) / sum by (pod) (${countOverTime("")}))`,
  ),
  "wide quantile": manySteps(`quantile_over_time(0.9, ${UNWRAPPED_DURATION}) by (app)`),
  "wide counter": manySteps(
    `sum(rate_counter(${ALL} | logfmt took | keep took | unwrap duration(took) | __error__="" [1m]))`,
  ),
  alternatives: logs(
    `|~ "(?i)${Array.from({ length: 500 }, (_, at) => `${7919 * at}x`).join("|")}"`,
  ),
  labels: route("labels"),
  values: route("label/pod/values"),
  series: { path: "series", params: { "match[]": ALL } },
  stats: route("index/stats"),
  volume: { path: "index/volume", params: { query: ALL, targetLabels: "pod" } },
  histogram: route("histogram"),
  patterns: route("patterns"),
  "detected labels": route("detected_labels"),
  "detected fields": route("detected_fields"),
};
