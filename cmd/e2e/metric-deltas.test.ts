/**
 * Tests that the server's Prometheus metrics count correctly. It scrapes `/metrics` before and
 * after each operation (a push, a query, a flush and so on) and compares the differences, or
 * deltas, with the expected ones. A change in any other series fails too, unless that series
 * depends on timing.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inFolder, type RunningServer, startServer } from "../testing/process.ts";

const FLAGS = [
  "-distributor.max-line-size=100B",
  "-validation.discover-service-name=",
  "-validation.discover-log-levels=false",
  "-distributor.max-line-size-truncate=true",
  "-validation.max-label-names-per-series=2",
  "-validation.allow-structured-metadata=true",
  // The bucket never refills, since a full one would admit a push above the burst.
  "-distributor.ingestion-rate-limit-mb=0",
  "-distributor.ingestion-burst-size-mb=1",
  "-ingester.accept-late-lines=false",
  "-compactor.retention-enabled=true",
  "-compactor.compaction-interval=1h",
  // A count reads no lines once they are indexed, which would depend on timing.
  "-store.index-segments=false",
];

/** Matches series that depend on timing or background activity. */
const NONDETERMINISTIC =
  /_bucket\{|_bucket |_seconds_sum|per_seconds|^(process|go|lokits)_|rate_store|log_messages|oldest_|"metrics"|wal_logged_bytes|load_pending|tcp_connections|table|boltdb_shipper|objstore|message_bytes_sum|compression_ratio_sum|utilization_sum|size_bytes_sum|stored_bytes|chunk_bytes|age_seconds|bounds_hours_sum/;

type SeriesDeltas = Readonly<Record<string, number>>;

interface LogAmount {
  readonly lines: number;
  readonly bytes: number;
}

async function scrape({ url }: RunningServer): Promise<Map<string, number>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line): [string, number] => {
      const space = line.lastIndexOf(" ");
      return [line.slice(0, space), Number(line.slice(space + 1))];
    }),
  );
}

/**
 * Runs the action and returns the change of each series. If `awaitedSeries` names a series, waits for that
 * series to change first.
 */
async function measureDeltas(
  server: RunningServer,
  { action, awaitedSeries }: { action: () => Promise<unknown>; awaitedSeries?: string },
): Promise<SeriesDeltas> {
  const before = await scrape(server);
  await action();
  let after = await scrape(server);
  const isUnchanged = () =>
    awaitedSeries !== undefined && after.get(awaitedSeries) === before.get(awaitedSeries);
  for (let attempt = 0; attempt < 2000 && isUnchanged(); attempt++) {
    await Bun.sleep(25);
    after = await scrape(server);
  }
  const deltas: Record<string, number> = {};
  for (const [series, value] of after) {
    const delta = value - (before.get(series) ?? 0);
    if (delta !== 0 && !NONDETERMINISTIC.test(series)) deltas[series] = delta;
  }
  return deltas;
}

/** The changes expected from one HTTP request. `ws` marks a WebSocket upgrade. */
const requestDeltas = (
  method: string,
  route: string,
  status: number,
  { ws = false } = {},
): SeriesDeltas => ({
  [`loki_request_duration_seconds_count{method="${method}",route="${route}",status_code="${status}",ws="${ws}"}`]: 1,
  [`loki_response_message_bytes_count{method="${method}",route="${route}"}`]: 1,
  ...(method === "POST" && {
    [`loki_request_message_bytes_count{method="${method}",route="${route}"}`]: 1,
  }),
});
const receivedDeltas = ({ lines, bytes }: LogAmount): SeriesDeltas => ({
  'loki_distributor_lines_received_total{tenant="fake"}': lines,
  'loki_distributor_bytes_received_total{tenant="fake",retention_hours="0"}': bytes,
  loki_bytes_per_line_count: lines,
  loki_bytes_per_line_sum: bytes,
});
/**
 * The changes expected when the distributor forwards a push. `status` is "success" or an HTTP code.
 */
