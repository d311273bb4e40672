/**
 * Tests every query limit just under, at and over its value, checking the status and Loki's
 * message. A message ends with a newline if Loki produces it in a querier, but not if Loki produces
 * it in the query frontend.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../fixtures/http/in-memory-server.ts";
import type { Limits } from "../../model/limits.ts";

const SECOND = 1_000_000_000n;
const STREAM_COUNT = 8;
const LINE = "x".repeat(512);

/** Returns the `end` parameter for a range that lasts `seconds`. */
const endAfter = (seconds: number) => ({ end: String(START + BigInt(seconds) * SECOND) });

interface TestRequest {
  readonly limits: Partial<Limits>;
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
}

/**
 * The test case for one limit. `buildRequest(size)` returns a request and the limits to run it
 * under. The meaning of `size` depends on the case: seconds, series, bytes over the limit, or 1 to
 * switch a feature off. `status` and `text` are expected at `maxAccepted + 1`.
 */
interface LimitCase {
  readonly buildRequest: (size: number) => TestRequest;
  /** The largest accepted size. */
  readonly maxAccepted: number;
  readonly status: number;
  readonly text: string;
  /** Whether the lines are flushed before the query. */
  readonly isFlushed?: boolean;
}

/**
 * Starts a server where each of two tenants has eight streams. Each stream has one 512-byte line,
 * and the lines are one second apart.
 */
async function setup(
  limits: Partial<Limits>,
  {
    isFlushed = false,
    tenants = {},
  }: { isFlushed?: boolean; tenants?: Record<string, Partial<Limits>> },
): Promise<InMemoryServer> {
  const http = { authEnabled: true, multiTenantQueries: true };
  const server = await new InMemoryServer({ limits, tenants, http }).start();
  for (const tenant of ["a", "b"]) {
    for (let index = 0; index < STREAM_COUNT; index++) {
      await server.push({ app: `a${index}`, zone: "z" }, [[index, LINE]], tenant);
    }
  }
  if (isFlushed) await server.flush();
  return server;
}

const rangeRequest = (query: string, limits: Partial<Limits>, params = {}): TestRequest => ({
  path: "query_range",
  limits,
  params: { query, step: "60", ...params },
});
const instantRequest = (query: string, limits: Partial<Limits>): TestRequest => ({
  path: "query",
  limits,
  params: { query, time: String(START + 30n * SECOND) },
});

const RANGE_TOO_LONG_MESSAGE =
  "the query time range exceeds the limit (query length: 1h0m1s, limit: 1h); shorten the range or raise limits_config.max_query_length";
const ONE_HOUR_LIMITS = { maxQueryLengthMs: 3_600_000, volumeEnabled: true };
/** Creates a max_query_length case for a route. The size is the range in seconds. */
const queryLengthCase = (path: string, params = {}): LimitCase => ({
  buildRequest: (seconds) => ({
    path,
    limits: ONE_HOUR_LIMITS,
    params: { ...params, ...endAfter(seconds) },
  }),
  maxAccepted: 3600,
  status: 400,
  text: RANGE_TOO_LONG_MESSAGE,
});
const TOTAL_BYTES = STREAM_COUNT * LINE.length;
/** Returns a regex that matches the first `count` apps. */
const appsRegex = (count: number) => Array.from({ length: count }, (_, i) => `a${i}`).join("|");

