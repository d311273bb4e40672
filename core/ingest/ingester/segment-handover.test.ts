/** Tests that a flushed chunk stays in its indexed part until its stored segment takes over. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rowsToBlock } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { type StartBuild, startInlineBuild } from "../../storage/store/segments/build.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import type { FlushOptions } from "./sweep.ts";
import { SECOND, START, Testbed } from "./testing/testbed.ts";

/** Stores and indexes one chunk, whose segment is not finished until `built` settles. */
async function flushWithStalledBuild() {
  const clock = new SimClock();
  const deps = { schema: SIM_SCHEMA, codecs, clock, logger: NOOP_LOGGER, meter: NOOP_METER };
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const built = Promise.withResolvers<void>();
  const startBuild: StartBuild = () => {
    const build = startInlineBuild(codecs);
    return { ...build, finish: () => built.promise.then(() => build.finish()) };
  };
  const bucket = new Bucket({
    ...deps,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "a",
    limits,
    segments: { startBuild, inBackground: true },
  });
  const ingester = new Ingester({
    ...deps,
    limits,
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "snappy", chunkIdlePeriodMs: 1000 },
    indexMemory: new MemoryBudget().holder("live_segments"),
    memoryBudget: new MemoryBudget(256 << 20),
  });
  const labels = createLabels({ app: "a" });
  const rows = rowsToBlock([[clock.now(), "line"]]);
  await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  await clock.advance(61_000);
  await ingester.seal();
  ingester.indexer!.noteQuery(SINGLE_TENANT);
  await ingester.indexer!.update();
  const lifecycle = new IngesterLifecycle(ingester, bucket, undefined);
  const { flusher } = lifecycle;
  const countChunksAfterSweep = async (options?: FlushOptions) => {
    await flusher.sweep(options);
    return ingester.lines.chunks.size;
  };
  assert.equal(await countChunksAfterSweep({ uploadIndex: true }), 1);
  assert.ok([...ingester.lines.chunks.values()][0]!.indexed);
  await clock.advance(30_000);
  assert.equal(await countChunksAfterSweep(), 1);
  return { clock, bucket, built, ingester, lifecycle, countChunksAfterSweep };
}

test("a flushed chunk is released once its segment is written, or has failed", async () => {
  for (const fails of [false, true]) {
    const { bucket, built, countChunksAfterSweep } = await flushWithStalledBuild();
    if (fails) built.reject(new Error("the build has failed"));
    else built.resolve();
    await bucket.segmentWriter!.drain();
    assert.equal(bucket.segmentWriter!.droppedChunks, Number(fails));
    assert.equal(await countChunksAfterSweep(), 0);
  }
});

test("it waits behind a long queue of builds, but for half an hour at most", async () => {
  const { clock, countChunksAfterSweep } = await flushWithStalledBuild();
  await clock.advance(29 * 60_000);
  assert.equal(await countChunksAfterSweep(), 1);
  await clock.advance(30_000);
  assert.equal(await countChunksAfterSweep(), 0);
});

test("it also waits while the periodic sweeps work off a backlog", async () => {
  const { clock, ingester, lifecycle } = await flushWithStalledBuild();
  ingester.measureBacklog = () => (ingester.backlogBytes = ingester.memory.holder.maxBytes / 2);
  await lifecycle.start();
  await clock.advance(120_000);
  assert.equal(ingester.lines.chunks.size, 1);
});

test("it does not wait in a forced or urgent sweep", async () => {
  for (const options of [{ force: true }, { isUrgent: true }]) {
    const { countChunksAfterSweep } = await flushWithStalledBuild();
    assert.equal(await countChunksAfterSweep(options), 0);
  }
});

test("a search for an ID does not read an uploaded chunk that is still in an indexed part", async () => {
  const testbed = await new Testbed(undefined, { chunkIdlePeriodMs: 1000 }).start();
  await testbed.push("a", "x", [[START + SECOND, "id=5f2c91d07be34a68"]]);
  await testbed.index();
  await testbed.wait(2);
  await testbed.lifecycle.flusher.sweep();
  assert.ok([...testbed.ingester.lines.chunks.values()][0]!.storedAs);
  assert.deepEqual(await testbed.query("a", '{app="x"} |= "0a1b2c3d4e5f6071"'), []);
  assert.equal(testbed.storedLines, 0);
});