const forwardedDeltas = (status: string): SeriesDeltas => ({
  'loki_distributor_ingester_appends_total{ingester="self"}': 1,
  [`loki_ingester_client_request_duration_seconds_count{operation="/logproto.Pusher/Push",status_code="${status === "success" ? "2xx" : `${status[0]}xx`}"}`]: 1,
  [`loki_request_duration_seconds_count{method="gRPC",route="/logproto.Pusher/Push",status_code="${status}",ws="false"}`]: 1,
});
const discardedDeltas = (reason: string, { lines, bytes }: LogAmount): SeriesDeltas => ({
  [`loki_discarded_samples_total{reason="${reason}",tenant="fake"}`]: lines,
  [`loki_discarded_bytes_total{reason="${reason}",tenant="fake"}`]: bytes,
});
const indexLookupDeltas = (operation: string): SeriesDeltas => ({
  loki_chunk_store_index_lookups_per_query_count: 1,
  [`loki_index_request_duration_seconds_count{operation="${operation}",status_code="200",component="index-store"}`]: 1,
});
const queryDeltas = (type: string, { method = "query_range", status = 200 } = {}): SeriesDeltas => {
  const range = method === "query" ? "instant" : "range";
  return {
    ...requestDeltas("GET", `loki_api_v1_${method}`, status),
    [`cortex_frontend_query_range_duration_seconds_count{method="${method}",status_code="${status}"}`]: 1,
    [`loki_logql_querystats_latency_seconds_count{type="${type}",range="${range}",status_code="${status}"}`]: 1,
    [`logql_query_duration_seconds_count{query_type="${type}"}`]: 1,
    cortex_query_frontend_retries_count: 1,
    loki_query_frontend_partitions_count: 1,
    loki_query_frontend_partitions_sum: 1,
  };
};

