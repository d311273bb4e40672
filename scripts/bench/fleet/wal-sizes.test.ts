import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { isNearlyFullest, measureWal } from "./wal-sizes.ts";

test("the WAL is fullest shortly before its next checkpoint is complete", () => {
  const folder = mkdtempSync(join(tmpdir(), "wal-sizes-"));
  const write = (path: string, bytes: number) => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), new Uint8Array(bytes));
  };
  const observe = () => {
    const sizes = measureWal(folder);
    return [sizes.replayBytes, isNearlyFullest(sizes)];
  };
  try {
    write("checkpoint.000003/00000000", 1000);
    write("00000004", 200);
    write("spill/0.tmp", 5000);
    assert.deepEqual(observe(), [1200, false]);
    write("00000005", 30);
    write("checkpoint.000004.tmp/00000000", 500);
    assert.deepEqual(observe(), [1230, false]);
    write("checkpoint.000004.tmp/00000001", 400);
    assert.deepEqual(observe(), [1230, true]);
    renameSync(join(folder, "checkpoint.000004.tmp"), join(folder, "checkpoint.000004"));
    assert.deepEqual(observe(), [930, false]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
