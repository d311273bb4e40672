import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SnapshotAdmission } from "./snapshot-admission.ts";

test("a snapshot holds up others for as long as it works, and 30 seconds more", async () => {
  const clock = new SimClock();
  const pool = new MemoryBudget(64 << 20).holder("queries");
  const admission = new SnapshotAdmission(pool, clock);
  const streams = Math.floor(pool.limitBytes / 1500);
  const working = admission.admit(streams);
  for (let step = 0; step < 3; step++) {
    await clock.advance(29_000);
    assert.throws(() => admission.admit(streams), /too many streams/);
    working.noteWork();
  }
  await clock.advance(31_000);
  admission.admit(streams).end();
  working.noteWork();
  assert.throws(() => admission.admit(streams), /too many streams/);
  working.end();
  admission.admit(streams);
});
