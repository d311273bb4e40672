/**
 * Tests the writing, lookup and maintenance of index segments, the search indexes over the contents
 * of chunks. Every test chunk has four lines, so covered rows of `[4, 0]` mean that a segment
 * indexes the first of two chunks but not the second.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { Metrics } from "../../server/telemetry/metrics.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import type { Bucket, SegmentSettings } from "../store/bucket.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { SEGMENTS_PREFIX } from "../store/segments/keys.ts";
import { toChunkLocation } from "./index-lookup.ts";
import { runPass } from "./pass.ts";
import { type MaintenancePolicy, SegmentMaintenance } from "./segments.ts";
import { Compactor, withLease } from "./service.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + DAY_MS + 12 * HOUR_MS;

/** Without a cache, a reader does not fetch a small segment whole when it opens it. */
const UNCACHED = { marksDamage: true, cacheBytes: 0 };

/** Returns a four-line chunk whose first two lines contain `app`. `day` counts from `DAY_0`. */
function fourLineChunk(app: string, day = 0, tenant = "t") {
  const lines = [0, 1, 2, 3].map((i) => ({
    timeMs: DAY_0 + day * DAY_MS + i,
    line: `user=${i < 2 ? app : "other"}`,
  }));
  return { tenant, labels: { app }, lines };
}

function setUp(settings: SegmentSettings = {}, env = new CompactorTestEnv({ nowMs: NOW })) {
  const base = env.passOptions();
  const bucket = env.openBucket("writer", {
    startBuild: () => startInlineBuild(base.codecs),
    ...settings,
  });
  const { segments, segmentWriter } = bucket;
  const options = { ...base, locations: [{ ...base.locations[0]!, segments, segmentWriter }] };
  const maintenance = new SegmentMaintenance();
  const access = { stats: newScanStats() };
  const listSegmentKeys = () =>
    Array.fromAsync(env.objects.list(SEGMENTS_PREFIX), ({ key }) => key);
  const locate = async (reader: Bucket = env.openBucket("reader")) => {
    const locations = (await env.indexedChunks()).map(({ name }) => toChunkLocation(name));
    return await reader.segments.locate(locations, access);
  };
  return {
    env,
    bucket,
    options,
    access,
    listSegmentKeys,
    locate,
    /** Rows of each chunk according to the segments; 0 if it is not covered. */
    coveredRows: async (reader?: Bucket) => (await locate(reader)).map((found) => found?.rows ?? 0),
    flush: (...chunks: ReturnType<typeof fourLineChunk>[]) => env.storeChunks(chunks, bucket),
    maintain: (policy: Partial<MaintenancePolicy> = {}) =>
      maintenance.run(options, { graceMs: HOUR_MS, merges: true, catchUpDays: 7, ...policy }),
    /**
     * Whether any segment contains the word. A text search works because the test codecs do not
     * compress.
     */
    anySegmentContains: async (word: string) => {
      for (const key of await listSegmentKeys())
        if (fromUtf8((await env.objects.get(key))!).includes(word)) return true;
      return false;
    },
  };
}

test("an index upload writes one segment per tenant and day, found with two requests", async () => {
  const { env, flush, listSegmentKeys, coveredRows, access } = setUp();
  await flush(
    fourLineChunk("a"),
    fourLineChunk("b"),
    fourLineChunk("c", 1),
    fourLineChunk("a", 0, "u"),
  );
  assert.equal((await listSegmentKeys()).length, 3);
  const reader = env.openBucket("reader");
  // The second lookup is served from the cache, so the three segments cost six requests in all.
  for (const _ of [1, 2]) assert.deepEqual(await coveredRows(reader), [4, 4, 4, 4]);
  assert.deepEqual(await coveredRows(env.openBucket("off", { enabled: false })), [0, 0, 0, 0]);
  assert.equal(access.stats.segmentRequests, 6);
});

test("a reader notices segments that another process adds and merges", async () => {
  const { env, flush, coveredRows, locate, maintain, access, listSegmentKeys } = setUp();
  const reader = env.openBucket("reader", UNCACHED);
  await flush(fourLineChunk("a"));
  const [before] = await locate(reader);
  await flush(fourLineChunk("b"));
  // A cached listing that leaves chunks uncovered expires after five seconds.
  await env.clock.advance(5000);
  assert.deepEqual(await coveredRows(reader), [4, 4]);
  // The merge deletes the old segment. Reading it then fails, but does not count as damage.
  await maintain({ graceMs: 0 });
  await assert.rejects(before!.group.lengths(access), Corrupt);
  const [after] = await locate(reader);
  assert.equal((await after!.group.lengths(access)).length, 8);
  assert.deepEqual([reader.segments.damagedCount, (await listSegmentKeys()).length], [0, 1]);
});

