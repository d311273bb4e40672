/** Tests that each step of the compactor stays within its part of the memory budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { DAY_MS } from "../../model/schema.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { CREATED, Marker } from "./marks.ts";
import { runChunkMerge, runCompaction, runPass, runRetention, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0 } from "./testing/test-env.ts";

const KIB = 1 << 10;
const MIB = 1 << 20;
const NAMES_THE_LIMIT = /the memory limit leaves the compactor/;

function setUp(capacityBytes: number) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 3 * DAY_MS });
  const budget = new MemoryBudget(capacityBytes);
  const usage = { peakBytes: 0 };
  budget.onGrowth = () => {
    usage.peakBytes = Math.max(usage.peakBytes, budget.usedBytes);
  };
  const chunkMerge = { afterMs: 1, mergesOverlaps: true, blockSize: MIB, targetSize: MIB };
  const options = env.passOptions({}, { memory: budget.holder("compactor"), chunkMerge });
  /** Stores one-line chunks of a stream, each with an index file of about twice `labelBytes`. */
  const storeChunks = async (count: number, { labelBytes = 1, lineBytes = 1 }) => {
    const labels = { app: "a".repeat(labelBytes) };
    for (let index = 0; index < count; index++) {
      const lines = [{ timeMs: DAY_0 + 1000 * index, line: "x".repeat(lineBytes) }];
      await env.storeChunks([{ tenant: "t", labels, lines }]);
    }
  };
  const assertWithinBudget = () => {
    assert.ok(usage.peakBytes > 0 && usage.peakBytes <= capacityBytes, `peak: ${usage.peakBytes}`);
    assert.equal(budget.usedBytes, 0);
  };
  return { env, budget, options, storeChunks, assertWithinBudget };
}

test("a backlog of index files that exceeds the budget is merged in rounds", async () => {
  const { env, options, storeChunks, assertWithinBudget } = setUp(MIB);
  await storeChunks(60, { labelBytes: 10 * KIB });
  const { failures, tenants } = await runCompaction(options);
  assert.deepEqual({ failures, tenants }, { failures: [], tenants: 1 });
  assertWithinBudget();
  assert.equal((await listKeys(env.objects, "index/")).length, 1);
  assert.equal((await env.indexedLines()).length, 60);
});

test("index files that are too large to download together are merged one by one", async () => {
  const { env, options, storeChunks, assertWithinBudget } = setUp(200 * KIB);
  await storeChunks(5, { labelBytes: 10 * KIB });
  assert.deepEqual((await runCompaction(options)).failures, []);
  assertWithinBudget();
  assert.equal((await env.indexedLines()).length, 5);
});

test("an index file that cannot fit is rejected before it is decompressed", async () => {
  const { env, options, storeChunks } = setUp(KIB);
  await storeChunks(1, { labelBytes: KIB });
  const [key] = await listKeys(env.objects, "index/");
  const uncompressed = (await env.objects.get(key!))!;
  await env.objects.put(key!, await portableCodecs.compress(ENCODINGS.gzip, uncompressed));
  const codecs = { ...portableCodecs, decompress: () => assert.fail("it was decompressed") };
  const { failures } = await runCompaction({ ...options, codecs });
  assert.match(String(failures[0]?.error), NAMES_THE_LIMIT);
  assert.deepEqual(await listKeys(env.objects, "index/"), [key]);
});

test("rewriting an index that cannot fit fails with the name of the limit and loses nothing", async () => {
  const { env, budget, options, storeChunks } = setUp(50 * KIB);
  await storeChunks(2, { labelBytes: 10 * KIB });
  await runCompaction(env.passOptions());
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  for (const report of [await runRetention(options), await runChunkMerge(options)])
    assert.match(String(report!.failures[0]?.error), NAMES_THE_LIMIT);
  assert.equal(budget.usedBytes, 0);
  assert.equal((await env.indexedLines()).length, 2);
});

test("a small budget makes the groups of merged chunks smaller", async () => {
  const { env, options, storeChunks, assertWithinBudget } = setUp(MIB);
  // A group may take a sixth of the budget, which is three of these chunks.
  await storeChunks(12, { lineBytes: 50 * KIB });
  const { joined } = await runPass(options);
  assert.deepEqual(joined, { chunksBefore: 12, chunksAfter: 4, duplicates: 0, failures: [] });
  assertWithinBudget();
  assert.equal((await env.indexedLines()).length, 12);
});

test("the sweep handles more marks than fit in the budget at once", async () => {
  const { env, options, assertWithinBudget } = setUp(100 * KIB);
  const marker = new Marker({ ...options, store: env.objects });
  for (let fingerprint = 0n; fingerprint < 20n; fingerprint++) {
    const chunk = { tenant: "t", fingerprint, fromMs: DAY_0, throughMs: DAY_0, reason: CREATED };
    await marker.mark(Array.from({ length: 50 }, (_, checksum) => ({ ...chunk, checksum })));
  }
  assert.equal((await runSweep(options)).chunksDeleted, 20 * 50);
  assertWithinBudget();
});
