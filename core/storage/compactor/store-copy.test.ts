/** Tests that a backup or migration is whole wherever a compaction falls during the copy. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { StoreUnreachable, Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { Finding } from "../repair/finding.ts";
import { rebuildIndex } from "../repair/rebuild.ts";
import { bucketStats } from "../repair/stats.ts";
import { IDENTITY_PREFIX } from "../store/identity.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { CLAIMS_PREFIX, UploadClaims } from "../store/upload-claims.ts";
import { type BackupOptions, backUp } from "./backup.ts";
import { type MigrateOptions, type MigrateState, migrateBucket } from "./migrate.ts";
import { createSweepOptions, runCompaction, runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

/** Stores two days that the next pass will merge and apply a delete request to. */
async function setUp() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 3 * DAY_MS });
  for (const hour of [1, 2, 25, 26]) {
    const lines = ["kept", "secret"].map((line) => ({ timeMs: DAY_0 + hour * HOUR_MS, line }));
    await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  }
  const query = '{app="a"} |= "secret"';
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query,
    startMs: 0,
    endMs: env.clock.nowMs(),
  });
  await env.clock.advance(2 * DAY_MS);
  const copy = new CompactorTestEnv({ nowMs: env.clock.nowMs() });
  const findings: Finding[] = [];
  const options = env.passOptions(
    {},
    { chunkMerge: { afterMs: 1, mergesOverlaps: true, blockSize: 64, targetSize: 4096 } },
  );
  const run = (overrides: Partial<BackupOptions> = {}) =>
    backUp({
      ...createSweepOptions(options.locations[0]!, options),
      indexes: [{ store: overrides.objects ?? env.objects, prefix: "index/" }],
      sourceName: "source",
      target: copy.objects,
      onFinding: (finding) => void findings.push(finding),
      ...overrides,
    });
  const migrate = (overrides: Partial<MigrateOptions> = {}) =>
    migrateBucket({
      ...createSweepOptions(options.locations[0]!, options),
      indexes: [{ store: overrides.objects ?? env.objects, prefix: "index/" }],
      target: {
        objects: copy.objects,
        chunks: copy.openBucket("migrate").chunks,
        indexPrefix: "index/",
        schema: options.schema,
      },
      listDeletes: () => env.requests.list(),
      onTable: () => {},
      from: 0n,
      to: 2n ** 62n,
      onFinding: (finding) => void findings.push(finding),
      ...overrides,
    });
  const kept = (await env.indexedLines()).filter((line) => line.endsWith("kept"));
  const compact = (delayMs = 0) => runPass({ ...options, sweepSettings: { delayMs, workers: 1 } });
  const assertRestoresWhole = async () => {
    assert.deepEqual([findings, await copy.leakedChunks()], [[], []]);
    await runPass(copy.passOptions());
    assert.deepEqual(await copy.indexedLines(), await env.indexedLines());
    assert.equal((await copy.indexedLines()).length, 4);
  };
  return { env, copy, findings, kept, options, run, migrate, compact, assertRestoresWhole };
}

/** Returns a read-only view that runs `action` before its nth request. */
function interrupt(store: ObjectStore, nth: number, action: () => Promise<unknown>): ObjectStore {
  let count = 0;
  let running: Promise<unknown> = Promise.resolve();
  const before = () => (++count === nth ? (running = action()) : running);
  return {
    get: (...request) => before().then(() => store.get(...request)),
    folders: (...request) => before().then(() => store.folders(...request)),
    async *list(...request) {
      await before();
      yield* store.list(...request);
    },
    put: () => assert.fail("the source was written"),
    delete: () => assert.fail("the source was written"),
  };
}