test("each operation changes exactly the expected metrics", async (t) => {
  await inFolder(async (cwd) => {
    const server = await startServer(FLAGS, { cwd });
    const now = BigInt(Date.now()) * 1_000_000n;
    const post = async (path: string, body: string) => {
      const headers = { "Content-Type": "application/json" };
      const response = await fetch(server.url + path, { method: "POST", headers, body });
      await response.text();
    };
    const push = (stream: Readonly<Record<string, string>>, ...values: unknown[]) =>
      post("/loki/api/v1/push", JSON.stringify({ streams: [{ stream, values }] }));
    const get = async (path: string, params: Readonly<Record<string, string>> = {}) => {
      await (await fetch(`${server.url}${path}?${new URLSearchParams(params)}`)).text();
    };
    const query = (text: string) => get("/loki/api/v1/query_range", { query: text });
    const assertDeltas = async (
      name: string,
      action: () => Promise<unknown>,
      expected: SeriesDeltas,
      awaitedSeries?: string,
    ) =>
      await t.test(name, async () => {
        const found = await measureDeltas(server, {
          action,
          ...(awaitedSeries !== undefined && { awaitedSeries }),
        });
        assert.deepEqual(found, { ...expected });
      });
    const pushDeltas = (status: number) => requestDeltas("POST", "loki_api_v1_push", status);

    await assertDeltas(
      "two lines of a new stream, one with metadata",
      () => push({ app: "a" }, [String(now), "one", { k: "vv" }], [String(now + 1n), "two"]),
      {
        ...pushDeltas(204),
        ...receivedDeltas({ lines: 2, bytes: 6 }),
        ...forwardedDeltas("success"),
        // The name "k" and the value "vv" have three bytes together.
        'loki_distributor_structured_metadata_bytes_received_total{tenant="fake",retention_hours="0"}': 3,
        'loki_ingester_streams_created_total{tenant="fake"}': 1,
        'loki_ingester_memory_streams{tenant="fake"}': 1,
        loki_ingester_memory_streams_labels_bytes: '{app="a"}'.length,
        loki_ingester_chunks_created_total: 1,
        loki_ingester_memory_chunks: 1,
        loki_ingester_wal_records_logged_total: 1,
      },
    );
    await assertDeltas(
      "another line in the same stream",
      () => push({ app: "a" }, [String(now + 2n), "three"]),
      {
        ...pushDeltas(204),
        ...receivedDeltas({ lines: 1, bytes: 5 }),
        ...forwardedDeltas("success"),
        loki_ingester_wal_records_logged_total: 1,
      },
    );
    await assertDeltas(
      "a truncated line",
      () => push({ app: "a" }, [String(now + 3n), "x".repeat(150)]),
      {
        ...pushDeltas(204),
        ...receivedDeltas({ lines: 1, bytes: 150 }),
        ...forwardedDeltas("success"),
        // Despite its name, the label `truncated` holds the tenant.
        'loki_mutated_samples_total{reason="line_too_long",truncated="fake"}': 1,
        'loki_mutated_bytes_total{reason="line_too_long",truncated="fake"}': 50,
        loki_ingester_wal_records_logged_total: 1,
      },
    );
    await assertDeltas(
      "a stream with too many labels",
      () => push({ a: "1", b: "2", c: "3" }, [String(now), "refused"]),
      {
        ...pushDeltas(400),
        ...receivedDeltas({ lines: 1, bytes: 7 }),
        ...discardedDeltas("max_label_names_per_series", { lines: 1, bytes: 7 }),
      },
    );
    await assertDeltas(
      "a line that is too old for its stream",
      () => push({ app: "a" }, ["1", "old"]),
      {
        ...pushDeltas(400),
        ...receivedDeltas({ lines: 1, bytes: 3 }),
        ...forwardedDeltas("400"),
        ...discardedDeltas("too_far_behind", { lines: 1, bytes: 3 }),
      },
    );
    await assertDeltas(
      "a push over the rate limit",
      () =>
        push(
          { app: "a" },
          // These 1.1 MB exceed the burst size in FLAGS.
          ...Array.from({ length: 11_000 }, (_, i) => [String(now + BigInt(i)), "y".repeat(100)]),
        ),
      {
        ...pushDeltas(429),
        ...receivedDeltas({ lines: 11_000, bytes: 1_100_000 }),
        ...discardedDeltas("rate_limited", { lines: 11_000, bytes: 1_100_000 }),
      },
    );
    await assertDeltas(
      "a malformed push body",
      () => post("/loki/api/v1/push", "{"),
      pushDeltas(400),
    );
    await assertDeltas(
      "a malformed OTLP body",
      () => post("/otlp/v1/logs", "{"),
      requestDeltas("POST", "otlp_v1_logs", 400),
    );
    await assertDeltas(
      "an unknown path",
      () => get("/no/route"),
      requestDeltas("GET", "other", 404),
    );

    // Four lines were accepted above. "limited" is Loki's type for a log query without a filter.
    await assertDeltas("a query of lines in memory", () => query('{app="a"}'), {
      ...queryDeltas("limited"),
      ...indexLookupDeltas("chunk_refs"),
      loki_chunk_store_chunks_per_query_count: 1,
      loki_logql_querystats_ingester_sent_lines_total: 4,
    });
    // The filter passes every line, so the count is the same before and after they are indexed.
    await assertDeltas("a query with a line filter", () => query('{app="a"} != "four"'), {
      ...queryDeltas("filter"),
      ...indexLookupDeltas("chunk_refs"),
      loki_chunk_store_chunks_per_query_count: 1,
      loki_logql_querystats_ingester_sent_lines_total: 4,
    });
    await assertDeltas(
      "a metric query",
      () => get("/loki/api/v1/query", { query: 'count_over_time({app="a"}[1h])' }),
      {
        ...queryDeltas("metric", { method: "query" }),
        ...indexLookupDeltas("chunk_refs"),
        loki_chunk_store_chunks_per_query_count: 1,
        loki_logql_querystats_ingester_sent_lines_total: 4,
      },
    );
    await assertDeltas(
      "a query with a syntax error",
      () => query("{app="),
      requestDeltas("GET", "loki_api_v1_query_range", 400),
    );
    await assertDeltas("a label names request", () => get("/loki/api/v1/labels"), {
      ...requestDeltas("GET", "loki_api_v1_labels", 200),
      ...indexLookupDeltas("label_names"),
    });

    let socket: WebSocket | undefined;
    const openTail = async () => {
      socket = new WebSocket(
        `${server.url.replace("http", "ws")}/loki/api/v1/tail?query={app="a"}`,
      );
      await new Promise((resolve) => {
        socket!.onmessage = resolve;
      });
    };
    await assertDeltas("opening a tail", openTail, {
      ...requestDeltas("GET", "loki_api_v1_tail", 200, { ws: true }),
      ...indexLookupDeltas("chunk_refs"),
      loki_chunk_store_chunks_per_query_count: 1,
      loki_querier_tail_active: 1,
      // The line with metadata counts as a separate stream.
      loki_querier_tail_active_streams: 2,
      // The fourth line was truncated to 100 bytes.
      loki_querier_tail_bytes_total: "one".length + "two".length + "three".length + 100,
    });
    await assertDeltas(
      "closing the tail",
      async () => socket!.close(),
      { loki_querier_tail_active: -1, loki_querier_tail_active_streams: -2 },
      "loki_querier_tail_active",
    );

    const histograms = [
      "blocks_per_chunk",
      "chunk_bounds_hours",
      "chunk_compression_ratio",
      "chunk_encode_time_seconds",
      "chunk_entries",
      "chunk_size_bytes",
      "chunk_utilization",
      "samples_per_chunk",
    ];
    await assertDeltas(
      "a flush",
      () => fetch(`${server.url}/flush`, { method: "GET" }),
      {
        ...requestDeltas("GET", "flush", 204),
        ...Object.fromEntries(histograms.map((name) => [`loki_ingester_${name}_count`, 1])),
        loki_ingester_blocks_per_chunk_sum: 1,
        loki_ingester_chunk_entries_sum: 4,
        loki_ingester_samples_per_chunk_sum: 4,
        'loki_ingester_chunks_flushed_total{reason="forced"}': 1,
        'loki_ingester_chunks_stored_total{tenant="fake"}': 1,
        'loki_chunk_store_stored_chunks_total{user="fake"}': 1,
        loki_chunk_store_index_entries_per_chunk_count: 1,
        loki_chunk_store_index_entries_per_chunk_sum: 1,
        'loki_tsdb_build_index_attempts_total{status="success"}': 1,
        'loki_ingester_streams_removed_total{tenant="fake"}': 1,
        'loki_ingester_memory_streams{tenant="fake"}': -1,
        loki_ingester_memory_streams_labels_bytes: -'{app="a"}'.length,
        loki_ingester_memory_chunks: -1,
        loki_ingester_checkpoint_creations_total: 1,
        loki_ingester_checkpoint_duration_seconds_count: 1,
      },
      "loki_ingester_checkpoint_duration_seconds_count",
    );
    await assertDeltas("a query of lines in the store", () => query('{app="a"}'), {
      ...queryDeltas("limited"),
      ...indexLookupDeltas("chunk_refs"),
      loki_chunk_store_index_lookups_per_query_sum: 1,
      loki_chunk_store_chunks_per_query_count: 1,
      loki_chunk_store_chunks_per_query_sum: 1,
      loki_logql_querystats_downloaded_chunk_total: 1,
      'loki_store_chunks_downloaded_total{status="success"}': 1,
      'loki_chunk_fetcher_fetched_size_bytes_count{source="store"}': 1,
    });

    const params = new URLSearchParams({ query: '{app="a"} |= "one"', start: "1700000000" });
    await assertDeltas(
      "a delete request",
      () => fetch(`${server.url}/loki/api/v1/delete?${params}`, { method: "PUT" }),
      {
        ...requestDeltas("PUT", "loki_api_v1_delete", 204),
        'loki_compactor_delete_requests_received_total{user="fake"}': 1,
        loki_compactor_pending_delete_requests_count: 1,
      },
      "loki_compactor_pending_delete_requests_count",
    );
    await server.stop();
  });
});
