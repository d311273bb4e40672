/** Tests that the frontend's caches never hide a line, however late it arrives. */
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
import { rounds } from "../../../fixtures/rounds.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { EmbeddedCache } from "../../lib/cache/embedded-cache.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { QueryService } from "../../ports/query-service.ts";
import { createReplicaCluster } from "../../server/routes/testing/replicas.ts";
import { push, SECOND } from "../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { QueryMemory } from "../engine/runtime/query-memory.ts";

const MINUTE = 60n * SECOND;
const COUNT = 'sum(count_over_time({app="a"}[1m]))';
const QUERIES = [
  '{app="a"}',
  '{app="a"} |= "line"',
  COUNT,
  'sum(count_over_time({app="a"}[7m]))',
  `sum(bytes_over_time({app="b"}[2m] offset 4m)) or ${COUNT}`,
];
const OLD_RANGE = { start: START, end: START + 18n * MINUTE };

async function createTestbed(kind: "local" | "remote", options: TestFrontendOptions = {}) {
  const { ingesters, bucket } = await createReplicaCluster([{ entries: [] }, { entries: [] }], {
    now: END,
    hasSegments: false,
  });
  const { ingester } = ingesters.members[0]!;
  const cache = new EmbeddedCache({ maxBytes: 1 << 24, ttlMs: 0, clock: new SimClock() });
  const testbed = createTestFrontend({
    sources: [kind === "local" ? new IngesterSource(ingester) : ingesters.source, bucket.source],
    splitMs: 300_000,
    results: cache,
    limits: { maxMetadataCacheFreshnessMs: 0, splitMetadataQueriesByIntervalMs: 300_000 },
    cachesMetadata: true,
    ...options,
  });
  let lines = 0;
  return {
    ...testbed,
    push: (app: string, pod: number, time: bigint) =>
      push(
        ingester,
        [
          {
            labels: createLabels({ app, pod: `${pod}` }),
            time,
            line: `line ${lines++}`,
            metadata: [],
          },
        ],
        {},
      ),
    flush: () => ingester.createFlusher(bucket).sweep({ force: true }),
    async countRangeRequests() {
      testbed.sentUrls.length = 0;
      await queryResult(testbed.frontend, rangeRequest(COUNT, OLD_RANGE));
      return testbed.sentUrls.filter((url) => url.includes("/query_range")).length;
    },
  };
}

async function queryAll(service: QueryService, range: typeof OLD_RANGE) {
  const matchers = [{ name: "app", op: "=", value: "a" }] as const;
  const request = { matchers, ...OLD_RANGE };
  const volume = { ...request, limit: 9, targetLabels: ["pod"], aggregateBy: "series" } as const;
  return [
    ...(await Promise.all(
      QUERIES.map((query) => queryResult(service, rangeRequest(query, range))),
    )),
    await service.labelValues(TENANTS, "pod", request, signal),
    await service.labelValues(TENANTS, "pod", { ...request, matchers: [] }, signal),
    (await service.series(TENANTS, { ...request, groups: [matchers] }, signal))
      .map(printLabels)
      .sort(),
    await service.indexStats(TENANTS, request, signal),
    (await service.volume(TENANTS, volume, signal)).result,
  ];
}

async function compareUnderLateLines(kind: "local" | "remote", options?: TestFrontendOptions) {
  for (let seed = 0; seed < Math.max(1, rounds(2)); seed++) {
    const random = new Random(seed);
    const { frontend, querier, push, flush } = await createTestbed(kind, options);
    const drawMinute = (from: number, to: number) => START + BigInt(random.int(from, to)) * MINUTE;
    for (let round = 0; round < 16; round++) {
      const range = random.pick([OLD_RANGE, { start: drawMinute(0, 9), end: drawMinute(9, 30) }]);
      assert.deepEqual(
        await queryAll(frontend, range),
        await queryAll(querier, range),
        `seed ${seed}, round ${round}`,
      );
      const time = drawMinute(-6, 20) + random.pick([0n, 1n, -1n, SECOND]);
      await push(random.pick(["a", "a", "b"]), random.int(0, 6), time);
      if (random.chance(0.3)) await flush();
    }
  }
}

for (const kind of ["local", "remote"] as const) {
  test(`results equal the querier's while a ${kind} ingester takes and flushes late lines`, async () => {
    await compareUnderLateLines(kind);
  });

  test(`they do so too if the streams of a ${kind} ingester are listed in passes`, async () => {
    configureFastPaths("streamPasses.memoryFraction=0,streamPasses.minStreams=2");
    takeFastPathUses();
    const querierMemory = new QueryMemory({
      pool: new MemoryBudget(1 << 30).holder("queries"),
      process: { limit: Infinity, used: () => 0, collect() {} },
      clock: new SimClock(),
      meter: NOOP_METER,
      waitMs: 1000,
    });
    await compareUnderLateLines(kind, { querierMemory }).finally(() => configureFastPaths(""));
    assert.ok(takeFastPathUses().streamPasses! > 0);
  });

  test(`a late line in a ${kind} ingester invalidates only its own split`, async () => {
    const { push, flush, countRangeRequests } = await createTestbed(kind);
    await push("a", 0, START + MINUTE);
    await flush();
    assert.equal(await countRangeRequests(), 4);
    await push("b", 0, START + MINUTE);
    assert.equal(await countRangeRequests(), 0);
    for (let line = 0; line < 2; line++) {
      await push("a", 1, START + 7n * MINUTE);
      assert.deepEqual([await countRangeRequests(), await countRangeRequests()], [1, 0]);
    }
  });
}

test("an older querier's results are cached apart, and a failed validation bypasses the cache", async () => {
  let replacement = "ignored=";
  const { countRangeRequests } = await createTestbed("local", {
    wrapQueriers: (queriers) => ({
      sendRequest: (tenant, request, signal) =>
        queriers.sendRequest(
          tenant,
          { ...request, url: request.url!.replace("digests=", replacement) },
          signal,
        ),
    }),
  });
  const countTwice = async () => [await countRangeRequests(), await countRangeRequests()];
  assert.deepEqual(await countTwice(), [4, 0]);
  replacement = "digests=";
  assert.deepEqual(await countTwice(), [4, 0]);
  replacement = "digests=invalid";
  assert.deepEqual(await countTwice(), [4, 4]);
});
