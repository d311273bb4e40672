import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fromUtf8 } from "../../core/lib/bytes/text.ts";
import { withWalSnapshot } from "./wal-snapshot.ts";

test("a snapshot keeps the files that a checkpoint removes or extends while it is read", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "wal-snapshot-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const write = (path: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), path, { flag: "a" });
  };
  const paths = ["00000001", "00000001.acked", "checkpoint.000000/00000000", "parts/00000000.0"];
  for (const path of paths) write(path);
  await withWalSnapshot(root, async (disk) => {
    for (const path of ["00000001", "checkpoint.000001/00000000", "parts/00000001.0"]) write(path);
    for (const path of paths) rmSync(join(root, path));
    assert.deepEqual(await disk.list("parts"), ["00000000.0"]);
    assert.ok(!(await disk.list("")).includes("checkpoint.000001"));
    for (const path of paths) assert.equal(fromUtf8(await disk.read(path, 0, 100)), path);
  });
});
