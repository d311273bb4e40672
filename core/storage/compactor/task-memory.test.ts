/** Tests that each step of the compactor stays within its part of the memory budget. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { DAY_MS } from "../../model/schema.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { Random } from "../../sim/random.ts";
import { SimScratchDisk } from "../../sim/scratch-disk.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { CREATED, Marker } from "./marks.ts";
import { runChunkMerge, runCompaction, runPass, runRetention, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0 } from "./testing/test-env.ts";

const KIB = 1 << 10;
const MIB = 1 << 20;
const NAMES_THE_LIMIT = /the memory limit leaves the compactor/;

function setUp(capacityBytes: number, { isDiskFull = false } = {}) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 3 * DAY_MS });
  const budget = new MemoryBudget(capacityBytes);
  const usage = { peakBytes: 0 };
  budget.onGrowth = () => {
    usage.peakBytes = Math.max(usage.peakBytes, budget.usedBytes);
  };
  const chunkMerge = { afterMs: 1, mergesOverlaps: true, blockSize: MIB, targetSize: MIB };
  const scratchDisk = new SimScratchDisk(Infinity);
  scratchDisk.beforeWrite = () => assert.ok(!isDiskFull, "ENOSPC");
  const memory = budget.holder("compactor");
  const options = env.passOptions({}, { memory, chunkMerge, scratchDisk });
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
    assert.deepEqual([budget.usedBytes, scratchDisk.usedBytes], [0, 0]);
  };
  return { env, budget, options, storeChunks, assertWithinBudget };
}

test("a backlog of index files that exceeds the budget is merged", async () => {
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

test("without a disk, an index file that cannot fit is rejected before it is decompressed", async () => {
  const { env, options, storeChunks } = setUp(KIB);
  await storeChunks(1, { labelBytes: KIB });
  const [key] = await listKeys(env.objects, "index/");
  const uncompressed = (await env.objects.get(key!))!;
  await env.objects.put(key!, await portableCodecs.compress(ENCODINGS.gzip, uncompressed));
  const codecs = { ...portableCodecs, decompress: () => assert.fail("it was decompressed") };
  const { failures } = await runCompaction({ ...options, codecs, scratchDisk: undefined });
  assert.match(String(failures[0]?.error), NAMES_THE_LIMIT);
  assert.deepEqual(await listKeys(env.objects, "index/"), [key]);
});

/** Stores files of 20 streams each. A stream takes 2 KiB of the index, and has two chunks. */
async function storeStreams(env: CompactorTestEnv, files: number) {
  const random = new Random(1);
  for (let file = 0; file < files; file++) {
    const streams = Array.from({ length: 20 }, (_, number) => ({
      app: `app-${number % 2}`,
      pod: Buffer.from(random.bytes(0.75 * KIB)).toString("base64"),
    }));
    await env.storeChunks(
      streams.flatMap((labels) =>
        [0, 1000].map((ms) => ({
          tenant: "t",
          labels,
          lines: [{ timeMs: DAY_0 + ms, line: "x" }],
        })),
      ),
    );
  }
}

test("an index of several times the budget is merged, joined, deleted from and expired", async () => {
  const { env, options: plainOptions, assertWithinBudget } = setUp(MIB);
  await storeStreams(env, 80);
  // Only real gzip files are read as a stream.
  for (const key of await listKeys(env.objects, "index/"))
    await env.objects.put(key, gzipSync((await env.objects.get(key))!));
  const options = { ...plainOptions, codecs: portableCodecs };
  const { compaction, joined } = await runPass(options);
  assert.deepEqual([compaction.failures, joined!.chunksAfter], [[], 1600]);
  assert.ok(compaction.bytes > 2 * MIB);
  const range = { startMs: DAY_0, endMs: DAY_0 + DAY_MS };
  await env.requestDelete({ tenant: "t", id: "1", query: '{app="app-0"}', ...range });
  const deletes = { requests: env.requests, settings: { cancelPeriodMs: 0, batchSize: 1 } };
  await env.clock.advance(DAY_MS);
  assert.deepEqual((await runRetention({ ...options, deletes }))!.failures, []);
  assert.equal((await env.indexedLines()).length, 1600);
  // The sweep needs several batches, which share one download of the index.
  const get = env.objects.get.bind(env.objects);
  let downloads = 0;
  env.objects.get = (key, call) => {
    if (key.endsWith(".tsdb.gz") && !call?.range?.offset) downloads++;
    return get(key, call);
  };
  assert.equal((await runSweep(options)).chunksDeleted, 800);
  assert.equal(downloads, 1);
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  const retention = { ...options.retention, confirmed: true };
  assert.equal((await runRetention({ ...options, retention }))!.deleted, 1);
  assertWithinBudget();
});

test("with a full disk, an index that fits in memory is merged in rounds and expires", async () => {
  const { env, options, assertWithinBudget } = setUp(4 * MIB, { isDiskFull: true });
  await storeStreams(env, 10);
  assert.deepEqual((await runCompaction(options)).failures, []);
  assert.equal((await env.indexedLines()).length, 400);
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  assert.equal((await runRetention(options))!.deleted, 1);
  assertWithinBudget();
});

test("an index that fits neither in memory nor on the disk fails and loses nothing", async () => {
  const { env, budget, options } = setUp(100 * KIB, { isDiskFull: true });
  await storeStreams(env, 5);
  const needsRoom = /temporary data needs room in the simulated disk: ENOSPC/;
  assert.match(String((await runCompaction(options)).failures[0]?.error), needsRoom);
  await runCompaction(env.passOptions());
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  for (const report of [await runRetention(options), await runChunkMerge(options)])
    assert.match(String(report!.failures[0]?.error), needsRoom);
  assert.equal(budget.usedBytes, 0);
  assert.equal((await env.indexedLines()).length, 200);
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
