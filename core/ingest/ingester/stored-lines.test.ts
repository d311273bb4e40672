import assert from "node:assert/strict";
import { test } from "node:test";
import { deferred } from "../../lib/concurrency/deferred.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { toPushedStream } from "../../query/engine/scan/memory-scanner.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { settle } from "../../sim/clock.ts";
import { StoredLines } from "./stored-lines.ts";

const NOW = 1_700_000_000_000_000_000n;

test("the request for another replica's chunk waits for a turn of the flush", async () => {
  const { ingester } = new TestIngesters(1, { now: NOW }).members[0]!;
  const labels = createLabels({ app: "x" });
  const pushed = toPushedStream(labels, [{ time: NOW, line: "line", metadata: [] }]);
  await ingester.push(SINGLE_TENANT, [pushed]);
  const instance = ingester.find(SINGLE_TENANT)!;
  const stream = instance.find(pushed.labelText)!;
  const { builder, digests } = stream.chunks[0]!;
  const events: string[] = [];
  const storedLines = new StoredLines({
    ...ingester.deps,
    buckets: { isMissing: async () => events.push("request") === 0, spans: () => [] },
    uploaded: { adopt: () => void events.push("adopted") },
    storeBinding: { describeIndex: () => [], readsIndex: async () => true },
  });
  const record = {
    ...builder.bounds(),
    a: digests!.a,
    b: digests!.b,
    fingerprint: stream.fingerprint,
    ref: { fromMs: builder.firstMs, throughMs: builder.lastMs, checksum: 1, kb: 0, entries: 1 },
    indexedMs: 0,
    index: [],
  };
  const turn = deferred<void>();
  const due = { instance, stream, chunks: [...stream.chunks] };
  const pacer = { step: () => turn.promise };
  const done = storedLines.subtract(due, [record], { pacer, onStored() {} });
  await settle();
  assert.deepEqual(events, []);
  turn.resolve();
  await done;
  assert.deepEqual(events, ["request", "adopted"]);
  assert.deepEqual(due.chunks, []);
});
