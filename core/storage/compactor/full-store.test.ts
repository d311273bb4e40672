/**
 * Tests that on a full store, the compactor frees space to write its lease. It deletes old lease
 * objects ("terms"), and marked chunks that are "due" because their deletion delay has passed.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { LEASE_PREFIX, MARKS_PREFIX } from "./keys.ts";
import { runPass, runRetention } from "./pass.ts";
import { withLease } from "./service.ts";
import { isStoreFull } from "./spare-space.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 40 * DAY_MS;
const DELAY_MS = 2 * HOUR_MS;

/** Wraps a store and limits its object count. */
class BoundedStore implements ObjectStore {
  readonly #store: CompactorTestEnv["objects"];
  maxObjects = Infinity;
  readonly get: ObjectStore["get"];
  readonly list: ObjectStore["list"];
  readonly folders: ObjectStore["folders"];
  readonly delete: ObjectStore["delete"];

  constructor(store: CompactorTestEnv["objects"]) {
    this.#store = store;
    this.get = store.get.bind(store);
    this.list = store.list.bind(store);
    this.folders = store.folders.bind(store);
    this.delete = store.delete.bind(store);
  }

  async put(...args: Parameters<ObjectStore["put"]>): Promise<boolean> {
    if ((await this.count("")) >= this.maxObjects) {
      throw new Unavailable(`disk error ENOSPC for ${args[0]}: no space left on device`);
    }
    return await this.#store.put(...args);
  }

