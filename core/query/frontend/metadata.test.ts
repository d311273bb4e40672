/**
 * Tests that the query frontend's caches for labels, series, statistics and volumes save requests
 * without changing results.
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
import { printLabels } from "../../lib/labels/labels.ts";
import { msToNs } from "../../model/time.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { TimeRange } from "./results-cache.ts";

/** A time range that is old enough to be cached. */
const CACHEABLE_RANGE = { start: START, end: START + msToNs(1_200_000) };

/**
 * Creates a frontend with all caches enabled. It splits label and series requests every five
 * minutes, and does not split range queries. `getGeneration` returns the frontend's cache
 * generation, which changes when lines are deleted. The querier's generation is always "".
 */
function createCachingFrontend(getGeneration = () => "") {
  const cache = new EmbeddedCache({ maxBytes: 1 << 24, ttlMs: 0, clock: new SimClock() });
  return createTestFrontend({
    results: cache,
    limits: { maxMetadataCacheFreshnessMs: 0, splitMetadataQueriesByIntervalMs: 300_000 },
    cachesMetadata: true,
    getGeneration: async () => getGeneration(),
  });
}

/** Makes five calls, one for each kind of cached result. */
async function queryAll(service: QueryService, time: TimeRange) {
  const matchers = [{ name: "cluster", op: "=", value: "myeks" }] as const;
  const request = { matchers, ...time };
  const volume = { ...request, limit: 3, targetLabels: ["app"], aggregateBy: "series" } as const;
  return [
    await service.labelValues(TENANTS, "pod", request, signal),
    (await service.series(TENANTS, { groups: [matchers], ...time }, signal))
      .map(printLabels)
      .sort(),
    await service.indexStats(TENANTS, request, signal),
    (await service.volume(TENANTS, volume, signal)).result,
    await queryResult(service, rangeRequest('sum by (app) (rate({cluster="myeks"}[2m]))', time)),
  ];
}

test("cached and uncached results are equal for random ranges", async () => {
  const { frontend, querier } = createCachingFrontend();
  const random = new Random(1);
  for (let round = 0; round < 15; round++) {
    // The bounds are multiples of half a split, so they fall both on and between split boundaries.
    const start = START + msToNs(random.int(-2, 12) * 150_000);
    const time = { start, end: start + msToNs(random.int(1, 8) * 150_000) };
    assert.deepEqual(
      await queryAll(frontend, time),
      await queryAll(querier, time),
      `round ${round}`,
    );
  }
});

test("old ranges are requested once, and recent ones every time", async () => {
  const { frontend, sentUrls } = createCachingFrontend();
  for (const [time, expectedRequests] of [
    [CACHEABLE_RANGE, 0],
    // END is the current time, so each of the five calls repeats one request.
    [{ start: START, end: END }, 5],
  ] as const) {
    const first = await queryAll(frontend, time);
    sentUrls.length = 0;
    assert.deepEqual(await queryAll(frontend, time), first);
    assert.equal(sentUrls.length, expectedRequests);
  }
});

test("a new generation invalidates the cache, and responses of a stale querier are not cached", async () => {
  let generation = "";
  const { frontend, sentUrls } = createCachingFrontend(() => generation);
  await queryAll(frontend, CACHEABLE_RANGE);
  const uncachedRequestCount = sentUrls.length;
  generation = "7";
  await queryAll(frontend, CACHEABLE_RANGE);
  await queryAll(frontend, CACHEABLE_RANGE);
  // None of the three rounds was served from the cache.
  assert.equal(sentUrls.length, 3 * uncachedRequestCount);
});
