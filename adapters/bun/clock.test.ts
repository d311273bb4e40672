import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "./clock.ts";

test("short work has its turns before long work that has asked for many at once", async () => {
  const [long, short] = [new AbortController().signal, new AbortController().signal];
  for (let turn = 0; turn < 20; turn++) await systemClock.sleep(0, long);
  let longTurns = 0;
  const all = Array.from({ length: 32 }, () => systemClock.sleep(0, long).then(() => longTurns++));
  for (let turn = 0; turn < 6; turn++) await systemClock.sleep(0, short);
  await systemClock.sleep(0);
  assert.ok(longTurns <= 3, `${longTurns} turns went to the long work`);
  await Promise.all(all);
  assert.equal(longTurns, 32);
});

test("heldMs() counts on through promises, and anew after a turn", async () => {
  const work = () => {
    for (const began = performance.now(); performance.now() - began < 5; );
  };
  await systemClock.sleep(1);
  assert.equal(systemClock.heldMs!(performance.now()), 0);
  await Promise.resolve().then(work).then(work);
  assert.ok(systemClock.heldMs!(performance.now()) >= 10);
  await systemClock.sleep(0);
  assert.equal(systemClock.heldMs!(performance.now()), 0);
});
