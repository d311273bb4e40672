/**
 * Tests the system clock's cooperative scheduler. `sleep(0, signal)` yields to other jobs, and the
 * signal identifies the calling job.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "./clock.ts";

test("a short job is scheduled before the queued steps of a long job", async () => {
  const long = new AbortController().signal;
  const short = new AbortController().signal;
  // The long job has already had many turns when it queues 32 more.
  for (let turn = 0; turn < 20; turn++) await systemClock.sleep(0, long);
  let longTurns = 0;
  const all = Array.from({ length: 32 }, () => systemClock.sleep(0, long).then(() => longTurns++));
  // The short job must get its six turns while nearly all of those still wait.
  for (let turn = 0; turn < 6; turn++) await systemClock.sleep(0, short);
  await systemClock.sleep(0);
  assert.ok(longTurns <= 3, `${longTurns} turns went to the long work`);
  await Promise.all(all);
  assert.equal(longTurns, 32);
});

test("a time slice continues across awaited promises and restarts after a yield", async () => {
  const scheduler = systemClock.scheduler!;
  // The first call starts the slice, which the 5 ms of busy waiting then use up.
  scheduler.isSliceOver(performance.now());
  await Promise.resolve().then(() => {
    for (const began = performance.now(); performance.now() - began < 5;);
  });
  const afterWorkMs = performance.now();
  assert.equal(scheduler.isSliceOver(afterWorkMs), true);
  await systemClock.sleep(0);
  assert.equal(scheduler.isSliceOver(afterWorkMs), false);
});

test("a timer calls back unless it is cancelled, and a very long one does not fire at once", async () => {
  const fired: string[] = [];
  const start = (name: string, ms: number) => systemClock.startTimer!(ms, () => fired.push(name));
  start("short", 1);
  const cancelShort = start("cancelled", 1);
  const cancelLong = start("long", 2 ** 40);
  cancelShort();
  await systemClock.sleep(5);
  cancelLong();
  assert.deepEqual(fired, ["short"]);
});
