/** The requests of shapes.test.ts. They cover common LogQL stages, aggregations and metadata routes. */

export interface ShapeRequest {
  /** The path relative to `/loki/api/v1/`. */
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
}

const SELECTOR = '{app="a"}';
const rangeQuery = (query: string): ShapeRequest => ({
  path: "query_range",
  params: { query, limit: "5000", step: "10" },
});
/**
 * A range query with a 25 ms step, so that each line falls into thousands of overlapping windows.
 */
const fineStepQuery = (query: string): ShapeRequest => ({
  path: "query_range",
  params: { query, step: "0.025" },
});
const logQuery = (stages: string) => rangeQuery(`${SELECTOR} ${stages}`);
const countOverTime = (stages: string) => `count_over_time(${SELECTOR} ${stages} [1m])`;
const metadataRequest = (path: string): ShapeRequest => ({
  path,
  params: { query: SELECTOR, step: "10" },
});
const UNWRAPPED_DURATION = `${SELECTOR} | logfmt took | unwrap duration(took) | __error__="" [1m]`;

export const SHAPE_REQUESTS: Readonly<Record<string, ShapeRequest>> = {
  lines: logQuery(""),
  categorized: {
    ...logQuery("| logfmt"),
    headers: { "X-Loki-Response-Encoding-Flags": "categorize-labels" },
  },
  needle: logQuery('|= "deadbeefcafe"'),
  regex: logQuery('|~ "(?i)z+y [0-9]"'),
  trace: logQuery('| trace_id="none"'),
  json: logQuery("| json"),
  logfmt: logQuery("| logfmt"),
  "json filter": logQuery('| json | k1="none"'),
  "logfmt filter": logQuery('| logfmt | k1="none"'),
  formatted: logQuery(
    '| logfmt | line_format "{{.k1}} {{.user}}" | label_format b=k1 | drop k2 | keep b, app',
  ),
  distinct: logQuery("| logfmt | distinct user"),
  sorted: logQuery("| logfmt | sort by user desc | first 10"),
  count: rangeQuery(`sum(${countOverTime("")})`),
  "count each": rangeQuery(countOverTime("")),
  "count parsed": rangeQuery(`sum by (k1) (${countOverTime("| json | drop __error__")})`),
  "top traces": rangeQuery(`topk(5, sum by (trace_id, pod) (${countOverTime("")}))`),
  without: rangeQuery(`count(sum without (k1) (${countOverTime("| logfmt")}))`),
  quantile: rangeQuery(`quantile_over_time(0.9, ${UNWRAPPED_DURATION}) by (app)`),
  ratio: rangeQuery(
    `sum(sum by (pod) (${countOverTime('|= "1"')}) / sum by (pod) (${countOverTime("")}))`,
  ),
  "wide quantile": fineStepQuery(`quantile_over_time(0.9, ${UNWRAPPED_DURATION}) by (app)`),
  "wide counter": fineStepQuery(
    `sum(rate_counter(${SELECTOR} | logfmt took | keep took | unwrap duration(took) | __error__="" [1m]))`,
  ),
  // A regular expression with 500 arbitrary, distinct alternatives.
  alternatives: logQuery(
    `|~ "(?i)${Array.from({ length: 500 }, (_, index) => `${7919 * index}x`).join("|")}"`,
  ),
  labels: metadataRequest("labels"),
  values: metadataRequest("label/pod/values"),
  series: { path: "series", params: { "match[]": SELECTOR } },
  stats: metadataRequest("index/stats"),
  volume: { path: "index/volume", params: { query: SELECTOR, targetLabels: "pod" } },
  histogram: metadataRequest("histogram"),
  patterns: metadataRequest("patterns"),
  "detected labels": metadataRequest("detected_labels"),
  "detected fields": metadataRequest("detected_fields"),
};
