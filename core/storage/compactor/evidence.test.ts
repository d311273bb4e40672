/** Tests that an operator's mistakes and bad objects never make the sweep delete needed lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DAY_MS } from "../../model/schema.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { UploadClaims } from "../store/upload-claims.ts";
import { MARKS_PREFIX } from "./keys.ts";
import { Marker } from "./marks.ts";
import { createSweepOptions, type PassOptions, runPass, runSweep } from "./pass.ts";
import type { RetentionSettings } from "./retention.ts";
import { dueChunks } from "./sweep.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const DELAY_MS = 2 * HOUR_MS;
const JOIN = {
  chunkMerge: { afterMs: 1, mergesOverlaps: true, blockSize: 64, targetSize: 1 << 20 },
};

/** Stores three chunks for each of the tenants `t` and `u`, ten days ago. */
async function setUp() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 10 * DAY_MS });
  const { random } = env.passOptions();
  const store = (tenant: string, fromMs: number, texts = ["one", "secret", "two"], app = "a") => {
    const lines = texts.map((line, index) => ({ timeMs: fromMs + index, line }));
    return env.storeChunks([{ tenant, labels: { app }, lines }]);
  };
  for (const tenant of ["t", "u"])
    for (const hour of [1, 2, 3]) await store(tenant, DAY_0 + hour * HOUR_MS);
  const options = (settings: Partial<RetentionSettings> = {}, rest: Partial<PassOptions> = {}) =>
    env.passOptions(settings, {
      random,
      sweepSettings: { delayMs: DELAY_MS, workers: 1 },
      ...rest,
    });
  const pass = (...args: Parameters<typeof options>) => runPass(options(...args));
  return {
    env,
    store,
    options,
    pass,
    lines: await env.indexedLines(),
    /** Runs passes until everything that is marked now has been settled. */
    async settle(...args: Parameters<typeof options>) {
      await env.clock.advance(DELAY_MS);
      await pass(...args);
      return (await pass(...args)).sweep!;
    },
    async remove(prefix: string) {
      for (const key of await listKeys(env.objects, prefix)) await env.objects.delete(key);
    },
    async requestDelete(tenant: string) {
      const query = '{app="a"} |= "secret"';
      await env.requestDelete({ tenant, id: "00000001", query, startMs: 0, endMs: DAY_0 + DAY_MS });
      await env.clock.advance(23.5 * HOUR_MS);
    },
  };
}

/** Rewrites the marks as earlier releases wrote them. */
async function stripReasons({ objects }: CompactorTestEnv): Promise<void> {
  for (const key of await listKeys(objects, MARKS_PREFIX)) {
    const names = fromUtf8((await objects.get(key))!)
      .split("\n")
      .slice(1, -1);
    const body = `${names.join("\n")}\n`;
    const checksum = crc32c(utf8(body)).toString(16).padStart(8, "0");
    await objects.put(key, utf8(`lokits-marks 1 ${names.length} ${checksum}\n${body}`));
  }
}

const withoutSecrets = (lines: string[]) => lines.filter((line) => !/^t .*secret$/.test(line));

for (const [marks, prepare] of [
  ["marks with reasons", async () => {}],
  ["marks of an earlier release", stripReasons],
] as const) {
  test(`${marks}: joined chunks are deleted, also if their replacement lost lines to a delete`, async () => {
    const { env, pass, settle, requestDelete, lines } = await setUp();
    await requestDelete("t");
    await pass({}, JOIN);
    await env.clock.advance(HOUR_MS);
    await pass();
    await prepare(env);
    assert.equal((await settle()).left, 0);
    assert.equal((await env.chunkKeys()).length, 2);
    assert.deepEqual(await env.indexedLines(), withoutSecrets(lines));
  });

  test(`${marks}: lines return after the index is lost`, async () => {
    const { env, pass, settle, remove, lines } = await setUp();
    await pass({}, JOIN);
    await prepare(env);
    await remove("index/");
    assert.equal((await settle()).left, 0);
    assert.deepEqual(await env.indexedLines(), lines);
  });

  test(`${marks}: a pass with another index prefix deletes and indexes nothing`, async () => {
    const { env, options, pass, settle, lines } = await setUp();
    await pass({}, JOIN);
    await prepare(env);
    // The other installation has a shorter retention period.
    env.setLimits("t", { retentionPeriodMs: DAY_MS });
    await settle(
      { confirmed: true },
      { locations: [{ ...options().locations[0]!, prefix: "tsdb/" }] },
    );
    env.setLimits("t", {});
    assert.equal((await env.chunkKeys()).length, 8);
    assert.deepEqual(await listKeys(env.objects, "tsdb/"), []);
    await settle();
    assert.equal((await env.chunkKeys()).length, 2);
    assert.deepEqual(await env.indexedLines(), lines);
  });

  test(`${marks}: originals return if their replacement is missing or damaged`, async () => {
    const { env, pass, settle } = await setUp();
    const originals = await env.chunkKeys();
    await pass({}, JOIN);
    await prepare(env);
    const [missing, damaged] = await env.indexedChunks();
    await env.objects.delete(missing!.key);
    await env.objects.put(damaged!.key, new Uint8Array(10));
    await settle();
    const stored = await env.chunkKeys();
    const indexed = (await env.indexedChunks()).map(({ key }) => key);
    for (const key of originals) assert.ok(stored.includes(key) && indexed.includes(key), key);
  });

  test(`${marks}: a longer period restores expired chunks, without deleted lines`, async () => {
    const { env, pass, settle, requestDelete, lines } = await setUp();
    await requestDelete("t");
    env.setLimits("t", { retentionPeriodMs: 360_000 });
    await pass();
    await env.clock.advance(HOUR_MS);
    await pass();
    await prepare(env);
    env.setLimits("t", { retentionPeriodMs: 180 * DAY_MS });
    await settle();
    assert.deepEqual(await env.indexedLines(), withoutSecrets(lines));
    assert.equal((await env.chunkKeys()).length, 6);
    assert.equal((await env.requests.list())[0]!.status, "processed");
  });
}