const CASES: Readonly<Record<string, LimitCase>> = {
  "max_query_length, query_range": queryLengthCase("query_range", { query: '{app="a1"}' }),
  "max_query_length, a metric query": queryLengthCase("query_range", {
    query: 'count_over_time({app="a1"}[1s])',
    step: "1",
  }),
  "max_query_length, labels": queryLengthCase("labels"),
  "max_query_length, label values": queryLengthCase("label/app/values"),
  "max_query_length, series": queryLengthCase("series", { match: '{app="a1"}' }),
  "max_query_length, index/stats": queryLengthCase("index/stats", { query: '{app="a1"}' }),
  "max_query_length, index/volume": queryLengthCase("index/volume", { query: '{app="a1"}' }),
  "max_query_length, index/volume_range": queryLengthCase("index/volume_range", {
    query: '{app="a1"}',
  }),
  "max_query_length, a range selector": {
    buildRequest: (seconds) =>
      instantRequest(`count_over_time({app="a1"}[${seconds}s])`, ONE_HOUR_LIMITS),
    maxAccepted: 3600,
    status: 400,
    text: `${RANGE_TOO_LONG_MESSAGE}\n`,
  },
  "max_query_length, the query range plus a range selector": {
    buildRequest: (seconds) =>
      rangeRequest(
        `count_over_time({app="a1"}[${seconds}s])`,
        { ...ONE_HOUR_LIMITS, splitQueriesByIntervalMs: 0 },
        // Both bounds are multiples of the step.
        { start: String(START - 20n * SECOND), end: String(START + 1780n * SECOND) },
      ),
    // The query's own range takes the other 1800 seconds of the hour.
    maxAccepted: 1800,
    status: 400,
    text: `${RANGE_TOO_LONG_MESSAGE}\n`,
  },
  max_query_range: {
    buildRequest: (seconds) =>
      instantRequest(`rate({app="a1"}[${seconds}s])`, { maxQueryRangeMs: 60_000 }),
    maxAccepted: 60,
    status: 400,
    text: "[interval] value exceeds limit: [1m1s] > [1m]; see limits_config.max_query_range\n",
  },
  "max_query_series, an instant query": {
    buildRequest: (count) =>
      instantRequest(`count_over_time({app=~"${appsRegex(count)}"}[1m])`, { maxQuerySeries: 5 }),
    maxAccepted: 5,
    status: 400,
    text: "maximum of series (5) reached for a single query; see limits_config.max_query_series\n",
  },
  "max_query_series, of all steps together": {
    buildRequest: (count) =>
      rangeRequest(
        `count_over_time({app=~"${appsRegex(count)}"}[1s])`,
        { maxQuerySeries: 5 },
        { step: "1", ...endAfter(60) },
      ),
    maxAccepted: 5,
    status: 400,
    text: "maximum of series (5) reached for a single query; see limits_config.max_query_series\n",
  },
  max_entries_limit_per_query: {
    buildRequest: (limit) =>
      rangeRequest('{app="a1"}', { maxEntriesLimitPerQuery: 10 }, { limit: String(limit) }),
    maxAccepted: 10,
    status: 400,
    text: "max entries limit per query exceeded, limit > max_entries_limit (11 > 10); see limits_config.max_entries_limit_per_query",
  },
  "max_entries_limit_per_query, ignored by metric queries": {
    // The accepted sizes send a metric query with a far larger limit. The rejected size sends a log
    // query, to show that the limit is active.
    buildRequest: (limit) =>
      limit > 10
        ? rangeRequest('{app="a1"}', { maxEntriesLimitPerQuery: 10 }, { limit: String(limit) })
        : rangeRequest('rate({app="a1"}[1m])', { maxEntriesLimitPerQuery: 10 }, { limit: "5000" }),
    maxAccepted: 10,
    status: 400,
    text: "max entries limit per query exceeded, limit > max_entries_limit (11 > 10); see limits_config.max_entries_limit_per_query",
  },
  max_streams_matchers_per_query: {
    buildRequest: (count) =>
      rangeRequest(`{app="a1"${', zone="z"'.repeat(count - 1)}}`, {
        maxStreamsMatchersPerQuery: 3,
      }),
    maxAccepted: 3,
    status: 400,
    text: "max streams matchers per query exceeded, matchers-count > limit (4 > 3); see limits_config.max_streams_matchers_per_query\n",
  },
  "max_streams_matchers_per_query, of one of two selectors": {
    buildRequest: (count) =>
      instantRequest(
        `rate({app="a1"}[1m]) + rate({app="a1"${', zone="z"'.repeat(count - 1)}}[1m])`,
        {
          maxStreamsMatchersPerQuery: 3,
        },
      ),
    maxAccepted: 3,
    status: 400,
    text: "max streams matchers per query exceeded, matchers-count > limit (4 > 3); see limits_config.max_streams_matchers_per_query\n",
  },
  max_chunks_per_query: {
    isFlushed: true,
    buildRequest: (count) => rangeRequest(`{app=~"${appsRegex(count)}"}`, { maxChunksPerQuery: 3 }),
    maxAccepted: 3,
    status: 400,
    text: "the query would fetch too many chunks (4 > max_chunks_per_query 3): narrow the time range or the selector\n",
  },
  "max_query_bytes_read, a log query": {
    buildRequest: (excessBytes) =>
      rangeRequest('{zone="z"}', { maxQueryBytesRead: TOTAL_BYTES - excessBytes }),
    maxAccepted: 0,
    status: 400,
    text: "the query would read too many bytes (query: 4.0 KiB, limit: 4.0 KiB); consider adding more specific stream selectors or reduce the time range of the query; see limits_config.max_query_bytes_read",
  },
  "max_query_bytes_read, a metric query": {
    buildRequest: (excessBytes) =>
      instantRequest('rate({zone="z"}[5m])', { maxQueryBytesRead: TOTAL_BYTES - excessBytes }),
    maxAccepted: 0,
    status: 400,
    text: "the query would read too many bytes (query: 4.0 KiB, limit: 4.0 KiB); consider adding more specific stream selectors or reduce the time range of the query; see limits_config.max_query_bytes_read",
  },
  max_querier_bytes_read: {
    buildRequest: (excessBytes) =>
      rangeRequest('{zone="z"}', { maxQuerierBytesRead: TOTAL_BYTES - excessBytes }),
    maxAccepted: 0,
    status: 400,
    text: "query too large to execute on a single querier: (query: 4.0 KiB, limit: 4.0 KiB); consider adding more specific stream selectors, reduce the time range of the query, or adjust parallelization settings; see limits_config.max_querier_bytes_read",
  },
  "max_querier_bytes_read, per split of split_queries_by_interval": {
    // The query is split into 4-second intervals, and the largest split has four lines.
    buildRequest: (excessBytes) =>
      rangeRequest('{zone="z"}', {
        maxQuerierBytesRead: 4 * LINE.length - excessBytes,
        splitQueriesByIntervalMs: 4000,
      }),
    maxAccepted: 0,
    status: 400,
    text: "query too large to execute on a single querier: (query: 2.0 KiB, limit: 2.0 KiB); consider adding more specific stream selectors, reduce the time range of the query, or adjust parallelization settings; see limits_config.max_querier_bytes_read",
  },
  required_labels: {
    buildRequest: (missing) =>
      rangeRequest(missing === 0 ? '{app="a1", zone="z"}' : '{app="a1"}', {
        requiredLabels: ["zone", "app"],
      }),
    maxAccepted: 0,
    status: 400,
    text: "stream selector is missing required matchers [zone], labels present in the query were [app]; see limits_config.required_labels",
  },
  minimum_labels_number: {
    // The selector has four matchers minus `missing`, so one may be missing.
    buildRequest: (missing) =>
      instantRequest(`rate({app="a1"${', zone="z"'.repeat(3 - missing)}}[1m])`, {
        minimumLabelsNumber: 3,
      }),
    maxAccepted: 1,
    status: 400,
    text: "stream selector has less label matchers than required: (present: [app, zone], number_present: 2, required_number_label_matchers: 3); see limits_config.minimum_labels_number",
  },
  max_query_parallelism: {
    // A parallelism of 0 disables querying.
    buildRequest: (reduction) => rangeRequest('{app="a1"}', { maxQueryParallelism: 2 - reduction }),
    maxAccepted: 1,
    status: 429,
    text: "querying is disabled, please contact your Loki operator; see limits_config.max_query_parallelism",
  },
  "max_query_parallelism, labels": {
    buildRequest: (reduction) => ({
      path: "labels",
      limits: { maxQueryParallelism: 2 - reduction },
      params: {},
    }),
    maxAccepted: 1,
    status: 429,
    text: "querying is disabled, please contact your Loki operator; see limits_config.max_query_parallelism",
  },
  "max_query_parallelism, series": {
    buildRequest: (reduction) => ({
      path: "series",
      limits: { maxQueryParallelism: 2 - reduction },
      params: {},
    }),
    maxAccepted: 1,
    status: 429,
    text: "querying is disabled, please contact your Loki operator; see limits_config.max_query_parallelism",
  },
  tsdb_max_query_parallelism: {
    buildRequest: (reduction) =>
      rangeRequest('{app="a1"}', { tsdbMaxQueryParallelism: 2 - reduction }),
    maxAccepted: 1,
    status: 429,
    text: "querying is disabled, please contact your Loki operator; see limits_config.tsdb_max_query_parallelism",
  },
  volume_enabled: {
    buildRequest: (off) => ({
      path: "index/volume",
      params: { query: '{zone="z"}' },
      limits: { volumeEnabled: off === 0 },
    }),
    maxAccepted: 0,
    status: 404,
    text: "not found",
  },
  volume_max_series: {
    buildRequest: (count) => ({
      path: "index/volume",
      params: { query: `{app=~"${appsRegex(count)}"}` },
      limits: { volumeEnabled: true, volumeMaxSeries: 3 },
    }),
    maxAccepted: 3,
    status: 500,
    text: "the query hit the max number of series limit (limit: 3 series); see limits_config.volume_max_series\n",
  },
  "volume_max_series comes before the limit of the request": {
    buildRequest: (count) => ({
      path: "index/volume_range",
      params: { query: `{app=~"${appsRegex(count)}"}`, limit: "1", step: "60" },
      limits: { volumeEnabled: true, volumeMaxSeries: 3 },
    }),
    maxAccepted: 3,
    status: 500,
    text: "the query hit the max number of series limit (limit: 3 series); see limits_config.volume_max_series\n",
  },
  enable_multi_variant_queries: {
    buildRequest: (off) =>
      instantRequest('variants(rate({app="a1"}[1m])) of ({app="a1"}[1m])', {
        enableMultiVariantQueries: off === 0,
      }),
    maxAccepted: 0,
    status: 400,
    text: "multi variant queries are disabled for this instance\n",
  },
};

