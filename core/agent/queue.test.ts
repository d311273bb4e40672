/** Tests the queue's ordering and durability across crashes, full disks and its size limit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../ports/logger.ts";
import { SimClock, settle } from "../sim/clock.ts";
import { SimDisk } from "../sim/disk.ts";
import { Queue } from "./queue.ts";
import type { QueueRecord } from "./queue-record.ts";

const NEVER_ABORTED = new AbortController().signal;

function batch(line: string) {
  return { tenant: "", entries: 1, lineBytes: line.length, body: new TextEncoder().encode(line) };
}

function decodeLine(record: QueueRecord | undefined): string | undefined {
  return record && new TextDecoder().decode(record.batches[0]?.body);
}

/**
 * Small segments spread even a few records over several files. `recovered` lists the records found
 * on disk.
 */
async function openQueue(disk: SimDisk, maxBytes = 1 << 20) {
  const recovered: QueueRecord[] = [];
  const clock = new SimClock();
  const queue = await Queue.open(
    { disk, clock, logger: NOOP_LOGGER, maxBytes, segmentSize: 200 },
    (record) => void recovered.push(record),
  );
  return { queue, recovered, clock };
}

test("records and their positions survive a power loss", async () => {
  const disk = new SimDisk({ seed: 3 });
  const { queue } = await openQueue(disk);
  const lines = Array.from({ length: 20 }, (_, index) => `line ${index}`);
  for (const [index, line] of lines.entries()) {
    await queue.put([batch(line)], new Map([["a.log", { offset: `${index}`, mark: "1:2:3" }]]));
  }
  disk.crash("power");
  const { queue: reopened, recovered } = await openQueue(disk);
  assert.deepEqual(recovered.map(decodeLine), lines);
  assert.deepEqual(recovered.at(-1)!.positions.get("a.log"), { offset: "19", mark: "1:2:3" });
  const read: (string | undefined)[] = [];
  for (let seq = 0; seq < reopened.seq;) {
    const record = await reopened.waitForRecordAfter(seq, NEVER_ABORTED);
    read.push(decodeLine(record));
    seq = record!.seq;
  }
  assert.deepEqual(read, lines);
});

test("released records are deleted, and sequence numbers continue after a restart", async () => {
  const disk = new SimDisk();
  const { queue } = await openQueue(disk);
  for (let index = 0; index < 10; index++) await queue.put([batch(`line ${index}`)], new Map());
  await queue.release(10);
  assert.equal(queue.size, 0);
  await queue.close();
  const { queue: reopened, recovered } = await openQueue(disk);
  assert.deepEqual(recovered, []);
  reopened.startAfter(10);
  await reopened.put([batch("eleven")], new Map());
  assert.equal(reopened.seq, 11);
});

test("puts into a full queue wait for space and complete in order", async () => {
  // The queue's limit of 300 bytes leaves room for only some of the six records.
  const { queue } = await openQueue(new SimDisk(), 300);
  const put: number[] = [];
  for (let index = 0; index < 6; index++) {
    void queue.put([batch("x".repeat(100))], new Map()).then(() => put.push(index));
  }
  await settle(5000);
  const completedCount = put.length;
  assert.ok(completedCount > 0 && completedCount < 6, `${completedCount} of 6 had room`);
  queue.markSent(completedCount);
  await queue.release(completedCount);
  await settle(5000);
  assert.ok(put.length > completedCount);
  assert.deepEqual(put, put.toSorted());
});

test("stopWaiting() rejects a blocked put and all later ones", async () => {
  const disk = new SimDisk();
  const { queue } = await openQueue(disk, 150);
  // The first record is accepted, and takes the queue beyond its limit of 150 bytes.
  assert.equal(await queue.put([batch("x".repeat(200))], new Map()), true);
  const waiting = queue.put([batch("left out")], new Map());
  await settle();
  queue.stopWaiting();
  assert.equal(await waiting, false);
  await queue.release(1);
  assert.equal(await queue.put([batch("later")], new Map()), false);
});

test("on a full disk, a put completes once its record is sent from memory", async () => {
  const disk = new SimDisk({ capacity: 10 });
  const { queue, clock } = await openQueue(disk);
  const put = queue.put([batch("from memory")], new Map());
  await clock.advance(10);
  assert.equal(decodeLine(await queue.waitForRecordAfter(0, NEVER_ABORTED)), "from memory");
  queue.markSent(1);
  await clock.advance(2000);
  assert.equal(await put, true);
});
