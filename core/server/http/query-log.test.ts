/** Tests the query log and its metrics against an in-memory server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import type { Logger } from "../../ports/logger.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { withTags } from "./query-log.ts";

type Fields = Readonly<Record<string, unknown>>;

async function setup() {
  const logged: Fields[] = [];
  const metrics = new Metrics();
  const logger: Logger = {
    log: (level, message, fields = {}) => {
      if (message === "query") logged.push({ level, ...fields });
    },
  };
  const server = await new InMemoryServer({
    indexSegments: false,
    serviceOverrides: { logger, metrics },
  }).start();
  await server.push({ app: "x" }, [
    [1, "one"],
    [2, "two"],
  ]);
  const runQuery = async (
    path: string,
    params: Record<string, string>,
    headers: Record<string, string> = {},
  ) => {
    await (await server.get(path, params, headers)).text();
    return logged.pop() ?? {};
  };
  return { runQuery, metrics };
}

test("each query logs one line with Loki's keys", async () => {
  const { runQuery } = await setup();
  // By default the server's helper queries one hour from the current time. The simulated clock
  // stands still, so all durations and rates are zero.
  const line = await runQuery(
    "query_range",
    { query: '{app="x"}', step: "15s" },
    { "X-Query-Tags": "Source=logvolhist" },
  );
  assert.deepEqual(
    { ...line, query_hash: 0 },
    {
      level: "info",
      caller: "metrics.go",
      component: "querier",
      org_id: "fake",
      latency: "fast",
      query: '{app="x"}',
      query_hash: 0,
      range_type: "range",
      length: "1h0m0s",
      start_delta: "0s",
      end_delta: "-1h0m0s",
      step: "15s",
      limit: 100,
      query_type: "limited",
      duration: "0s",
      status: 200,
      returned_lines: 2,
      throughput: "0B",
      total_bytes: "6B",
      total_bytes_structured_metadata: "0B",
      lines_per_second: 0,
      total_lines: 2,
      post_filter_lines: 2,
      total_entries: 2,
      store_chunks_download_time: "0s",
      queue_time: "0s",
      splits: 0,
      shards: 0,
      chunk_refs: 0,
      store_chunks_downloaded: 0,
      ingester_chunk_refs: 1,
      duplicates: 0,
      warnings: 0,
      source: "logvolhist",
    },
  );
});

test("a valid traceparent is logged as traceID and an invalid one is ignored", async () => {
  const { runQuery } = await setup();
  const loggedTraceId = async (header: string) =>
    (await runQuery("query_range", { query: '{app="x"}' }, { traceparent: header }))["traceID"];
  const id = "0af7651916cd43dd8448eb211c80319c";
  assert.equal(await loggedTraceId(`00-${id}-b7ad6b7169203331-01`), id);
  for (const wrong of ["", id, `00-${"0".repeat(32)}-b7ad6b7169203331-01`, `00-${id}x-b7-01`]) {
    assert.equal(await loggedTraceId(wrong), undefined, wrong);
  }
});

test("the query type, range type and status are logged", async () => {
  const { runQuery, metrics } = await setup();
  const loggedOutcome = async (path: string, query: string) => {
    const { query_type: type, range_type: range, status } = await runQuery(path, { query });
    return [type, range, status];
  };
  assert.deepEqual(await loggedOutcome("query_range", '{app="x"} |= "o"'), [
    "filter",
    "range",
    200,
  ]);
  assert.deepEqual(await loggedOutcome("query", 'count_over_time({app="x"}[1m])'), [
    "metric",
    "instant",
    200,
  ]);
  // A query that fails to parse is not logged.
  assert.deepEqual(await loggedOutcome("query_range", '{app="x"} | label_format'), [
    undefined,
    undefined,
    undefined,
  ]);
  const text = metrics.print();
  assert.match(text, /logql_query_duration_seconds_count\{query_type="metric"\} 1/);
  assert.match(
    text,
    /loki_logql_querystats_latency_seconds_count\{type="filter",range="range",status_code="200"\} 1/,
  );
});

test("tags become log fields without overwriting existing ones", () => {
  const fields = { query: "q" };
  const assertTagFields = (header: string | null, expected: Fields) =>
    assert.deepEqual(withTags(fields, header), { query: "q", ...expected });
  assertTagFields(null, {});
  assertTagFields("Source=logvolhist,Feature=beta", { source: "logvolhist", feature: "beta" });
  assertTagFields("query=mine,level=error,ts=1,msg=m", {});
  assertTagFields("a=1,a=2", { a: "1" });
  assertTagFields("novalue,=x, ,b=", { b: "" });
  assertTagFields("x y=1=2", { x_y: "1=2" });
  assertTagFields(`a=${"z".repeat(1000)}`, { a: "z".repeat(256) });
  const hundredTags = Array.from({ length: 100 }, (_, index) => `t${index}=1`).join(",");
  assert.equal(Object.keys(withTags({}, hundredTags)).length, 16, "only 16 tags are kept");
});

test("streamed queries, histograms and counts are logged", async () => {
  const { runQuery } = await setup();
  const params = { query: '{app="x"} |= "w"', stream: "true", field: "app" };
  for (const path of ["query_range", "histogram"]) {
    // Both lines are scanned, and only "two" matches.
    const { query_type, status, returned_lines, total_lines } = await runQuery(path, params);
    assert.deepEqual(
      [query_type, status, returned_lines, total_lines],
      ["filter", 200, 1, 2],
      path,
    );
  }
  for (const path of ["line_counts", "field_counts", "top_values"]) {
    const { query, status } = await runQuery(path, params);
    assert.deepEqual([query, status], [params.query, 200], path);
  }
});
