/**
 * Tests writing WAL checkpoints: round trips, finding the latest one, and cleanup after a failure.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { Bug, Unavailable } from "../../model/errors.ts";
import { settle } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Faults } from "../../sim/faults.ts";
import { latestCheckpoint, writeCheckpoint } from "./checkpoint.ts";
import type { CheckpointSeries } from "./checkpoint-record.ts";
import { PAGE_SIZE } from "./layout.ts";
import { replay } from "./replay.ts";

function createSeries(index: number, size = 100): CheckpointSeries {
  const chunk = { from: 1n, to: 2n, flushedAt: undefined, lastUpdated: 3n };
  const data = new Uint8Array(size).fill(index);
  return {
    kind: "checkpoint",
    tenant: "fake",
    fingerprint: BigInt(index + 1),
    labels: [["app", `app${index}`]],
    chunks: [{ ...chunk, closed: false, synced: false, data, head: new Uint8Array([4]) }],
    to: 2n,
    lastLine: utf8("last"),
    entryCount: BigInt(index),
    highestTime: 2n,
  };
}

async function replayAll(disk: SimDisk) {
  const records: unknown[] = [];
  const report = await replay(disk, (record) => void records.push(record));
  return { records, report };
}

test("a checkpoint round-trips across several segments", async () => {
  const disk = new SimDisk();
  const allSeries = Array.from({ length: 20 }, (_, index) => createSeries(index, 10_000));
  assert.equal(
    await writeCheckpoint(disk, 3, allSeries, { segmentSize: 2 * PAGE_SIZE }),
    "checkpoint.000003",
  );
  assert.deepEqual(await disk.list(""), ["checkpoint.000003"]);
  // The 200 KB of chunks need at least four segments of 64 KiB.
  assert.ok((await disk.list("checkpoint.000003")).length >= 4);
  disk.crash("power");
  const { records, report } = await replayAll(disk);
  assert.deepEqual(records, allSeries);
  assert.deepEqual(report.damage, []);
});

test("a checkpoint larger than the buffer is written in pieces", async () => {
  const disk = new SimDisk();
  // Together these are about three times the 1 MiB buffer.
  const allSeries = Array.from({ length: 8 }, (_, index) => createSeries(index, 400_000));
  await writeCheckpoint(
    disk,
    0,
    (async function* () {
      yield* allSeries;
    })(),
  );
  assert.deepEqual((await replayAll(disk)).records, allSeries);
});

test("a checkpoint without streams is valid and replays nothing", async () => {
  const disk = new SimDisk();
  await writeCheckpoint(disk, 7, []);
  assert.deepEqual(await latestCheckpoint(disk), { name: "checkpoint.000007", index: 7 });
  assert.deepEqual((await replayAll(disk)).records, []);
});

test("latestCheckpoint() returns the complete checkpoint with the highest index", async () => {
  const disk = new SimDisk();
  assert.equal(await latestCheckpoint(disk), undefined);
  for (const name of ["checkpoint.000002", "checkpoint.000010", "checkpoint.000011.tmp", "other"]) {
    await disk.append(`${name}/00000000`);
  }
  assert.deepEqual(await latestCheckpoint(disk), { name: "checkpoint.000010", index: 10 });
});

test("a checkpoint that fails or is aborted leaves nothing", async () => {
  for (const op of ["append", "write", "sync", "rename"]) {
    const disk = new SimDisk({ faults: new Faults([{ op, nth: 1 }]) });
    await assert.rejects(writeCheckpoint(disk, 1, [createSeries(1)]), Unavailable, op);
    assert.deepEqual(await disk.list(""), [], op);
  }
  const disk = new SimDisk();
  const controller = new AbortController();
  function* abortMidway() {
    yield createSeries(1);
    controller.abort(new Error("shutting down"));
    yield createSeries(2);
  }
  await assert.rejects(
    writeCheckpoint(disk, 1, abortMidway(), { signal: controller.signal }),
    /shutting down/,
  );
  assert.deepEqual(await disk.list(""), []);
});

test("a slow write keeps its bytes while further records are encoded, and its failure counts", async () => {
  const allSeries = Array.from({ length: 8 }, (_, index) => createSeries(index, 400_000));
  for (const failingWrite of [1, 2, 3, 4]) {
    const disk = new SimDisk({ faults: new Faults([{ op: "write", nth: failingWrite }]) });
    const append = disk.append.bind(disk);
    let encoded = 0;
    const encodedAtWrites: number[] = [];
    disk.append = async (path) => {
      const file = await append(path);
      const write = async (bytes: Uint8Array) => {
        await settle();
        encodedAtWrites.push(encoded);
        await file.write(bytes);
      };
      return { write, sync: () => file.sync(), close: () => file.close() };
    };
    function* countSeries() {
      while (encoded < allSeries.length) yield allSeries[encoded++]!;
    }
    const written = writeCheckpoint(disk, 0, countSeries());
    if (failingWrite <= 3) {
      await assert.rejects(written, Unavailable);
      assert.deepEqual(await disk.list(""), []);
    } else {
      await written;
      disk.crash("power");
      assert.deepEqual((await replayAll(disk)).records, allSeries);
      assert.deepEqual(encodedAtWrites, [6, 8, 8]);
    }
  }
});

test("an existing checkpoint is never overwritten", async () => {
  const disk = new SimDisk();
  await writeCheckpoint(disk, 1, [createSeries(1)]);
  await assert.rejects(writeCheckpoint(disk, 1, [createSeries(2)]), Bug);
  assert.equal((await replayAll(disk)).records.length, 1);
});
