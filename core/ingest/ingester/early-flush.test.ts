/**
 * Tests that full chunks are flushed before the next periodic check when they use too much memory.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const LINE_BYTES = 1000;

test("full chunks are flushed early at the memory threshold, or at a lower one after a delay", async () => {
  const clock = new SimClock();
  let storedChunks = 0;
  let indexUploads = 0;
  const sink = {
    put: async () => void storedChunks++,
    uploadIndex: async () => void indexUploads++,
  };
  const ingester = new Ingester({
    settings: {
      ...DEFAULT_INGESTER,
      chunkEncoding: "none",
      chunkBlockSize: 4 * LINE_BYTES,
      chunkTargetSize: 20 * LINE_BYTES,
      fullChunksBytes: 100 * LINE_BYTES,
      indexUploadBytes: 50 * LINE_BYTES,
    },
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const lifecycle = new IngesterLifecycle(ingester, sink, undefined);
  await lifecycle.start();
  const labels = createLabels({ app: "x" });
  const countChunksInMemory = () =>
    [...ingester.instance(SINGLE_TENANT).streams()][0]!.chunks.length;
  const push = async (offsetNs: number) => {
    const text = new Uint8Array(LINE_BYTES).fill("A".charCodeAt(0));
    const times = BigInt64Array.of(clock.now() + BigInt(offsetNs));
    const rows = {
      rows: 1,
      times,
      text,
      starts: Uint32Array.of(0),
      ends: Uint32Array.of(LINE_BYTES),
    };
    await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  };

  // A chunk holds about 20 lines, and the threshold is 100 lines in full chunks. 90 lines stay
  // below it, and 130 exceed it.
  for (let row = 0; row < 90; row++) await push(row);
  await clock.advance(1);
  assert.deepEqual([storedChunks, indexUploads], [0, 0]);
  for (let row = 90; row < 130; row++) await push(row);
  // One millisecond lets a started flush finish, without reaching the periodic check.
  await clock.advance(1);
  assert.ok(storedChunks >= 5, `${storedChunks} chunks are stored`);
  assert.ok(indexUploads > 0);
  assert.ok(countChunksInMemory() <= 3, `${countChunksInMemory()} chunks are in memory`);
  const before = storedChunks;
  // Two more full chunks exceed the lower threshold, a quarter of the limit. It applies after two
  // seconds, and is checked by the next push.
  for (let row = 130; row < 170; row++) await push(row);
  await clock.advance(2000);
  assert.equal(storedChunks, before);
  await push(170);
  await clock.advance(1);
  assert.ok(storedChunks > before);
  await lifecycle.stop({ flush: true });
});
