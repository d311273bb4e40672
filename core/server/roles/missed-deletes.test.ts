/** Tests ingesters after an outage of the store, during which `lokits compact` could not ask them. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { Pods, STREAMS } from "./testing/pods.ts";

const MINUTE_MS = 60_000;
const REQUEST_ID = "0000abcd";

/** Returns a cluster whose members have failed to upload their chunks for two minutes. */
async function startInOutage(): Promise<Pods> {
  const pods = await new Pods({
    "compactor.retention_enabled": true,
    "compactor.compaction_interval": msToNs(10_000),
    "compactor.delete_request_cancel_period": msToNs(1000),
    "compactor.retention_delete_delay": 0n,
  }).start();
  await pods.push(STREAMS);
  for (const member of pods.members) member.failsUploads = true;
  const flushes = pods.members.map(({ running }) => running!.server.ingester!.lifecycle.flusher);
  void Promise.allSettled(flushes.map((flusher) => flusher.flush()));
  await pods.wait(2 * MINUTE_MS);
  return pods;
}

const NO_LINES = { linesMatched: 0, linesRemoved: 0, chunksRemoved: 0, chunksRewritten: 0 };

/** Applies a request for all lines as another process would, ends the outage, and flushes. */
async function deleteAndRecover(pods: Pods): Promise<void> {
  const { requests } = pods.members[0]!.running!.server;
  const nowMs = pods.cluster.clock.nowMs();
  const request = {
    tenant: SINGLE_TENANT,
    id: REQUEST_ID,
    part: 0,
    query: '{app="x"}',
    startMs: nowMs - 120 * MINUTE_MS,
    endMs: nowMs,
    createdMs: nowMs - MINUTE_MS,
    status: "received",
  } as const;
  pods.members[0]!.failsUploads = false;
  await pods.run(requests.add([request]));
  await pods.run(requests.markRewritten(request, { processedMs: nowMs, ...NO_LINES }));
  for (const member of pods.members) member.failsUploads = false;
  await pods.wait(4 * MINUTE_MS);
  await pods.flush();
}

test("a delete request that was applied during an outage is repeated for the lines that waited", async () => {
  const pods = await startInOutage();
  await deleteAndRecover(pods);
  assert.deepEqual(await pods.listStored(), []);
});

test("a repetition that is applied before the flush is noticed, also if it finishes meanwhile", async () => {
  const pods = await startInOutage();
  for (const { running } of pods.members) {
    const { requests } = running!.server;
    const [add, list] = [requests.add.bind(requests), requests.list.bind(requests)];
    const receipt = () => ({ processedMs: pods.cluster.clock.nowMs(), ...NO_LINES });
    let first: DeleteRequest | undefined;
    requests.add = async (parts) => {
      await add(parts);
      if (first !== undefined || parts[0]!.id === REQUEST_ID) return;
      first = parts[0]!;
      await requests.markRewritten(first, receipt());
    };
    requests.list = async (tenant) => {
      const listed = await list(tenant);
      if (first) await requests.process(first.tenant, first.id, first.part, receipt());
      return listed;
    };
  }
  await deleteAndRecover(pods);
  assert.deepEqual(await pods.listStored(), []);
});

test("an outage also ends for the members whose chunks another replica has uploaded", async () => {
  const pods = await startInOutage();
  const [first, ...others] = pods.members;
  first!.failsUploads = false;
  await pods.wait(3 * MINUTE_MS);
  await pods.flush([first!]);
  await pods.wait(MINUTE_MS);
  for (const member of others) member.failsUploads = false;
  await pods.wait(3 * MINUTE_MS);
  assert.deepEqual(
    pods.members.map(({ running }) => running!.server.ingester!.lifecycle.canUpload),
    [true, true, true],
  );
});
