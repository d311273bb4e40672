/** Tests that merging and segment builds leave room for pushes on a local disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { type PassOptions, runChunkMerge, runCompaction, runPass, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const STREAMS = 12;

/** Stores two chunks for each stream on a disk of which they take `usedShare`. */
async function setUp(usedShare: number) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 5 * DAY_MS });
  await env.storeChunks(
    Array.from({ length: 2 * STREAMS }, (_, index) => ({
      tenant: "t",
      labels: { app: `app${index % STREAMS}` },
      lines: [{ timeMs: DAY_0 + index, line: `line ${index} `.repeat(1000) }],
    })),
  );
  const measureUsedBytes = async () =>
    (await Array.fromAsync(env.objects.list(""))).reduce((sum, { size }) => sum + size, 0);
  const disk = { total: (await measureUsedBytes()) / usedShare };
  const measureDisk = async () => ({ ...disk, free: disk.total - (await measureUsedBytes()) });
  const base = env.passOptions();
  const startBuild = () => startInlineBuild(base.codecs);
  const { segmentWriter } = env.openBucket("compactor", { startBuild });
  const options: PassOptions = {
    ...base,
    locations: [{ ...base.locations[0]!, measureDisk, segmentWriter }],
    chunkMerge: { afterMs: HOUR_MS, mergesOverlaps: true, blockSize: 1 << 18, targetSize: 1 << 20 },
  };
  return { env, options, measureDisk };
}

test("a day that is larger than the spare space is merged over several passes", async () => {
  const { env, options, measureDisk } = await setUp(0.6);
  const lines = await env.indexedLines();
  await runCompaction(options);
  for (let pass = 0; pass < 5; pass++) {
    assert.deepEqual((await runChunkMerge(options))?.failures, []);
    const { free, total } = await measureDisk();
    assert.ok(free >= 0.15 * total, `${free} of ${total} bytes are free`);
    assert.deepEqual(await env.indexedLines(), lines);
    await env.clock.advance(HOUR_MS);
    await runSweep(options);
  }
  assert.equal((await env.chunkKeys()).length, STREAMS);
});

test("no segment is built on a nearly full disk, and that is no failure", async () => {
  const { segments } = await runPass((await setUp(0.97)).options);
  assert.deepEqual([segments.missing, segments.written, segments.failures], [2 * STREAMS, 0, []]);
});
