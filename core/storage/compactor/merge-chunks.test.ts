/**
 * Tests that merging a stream's small chunks preserves query results, also across crashes, deletes
 * and corruption. The `joined` field of a pass report holds the merge's counts.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { readWhole } from "../../ports/object-store.ts";
import { Random } from "../../sim/random.ts";
import { planChunkMerges } from "./merge-chunks.ts";
import type { PassOptions } from "./pass.ts";
import { runChunkMerge, runCompaction, runPass } from "./pass.ts";
import { newQuerier, runQueries } from "./testing/queries.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS, type Line } from "./testing/test-env.ts";

const NOW = DAY_0 + 3 * DAY_MS;
const SWEEP_DELAY_MS = 2 * HOUR_MS;
const MERGE_SETTINGS = {
  afterMs: HOUR_MS,
  mergesOverlaps: false,
  blockSize: 200,
  targetSize: 1 << 20,
};

function createPassOptions(
  env: CompactorTestEnv,
  overrides: Partial<PassOptions> = {},
): PassOptions {
  return env.passOptions(
    { enabled: false },
    {
      chunkMerge: MERGE_SETTINGS,
      sweepSettings: { delayMs: SWEEP_DELAY_MS, workers: 1 },
      ...overrides,
    },
  );
}

/**
 * Stores three mergeable chunks (one from a replica), one that crosses midnight, and one of another
 * stream.
 */
async function setUp(): Promise<CompactorTestEnv> {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const chunk = (app: string, ...seconds: number[]) => ({
    tenant: "t",
    labels: { app },
    lines: seconds.map((second) => ({ timeMs: DAY_0 + 1000 * second, line: `line ${second}` })),
  });
  await env.storeChunks([
    chunk("x", 1, 2, 3),
    chunk("x", 2, 3, 4),
    chunk("x", 70, 71),
    chunk("x", 86_399, 86_401),
    chunk("y", 1),
  ]);
  await runCompaction(createPassOptions(env));
  return env;
}

test("small chunks are merged once if enabled, and the originals are deleted after the delay", async () => {
  const env = await setUp();
  const run = async (overrides: Partial<PassOptions> = {}) =>
    (await runPass(createPassOptions(env, overrides))).joined;
  // Nothing is merged while merging is off, the table is too recent, or the run is dry.
  assert.equal(await run({ chunkMerge: { ...MERGE_SETTINGS, afterMs: 0 } }), undefined);
  assert.equal(
    (await run({ chunkMerge: { ...MERGE_SETTINGS, afterMs: 3 * DAY_MS } }))?.chunksBefore,
    0,
  );
  assert.equal((await run({ dryRun: true }))?.chunksBefore, 3);
  assert.equal((await env.chunkKeys()).length, 5);
  // Lines 2 and 3 are the duplicates. The three originals stay in the store until the sweep.
  assert.deepEqual(await run(), { chunksBefore: 3, chunksAfter: 1, duplicates: 2, failures: [] });
  assert.equal((await env.chunkKeys()).length, 6);
  await env.clock.advance(SWEEP_DELAY_MS);
  assert.equal((await run())?.chunksBefore, 0);
  assert.equal((await env.chunkKeys()).length, 3);
});

test("merging generated replicas with equal timestamps and metadata preserves query results", async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new Random(seed);
    let timeMs = DAY_0 + 1;
    const lines = Array.from({ length: 150 }, (_, at): Line => {
      timeMs += 1000 * random.int(0, 2);
      // Some neighbours differ in their metadata alone.
      return {
        timeMs,
        line: `ünï ${at >> 1}`,
        metadata: at % 2 ? [["id", `${random.int(0, 5)}`]] : [],
      };
    });
    const env = new CompactorTestEnv({ nowMs: NOW });
    for (let replica = 0; replica <= seed % 3; replica++) {
      // The first replica has every line, and the others lack about a tenth.
      const left = lines.filter(() => replica === 0 || random.int(0, 10) > 0);
      const chunks = [];
      while (left.length > 0)
        chunks.push({
          tenant: "t",
          labels: { app: "x" },
          lines: left.splice(0, random.int(1, 20)),
        });
      await env.storeChunks(chunks);
    }
    await runCompaction(createPassOptions(env));
    const before = await runQueries(newQuerier(env));
    // Odd seeds use a target size so small that the merge needs several chunks.
    const chunkMerge = {
      ...MERGE_SETTINGS,
      targetSize: seed % 2 ? 1500 : MERGE_SETTINGS.targetSize,
    };
    const { joined } = await runPass(createPassOptions(env, { chunkMerge }));
    assert.equal(joined!.chunksAfter > 1, seed % 2 === 1, `seed ${seed}`);
    assert.equal((await env.indexedChunks()).length, joined!.chunksAfter, `seed ${seed}`);
    assert.deepEqual(await runQueries(newQuerier(env)), before, `seed ${seed}`);
  }
});

