/** Tests that a backup is whole wherever a compaction falls during the copy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreUnreachable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { Finding } from "../repair/finding.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { type BackupOptions, backUp } from "./backup.ts";
import { createSweepOptions, runPass } from "./pass.ts";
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
      sourceName: "source",
      target: copy.objects,
      onFinding: (finding) => void findings.push(finding),
      ...overrides,
    });
  const compact = (delayMs = 0) => runPass({ ...options, sweepSettings: { delayMs, workers: 1 } });
  const assertRestoresWhole = async () => {
    assert.deepEqual([findings, await copy.leakedChunks()], [[], []]);
    await runPass(copy.passOptions());
    assert.deepEqual(await copy.indexedLines(), await env.indexedLines());
    assert.equal((await copy.indexedLines()).length, 4);
  };
  return { env, copy, findings, run, compact, assertRestoresWhole };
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