for (const delayMs of [0, HOUR_MS]) {
  test(`a pass with a delay of ${delayMs} ms at any request leaves the backup whole`, async () => {
    for (let nth = 1; ; nth++) {
      const { env, run, compact, assertRestoresWhole } = await setUp();
      let pass: Promise<unknown> | undefined;
      await run({ objects: interrupt(env.objects, nth, () => (pass = compact(delayMs))) });
      if (pass === undefined) return assert.ok(nth > 15);
      await assertRestoresWhole();
    }
  });

  test(`a pass with a delay of ${delayMs} ms at any request leaves a migration whole`, async () => {
    for (let nth = 1; ; nth++) {
      const { env, copy, findings, kept, migrate, compact } = await setUp();
      let pass: Promise<unknown> | undefined;
      const { isWhole } = await migrate({
        objects: interrupt(env.objects, nth, () => (pass = compact(delayMs))),
      });
      assert.deepEqual([isWhole, findings, await copy.leakedChunks()], [true, [], []]);
      assert.deepEqual(await copy.indexedLines(), kept);
      if (pass === undefined) return assert.ok(nth > 15);
    }
  });
}

test("an interrupted backup continues, and drops what the source has replaced", async () => {
  const { env, copy, run, compact, assertRestoresWhole } = await setUp();
  const objects = interrupt(env.objects, 14, () => Promise.reject(new StoreUnreachable("down")));
  await assert.rejects(run({ objects }), /down/);
  assert.notDeepEqual(await copy.chunkKeys(), []);
  await assert.rejects(run({ sourceName: "another" }), /not empty/);
  await assert.rejects(run({ objects: copy.objects }), /unfinished backup/);
  await compact();
  await run();
  await assert.rejects(run(), /not empty/);
  await assertRestoresWhole();
});

test("missing, damaged and unreadable chunks are reported, and the rest is copied", async () => {
  const { env, copy, run, findings } = await setUp();
  const [missing, damaged, unreadable, intact] = await env.chunkKeys();
  await env.objects.delete(missing!);
  await env.objects.put(damaged!, new Uint8Array(1));
  env.objects.faults.add({ op: "get", path: unreadable! });
  await run();
  assert.deepEqual(findings.map(({ key }) => key).sort(), [missing, damaged, unreadable]);
  assert.deepEqual(await copy.chunkKeys(), [damaged, intact]);
});

for (const tool of ["run", "migrate"] as const) {
  const name = tool === "run" ? "backup" : "migration";

  test(`a ${name} keeps a chunk that is uploaded between two pages of its listing`, async () => {
    const { env, copy, ...tools } = await setUp();
    const writer = env.openBucket("writer");
    writer.uploadIndex = async () => {};
    const lines = [{ timeMs: env.clock.nowMs(), line: "late" }];
    const objects: ObjectStore = {
      ...interrupt(env.objects, 0, async () => {}),
      async *list(prefix) {
        if (prefix !== "") return yield* env.objects.list(prefix);
        // The tenant sorts after "lokits/", so the listing has passed the claims by then.
        for await (const object of env.objects.list("")) if (object.key < "t") yield object;
        await env.storeChunks([{ tenant: "t", labels: { app: "b" }, lines }], writer);
        for await (const object of env.objects.list("")) if (object.key >= "t") yield object;
      },
    };
    assert.equal((await tools[tool]({ objects })).unindexed, 1);
    await copy.clock.advance(2 * HOUR_MS);
    await runPass(copy.passOptions());
    assert.ok((await copy.indexedLines()).some((line) => line.endsWith("late")));
  });
}

test("a backup takes an unindexed chunk only once its claim has had time to be listed", async () => {
  const { env, run } = await setUp();
  const writer = env.openBucket("writer");
  writer.uploadIndex = async () => {};
  const lines = [{ timeMs: env.clock.nowMs(), line: "late" }];
  await env.storeChunks([{ tenant: "t", labels: { app: "b" }, lines }], writer);
  const objects: ObjectStore = {
    ...interrupt(env.objects, 0, async () => {}),
    async *list(prefix) {
      for await (const object of env.objects.list(prefix))
        if (!object.key.startsWith(CLAIMS_PREFIX)) yield object;
    },
  };
  assert.equal((await run({ objects })).unindexed, 0);
  await env.clock.advance(HOUR_MS);
  const target = new CompactorTestEnv({ nowMs: env.clock.nowMs() }).objects;
  assert.equal((await run({ objects, target })).unindexed, 1);
});

