/** Tests that neither a wrong clock nor a forgotten confirmation makes retention delete lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import { MemberClock } from "../../sim/member-clock.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { overrideStore } from "../store/objects/override.ts";
import { MARKS_PREFIX, RETENTION_POLICY_KEY } from "./keys.ts";
import { Lease } from "./lease.ts";
import { Marker, REPLACED } from "./marks.ts";
import { type PassOptions, type PassReport, runPass, runSweep } from "./pass.ts";
import type { RetentionSettings } from "./retention.ts";
import { Compactor, withLease } from "./service.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const YEAR_MS = 365 * DAY_MS;
const PASS_MS = 60_000;

/** Stores lines that are 2, 15 and 25 days old, and applies 30 days of retention once. */
async function setUp(store: "local" | "remote" = "local") {
  const env = new CompactorTestEnv({ nowMs: DAY_0 });
  const keepDays = (days: number) => env.setLimits("t", { retentionPeriodMs: days * DAY_MS });
  keepDays(30);
  for (const days of [2, 15, 25]) {
    const lines = [{ timeMs: DAY_0 - days * DAY_MS, line: `${days} days` }];
    await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  }
  const clock = new MemberClock(env.clock);
  const { random, locations } = env.passOptions();
  const measureDisk = store === "local" ? async () => undefined : undefined;
  const options = (settings: Partial<RetentionSettings> = {}, rest: Partial<PassOptions> = {}) => ({
    ...env.passOptions(settings, {
      clock,
      random,
      locations: [{ ...locations[0]!, measureDisk }],
      ...rest,
    }),
    holder: "a",
  });
  const count = async () => (await env.indexedLines()).length;
  /** Returns the numbers of lines and of changes that await confirmation. */
  const pass = async (...args: Parameters<typeof options>) => {
    let report: PassReport | undefined;
    await withLease(options(...args), async (leased) => {
      report = await runPass(leased);
    });
    return [await count(), report!.retention!.unconfirmedReductions.length];
  };
  const serve = (settings: Partial<RetentionSettings> = {}) => {
    const compactor = new Compactor({
      ...options(settings),
      compactionIntervalMs: PASS_MS,
      retentionIntervalMs: 0,
    });
    compactor.start();
    return compactor;
  };
  const requestDelete = () =>
    env.requestDelete({
      tenant: "t",
      id: "00000001",
      query: '{app="a"} |= "15"',
      startMs: 0,
      endMs: DAY_0,
    });
  await pass();
  return { env, clock, keepDays, options, pass, serve, count, requestDelete };
}

for (const [store, skewMs] of [
  ["local", YEAR_MS],
  ["remote", YEAR_MS],
  ["remote", 20 * DAY_MS],
] as const) {
  test(`a start ${skewMs / DAY_MS} days ahead of a ${store} store expires lines by elapsed time`, async () => {
    const { env, clock, pass } = await setUp(store);
    clock.skewMs = skewMs;
    assert.deepEqual(await pass(), [3, 1]);
    await env.clock.advance(6 * DAY_MS);
    assert.deepEqual(await pass(), [2, 1]);
    clock.skewMs = 0;
    assert.deepEqual(await pass(), [2, 0]);
  });
}

for (const store of ["local", "remote"] as const) {
  test(`a ${store} store needs no confirmation after a month's stop, or a clock that was behind`, async () => {
    const { env, clock, pass } = await setUp(store);
    clock.skewMs = -YEAR_MS;
    assert.deepEqual(await pass(), [3, 0]);
    clock.skewMs = 0;
    await env.clock.advance(31 * DAY_MS);
    assert.deepEqual(await pass(), [0, 0]);
    assert.deepEqual(await env.chunkKeys(), []);
  });

  test(`a confirmed jump stays accepted on a ${store} store`, async () => {
    const { clock, pass } = await setUp(store);
    clock.skewMs = YEAR_MS;
    assert.deepEqual(
      await pass({ confirmsOnce: true }),
      [3, 1],
      "the setting was not meant for it",
    );
    await pass();
    assert.deepEqual(await pass({ confirmsOnce: true }), [0, 0]);
    assert.deepEqual(await pass(), [0, 0]);
  });
}

test("a running compactor notices a jump that could pass for a stop, and a restart remembers it", async () => {
  const { env, clock, pass, serve } = await setUp();
  const compactor = serve();
  await env.clock.advance(3 * PASS_MS);
  clock.skewMs = 20 * DAY_MS;
  await env.clock.advance(5 * PASS_MS);
  await compactor.stop();
  assert.deepEqual(await pass(), [3, 1]);
  assert.deepEqual(await pass({ confirmed: true }), [1, 0]);
});

test("a sweep before the next pass does not believe a jump", async () => {
  const { clock, keepDays, options, pass, count } = await setUp();
  keepDays(1);
  await pass({ confirmed: true }, { sweepSettings: { delayMs: HOUR_MS, workers: 1 } });
  keepDays(30);
  clock.skewMs = YEAR_MS;
  await runSweep(options());
  assert.equal(await count(), 3);
});

