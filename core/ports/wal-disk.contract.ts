/**
 * The tests that every implementation of WalDisk, the storage of the write-ahead log, must pass.
 * They do not cover crashes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { WalDisk } from "./wal-disk.ts";

/** `create` returns a new, empty disk each time. */
export function walDiskContract(name: string, create: () => Promise<WalDisk>): void {
  const bytes = (text: string) => new TextEncoder().encode(text);

  async function createDisk(files: Record<string, string>): Promise<WalDisk> {
    const disk = await create();
    for (const [path, text] of Object.entries(files)) await write(disk, path, text);
    return disk;
  }

  async function write(disk: WalDisk, path: string, text: string): Promise<void> {
    const file = await disk.append(path);
    await file.write(bytes(text));
    await file.sync();
    await file.close();
  }

  async function read(disk: WalDisk, path: string, offset = 0, size = 1000): Promise<string> {
    return new TextDecoder().decode(await disk.read(path, offset, size));
  }

  async function names(disk: WalDisk, folder: string): Promise<string[]> {
    return (await disk.list(folder)).sort();
  }

  test(`${name}: an empty disk lists nothing, and a missing file has size 0`, async () => {
    const disk = await createDisk({});
    assert.deepEqual(await names(disk, ""), []);
    assert.deepEqual(await names(disk, "checkpoint.000001"), []);
    assert.equal(await disk.size("00000000"), 0);
  });

  test(`${name}: list() gives the names directly inside a folder`, async () => {
    const disk = await createDisk({ "00000001": "a", "checkpoint.000000/00000000": "b" });
    await write(disk, "checkpoint.000000/00000001", "c");
    assert.deepEqual(await names(disk, ""), ["00000001", "checkpoint.000000"]);
    assert.deepEqual(await names(disk, "checkpoint.000000"), ["00000000", "00000001"]);
  });

  test(`${name}: append() writes at the end of an existing file`, async () => {
    const disk = await createDisk({ file: "one" });
    const file = await disk.append("file");
    await file.write(bytes(" two"));
    await file.write(bytes(""));
    await file.write(bytes(" three"));
    assert.equal(await disk.size("file"), 13);
    assert.equal(await read(disk, "file"), "one two three");
    await file.close();
  });

  test(`${name}: append() creates an empty file`, async () => {
    const disk = await createDisk({});
    await (await disk.append("00000000")).close();
    assert.deepEqual(await names(disk, ""), ["00000000"]);
    assert.equal(await disk.size("00000000"), 0);
  });

  test(`${name}: written bytes may be reused once write() resolves`, async () => {
    const disk = await createDisk({});
    const file = await disk.append("file");
    const buffer = bytes("first");
    await file.write(buffer);
    buffer.set(bytes("other"));
    await file.write(buffer);
    await file.close();
    assert.equal(await read(disk, "file"), "firstother");
  });

  test(`${name}: read() truncates a range at the end of the file`, async () => {
    const disk = await createDisk({ file: "0123456789" });
    assert.equal(await read(disk, "file", 2, 3), "234");
    assert.equal(await read(disk, "file", 8, 100), "89");
    assert.equal(await read(disk, "file", 10, 1), "");
    assert.equal(await read(disk, "file", 99, 1), "");
    await assert.rejects(disk.read("other", 0, 1), { name: "Unavailable" });
  });

  test(`${name}: read() returns a copy`, async () => {
    const disk = await createDisk({ file: "before" });
    (await disk.read("file", 0, 6)).fill(0);
    assert.equal(await read(disk, "file"), "before");
  });

  test(`${name}: a large write can be read back in ranges`, async () => {
    const disk = await createDisk({});
    const large = Uint8Array.from({ length: 1_000_003 }, (_, index) => index * 31);
    const file = await disk.append("file");
    await file.write(large);
    await file.close();
    const readBack: number[] = [];
    for (let offset = 0; offset < large.length; offset += 100_000) {
      readBack.push(...(await disk.read("file", offset, 100_000)));
    }
    assert.deepEqual(Uint8Array.from(readBack), large);
  });

  test(`${name}: rename() moves a file and a folder with all that is in it`, async () => {
    const disk = await createDisk({ "c.tmp/00000000": "a", "c.tmp/00000001": "b", file: "c" });
    await disk.rename("c.tmp", "c");
    await disk.rename("file", "name");
    assert.deepEqual(await names(disk, ""), ["c", "name"]);
    assert.deepEqual(await names(disk, "c"), ["00000000", "00000001"]);
    assert.equal(await read(disk, "c/00000001"), "b");
    await assert.rejects(disk.rename("nothing", "x"), { name: "Unavailable" });
  });

  test(`${name}: remove() deletes files and folders, and ignores missing paths`, async () => {
    const disk = await createDisk({ "00000000": "a", "c/00000000": "b", "c1/00000000": "c" });
    await disk.remove("00000000");
    await disk.remove("c");
    await disk.remove("c");
    await disk.remove("x/y");
    assert.deepEqual(await names(disk, ""), ["c1"]);
  });
}