for (const [name, testCase] of Object.entries(CASES)) {
  const { buildRequest, maxAccepted, status, text, isFlushed = false } = testCase;
  test(`${name}: accepted up to the limit and rejected above it`, async () => {
    const send = async (size: number) => {
      const { limits, path, params } = buildRequest(size);
      return await (await setup(limits, { isFlushed })).getText(path, params);
    };
    for (const size of [maxAccepted - 1, maxAccepted].filter((item) => item >= 0)) {
      const passed = await send(size);
      assert.equal(passed.status, 200, `size ${size}: ${passed.text}`);
    }
    assert.deepEqual(await send(maxAccepted + 1), { status, text });
  });
}

test("a limit of 0 means unlimited", async () => {
  const unlimited = {
    maxQueryLengthMs: 0,
    maxQueryRangeMs: 0,
    maxQuerySeries: 0,
    maxQueryLookbackMs: 0,
    maxEntriesLimitPerQuery: 0,
    maxStreamsMatchersPerQuery: 0,
    maxChunksPerQuery: 0,
    maxQueryBytesRead: 0,
    maxQuerierBytesRead: 0,
    volumeMaxSeries: 0,
    volumeEnabled: true,
    queryTimeoutMs: 0,
    splitQueriesByIntervalMs: 0,
    minimumLabelsNumber: 0,
  };
  const server = await setup(unlimited, { isFlushed: true });
  const sinceEpoch = { start: "0" };
  const requests: [string, Record<string, string>][] = [
    ["query_range", { query: '{zone="z"}', limit: "100000", ...sinceEpoch }],
    ["query", { query: 'rate({zone="z"}[10y])' }],
    ["series", sinceEpoch],
    ["index/volume", { query: '{zone="z"}', ...sinceEpoch }],
  ];
  for (const [path, params] of requests) {
    const { status, text } = await server.getText(path, params);
    assert.equal(status, 200, text);
  }
});
