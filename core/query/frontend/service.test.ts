/**
 * Tests that a query frontend returns the same results as the querier behind it, with and without
 * splitting queries by time.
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
} from "../../../fixtures/http/frontend.ts";
import { EmbeddedCache } from "../../lib/cache/embedded-cache.ts";
import { BadRequest } from "../../model/errors.ts";
import type { QueryRequest, QueryService } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { resultEntries } from "./merge.ts";
import type { Queriers } from "./queriers.ts";

const QUERIES = [
  rangeRequest('{cluster="myeks"}'),
  rangeRequest('{cluster="myeks"}', { direction: "forward", limit: 250 }),
  rangeRequest('{app="auth"} | logfmt | level="info"'),
  rangeRequest('{app="checkout"} | json', { limit: 1000 }),
  rangeRequest('{app="checkout"} | json status="http.status" | status = 404'),
  rangeRequest('{app="auth"} | logfmt --strict --keep-empty', { direction: "forward" }),
  rangeRequest('sum by (app) (count_over_time({cluster="myeks"}[5m]))'),
  rangeRequest('topk(2, sum by (app) (rate({cluster="myeks"}[3m])))'),
  rangeRequest('max_over_time({app="auth"} | logfmt | unwrap bytes [10m]) by (level)'),
  {
    kind: "instant",
    time: END,
    query: 'sum(rate({app="auth"}[10m]))',
    limit: 10,
    direction: "forward",
  },
  { kind: "instant", time: END, query: "1 + 2", limit: 10, direction: "forward" },
] as const;

for (const minutes of [0, 5, 15]) {
  test(`results match the querier's with splits of ${minutes} minutes`, async () => {
    const { frontend, querier, sentUrls } = createTestFrontend({ splitMs: minutes * 60_000 });
    for (const request of QUERIES) {
      const expected = await queryResult(querier, request);
      assert.deepEqual(await queryResult(frontend, request), expected, request.query);
    }
    // Only splitting produces more requests than queries.
    assert.equal(sentUrls.length > QUERIES.length, minutes > 0);
  });
}

test("the results cache saves requests and changes no result", async () => {
  const clock = new SimClock(END);
  const cache = new EmbeddedCache({ maxBytes: 64 << 20, ttlMs: 0, clock });
  const { frontend, querier, sentUrls } = createTestFrontend({
    splitMs: 15 * 60_000,
    results: cache,
  });
  const minute = 60_000_000_000n;
  const windows = [
    { start: START + 5n * minute, end: END - 12n * minute },
    { start: START, end: END - 5n * minute },
    { start: START + 7n * minute, end: END },
    { start: START, end: END },
  ];
  const queries = [
    'sum by (app) (count_over_time({cluster="myeks"}[5m]))',
    'sum by (level) (sum_over_time({app="auth"} | logfmt | unwrap bytes [2m]))',
    '{app="nobody"} |= "x"',
    '{app="auth"} |= "token"',
  ];
  // The number of requests in each pass: first with a cold cache, then with a warm one.
  const counts = [];
  for (let pass = 0; pass < 2; pass++) {
    sentUrls.length = 0;
    for (const window of windows) {
      for (const query of queries) {
        const request = { ...rangeRequest(query), ...window } as QueryRequest;
        const expected = await queryResult(querier, request);
        assert.deepEqual(await queryResult(frontend, request), expected, query);
      }
    }
    counts.push(sentUrls.length);
  }
  // Non-empty log results and recent ranges are not cached.
  assert.ok(counts[1]! < 0.7 * counts[0]!, counts.join());
  sentUrls.length = 0;
  // `isFresh` bypasses the cache. The range is just over 30 minutes long, so it has three splits.
  const fresh = { ...rangeRequest(queries[0]!), isFresh: true } as QueryRequest;
  await frontend.prepare(TENANTS, fresh).run(signal);
  assert.equal(sentUrls.length, 3);
});

for (const asLoki of [false, true]) {
  test(`labels, series, stats and volumes match the querier's (Loki querier: ${asLoki})`, async () => {
    const { frontend, querier } = createTestFrontend({ asLoki });
    const matchers = [{ name: "namespace", op: "=", value: "shop" }] as const;
    const request = { matchers, start: START, end: END };
    const volume = { ...request, limit: 10, targetLabels: ["app"], aggregateBy: "series" } as const;
    const queryMetadata = async (service: QueryService) => [
      await service.labelNames(TENANTS, { ...request, matchers: [] }, signal),
      await service.labelValues(TENANTS, "pod", request, signal),
      await service.series(TENANTS, { groups: [matchers], start: START, end: END }, signal),
      await service.indexStats(TENANTS, request, signal),
      (await service.volume(TENANTS, volume, signal)).result,
      (
        await service.volume(
          TENANTS,
          { ...volume, targetLabels: [], aggregateBy: "labels" },
          signal,
        )
      ).result,
      (await service.volume(TENANTS, { ...volume, stepMs: 600_000 }, signal)).result,
    ];
    assert.deepEqual(await queryMetadata(frontend), await queryMetadata(querier));
  });
}

test("a scalar keeps its timestamp when a Loki querier reports it in seconds", async () => {
  const { frontend, querier } = createTestFrontend({ asLoki: true });
  const request = QUERIES.at(-1)!;
  assert.deepEqual(await queryResult(frontend, request), await queryResult(querier, request));
});

test("max_query_bytes_read applies to all splits together", async () => {
  const { frontend } = createTestFrontend({
    splitMs: 60_000,
    limits: { maxQueryBytesRead: 40_000 },
  });
  await assert.rejects(
    queryResult(frontend, QUERIES[0]),
    /^LimitExceeded: the query would read too many bytes/,
  );
});

test("max_query_series applies to all splits together", async () => {
  const query = 'sum by (user) (count_over_time({app="auth"} | logfmt [1m]))';
  const runQuery = async (maxQuerySeries: number, overrides: Partial<QueryRequest> = {}) => {
    const { frontend } = createTestFrontend({ splitMs: 5 * 60_000, maxQuerySeries });
    const { result, warnings } = await frontend
      .prepare(TENANTS, rangeRequest(query, overrides))
      .run(signal);
    assert.equal(result.kind, "matrix");
    return { count: result.series.length, series: result.series, warnings };
  };
  const { count, series } = await runQuery(500);
  assert.ok(count > 20);
  await assert.rejects(runQuery(count - 1), /^LimitExceeded: maximum of series/);
  // With `partialSeries`, the result is cut off at the limit instead of being rejected.
  const partial = { tags: "Source=grafana-lokiexplore-app", partialSeries: true };
  const found = await runQuery(count - 1, partial);
  assert.equal(found.count, count - 1);
  assert.match(found.warnings.join(), /returning partial results/);
  // The series that remain have all their points, even if single splits exceed the limit.
  for (const kept of (await runQuery(3, partial)).series)
    assert.deepEqual(
      kept,
      series.find(({ labels }) => `${labels}` === `${kept.labels}`),
    );
});

test("lines() returns every line by paginating through the querier", async () => {
  const { frontend, querier } = createTestFrontend({ splitMs: 15 * 60_000 });
  const request = { ...rangeRequest('{cluster="myeks"}'), limit: Number.POSITIVE_INFINITY };
  const read = async (service: QueryService) => {
    const { batches } = service.lines(TENANTS, request as never, signal);
    return (await Array.fromAsync(batches)).flat().map(({ time, line }) => `${time} ${line}`);
  };
  assert.deepEqual(await read(frontend), await read(querier));
});

test("client errors pass through, and querier errors are retried", async () => {
  let failures = 0;
  const failFirstRequests =
    (failureCount: number) =>
    (queriers: Queriers): Queriers => ({
      sendRequest: async (...args) => {
        if (failures++ < failureCount)
          return { code: 500, headers: [], body: new TextEncoder().encode("oh") };
        return await queriers.sendRequest(...args);
      },
    });
  const runQuery = (query: string, wrapQueriers?: (queriers: Queriers) => Queriers) =>
    createTestFrontend(wrapQueriers && { wrapQueriers })
      .frontend.prepare(TENANTS, rangeRequest(query))
      .run(signal);
  // The test frontend makes five attempts, so it survives four failures but not five.
  await runQuery('{app="auth"}', failFirstRequests(4));
  failures = 0;
  await assert.rejects(runQuery('{app="auth"}', failFirstRequests(5)), {
    name: "Unavailable",
    message: "oh",
  });
  const failingQuery = runQuery('count_over_time({app="gateway"} | json [10m])');
  await assert.rejects(failingQuery, (error: BadRequest) => {
    assert.equal(error.status, 400);
    assert.match(error.message, /^pipeline error: 'JSONParserErr' for series/);
    return true;
  });
  assert.throws(
    () => createTestFrontend().frontend.prepare(TENANTS, rangeRequest("{")),
    BadRequest,
  );
});

test("context lines match the querier's", async () => {
  const { frontend, querier } = createTestFrontend({ splitMs: 60_000 });
  const request = rangeRequest('{__all__=~".*"} |= "token"', {
    limit: 3,
    around: { before: 2, after: 2 },
  });
  const lines = async (service: typeof frontend) =>
    resultEntries(await queryResult(service, request))
      .map(({ time, line }) => `${time} ${line}`)
      .sort();
  const expected = await lines(querier);
  assert.ok(expected.length > 3);
  assert.deepEqual(await lines(frontend), expected);
});

test("lines() supports the stages and parameters that rule out a cursor", async () => {
  const { frontend, querier } = createTestFrontend();
  const requests = [
    rangeRequest('{app="auth"} | logfmt | sort by bytes desc | first 10', { limit: Infinity }),
    rangeRequest('{cluster="myeks"} | logfmt | keep level | sort by level', { limit: 300 }),
    rangeRequest('{app="auth"} | logfmt | distinct user', { direction: "forward" }),
    rangeRequest('{cluster="myeks"} | last 5'),
    rangeRequest('{app="auth"}', { interval: 60_000_000_000n }),
  ];
  for (const request of requests) {
    const read = async (service: QueryService) => {
      const { batches } = service.lines(TENANTS, request as never, signal);
      return (await Array.fromAsync(batches)).flat().map(({ time, line }) => `${time} ${line}`);
    };
    assert.deepEqual(await read(frontend), await read(querier), request.query);
  }
});

test("lines() warns if max_entries_limit_per_query cuts off a sorted result", async () => {
  const { frontend } = createTestFrontend({ limits: { maxEntriesLimitPerQuery: 7 } });
  const request = rangeRequest('{app="auth"} | logfmt | sort by bytes', { limit: Infinity });
  const { batches, scan } = frontend.lines(TENANTS, request as never, signal);
  assert.equal((await Array.fromAsync(batches)).flat().length, 7);
  assert.match(scan.warnings.join(), /max_entries_limit_per_query/);
});
