/**
 * Tests that the compactor loses no data on an eventually consistent store, whose listings may omit
 * objects.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { literalTenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { ListOptions, ObjectInfo } from "../../ports/object-store.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { rebuildIndex } from "../repair/rebuild.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { SEGMENTS_PREFIX } from "../store/segments/keys.ts";
import { MERGED_PREFIX } from "./keys.ts";
import { Lease } from "./lease.ts";
import { type PassOptions, runChunkMerge, runCompaction, runPass, runSweep } from "./pass.ts";
import { purgeSegments } from "./segments.ts";
import { withLease } from "./service.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 3 * DAY_MS;

/** A store whose listings leave out the objects for which `omits` returns true. */
class LaggingStore extends MemoryObjectStore {
  omits: (object: ObjectInfo) => boolean = () => false;
  /** The next listing of each of these folders is empty. */
  readonly emptyOnce = new Set<string>();

  override async *list(prefix: string, options?: ListOptions) {
    for await (const object of super.list(prefix, options)) if (!this.omits(object)) yield object;
  }

  override async folders(prefix: string) {
    if (this.emptyOnce.delete(prefix)) return { folders: [], objects: [] };
    const { folders, objects } = await super.folders(prefix);
    return { folders, objects: objects.filter((object) => !this.omits(object)) };
  }
}

/** Stores three one-line chunks of a stream, which the first compactor pass merges into one. */
async function setUp() {
  const objects: LaggingStore = new LaggingStore({ nowMs: () => env.clock.nowMs() });
  const env: CompactorTestEnv = new CompactorTestEnv({ nowMs: NOW, objects });
  const store = (app: string, line: string) =>
    env.storeChunks([{ tenant: "t", labels: { app }, lines: [{ timeMs: DAY_0, line }] }]);
  for (const line of ["one", "two", "secret"]) await store("a", line);
  const options = env.passOptions(
    {},
    {
      sweepSettings: { delayMs: 60_000, workers: 1 },
      chunkMerge: { afterMs: 1, mergesOverlaps: true, blockSize: 1000, targetSize: 1 << 20 },
    },
  );
  /** Runs `work` under the compactor's lease, and advances the clock until it finishes. */
  const runUnderLease = async (work: (options: PassOptions) => Promise<unknown> = runPass) => {
    let isDone = false;
    const result = withLease(
      { ...options, holder: "a" },
      async (leased) => void (await work(leased)),
    );
    result.catch(() => {}).then(() => (isDone = true));
    while (!isDone) await env.clock.advance(100);
    assert.equal(await result, undefined);
  };
  // Hides each object under `prefix` from listings for 20 seconds after it was written.
  const delayListings = (prefix: string) => {
    objects.omits = ({ key, modifiedMs }) =>
      key.startsWith(prefix) && env.clock.nowMs() - modifiedMs! < 20_000;
  };
  const requestDelete = () =>
    env.requestDelete({
      tenant: "t",
      id: "00000001",
      query: '{app="a"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
  return {
    env,
    objects,
    options,
    store,
    runUnderLease,
    delayListings,
    requestDelete,
  };
}

test("a merged chunk survives the sweep when listings lag behind the index upload", async () => {
  const { env, store, runUnderLease, delayListings } = await setUp();
  await runUnderLease();
  await store("late", "four");
  await env.clock.advance(HOUR_MS);
  delayListings("index/");
  await runUnderLease();
  assert.equal((await env.indexedLines()).length, 4);
  // The merged chunk and the late one remain.
  assert.equal((await env.chunkKeys()).length, 2);
});

test("a merged chunk survives when one listing omits an old index file", async () => {
  const { env, objects, runUnderLease } = await setUp();
  await runUnderLease();
  await env.clock.advance(HOUR_MS);
  let listings = 0;
  objects.omits = ({ key }) => key.startsWith("index/") && listings++ === 0;
  await runUnderLease(runSweep);
  assert.equal((await env.indexedLines()).length, 3);
});

test("a merged chunk survives when a new index file is listed once and then omitted", async () => {
  const { env, objects, store, runUnderLease } = await setUp();
  await runUnderLease();
  await store("late", "four");
  await env.clock.advance(HOUR_MS);
  let listings = 0;
  objects.omits = ({ key, modifiedMs }) =>
    key.startsWith("index/") && modifiedMs! >= NOW + HOUR_MS && listings++ > 0;
  await runUnderLease();
  objects.omits = () => false;
  assert.equal((await env.indexedLines()).length, 4);
});

test("a delete request stays pending while listings omit its deletion marks", async () => {
  const { env, runUnderLease, delayListings, requestDelete } = await setUp();
  await requestDelete();
  await env.clock.advance(2 * DAY_MS);
  delayListings("lokits/marks/");
  await runUnderLease();
  assert.equal((await env.requests.list())[0]!.status, "received");
});

test("an index file is kept until its replacement is listed, even if the upload's response is lost", async () => {
  const { env, objects, runUnderLease, delayListings } = await setUp();
  await env.clock.advance(HOUR_MS);
  delayListings("index/");
  // The first upload of an index file stores it and then fails.
  const put = objects.put.bind(objects);
  objects.put = async (key, ...rest) => {
    const isStored = await put(key, ...rest);
    if (!key.startsWith("index/")) return isStored;
    objects.put = put;
    throw new Unavailable("the response was lost");
  };
  await runUnderLease(async (options) => {
    assert.equal((await runCompaction(options)).failures.length, 1);
    assert.equal((await runCompaction(options)).failures.length, 0);
  });
  assert.equal((await env.indexedLines()).length, 3);
});

for (const [when, passAfterMs] of [
  ["before the sweep", 30_000],
  ["together with the sweep", HOUR_MS],
] as const) {
  test(`a delete request is repeated for an index file that is first compacted ${when}`, async () => {
    const { env, store, runUnderLease, delayListings, requestDelete } = await setUp();
    await requestDelete();
    await env.clock.advance(2 * DAY_MS);
    // An ingester indexes the chunk again and crashes before the store lists the file.
    await store("a", "secret");
    // This prefix matches the ingesters' files, whose names start with a Unix time.
    delayListings("index/index_19658/1");
    await runUnderLease();
    await env.clock.advance(passAfterMs);
    for (let pass = 0; (await env.requests.list())[0]!.status === "received"; pass++) {
      assert.ok(pass < 10, "the request is never processed");
      await runUnderLease();
      await env.clock.advance(40_000);
    }
    assert.equal((await env.indexedLines()).length, 2);
    for (const key of await env.chunkKeys())
      assert.doesNotMatch(new TextDecoder().decode(await env.objects.get(key)), /secret/);
    assert.equal((await env.requests.list())[0]!.receipt?.linesRemoved, 1);
  });
}

test("a cancelled request deletes nothing when the cancellation is not listed", async () => {
  const { env, objects, runUnderLease, requestDelete } = await setUp();
  await requestDelete();
  await env.clock.advance(2 * DAY_MS);
  await env.requests.cancel(literalTenant("t"), "00000001");
  objects.omits = ({ key }) => key.endsWith("cancelled.json");
  await runUnderLease();
  assert.equal((await env.indexedLines()).length, 3);
});

test("the lease has exactly one holder when listings omit the lease objects", async () => {
  const { env, objects, delayListings } = await setUp();
  delayListings("");
  const take = (holder: string) => Lease.acquire({ store: objects, clock: env.clock, holder });
  for (let round = 0; round < 12; round++) {
    const lease = await take("a");
    assert.ok(lease instanceof Lease);
    assert.ok(!((await take("b")) instanceof Lease));
    await lease.release();
    await env.clock.advance(3000);
  }
});

test("rebuild --replace keeps an indexed chunk that the listing omits", async () => {
  const { env, objects, options } = await setUp();
  const [omitted] = await env.chunkKeys();
  objects.omits = ({ key }) => key === omitted;
  await rebuildIndex({
    store: objects,
    codecs: options.codecs,
    clock: env.clock,
    indexPrefix: "index/",
    tablePrefix: "index_",
    replace: true,
    onFinding: ({ what }) => assert.fail(what),
  });
  assert.equal((await env.indexedLines()).length, 3);
});

for (const folder of ["index/", "index/index_19658/", "index/index_19658/t/"]) {
  test(`a segment survives one empty listing of ${folder}`, async () => {
    const { env, objects, options } = await setUp();
    const writer = env.openBucket("writer", { startBuild: () => startInlineBuild(options.codecs) });
    const lines = [{ timeMs: DAY_0, line: "four" }];
    await env.storeChunks([{ tenant: "t", labels: { app: "b" }, lines }], writer);
    await runCompaction(options);
    objects.emptyOnce.add(folder);
    assert.deepEqual((await purgeSegments(options, new Set(["t"]))).failures, []);
    assert.equal((await listKeys(objects, SEGMENTS_PREFIX)).length, 1);
  });
}

test("a delete request removes a segment that was not listed when it was applied", async () => {
  const { env, objects, options, runUnderLease, requestDelete } = await setUp();
  const writer = env.openBucket("writer", { startBuild: () => startInlineBuild(options.codecs) });
  const lines = [{ timeMs: DAY_0, line: "another secret" }];
  await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }], writer);
  assert.equal((await listKeys(objects, SEGMENTS_PREFIX)).length, 1);
  await requestDelete();
  await env.clock.advance(2 * DAY_MS);
  objects.omits = ({ key }) => key.startsWith(SEGMENTS_PREFIX);
  await runUnderLease();
  objects.omits = () => false;
  await env.clock.advance(HOUR_MS);
  await runUnderLease(runSweep);
  assert.equal((await env.requests.list())[0]!.status, "processed");
  assert.deepEqual(await listKeys(objects, SEGMENTS_PREFIX), []);
});

