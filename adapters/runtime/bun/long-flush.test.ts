/** Needs the garbage collector, which core's tests cannot run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { toPushedStream } from "../../../core/query/engine/scan/memory-scanner.ts";
import { TestIngesters } from "../../../core/server/grpc/testing/ingesters.ts";
import { collectGarbage } from "./gc.ts";

test("a replica frees its stored chunks before its forced flush has ended", async () => {
  const streams = 1000;
  // Stale references in the engine can keep a few whole batches, so those are small.
  const settings = { flushBatchStreams: 10, indexVisibilityDelayMs: 0 };
  const { clock, members } = new TestIngesters(1, { settings });
  const { ingester } = members[0]!;
  const entries = [{ time: clock.now(), line: "line", metadata: [] }];
  for (let pod = 0; pod < streams; pod++)
    await ingester.push(SINGLE_TENANT, [toPushedStream(createLabels({ pod: `${pod}` }), entries)]);
  const chunks = Array.from(ingester.instances().chunks(), (chunk) => new WeakRef(chunk));
  let stored = 0;
  let aliveAtLastUpload = streams;
  const uploadIndex = async () => {
    if (stored < streams) return;
    await setImmediate();
    collectGarbage(true);
    aliveAtLastUpload = chunks.filter((chunk) => chunk.deref()).length;
  };
  await ingester.createFlusher({ put: async () => void stored++, uploadIndex }).flush();
  assert.ok(aliveAtLastUpload < streams / 4, `${aliveAtLastUpload} chunks`);
});