test("a damaged section is noticed by a query and repaired by another process", async () => {
  const { env, flush, coveredRows, locate, maintain, access, listSegmentKeys } = setUp();
  await flush(fourLineChunk("a"));
  await maintain();
  const reader = env.openBucket("reader", UNCACHED);
  const [found] = await locate(reader);
  const key = (await listSegmentKeys())[0]!;
  // The key holds the footer's size. Everything before the footer is overwritten.
  const footerSize = Number(key.split("-")[3]);
  await env.objects.put(key, (await env.objects.get(key))!.fill(7, 0, -footerSize));
  await assert.rejects(found!.group.lengths(access), Corrupt);
  assert.deepEqual(
    [await coveredRows(reader), await coveredRows(), reader.segments.damagedCount],
    [[0], [0], 1],
  );
  await maintain();
  await env.clock.advance(5000);
  assert.deepEqual([await coveredRows(reader), (await listSegmentKeys()).length], [[4], 1]);
});

test("many small flushes are batched into few segments that cover every chunk", async () => {
  const { env, bucket, flush, listSegmentKeys, coveredRows, maintain } = setUp({
    inBackground: true,
  });
  for (let i = 0; i < 20; i++) await flush(fourLineChunk(`app${i}`));
  assert.equal((await maintain()).written, 0, "catch-up leaves pending chunks to the writer");
  await env.clock.advance(15 * 60_000);
  await flush(fourLineChunk("last"));
  await bucket.segmentWriter!.close(1000);
  // The first three flushes write a segment each. The other 17 share one, written when the
  // 15-minute period ends, and the last flush writes the fifth.
  assert.deepEqual(
    [(await listSegmentKeys()).length, new Set(await coveredRows())],
    [5, new Set([4])],
  );
});

test("a server catches up after a crash and after a failed build, and reports coverage", async () => {
  const { env, flush, coveredRows, options } = setUp();
  await env.storeChunks([fourLineChunk("a"), fourLineChunk("b", 1)]);
  await withLease({ ...options, holder: "crashed" }, async () => {});
  const meter = new Metrics();
  const compactor = new Compactor({
    ...options,
    meter,
    holder: "me",
    compactionIntervalMs: HOUR_MS,
    retentionIntervalMs: 0,
  });
  const wait = async () => {
    for (let i = 0; i < 9; i++) await env.clock.advance(10_000);
  };
  compactor.start();
  await wait();
  assert.deepEqual(await coveredRows(), [4, 4]);
  assert.match(meter.print(), /^lokits_segment_coverage_ratio 1$/m);
  // The fourth write of a flush is the segment, after the claim, the chunk and the index file.
  env.objects.faults.add({ op: "put", nth: 4 });
  await flush(fourLineChunk("c", 1));
  assert.deepEqual(await coveredRows(), [4, 4, 0]);
  await wait();
  assert.deepEqual(await coveredRows(), [4, 4, 4]);
  await compactor.stop();
});

test("catch-up indexes the newest days first and respects its day and time limits", async () => {
  const { env, coveredRows, maintain } = setUp();
  await env.storeChunks([fourLineChunk("a", -1), fourLineChunk("a"), fourLineChunk("a", 1)]);
  const { missing, made } = await maintain({ catchUpDays: 2, untilMs: 0 });
  assert.deepEqual([missing, made, await coveredRows()], [2, 1, [0, 0, 4]]);
  await maintain({ catchUpDays: 2 });
  assert.deepEqual(await coveredRows(), [0, 4, 4]);
});

test("a pass builds segments for the tables it merges, except in a dry run or when disabled", async () => {
  const { env, options, listSegmentKeys, coveredRows } = setUp();
  await env.storeChunks([fourLineChunk("a"), fourLineChunk("a", 0, "u")]);
  const { missing, made } = (await runPass({ ...options, dryRun: true })).segments;
  assert.deepEqual([missing, made], [2, 0]);
  await runPass({ ...options, buildsSegments: false });
  assert.deepEqual(await listSegmentKeys(), []);
  await env.storeChunks([fourLineChunk("b")]);
  assert.equal((await runPass(options)).segments.made, 3);
  assert.deepEqual(await coveredRows(), [4, 4, 4]);
});

