/**
 * Tests the delete request store that mirrors the bucket on local disk: the shared store contract,
 * disk loss, multiple nodes and crashes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeleteReceipt, DeleteRequest } from "../../model/delete-request.ts";
import type { Tenant } from "../../model/tenant.ts";
import { deleteRequestsContract } from "../../ports/delete-requests.contract.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { BucketDeleteRequests } from "./bucket-request-store.ts";
import { MirroredDeleteRequests } from "./mirrored-request-store.ts";

const TENANT = "t" as Tenant;
const RECEIPT: DeleteReceipt = {
  processedMs: 5,
  linesMatched: 1,
  linesRemoved: 1,
  chunksRemoved: 0,
  chunksRewritten: 1,
};

/** Returns one delete request as two parts (time slices), so `list()` shows its ID twice. */
function createRequest(id: string): DeleteRequest[] {
  return [0, 1].map((part) => ({
    tenant: TENANT,
    id,
    part,
    query: '{a="b"}',
    startMs: part * 10,
    endMs: part * 10 + 9,
    createdMs: Number(id),
    status: "received",
  }));
}

/** Creates a node. A second in-memory store stands in for SQLite. */
function createNode(objects: MemoryObjectStore, disk = new MemoryObjectStore()) {
  const clock = new SimClock();
  const bucket = new BucketDeleteRequests({ objects, clock, logger: NOOP_LOGGER });
  const local = new BucketDeleteRequests({ objects: disk, clock, logger: NOOP_LOGGER });
  const mirrored = new MirroredDeleteRequests({ local, bucket, clock, logger: NOOP_LOGGER });
  return { mirrored, local, clock };
}

deleteRequestsContract("mirrored", async () => {
  const objects = new MemoryObjectStore();
  const disk = new MemoryObjectStore();
  return {
    store: createNode(objects, disk).mirrored,
    reopen: async () => createNode(objects, disk).mirrored,
  };
});

test("a lost local store is restored from the bucket", async () => {
  const objects = new MemoryObjectStore();
  const { mirrored } = createNode(objects);
  for (const id of ["1", "2", "3"]) await mirrored.add(createRequest(id));
  await mirrored.process(TENANT, "1", 1, RECEIPT);
  await mirrored.cancel(TENANT, "2");
  await mirrored.process(TENANT, "3", 0, RECEIPT);
  await mirrored.cancel(TENANT, "3");
  const { mirrored: restored, local } = createNode(objects);
  assert.deepEqual(await restored.list(), await mirrored.list());
  assert.deepEqual(await local.list(), await mirrored.list());
});

test("another node's changes appear after the sync interval", async () => {
  const objects = new MemoryObjectStore();
  const one = createNode(objects);
  const two = createNode(objects);
  await one.mirrored.add(createRequest("1"));
  await one.mirrored.add(createRequest("2"));
  assert.equal((await two.mirrored.list()).length, 4);
  await two.mirrored.cancel(TENANT, "1");
  await two.mirrored.process(TENANT, "2", 0, RECEIPT);
  assert.equal((await one.mirrored.list()).length, 4);
  await one.clock.advance(30_000);
  assert.deepEqual(await one.mirrored.list(), await two.mirrored.list());
});

test("during a bucket outage reads succeed, but writes and the first sync fail", async () => {
  const objects = new MemoryObjectStore();
  const { mirrored, clock } = createNode(objects);
  await mirrored.add(createRequest("1"));
  objects.faults.add({ op: "list" });
  objects.faults.add({ op: "put" });
  await clock.advance(60_000);
  assert.deepEqual(await mirrored.list(), createRequest("1"));
  await assert.rejects(mirrored.add(createRequest("2")), { name: "Unavailable" });
  assert.deepEqual(await mirrored.list(), createRequest("1"));
  await assert.rejects(createNode(objects).mirrored.list(), { name: "Unavailable" });
});

test("a change is atomic across a restart when its bucket or disk write fails", async () => {
  for (const failingStore of ["bucket", "disk"]) {
    const objects = new MemoryObjectStore();
    const disk = new MemoryObjectStore();
    const { mirrored } = createNode(objects, disk);
    await mirrored.add(createRequest("1"));
    await mirrored.add(createRequest("2"));
    (failingStore === "bucket" ? objects : disk).faults.add({ op: "put" });
    const changes = [
      mirrored.add(createRequest("3")),
      mirrored.process(TENANT, "1", 0, RECEIPT),
      mirrored.cancel(TENANT, "2"),
    ].map((change) =>
      change.then(
        () => true,
        () => false,
      ),
    );
    const acknowledged = await Promise.all(changes);
    assert.deepEqual(
      acknowledged,
      failingStore === "bucket" ? [false, false, false] : [true, true, true],
    );
    for (const store of [objects, disk]) store.faults.clear();
    const want = failingStore === "bucket" ? "1 1 2 2" : "1 1 3 3";
    for (const node of [createNode(objects, disk), createNode(objects)]) {
      const list = await node.mirrored.list();
      assert.equal(list.map(({ id }) => id).join(" "), want);
      assert.equal(list[0]!.status, failingStore === "bucket" ? "received" : "processed");
    }
  }
});

test("local requests missing from the bucket are dropped, since they may belong to another bucket", async () => {
  const disk = new MemoryObjectStore();
  await createNode(new MemoryObjectStore(), disk).mirrored.add(createRequest("1"));
  assert.deepEqual(await createNode(new MemoryObjectStore(), disk).mirrored.list(), []);
});

test("while the local disk is full, reads come from the bucket", async () => {
  const objects = new MemoryObjectStore();
  await createNode(objects).mirrored.add(createRequest("1"));
  const disk = new MemoryObjectStore();
  disk.faults.add({ op: "put", error: "ENOSPC" });
  const { mirrored, local, clock } = createNode(objects, disk);
  assert.deepEqual(await mirrored.list(), createRequest("1"));
  await mirrored.add(createRequest("2"));
  assert.equal((await mirrored.list()).length, 4);
  disk.faults.clear();
  await clock.advance(30_000);
  assert.deepEqual(await mirrored.list(), await local.list());
});
