/**
 * Tests the write-ahead log on a real file system, including checkpoints and recovery from a
 * partial write.
 */

import assert from "node:assert/strict";
import { constants } from "node:fs";
import { mkdtemp, readdir, readFile, readlink, realpath, truncate } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { SimClock } from "../../core/sim/clock.ts";
import { writeCheckpoint } from "../../core/storage/wal/checkpoint.ts";
import { replay } from "../../core/storage/wal/replay.ts";
import { encodeLokiRecord } from "../../core/storage/wal/testing/loki-records.ts";
import { WalWriter } from "../../core/storage/wal/writer.ts";
import { LocalWalDisk } from "./log-disk.ts";

/** Encodes a record of about 50 kB. The tests tell records apart by their tenant. */
function encodeRecord(tenant: string): Uint8Array {
  const labels = [["pad", "x".repeat(50_000)]] as const;
  return encodeLokiRecord({ kind: "series", tenant, series: [{ ref: 1n, labels }] });
}

async function replayTenants(disk: LocalWalDisk) {
  const tenants: string[] = [];
  const { torn, corrupt } = await replay(disk, (record) => {
    if (record.kind === "series") tenants.push(record.tenant);
  });
  return { tenants, torn, corrupt };
}

test("a log is written, rolled, checkpointed, truncated and read again", async () => {
  const root = await mkdtemp(join(tmpdir(), "lokits-wal-"));
  const disk = new LocalWalDisk(root);
  const options = { sync: "commit", clock: new SimClock() } as const;
  const wal = await WalWriter.open(disk, options);
  await Promise.all(["a", "b", "c"].map((tenant) => wal.log(encodeRecord(tenant))));
  // Replace segment 0, which holds a, b and c, with a checkpoint whose only record is named "abc".
  const through = await wal.roll();
  await writeCheckpoint(disk, through, [encodeRecord("abc")]);
  await wal.truncate(through);
  await wal.log([encodeRecord("d"), encodeRecord("e")]);
  assert.deepEqual((await disk.list("")).sort(), ["00000001", "checkpoint.000000"]);
  assert.deepEqual(await replayTenants(disk), { tenants: ["abc", "d", "e"], torn: 0, corrupt: 0 });

  // Simulate a crash in the middle of a write by cutting off the end of the segment.
  await truncate(join(root, "00000001"), (await disk.size("00000001")) - 1000);
  const reopened = await WalWriter.open(disk, options);
  await reopened.log(encodeRecord("f"));
  await reopened.close();
  assert.deepEqual(await replayTenants(disk), { tenants: ["abc", "d", "f"], torn: 1, corrupt: 0 });
  await wal.close();
});

/** Returns the flags with which this process has opened a file, as Linux reports them. */
async function readOpenFlags(path: string): Promise<number> {
  for (const descriptor of await readdir("/proc/self/fd")) {
    if ((await readlink(`/proc/self/fd/${descriptor}`).catch(() => "")) !== path) continue;
    const info = await readFile(`/proc/self/fdinfo/${descriptor}`, "utf8");
    return Number.parseInt(/flags:\s+(\d+)/.exec(info)![1]!, 8);
  }
  throw new Error(`${path} is not open`);
}

const lacksSyncedWrites = process.platform !== "linux" || "Deno" in globalThis;

test("the kernel syncs each write, only in commit mode", { skip: lacksSyncedWrites }, async () => {
  for (const sync of ["commit", "never"] as const) {
    const root = await realpath(await mkdtemp(join(tmpdir(), "lokits-wal-")));
    const wal = await WalWriter.open(new LocalWalDisk(root), { sync, clock: new SimClock() });
    await wal.log(encodeRecord("a"));
    const flags = await readOpenFlags(join(root, "00000000"));
    assert.equal((flags & constants.O_DSYNC) !== 0, sync === "commit");
    await wal.close();
  }
});
