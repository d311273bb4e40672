/**
 * Tests that on an eventually consistent store, an index upload waits, for a limited time, until
 * its file appears in listings.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryObjectStore } from "../../sim/store.ts";
import { CompactorTestEnv, DAY_0 } from "../compactor/testing/test-env.ts";

class LaggingStore extends MemoryObjectStore {
  lags = true;

  override async *list(prefix: string) {
    if (!this.lags) yield* super.list(prefix);
  }
}

/** Starts an upload and checks that it is still waiting after ten seconds. */
async function pendingUpload() {
  const objects = new LaggingStore();
  const env = new CompactorTestEnv({ nowMs: DAY_0, objects });
  const lines = [{ timeMs: DAY_0, line: "one" }];
  let isDone = false;
  void env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]).then(() => {
    isDone = true;
  });
  const isDoneAfter = (ms: number) => env.clock.advance(ms).then(() => isDone);
  assert.equal(await isDoneAfter(10_000), false);
  return { objects, isDoneAfter };
}

test("an index upload stops waiting when the store lists the file", async () => {
  const { objects, isDoneAfter } = await pendingUpload();
  objects.lags = false;
  assert.equal(await isDoneAfter(2000), true);
});

test("an index upload stops waiting when the compactor has already replaced the file", async () => {
  const { objects, isDoneAfter } = await pendingUpload();
  // This is the table of `DAY_0`.
  for (const { key } of (await objects.folders("index/index_19658/")).objects)
    await objects.delete(key);
  assert.equal(await isDoneAfter(2000), true);
});

test("an index upload succeeds without the permission to list", async () => {
  const { objects, isDoneAfter } = await pendingUpload();
  objects.lags = false;
  objects.faults.add({ op: "list", error: "AccessDenied" });
  assert.equal(await isDoneAfter(2000), true);
});

test("an index upload waits a minute at most", async () => {
  const { isDoneAfter } = await pendingUpload();
  // Ten seconds have already passed, so the checks are at 55 and 65 seconds.
  assert.equal(await isDoneAfter(45_000), false);
  assert.equal(await isDoneAfter(10_000), true);
});
