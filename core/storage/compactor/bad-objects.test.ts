/** Tests that an object which cannot be read or deleted stops only its own work, and raises the alert. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { runCompaction, runPass } from "./pass.ts";
import { Compactor } from "./service.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const INTERVAL_MS = 600_000;
const BAD_INDEX = "index/index_19658/a/";

function createChunk(tenant: string, day: number, hour = 1) {
  const timeMs = DAY_0 + day * DAY_MS + hour * HOUR_MS;
  return {
    tenant,
    labels: { app: "x" },
    lines: ["keep", "secret"].map((line) => ({ timeMs, line })),
  };
}

/** Tenants a and b have a compacted chunk on days 0 and 5. The bad object is a's, of day 0. */
async function setUp() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 9 * DAY_MS });
  const base = env.passOptions();
  const bucket = env.openBucket("ingester", { startBuild: () => startInlineBuild(base.codecs) });
  await env.storeChunks(
    ["a", "b"].flatMap((tenant) => [0, 5].map((day) => createChunk(tenant, day))),
    bucket,
  );
  await runCompaction(base);
  let successMs = 0;
  const gauge = (name: string, seconds: number) => {
    if (name.includes("compact_tables_operation_last_successful")) successMs = 1000 * seconds;
  };
  const compactor = new Compactor({
    ...base,
    meter: { ...NOOP_METER, gauge },
    deletes: { requests: env.requests, settings: { cancelPeriodMs: 0, batchSize: 70 } },
    holder: "h",
    compactionIntervalMs: INTERVAL_MS,
    retentionIntervalMs: 0,
  });
  compactor.start();
  return {
    env,
    compactor,
    /** Runs some passes, and returns whether the last one counted as a success. */
    runPasses: async () => {
      // In one step, the clock would skip to the end while a long pass has no timer set.
      for (let step = 0; step < 16; step++) await env.clock.advance(INTERVAL_MS / 4);
      return env.clock.nowMs() - successMs <= INTERVAL_MS;
    },
    /** Spoils the first object below a prefix, and returns a function that repairs it. */
    spoil: async (prefix: string, fault: "damage" | "get" | "delete") => {
      const key = (await listKeys(env.objects, prefix))[0]!;
      const bytes = (await env.objects.get(key))!;
      if (fault === "damage") await env.objects.put(key, bytes.subarray(0, 20));
      else env.objects.faults.add({ op: fault, path: key, error: "EACCES" });
      return async () =>
        fault === "damage" ? await env.objects.put(key, bytes) : env.objects.faults.clear();
    },
  };
}

for (const [object, prefix, fault] of [
  ["a damaged index file", BAD_INDEX, "damage"],
  ["an unreadable index file", BAD_INDEX, "get"],
  ["an undeletable index file", BAD_INDEX, "delete"],
  ["a damaged chunk", "a/", "damage"],
  ["an unreadable chunk", "a/", "get"],
  ["an undeletable chunk", "a/", "delete"],
  ["an undeletable segment", "lokits/segments/a/", "delete"],
] as const) {
  test(`${object} holds back only the delete request of its tenant and day`, async () => {
    const { env, compactor, runPasses, spoil } = await setUp();
    const repair = await spoil(prefix, fault);
    // Late lines make the bad object's table need a compaction.
    await env.storeChunks([createChunk("a", 0, 2), createChunk("b", 0, 2)]);
    const request = (id: string, tenant: string, day: number) => {
      const startMs = DAY_0 + day * DAY_MS;
      return env.requestDelete({
        tenant,
        id,
        query: '{app="x"} |= "secret"',
        startMs,
        endMs: startMs + DAY_MS - 1,
      });
    };
    const removedLines = async () =>
      Object.fromEntries(
        (await env.requests.list())
          .filter(({ status }) => status === "processed")
          .map(({ id, receipt }) => [id, receipt?.linesRemoved]),
      );
    await request("a0", "a", 0);
    await runPasses();
    await request("a5", "a", 5);
    await request("b0", "b", 0);
    assert.equal(await runPasses(), false);
    assert.deepEqual(await removedLines(), { a5: 1, b0: 2 });

    await repair();
    assert.equal(await runPasses(), true);
    assert.deepEqual(await removedLines(), { a0: 2, a5: 1, b0: 2 });
    assert.equal((await env.indexedLines()).length, 12 - 5);
    await compactor.stop();
  });
}

test("a damaged index file that no step needs fails every pass until it is repaired", async () => {
  const { env, compactor, runPasses, spoil } = await setUp();
  for (const key of await listKeys(env.objects, "lokits/segments/")) await env.objects.delete(key);
  const repair = await spoil(BAD_INDEX, "damage");
  assert.equal(await runPasses(), false);
  await repair();
  assert.equal(await runPasses(), true);
  await compactor.stop();
});

for (const [prefix, chunksBefore] of [
  [BAD_INDEX, 3],
  ["a/", 5],
] as const) {
  test(`other chunks are merged when an object in ${prefix} is unreadable`, async () => {
    const { env, compactor, spoil } = await setUp();
    await compactor.stop();
    await env.storeChunks(
      ["a", "b"].flatMap((tenant) => [2, 3].map((hour) => createChunk(tenant, 0, hour))),
    );
    await runCompaction(env.passOptions());
    await spoil(prefix, "get");
    const chunkMerge = {
      afterMs: HOUR_MS,
      mergesOverlaps: true,
      blockSize: 1 << 18,
      targetSize: 1 << 20,
    };
    const { joined } = await runPass(env.passOptions({}, { chunkMerge }));
    assert.equal(joined?.chunksBefore, chunksBefore);
  });
}
