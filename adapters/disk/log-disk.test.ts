/** Tests the storage of the write-ahead log (WAL) on the local file system. */
import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Bug, Unavailable } from "../../core/model/errors.ts";
import { walDiskContract } from "../../core/ports/wal-disk.contract.ts";
import { LocalWalDisk } from "./log-disk.ts";

const createTempDir = () => mkdtemp(join(tmpdir(), "lokits-wal-"));

walDiskContract("disk", async () => new LocalWalDisk(await createTempDir()));

test("a missing WAL directory lists as empty and is created by the first append", async () => {
  const disk = new LocalWalDisk(join(await createTempDir(), "not", "yet"));
  assert.deepEqual(await disk.list(""), []);
  await (await disk.append("00000000")).close();
  assert.deepEqual(await disk.list(""), ["00000000"]);
});

test("paths outside the WAL directory are rejected", async () => {
  const disk = new LocalWalDisk(await createTempDir());
  for (const path of ["../a", "a/../../b", "/etc/passwd"]) {
    await assert.rejects(disk.append(path), Bug);
    await assert.rejects(disk.remove(path), Bug);
  }
});

test("a system error becomes Unavailable with its code and path", async () => {
  const root = await createTempDir();
  const disk = new LocalWalDisk(root);
  await (await disk.append("file")).close();
  await assert.rejects(disk.append("file/00000000"), (error: unknown) => {
    assert.ok(error instanceof Unavailable);
    assert.match(error.message, /^disk error E[A-Z]+ for /);
    assert.ok(error.message.includes(join(root, "file/00000000")));
    return true;
  });
});

test("a file that is closing takes no write, which could reach a reused descriptor", async () => {
  const file = await new LocalWalDisk(await createTempDir()).append("file");
  const closing = file.close();
  await assert.rejects(file.write(Uint8Array.of(1)), /is closed/);
  await closing;
});
