import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs as codecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { SCHEMA_V13, TestIngesters } from "../../../server/grpc/testing/ingesters.ts";
import { EPOCH, push } from "../../../server/routes/testing/storage-layouts.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";
import { startInlineBuild } from "./build.ts";

test("small chunks are not downloaded again while queries hold all memory", async (t) => {
  const budget = new MemoryBudget(8 << 20);
  budget.holder("queries").createReservation().forceReserve(budget.capacityBytes);
  const objects = new MemoryObjectStore();
  const { clock, limits, members } = new TestIngesters(1, { now: EPOCH });
  const bucket = new Bucket({
    schema: SCHEMA_V13,
    limits: { forTenant: () => limits },
    codecs,
    clock,
    logger: NOOP_LOGGER,
    objects,
    form: "plain",
    indexPrefix: "index/",
    uploader: "a",
    segments: {
      startBuild: () => startInlineBuild(codecs),
      buildMemory: budget.holder("segment_builds"),
    },
  });
  const { ingester } = members[0]!;
  const entries = Array.from({ length: 50 }, (_, pod) => {
    return { labels: createLabels({ pod: `${pod}` }), time: EPOCH, line: "line", metadata: [] };
  });
  await push(ingester, entries, {});
  const get = t.mock.method(objects, "get");
  await ingester.createFlusher(bucket).sweep({ force: true });
  await bucket.segmentWriter!.drain();
  assert.equal(bucket.segmentWriter!.droppedChunks, 0);
  assert.equal(get.mock.callCount(), 0);
});