test("the orphan scan restores marked chunks of a lost index before they are due", async () => {
  const { env, pass, remove, lines } = await setUp();
  await pass({}, JOIN);
  await remove("index/");
  await env.clock.advance(1.5 * HOUR_MS);
  await pass();
  assert.deepEqual(await env.indexedLines(), lines);
});

test("a processed request is no evidence against lines that were pushed again", async () => {
  const { env, store, pass, settle, remove, requestDelete } = await setUp();
  await requestDelete("t");
  await settle();
  await settle();
  await env.clock.advance(HOUR_MS);
  await store("t", DAY_0, ["secret"]);
  await pass({}, JOIN);
  const lines = await env.indexedLines();
  await remove("index/");
  await settle();
  assert.deepEqual(await env.indexedLines(), lines);
});

const STREAM_RULE = {
  selector: [{ name: "app", op: "=" as const, value: "a" }],
  priority: 1,
  periodMs: DAY_MS,
};

for (const [name, limits, mistake, correction] of [
  ["a longer period", { retentionPeriodMs: DAY_MS }, {}, {}],
  ["removing a stream's rule", { retentionStream: [STREAM_RULE] }, {}, {}],
  ["turning retention off", { retentionPeriodMs: DAY_MS }, {}, { enabled: false }],
  ["a larger retention_size", {}, { sizeBytes: 1 }, { sizeBytes: 1e9 }],
] as const) {
  test(`${name} restores the chunks in the next pass`, async () => {
    const { env, pass, settle, lines } = await setUp();
    env.setLimits("t", limits);
    await pass(mistake);
    assert.ok((await env.indexedLines()).length < lines.length);
    env.setLimits("t", { retentionPeriodMs: 180 * DAY_MS });
    await pass(correction);
    assert.deepEqual(await env.indexedLines(), lines);
    await settle(correction);
    assert.deepEqual(await env.indexedLines(), lines);
  });
}

test("a longer period restores a chunk in the first of its two tables", async () => {
  const { env, store, pass } = await setUp();
  const lines = [-1, 12 * HOUR_MS].map((offset) => ({ timeMs: DAY_0 + offset, line: "night" }));
  await env.storeChunks([{ tenant: "v", labels: { app: "a" }, lines }]);
  await store("v", DAY_0 + DAY_MS);
  env.setLimits("v", { retentionPeriodMs: 10 * DAY_MS - HOUR_MS });
  await pass();
  assert.deepEqual(await listKeys(env.objects, "index/index_19657/"), []);
  env.setLimits("v", {});
  await pass();
  assert.equal((await listKeys(env.objects, "index/index_19657/")).length, 1);
});

for (const rewritten of [[], [0], [1], [2], [1, 2]]) {
  test(`a longer period restores a chunk that an interrupted pass took from tables [${rewritten}]`, async () => {
    const { env, pass } = await setUp();
    const firstMs = DAY_0 + 2 * DAY_MS - 1;
    const lines = [0, 1, DAY_MS + 1].map((offset) => ({ timeMs: firstMs + offset, line: "night" }));
    await env.storeChunks([{ tenant: "v", labels: { app: "a" }, lines }]);
    const tables = [1, 2, 3].map((day) => `index/index_${DAY_0 / DAY_MS + day}/`);
    const untouched = new Map<string, Uint8Array>();
    for (const table of tables.filter((_, index) => !rewritten.includes(index)))
      for (const key of await listKeys(env.objects, table))
        untouched.set(key, (await env.objects.get(key))!);
    env.setLimits("v", { retentionPeriodMs: DAY_MS });
    await pass();
    for (const table of tables) assert.deepEqual(await listKeys(env.objects, table), [], table);
    for (const [key, bytes] of untouched) await env.objects.put(key, bytes);
    env.setLimits("v", {});
    const { sweep } = await pass();
    assert.equal(sweep!.chunksRestored, rewritten.length === 0 ? 0 : 1);
    for (const table of tables) assert.notDeepEqual(await listKeys(env.objects, table), [], table);
  });
}

