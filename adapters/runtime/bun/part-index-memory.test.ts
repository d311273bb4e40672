import assert from "node:assert/strict";
import { test } from "node:test";
import { SECOND, START, Testbed } from "../../../core/ingest/ingester/testing/testbed.ts";
import { buildPartIndex } from "../../../core/storage/part/part-index.ts";
import { CODECS } from "../../../fixtures/machine.ts";

test("the index of a part leaves memory once it is on the disk", async () => {
  const parts = 20;
  const buffers: WeakRef<object>[] = [];
  const testbed = new Testbed();
  testbed.offloadIndexing = async (task) => {
    const built = await buildPartIndex(task, CODECS);
    buffers.push(new WeakRef(built.segment));
    return built;
  };
  await testbed.start();
  for (let part = 0; part < parts; part++) {
    await testbed.push("a", "x", [[START + SECOND + BigInt(part), `n=${part}`]]);
    await testbed.index();
  }
  await testbed.wait(0);
  Bun.gc(true);
  const kept = buffers.filter((buffer) => buffer.deref() !== undefined).length;
  assert.equal(buffers.length, parts);
  // The collector scans the stack conservatively, so it may keep a few.
  assert.ok(kept < parts / 4, `${kept} indexes are still in memory`);
  assert.equal(await testbed.query("a", 'sum(count_over_time({app="x"} [1h]))'), parts);
  assert.equal(testbed.indexedLines, parts);
});
