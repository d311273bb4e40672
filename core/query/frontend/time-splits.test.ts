/**
 * Tests that the frontend combines adjacent time splits with little data into one request, without
 * changing the result.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createTestFrontend,
  END,
  queryResult,
  rangeRequest,
  START,
  signal,
  TENANTS,
  type TestFrontendOptions,
} from "../../../fixtures/http/frontend.ts";
import { EmbeddedCache } from "../../lib/cache/embedded-cache.ts";
import type { QueryRequest } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";

const MINUTE = 60_000_000_000n;
/** The number of two-minute splits in the default query range. */
const SPLIT_COUNT = 16;
const COUNT_QUERY = 'sum by (level) (count_over_time({app="auth"} | logfmt [1m]))';

/**
 * Returns a function that runs a query, checks its result against the querier's, and returns the
 * number of range requests sent.
 */
function createRequestCounter(overrides: TestFrontendOptions = {}) {
  const { frontend, querier, sentUrls } = createTestFrontend({
    splitMs: 120_000,
    shardBytes: 1 << 30,
    ...overrides,
  });
  return async (query: string, options: Partial<QueryRequest> = {}) => {
    const request = rangeRequest(query, options);
    sentUrls.length = 0;
    assert.deepEqual(
      await queryResult(frontend, request),
      await queryResult(querier, request),
      query,
    );
    return sentUrls.filter((url) => url.includes("/query_range")).length;
  };
}

function createCachingRequestCounter() {
  const cache = new EmbeddedCache({ maxBytes: 1 << 20, ttlMs: 0, clock: new SimClock() });
  return createRequestCounter({ results: cache });
}

function minuteRange(from: bigint, to: bigint) {
  return { start: START + from * MINUTE, end: START + to * MINUTE };
}

test("the number of requests grows with the size of the data", async () => {
  for (const query of [COUNT_QUERY, '{app="auth"}', '{app="auth"} |= "token"'])
    assert.equal(await createRequestCounter()(query), 1);
  const matchers = [{ name: "app", op: "=", value: "auth" }] as const;
  const { bytes } = await createTestFrontend().querier.indexStats(
    TENANTS,
    { matchers, start: START, end: END },
    signal,
  );
  // A request aims for half a shard, here 27.5% of the data. It therefore covers 4 of the 16
  // splits.
  assert.equal(
    await createRequestCounter({
      shardBytes: 0.55 * bytes,
      config: { "query_range.parallelise_shardable_queries": false },
    })(COUNT_QUERY),
    4,
  );
  // A boltdb-shipper index has no chunk sizes, so splits are never combined.
  assert.equal(
    await createRequestCounter({
      schema: [{ ...SIM_SCHEMA[0]!, store: "boltdb-shipper" }],
    })(COUNT_QUERY),
    SPLIT_COUNT,
  );
});

test("a shared request fills the cache entry of each split, and only gaps are requested", async () => {
  const countRequests = createCachingRequestCounter();
  assert.equal(await countRequests(COUNT_QUERY, minuteRange(5n, 12n)), 1);
  assert.equal(await countRequests(COUNT_QUERY, minuteRange(7n, 10n)), 0);
  // There is one gap on each side of the cached minutes 5 to 12.
  assert.equal(await countRequests(COUNT_QUERY, minuteRange(0n, 18n)), 2);
  assert.equal(await countRequests(COUNT_QUERY, minuteRange(1n, 17n)), 0);
});

test("empty splits are cached, unless the query reached its limit before reading them", async () => {
  const countRequests = createCachingRequestCounter();
  await countRequests('{app="auth"} |= "absent"', minuteRange(0n, 18n));
  assert.equal(await countRequests('{app="auth"} |= "absent"', minuteRange(3n, 9n)), 0);
  await countRequests('{app="auth"}', { ...minuteRange(0n, 18n), limit: 1 });
  assert.equal(await countRequests('{app="auth"}', minuteRange(0n, 10n)), 1);
});

test("a rejected request is retried split by split", async () => {
  let rangeRequests = 0;
  const countRequests = createRequestCounter({
    wrapQueriers: (queriers) => ({
      sendRequest: async (tenant, request, signal) =>
        request.url?.includes("/query_range") && rangeRequests++ === 0
          ? { code: 413, headers: [], body: new Uint8Array() }
          : await queriers.sendRequest(tenant, request, signal),
    }),
  });
  assert.equal(await countRequests(COUNT_QUERY), SPLIT_COUNT);
});

test("results that were cached under the first key version are not served", async () => {
  const empty = new TextEncoder().encode(`[{"start":"${START}","end":"${END}","series":[]}]`);
  const results = new EmbeddedCache({ maxBytes: 1 << 20, ttlMs: 0, clock: new SimClock() });
  results.get = async (keys) =>
    keys.map((key) => (key.startsWith("lokits-results:1:") ? empty : undefined));
  assert.equal(await createRequestCounter({ results })(COUNT_QUERY, minuteRange(5n, 12n)), 1);
});