test("the record of a completed chunk merge survives one listing that omits its table", async () => {
  const { objects, options, runUnderLease } = await setUp();
  await runUnderLease();
  objects.emptyOnce.add("index/");
  await runChunkMerge(options);
  assert.equal((await listKeys(objects, MERGED_PREFIX)).length, 1);
});

/** Returns a function that waits for a reader's cached listings to expire and then queries it. */
function createReader(env: CompactorTestEnv) {
  const source = env.openSource();
  return async () => {
    await env.clock.advance(180_000);
    const stats = newScanStats();
    const streams = await source.series({
      tenant: literalTenant("t"),
      matchers: [{ name: "app", op: "=", value: "a" }],
      from: msToNs(DAY_0),
      through: msToNs(NOW),
      stats,
    });
    return { streams: streams.length, warnings: [...stats.warnings] };
  };
}

test("a query warns while the replacement of a compacted file is not listed", async () => {
  const { env, objects, options } = await setUp();
  const query = createReader(env);
  await query();
  // Without the lease, compaction does not wait for listings. Neither does Loki's compactor.
  await runCompaction(options);
  objects.omits = () => true;
  assert.match((await query()).warnings.join(), /index_19658.*no replacement is listed/);
  objects.omits = () => false;
  assert.deepEqual(await query(), { streams: 1, warnings: [] });
});

test("a query does not warn about files that retention removed", async () => {
  const { env, runUnderLease } = await setUp();
  const query = createReader(env);
  await query();
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  await runUnderLease();
  assert.deepEqual(await query(), { streams: 0, warnings: [] });
});
