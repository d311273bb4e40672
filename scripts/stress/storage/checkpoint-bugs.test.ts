/** Tests that a kill loses no line after any step of an ingester's files, unless a bug is injected. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { SECOND, START, Testbed } from "../../../core/ingest/ingester/testing/testbed.ts";
import { CHECKPOINT_BUGS } from "./injected-bugs.ts";

const APPS = ["kept", "uploaded", "stored"];
const flush = ({ lifecycle }: Testbed, app: string) =>
  lifecycle.flushSelected(({ stream }) => stream.labelText.includes(app));

const STEPS: ((testbed: Testbed) => Promise<unknown>)[] = [
  ...APPS.map((app) => async (testbed: Testbed) => {
    await testbed.push("a", app, [[START + SECOND, app]]);
    await testbed.ingester.seal();
  }),
  async function storeWithoutCheckpoint(testbed) {
    const { ingester, lifecycle } = testbed;
    for (const chunk of ingester.lines.chunks.values())
      chunk.closed = chunk.stream.labelText.includes("stored");
    await lifecycle.flusher.sweep({ uploadIndex: true });
    await testbed.wait(1);
    await lifecycle.flusher.sweep();
    await ingester.parts.tidy();
  },
  async function uploadWithoutIndex(testbed) {
    testbed.objects.faults.add({ op: "put", path: "index/*" });
    await assert.rejects(flush(testbed, "uploaded"));
    await testbed.ingester.seal();
    testbed.objects.faults.clear();
  },
  (testbed) => flush(testbed, "kept"),
];

async function killAfterEachStep(): Promise<void> {
  for (let count = 1; count <= STEPS.length; count++) {
    const testbed = await new Testbed().start();
    for (const step of STEPS.slice(0, count)) await step(testbed);
    await testbed.restart("process");
    assert.equal(testbed.lifecycle.wasWalDamaged, false, "lost file");
    assert.deepEqual(await testbed.query("a"), APPS.slice(0, count).sort(), "lost line");
  }
}

test("a kill after any step loses no line", killAfterEachStep);

for (const { name, install } of CHECKPOINT_BUGS) {
  test(`a kill shows that ${name}`, async (t) => {
    for (const undo of install()) t.after(undo);
    await assert.rejects(killAfterEachStep, /lost (line|file)/);
  });
}