test("segments are merged in batches during the day and fully afterwards; inputs are deleted one run later", async () => {
  const { env, flush, listSegmentKeys, maintain } = setUp();
  const maintainAndCountSegments = async () =>
    (await maintain()) && (await listSegmentKeys()).length;
  // During the day, a merge needs eight segments. Its output first exists alongside its inputs.
  for (let i = 0; i < 7; i++) await flush(fourLineChunk(`app${i}`, 1));
  assert.equal(await maintainAndCountSegments(), 7);
  await flush(fourLineChunk("eighth", 1));
  assert.deepEqual([await maintainAndCountSegments(), await maintainAndCountSegments()], [9, 1]);
  await flush(fourLineChunk("ninth", 1));
  assert.equal(await maintainAndCountSegments(), 2);
  await env.clock.advance(DAY_MS);
  assert.deepEqual(
    [
      await maintainAndCountSegments(),
      await maintainAndCountSegments(),
      await maintainAndCountSegments(),
    ],
    [3, 1, 1],
  );
});

test("retention removes segments even when the compactor has no segment writer", async () => {
  const { env, flush, listSegmentKeys, coveredRows } = setUp();
  await flush(fourLineChunk("old", -5), fourLineChunk("new"));
  await runPass(env.setLimits("t", { retentionPeriodMs: 3 * DAY_MS }).passOptions());
  assert.deepEqual([(await listSegmentKeys()).length, await coveredRows()], [1, [4]]);
});

test("chunks that another compactor removed are purged after the grace period", async () => {
  const { env, flush, anySegmentContains, maintain, coveredRows } = setUp();
  await flush(fourLineChunk("secret"), fourLineChunk("kept"));
  for await (const { key } of env.objects.list("index/")) await env.objects.delete(key);
  await env.storeChunks([fourLineChunk("kept")]);
  await maintain();
  assert.ok(await anySegmentContains("secret"), "its index file might still be on its way");
  await env.clock.advance(HOUR_MS);
  await maintain();
  assert.deepEqual([await anySegmentContains("secret"), await coveredRows()], [false, [4]]);
});

test("after a crash at any step, chunks stay covered and a processed delete leaves no trace", async () => {
  const origin = setUp();
  await origin.flush(fourLineChunk("a"), fourLineChunk("secret", 1));
  await origin.flush(fourLineChunk("b"));
  await origin.env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="secret"} |= "secret"',
    startMs: 0,
    endMs: NOW,
  });
  assert.ok(await origin.anySegmentContains("secret"));
  for (const op of ["put", "delete"]) {
    for (let nth = 1, isKilled = true; isKilled; nth++) {
      const objects = new MemoryObjectStore();
      for await (const { key } of origin.env.objects.list(""))
        await objects.put(key, (await origin.env.objects.get(key))!);
      const { env, options, coveredRows, listSegmentKeys, anySegmentContains } = setUp(
        {},
        new CompactorTestEnv({ nowMs: NOW + 2 * DAY_MS, objects }),
      );
      const isProcessed = async () => (await env.requests.list())[0]!.status === "processed";
      objects.faults.add({ op, nth, stop: true });
      await runPass(options).catch(() => {});
      // A stopped store fails every call, so this probe shows whether the fault was reached.
      isKilled = await listSegmentKeys().then(
        () => false,
        () => true,
      );
      // Guards against a pass that makes too few calls to test anything.
      assert.ok(isKilled || nth > 5);
      objects.faults.clear();
      objects.restart();
      const step = `${op} ${nth}`;
      assert.deepEqual((await coveredRows()).slice(0, 2), [4, 4], step);
      if (await isProcessed()) assert.equal(await anySegmentContains("secret"), false, step);
      await env.clock.advance(60_000);
      await runPass(options);
      assert.deepEqual(
        [
          await coveredRows(),
          (await listSegmentKeys()).length,
          await isProcessed(),
          await anySegmentContains("secret"),
        ],
        [[4, 4, 2], 2, true, false],
        step,
      );
    }
  }
});
