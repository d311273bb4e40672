/**
 * Tests writing WAL checkpoints: round trips, finding the latest one, and cleanup after a failure.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Faults } from "../../sim/faults.ts";
import { latestCheckpoint, writeCheckpoint } from "./checkpoint.ts";
import { PAGE_SIZE } from "./layout.ts";
import { encodeManifest, type Manifest } from "./manifest.ts";
import { replay } from "./replay.ts";

function createManifest(keyCount: number): Manifest {
  const parts = [{ number: 7, generation: 1, hasDeletedText: true }];
  const keys = Float64Array.from({ length: keyCount }, (_, index) => 2 ** 35 * index);
  return { kind: "manifest", parts, keys };
}

async function replayAll(disk: SimDisk) {
  const records: unknown[] = [];
  const report = await replay(disk, (record) => void records.push(record));
  return { records, report };
}

test("a checkpoint of several pages survives a power loss", async () => {
  const disk = new SimDisk();
  const manifest = createManifest(PAGE_SIZE);
  assert.equal(await writeCheckpoint(disk, 3, [encodeManifest(manifest)]), "checkpoint.000003");
  assert.deepEqual(await disk.list(""), ["checkpoint.000003"]);
  disk.crash("power");
  const { records, report } = await replayAll(disk);
  assert.deepEqual(records, [manifest]);
  assert.deepEqual(report.damage, []);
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

test("a checkpoint that fails leaves nothing", async () => {
  for (const op of ["append", "write", "sync", "rename"]) {
    const disk = new SimDisk({ faults: new Faults([{ op, nth: 1 }]) });
    await assert.rejects(
      writeCheckpoint(disk, 1, [encodeManifest(createManifest(1))]),
      Unavailable,
      op,
    );
    assert.deepEqual(await disk.list(""), [], op);
  }
});
