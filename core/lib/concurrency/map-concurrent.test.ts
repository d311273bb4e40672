/** Tests the result order, concurrency limit and error handling of `mapConcurrent`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mapConcurrent } from "./map-concurrent.ts";

test("mapConcurrent() preserves order and respects its concurrency limit", async () => {
  let running = 0;
  let peak = 0;
  const results = await mapConcurrent([5, 1, 4, 2, 3], 2, async (ticks) => {
    peak = Math.max(peak, ++running);
    for (let tick = 0; tick < ticks; tick++) await undefined;
    running--;
    return ticks * 10;
  });
  assert.deepEqual(results, [50, 10, 40, 20, 30]);
  assert.equal(peak, 2);
  assert.deepEqual(await mapConcurrent([], 2, async () => 1), []);
});

test("mapConcurrent() starts nothing after a failure and awaits running items", async () => {
  const ended: number[] = [];
  const work = async (item: number) => {
    for (let tick = 0; tick < 3 * item; tick++) await undefined;
    if (item === 1) throw new Error("one");
    ended.push(item);
  };
  await assert.rejects(mapConcurrent([1, 2, 3], 2, work), /one/);
  assert.deepEqual(ended, [2]);
});