for (const moment of ["before the sweep", "while the sweep compares it"]) {
  test(`a replaced chunk that a late replica claims ${moment} stays for another delay`, async (t) => {
    const { env, pass, options } = await setUp();
    const { name, key } = (await env.indexedChunks())[0]!;
    await pass({}, JOIN);
    await env.clock.advance(DELAY_MS);
    const claims = new UploadClaims({ store: env.objects, prefix: "index/" }, "replica");
    if (moment === "before the sweep") await claims.add(name);
    const get = env.objects.get.bind(env.objects);
    t.mock.method(env.objects, "get", async (...args: Parameters<typeof get>) => {
      if (args[0] === key) await claims.add(name);
      return await get(...args);
    });
    // A full store deletes these to make room for the lease.
    const sweepOptions = createSweepOptions(options().locations[0]!, options());
    if (moment === "before the sweep")
      assert.equal((await Array.fromAsync(dueChunks(sweepOptions))).length, 5);
    assert.equal((await runSweep(options())).chunksDeleted, 5);
    assert.ok((await env.chunkKeys()).includes(key));
    // The replica has died without indexing it.
    await env.clock.advance(DELAY_MS);
    await runSweep(options());
    assert.ok(!(await env.chunkKeys()).includes(key));
  });
}

test("expired chunks are deleted without being decoded", async () => {
  const { env, pass, settle } = await setUp();
  env.setLimits("t", { retentionStream: [STREAM_RULE] });
  await pass();
  for (const key of await listKeys(env.objects, "t/")) await env.objects.put(key, utf8("damaged"));
  await settle();
  assert.deepEqual(await listKeys(env.objects, "t/"), []);
});

for (const recordsKeepAll of [true, false]) {
  test(`a first period ${recordsKeepAll ? "waits after a default server's pass" : "applies with Loki's file"}`, async () => {
    const { env, pass, lines } = await setUp();
    await pass({ enabled: false, recordsKeepAll });
    env.setLimits("t", { retentionPeriodMs: 360_000 });
    const { retention } = await pass({ recordsKeepAll });
    assert.equal(retention!.unconfirmedReductions.length, recordsKeepAll ? 1 : 0);
    assert.equal((await env.indexedLines()).length, lines.length / (recordsKeepAll ? 1 : 2));
  });
}

for (const op of ["get", "delete"]) {
  test(`a chunk whose ${op} fails holds back no other chunk and no other tenant's delete`, async () => {
    const { env, pass, settle, requestDelete } = await setUp();
    const [locked] = await env.chunkKeys();
    await requestDelete("u");
    await pass({}, JOIN);
    env.objects.faults.add({ op, path: locked! });
    await settle();
    const { failures } = await settle();
    assert.deepEqual(
      failures.map(({ key }) => key),
      [locked],
    );
    assert.equal((await env.chunkKeys()).length, 3);
    assert.equal((await env.requests.list())[0]!.status, "processed");
    env.objects.faults.clear();
    assert.equal((await settle()).left, 0);
    assert.equal((await env.chunkKeys()).length, 2);
  });
}

test("a chunk that cannot be deleted holds back a request that may have lines in it", async () => {
  const { env, settle, requestDelete } = await setUp();
  env.objects.faults.add({ op: "delete", path: (await env.chunkKeys())[0]! });
  await requestDelete("t");
  await settle();
  await settle();
  assert.equal((await env.requests.list())[0]!.status, "received");
});

test("a damaged index file holds back only its tenant's chunks", async () => {
  const { env, options, pass } = await setUp();
  await pass({}, JOIN);
  const [damaged] = await listKeys(env.objects, "index/index_19658/t/");
  await env.objects.put(damaged!, new Uint8Array(10));
  await env.clock.advance(DELAY_MS);
  const { failures } = await runSweep(options());
  assert.deepEqual(
    failures.map(({ key }) => key),
    [damaged],
  );
  assert.deepEqual(
    (await env.chunkKeys()).map((key) => key[0]),
    [..."ttttu"],
  );
});

test("a pass with another index prefix does not complete a delete request", async () => {
  const { env, options, settle, requestDelete, lines } = await setUp();
  await requestDelete("t");
  await settle({}, { locations: [{ ...options().locations[0]!, prefix: "tsdb/" }] });
  assert.equal((await env.requests.list())[0]!.status, "received");
  await settle();
  assert.deepEqual(await env.indexedLines(), withoutSecrets(lines));
});

test("Loki's mark proves expiry, but not that the rest of a partly deleted chunk survived", async () => {
  const { env, options, settle, remove, requestDelete, lines } = await setUp();
  await requestDelete("t");
  const applied = (await env.requests.list()).map((request) => ({
    ...request,
    status: "processed" as const,
  }));
  const marks = (await env.indexedChunks()).map(({ name }) => ({
    ...name,
    reason: { kind: "loki" as const },
  }));
  await remove("lokits/deletes/");
  await remove("index/");
  await new Marker({ ...options(), store: env.objects }).mark(marks);
  await settle({}, { appliedDeletes: async () => applied });
  assert.deepEqual(
    await env.indexedLines(),
    withoutSecrets(lines).filter((line) => line.startsWith("t ")),
  );
  assert.equal((await env.chunkKeys()).length, 3);
});