test("a clock that is far ahead does not end the time to cancel a delete request", async () => {
  const { clock, keepDays, pass, requestDelete } = await setUp();
  keepDays(0);
  await requestDelete();
  clock.skewMs = YEAR_MS;
  assert.deepEqual(await pass(), [3, 0]);
  assert.deepEqual(await pass({ confirmed: true }), [2, 0]);
});

test("a clock that is far ahead keeps the mark of a chunk that another compactor is replacing", async () => {
  const { env, clock, options } = await setUp();
  const { name } = (await env.indexedChunks())[0]!;
  const marker = new Marker({ store: env.objects, clock, random: options().random });
  await marker.mark([{ ...name, reason: REPLACED }]);
  clock.skewMs = YEAR_MS;
  assert.equal((await runSweep(options())).left, 1);
  clock.skewMs = 0;
  assert.equal((await runSweep(options())).left, 0);
});

test("a mark survives if one compactor dates it back while another sweeps", async () => {
  const { env, clock, options } = await setUp();
  const delayed = { sweepSettings: { delayMs: HOUR_MS, workers: 1 } };
  const { name } = (await env.indexedChunks())[0]!;
  const marker = new Marker({ store: env.objects, clock, random: options().random });
  await marker.mark([{ ...name, reason: REPLACED }]);
  const objects = overrideStore(env.objects, {
    delete: async (key) => {
      await runSweep(options({}, { ...delayed, clock: env.clock }));
      await env.objects.delete(key);
    },
  });
  clock.skewMs = -2 * HOUR_MS;
  const locations = [{ ...options().locations[0]!, objects }];
  assert.equal((await runSweep(options({}, { ...delayed, locations }))).left, 1);
});

test("marks and receipts from the future are settled one delay after the correction", async () => {
  const { env, clock, keepDays, pass, requestDelete } = await setUp();
  const delayed = { sweepSettings: { delayMs: HOUR_MS, workers: 1 } };
  keepDays(0);
  await requestDelete();
  clock.skewMs = 20 * DAY_MS;
  await pass({}, delayed);
  clock.skewMs = 0;
  await pass({}, delayed);
  assert.equal((await env.requests.rewritten())[0]!.receipt.processedMs, DAY_0);
  assert.equal((await env.chunkKeys()).length, 3);
  await env.clock.advance(HOUR_MS);
  await pass({}, delayed);
  assert.deepEqual(await listKeys(env.objects, MARKS_PREFIX), []);
  assert.equal((await env.requests.list())[0]!.status, "processed");
});

for (const state of ["released", "abandoned", "renewed"] as const) {
  test(`a lease from the future that is ${state} ${state === "renewed" ? "counts" : "does not count"}`, async () => {
    const { clock, objects: store } = new CompactorTestEnv({ nowMs: DAY_0 });
    const ahead = new MemberClock(clock);
    ahead.skewMs = YEAR_MS;
    const first = (await Lease.acquire({ store, clock: ahead, holder: "a" })) as Lease;
    if (state === "released") await first.release();
    if (state === "abandoned") ahead.terminate();
    const second = Lease.acquire({ store, clock, holder: "b", reservationMs: HOUR_MS });
    if (state !== "released") await clock.advance(70_000);
    assert.equal((await second) instanceof Lease, state !== "renewed");
  });
}

test("retention_confirm counts once, and again after a pass without it", async () => {
  const { keepDays, pass } = await setUp();
  keepDays(20);
  assert.deepEqual(await pass({ confirmsOnce: true }), [2, 0]);
  keepDays(10);
  assert.deepEqual(await pass({ confirmsOnce: true }), [2, 1]);
  assert.deepEqual(await pass(), [2, 1]);
  assert.deepEqual(await pass({ confirmsOnce: true }), [1, 0]);
});

for (const isReloaded of [false, true]) {
  test(`retention_confirm ${isReloaded ? "ignores rules loaded after" : "covers the rules at"} a server's start`, async () => {
    const { env, keepDays, serve, count } = await setUp();
    keepDays(20);
    const compactor = serve({ confirmsOnce: true });
    if (isReloaded) keepDays(1);
    await env.clock.advance(5 * PASS_MS);
    await compactor.stop();
    assert.equal(await count(), isReloaded ? 3 : 2);
  });
}

test("rules that are reloaded during a pass are not applied by it", async () => {
  const { env, keepDays, count } = await setUp();
  keepDays(20);
  const store = overrideStore(env.objects, {
    put: (key, ...rest) => {
      if (key === RETENTION_POLICY_KEY) keepDays(1);
      return env.objects.put(key, ...rest);
    },
  });
  const { retention } = await runPass(env.passOptions({ confirmed: true }, { store }));
  assert.deepEqual([retention!.removals.total.lines, await count()], [1, 2]);
});
