/** Tests which reads happen on the calling thread, and that they give way when they take too long. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { Random } from "../../core/sim/random.ts";
import { readRange } from "./files.ts";
import { InlineReader } from "./inline-reader.ts";

const FILE_BYTES = 200;
const folder = mkdtempSync(join(tmpdir(), "lokits-inline-"));
const path = join(folder, "file");
writeFileSync(
  path,
  Uint8Array.from({ length: FILE_BYTES }, (_, index) => index),
);
after(() => rmSync(folder, { recursive: true }));

test("an inline read returns what an asynchronous one does, or leaves the read to it", async () => {
  const reader = new InlineReader(() => 0);
  const random = new Random(1);
  for (let round = 0; round < 100; round++) {
    const offset = random.int(0, FILE_BYTES);
    const size = random.int(1, FILE_BYTES);
    const expected = offset + size <= FILE_BYTES ? await readRange(path, offset, size) : undefined;
    assert.deepEqual(reader.tryRead(path, offset, size), expected);
  }
  assert.deepEqual(reader.tryRead(path), await readRange(path));
  assert.equal(reader.tryRead(join(folder, "missing")), undefined);
  assert.equal(reader.tryRead(folder), undefined);
});

test("inline reads stop when their time is used up, and pause after a slow read", async () => {
  let nowMs = 0;
  let readMs = 1;
  const reader = new InlineReader(() => (nowMs += readMs));
  const readsInline = () => reader.tryRead(path) !== undefined;
  assert.deepEqual([readsInline(), readsInline(), readsInline()], [true, true, false]);
  await nextIteration();
  readMs = 20;
  assert.ok(readsInline());
  await nextIteration();
  assert.ok(!readsInline());
  await nextIteration();
  nowMs += 1000;
  assert.ok(readsInline());
});