test("a backup reports a claim that the store refuses, and copies the rest", async () => {
  const { env, copy, findings, run } = await setUp();
  const key = `${CLAIMS_PREFIX}refused`;
  await env.objects.put(key, new Uint8Array(1));
  const objects: ObjectStore = {
    ...interrupt(env.objects, 0, async () => {}),
    get: (name) =>
      name === key ? Promise.reject(new Unavailable("denied")) : env.objects.get(name),
  };
  await run({ objects });
  assert.deepEqual(findings, [{ kind: "damaged", key, what: "left out: denied" }]);
  assert.deepEqual(await copy.chunkKeys(), await env.chunkKeys());
});

test("marked chunks whose index is lost are copied", async () => {
  const { env, copy, run, compact } = await setUp();
  await compact(HOUR_MS);
  for (const key of await listKeys(env.objects, "index/")) await env.objects.delete(key);
  assert.equal((await run()).unindexed, 10);
  assert.deepEqual(await copy.chunkKeys(), await env.chunkKeys());
});

test("an index under another prefix is rejected", async () => {
  const { env, run } = await setUp();
  await assert.rejects(
    run({ indexes: [{ store: env.objects, prefix: "tsdb/" }] }),
    /is in index\//,
  );
});

test("stats and rebuild read the replacement of an index file that vanishes", async () => {
  for (const tool of ["stats", "rebuild"]) {
    const { env, options } = await setUp();
    const store = interrupt(env.objects, 2, () => runCompaction(options));
    const { codecs, clock, locations } = options;
    const folder = { store, codecs, clock, chunks: locations[0]!.chunks, indexPrefix: "index/" };
    const rebuild = { ...folder, tablePrefix: "index_", replace: false, onFinding: () => {} };
    if (tool === "stats") assert.equal((await bucketStats(folder)).tenants[0]?.lines, 8);
    else assert.equal((await rebuildIndex(rebuild)).kept, 2);
  }
});

test("a migration omits deleted lines of a renamed tenant, and none of the target's own", async () => {
  const { copy, kept, migrate } = await setUp();
  await copy.storeChunks([
    { tenant: "u", labels: { app: "a" }, lines: [{ timeMs: DAY_0, line: "secret" }] },
  ]);
  const own = await copy.indexedLines();
  const { linesDeleted } = await migrate({ tenants: new Map([["t", "u"]]) });
  await runPass(copy.passOptions());
  assert.deepEqual(await copy.indexedLines(), [
    ...own,
    ...kept.map((line) => line.replace("t", "u")),
  ]);
  assert.equal(linesDeleted, 4);
});

test("a migration applies processed requests to orphans, but not to lines pushed again", async () => {
  const { env, copy, kept, migrate, compact } = await setUp();
  const { key, name } = (await env.indexedChunks())[0]!;
  const orphan = (await env.objects.get(key))!;
  await compact();
  await env.objects.put(key, orphan);
  await new UploadClaims({ store: env.objects, prefix: "index/" }, "killed").add(name);
  await env.storeChunks([
    { tenant: "t", labels: { app: "a" }, lines: [{ timeMs: DAY_0, line: "secret" }] },
  ]);
  const { unindexed } = await migrate();
  assert.deepEqual(await copy.indexedLines(), [`t {app="a"} ${DAY_0} secret`, ...kept]);
  assert.equal(unindexed, 1);
  assert.equal((await migrate({ ignoresOrphans: true })).skipped, 1);
});