  async count(prefix: string): Promise<number> {
    return (await Array.fromAsync(this.#store.list(prefix))).length;
  }
}

/** Stores three chunks: one marked `markAgeMs` ago and two indexed. `fill` makes the store full. */
async function setUp({ markAgeMs }: { markAgeMs: number }) {
  const env = new CompactorTestEnv({ nowMs: NOW - markAgeMs }).setLimits("t", {
    retentionPeriodMs: 5 * DAY_MS,
  });
  const chunk = (day: number) => ({
    tenant: "t",
    labels: { app: "x" },
    lines: [{ timeMs: DAY_0 + day * DAY_MS, line: `day ${day}` }],
  });
  await env.storeChunks([chunk(1), chunk(38), chunk(39)]);
  await runRetention(env.passOptions());
  await env.clock.advance(markAgeMs);
  const store = new BoundedStore(env.objects);
  const logs: string[] = [];
  const logger: Logger = { log: (level, message) => void logs.push(`${level} ${message}`) };
  const options = env.passOptions(
    {},
    { store, logger, sweepSettings: { delayMs: DELAY_MS, workers: 1 } },
  );
  const fill = async () => void (store.maxObjects = await store.count(""));
  // Resolves to undefined if the pass ran, or to the lease's holder if another process has it.
  const runCompactor = () =>
    withLease({ ...options, holder: "a" }, async (leased) => void (await runPass(leased)));
  return { env, store, logs, fill, runCompactor };
}

test("a due marked chunk is deleted to free space for the lease, and the pass continues", async () => {
  const { env, store, logs, fill, runCompactor } = await setUp({ markAgeMs: 3 * HOUR_MS });
  await fill();
  assert.equal(await runCompactor(), undefined);
  assert.equal((await env.chunkKeys()).length, 2);
  assert.equal((await env.indexedLines()).length, 2);
  assert.equal(await store.count(MARKS_PREFIX), 0);
  assert.ok(logs.includes("warn store is full: freed space for the lease, then swept"));
});

test("obsolete lease terms are deleted before chunks", async () => {
  const { env, store, fill, runCompactor } = await setUp({ markAgeMs: 3 * HOUR_MS });
  for (const number of [7, 8]) {
    const key = `${LEASE_PREFIX}${String(number).padStart(12, "0")}`;
    await store.put(key, new TextEncoder().encode(`{"holder":"b","atMs":1,"endMs":2}`));
  }
  await fill();
  await runCompactor();
  const terms = (await Array.fromAsync(env.objects.list(LEASE_PREFIX))).map(({ key }) =>
    key.slice(-2),
  );
  // Term 7 was deleted to make room. Taking the lease wrote term 9, and releasing it wrote 10.
  assert.deepEqual(terms, ["08", "09", "10"]);
});

test("the lease can be released on a full store", async () => {
  const { env, store, fill, runCompactor } = await setUp({ markAgeMs: HOUR_MS });
  // Earlier runs leave obsolete terms, which can be deleted to make room.
  for (let round = 0; round < 3; round++) await runCompactor();
  await fill();
  // There is room to take the lease, but the store is full again when it is released.
  store.maxObjects++;
  const start = { ...env.passOptions({}, { store }), holder: "b" };
  const held = await withLease(start, async () => void (await fill()));
  assert.equal(held, undefined);
  const next = await withLease({ ...start, holder: "c" }, async () => {});
  assert.equal(next, undefined);
});

test("nothing is deleted if no mark is due, the lease is held, or the error is not ENOSPC", async () => {
  const notDue = await setUp({ markAgeMs: HOUR_MS });
  await notDue.fill();
  await assert.rejects(notDue.runCompactor(), (error) => {
    return (
      error instanceof Unavailable &&
      /^store is full, and no space can be freed/.test(error.message)
    );
  });
  assert.equal((await notDue.env.chunkKeys()).length, 3);

  const held = await setUp({ markAgeMs: 3 * HOUR_MS });
  const term = { holder: "b", atMs: NOW, endMs: NOW + 60_000 };
  await held.store.put(
    `${LEASE_PREFIX}000000000001`,
    new TextEncoder().encode(JSON.stringify(term)),
  );
  await held.fill();
  assert.equal((await held.runCompactor())?.holder, "b");
  assert.equal((await held.env.chunkKeys()).length, 3);

  const failing = await setUp({ markAgeMs: 3 * HOUR_MS });
  failing.env.objects.faults.add({ op: "put", error: "EIO" });
  await assert.rejects(failing.runCompactor(), /EIO/);
  assert.equal((await failing.env.chunkKeys()).length, 3);
});

test("the sweep still runs when the store fills up during a pass", async () => {
  const { env, logs, runCompactor } = await setUp({ markAgeMs: 3 * HOUR_MS });
  // A changed retention period makes the pass write its policy record.
  env.setLimits("t", { retentionPeriodMs: 6 * DAY_MS });
  env.objects.faults.add({ op: "put", path: "lokits/retention.json", error: "ENOSPC" });
  await assert.rejects(runCompactor(), isStoreFull);
  assert.equal((await env.chunkKeys()).length, 2);
  assert.ok(logs.includes("warn store is full, only the sweep was done"));
});

/** Stores three chunks on each of two old days and on yesterday, and makes the store full. */
async function setUpUnexpired({ hasSegments }: { hasSegments: boolean }) {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const startBuild = () => startInlineBuild(env.passOptions().codecs);
  const chunks = [1, 2, 39].flatMap((day) =>
    ["a", "b", "c"].map((app) => ({
      tenant: "t",
      labels: { app },
      lines: [{ timeMs: DAY_0 + day * DAY_MS, line: `day ${day}` }],
    })),
  );
  await env.storeChunks(chunks, env.openBucket("ingester", hasSegments ? { startBuild } : {}));
  const store = new BoundedStore(env.objects);
  store.maxObjects = await store.count("");
  const options = env.passOptions({}, { store, sweepSettings: { delayMs: DELAY_MS, workers: 1 } });
  const runCompactor = () =>
    withLease({ ...options, holder: "a" }, async (leased) => void (await runPass(leased)));
  return { env, store, runCompactor };
}

for (const hasSegments of [true, false]) {
  test(`retention frees a full store ${hasSegments ? "with" : "without"} index segments`, async () => {
    const { env, runCompactor } = await setUpUnexpired({ hasSegments });
    const recentLines = (await env.indexedLines()).filter((line) => line.endsWith("day 39"));
    env.setLimits("t", { retentionPeriodMs: 5 * DAY_MS });
    assert.equal(await runCompactor(), undefined);
    assert.deepEqual(await env.indexedLines(), recentLines);
    assert.ok((await env.chunkKeys()).length > 3, "the other expired chunks wait for the delay");
    await env.clock.advance(DELAY_MS + 1);
    assert.equal(await runCompactor(), undefined);
    assert.equal((await env.chunkKeys()).length, 3);
  });
}

test("a full store loses no chunk to a period that is not confirmed", async () => {
  const { env, store, runCompactor } = await setUpUnexpired({ hasSegments: false });
  await runRetention(env.setLimits("t", { retentionPeriodMs: 90 * DAY_MS }).passOptions());
  store.maxObjects = await store.count("");
  env.setLimits("t", { retentionPeriodMs: 5 * DAY_MS });
  await assert.rejects(runCompactor(), /no space can be freed/);
  assert.equal((await env.indexedLines()).length, 9);
});

test("a full store keeps a chunk whose last line is at the cutoff", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", { retentionPeriodMs: HOUR_MS });
  const lines = [2, 1].map((hours) => ({ timeMs: NOW - hours * HOUR_MS, line: "kept" }));
  await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  const store = new BoundedStore(env.objects);
  store.maxObjects = await store.count("");
  const options = { ...env.passOptions({}, { store }), holder: "a" };
  await assert.rejects(
    withLease(options, async () => {}),
    /no space can be freed/,
  );
  await runRetention(env.passOptions());
  assert.equal((await env.indexedLines()).length, 2);
});