test("a crash at any store call of a merge loses and duplicates nothing, for new and running readers", async () => {
  let crashPoint = 0;
  for (; ; crashPoint++) {
    const env = await setUp();
    const running = newQuerier(env);
    const before = await runQueries(running);
    // Each crash point is tried twice: once with an interrupted put lost, and once with it stored.
    env.objects.faults.add({
      op: "*",
      nth: 1 + (crashPoint >> 1),
      writtenFraction: crashPoint % 2,
      stop: true,
    });
    const report = await runChunkMerge(createPassOptions(env)).catch((error) =>
      assert.ok(error instanceof Unavailable),
    );
    if (report?.failures.length === 0) break;
    env.objects.faults.clear();
    env.objects.restart();
    assert.deepEqual(await env.leakedChunks(), [], `kill ${crashPoint}`);
    assert.deepEqual(await runQueries(newQuerier(env)), before, `kill ${crashPoint}`);
    // After the delay, the pass that repeats the merge also sweeps the crashed run's deletion
    // marks.
    for (let pass = 0; pass < 2; pass++) {
      await env.clock.advance(SWEEP_DELAY_MS);
      assert.deepEqual(await runQueries(running), before, `kill ${crashPoint}`);
      await runPass(createPassOptions(env));
      assert.deepEqual(await runQueries(running), before, `kill ${crashPoint}`);
    }
    assert.equal((await env.chunkKeys()).length, 3, `kill ${crashPoint}`);
  }
  assert.ok(crashPoint > 30, `only ${crashPoint} kills`);
});

test("a delete request pending during a merge removes its lines from the merged chunk", async () => {
  const env = await setUp();
  const kept = (await env.indexedLines()).filter((line) => !line.endsWith("line 2"));
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"} |= "2"',
    startMs: 0,
    endMs: NOW,
  });
  assert.equal((await runPass(createPassOptions(env))).joined?.chunksAfter, 1);
  await env.clock.advance(25 * HOUR_MS);
  // One failed write interrupts the delete run, and the next pass finishes it.
  env.objects.faults.add({ op: "put", nth: 4 });
  assert.equal((await runPass(createPassOptions(env))).retention?.failures.length, 1);
  const { retention } = await runPass(createPassOptions(env));
  assert.equal(retention?.finished[0]?.receipt.linesRemoved, 1);
  assert.deepEqual(await env.indexedLines(), kept);
});

test("a corrupt chunk is kept and the others are merged", async () => {
  const env = await setUp();
  const { key } = (await env.indexedChunks()).find(({ name }) => name.fromMs === DAY_0 + 70_000)!;
  await env.objects.put(key, (await env.objects.get(key))!.slice(0, -9));
  assert.equal((await runChunkMerge(createPassOptions(env)))?.chunksBefore, 2);
  assert.ok((await env.indexedChunks()).some((chunk) => chunk.key === key));
});

test("a merged chunk that fails verification does not replace the originals", async () => {
  const env = await setUp();
  const before = await env.indexedChunks();
  // This codec silently changes every "n" to "m".
  const codecs: Codecs = {
    ...createPassOptions(env).codecs,
    compress: (_, bytes) => bytes.map((byte) => (byte === 0x6e ? 0x6d : byte)),
  };
  assert.match(
    String((await runChunkMerge(createPassOptions(env, { codecs })))?.failures[0]?.error),
    /lacks an entry/,
  );
  // Now the store drops the first byte of each chunk.
  const put = env.objects.put.bind(env.objects);
  env.objects.put = (key, bytes) =>
    put(key, key.startsWith("t/") ? readWhole(bytes).slice(1) : bytes);
  assert.match(
    String((await runChunkMerge(createPassOptions(env)))?.failures[0]?.error),
    /does not read back/,
  );
  assert.deepEqual(await env.indexedChunks(), before);
});

test("planChunkMerges() ends a group at a large non-overlapping chunk or at the size limit", () => {
  const planGroupSizes = (...chunks: (readonly [fromMs: number, kb: number])[]) => {
    const refs = chunks.map(([fromMs, kb]) => ({
      fromMs,
      throughMs: fromMs + 10,
      kb,
      entries: 1,
      checksum: 0,
    }));
    return planChunkMerges(refs, { fromMs: 0, throughMs: DAY_MS }, 1 << 20).map(
      ({ length }) => length,
    );
  };
  assert.deepEqual(planGroupSizes([0, 1], [10, 1], [20, 5000], [30, 1], [40, 1]), [2, 2]);
  // Large chunks are merged only if they overlap by more than a millisecond.
  assert.deepEqual(planGroupSizes([0, 5000], [9, 5000]), []);
  assert.deepEqual(planGroupSizes([0, 5000], [5, 5000], [12, 5000]), [3]);
  // Twelve chunks of 1000 KiB fill the target group size of 12 MiB.
  assert.deepEqual(
    planGroupSizes(...Array.from({ length: 30 }, (_, at) => [10 * at, 1000] as const)),
    [12, 12, 6],
  );
});