for (const tool of ["run", "migrate"] as const) {
  const name = tool === "run" ? "backup" : "migration";

  test(`a ${name} after a retention mistake has the lines that a pass could restore`, async () => {
    const { env, copy, kept, compact, ...tools } = await setUp();
    env.setLimits("t", { retentionPeriodMs: DAY_MS });
    await compact(HOUR_MS);
    assert.deepEqual(await env.indexedLines(), []);
    await tools[tool]();
    await runPass(copy.passOptions());
    assert.deepEqual(await copy.indexedLines(), kept);
  });

  test(`a ${name} gets the identity of its source only when it is complete`, async () => {
    const { env, copy, ...tools } = await setUp();
    await env.objects.put(`${IDENTITY_PREFIX}a`, new Uint8Array(1));
    await copy.objects.put(`${IDENTITY_PREFIX}b`, new Uint8Array(1));
    const objects = interrupt(env.objects, 14, () => Promise.reject(new StoreUnreachable("down")));
    await assert.rejects(tools[tool]({ objects }), /down/);
    assert.equal((await listKeys(copy.objects, IDENTITY_PREFIX)).length, 1);
    await tools[tool]();
    assert.equal((await listKeys(copy.objects, IDENTITY_PREFIX)).length, 2);
  });
}

test("a resumed migration copies a table that has changed, and reports changed requests", async () => {
  const { env, copy, findings, migrate } = await setUp();
  let state: MigrateState | undefined;
  await migrate({ onState: (reached) => void (state = reached) });
  await env.storeChunks([
    { tenant: "t", labels: { app: "a" }, lines: [{ timeMs: DAY_0, line: "late" }] },
  ]);
  await env.requestDelete({
    tenant: "t",
    id: "00000002",
    query: '{app="b"}',
    startMs: 0,
    endMs: DAY_0,
  });
  assert.equal((await migrate({ state })).isWhole, false);
  assert.deepEqual(
    findings.map(({ key }) => key),
    ["t/00000002"],
  );
  assert.equal((await copy.indexedLines()).length, 5);
});

test("a migration fails if the source's index counts other lines than were read", async () => {
  const { env, migrate } = await setUp();
  const { name } = (await env.indexedChunks())[0]!;
  for (const key of await listKeys(env.objects, "index/")) await env.objects.delete(key);
  const bucket = env.openBucket("other");
  const stream = {
    tenant: literalTenant("t"),
    labels: createLabels({ app: "a" }),
    fingerprint: name.fingerprint,
  };
  bucket.remember({ ...stream, ref: { ...name, kb: 1, entries: 3 } });
  await bucket.uploadIndex();
  const { linesExpected, linesIn, isWhole, skipped } = await migrate();
  // Nothing shows that the other three chunks belong to this index.
  assert.deepEqual([linesExpected, linesIn, isWhole, skipped], [3, 2, false, 3]);
});

for (const missingDay of [0, 1]) {
  test(`a backup completes the entries of a chunk that day ${missingDay} does not list yet`, async () => {
    const { env, copy, findings, run } = await setUp();
    const before = new Set(await listKeys(env.objects, "index/"));
    const lines = [-1, 1].map((ms) => ({ timeMs: DAY_0 + DAY_MS + ms, line: "at midnight" }));
    await env.storeChunks([{ tenant: "t", labels: { app: "b" }, lines }]);
    const added = (await listKeys(env.objects, "index/")).filter((key) => !before.has(key));
    assert.equal(added.length, 2);
    await env.objects.delete(added[missingDay]!);
    await run();
    const table = added[missingDay]!.split("/")[1]!;
    for (const key of await listKeys(copy.objects, "index/"))
      if (!key.includes(table)) await copy.objects.delete(key);
    const spanning = (await copy.indexedChunks()).filter(
      ({ name }) => name.fromMs === lines[0]!.timeMs,
    );
    assert.deepEqual([findings, spanning.length], [[], 1]);
  });
}
