/** Tests how `forEachConcurrent` handles an input iterator that throws. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { settle } from "../../sim/clock.ts";
import { forEachConcurrent } from "./for-each-concurrent.ts";

test("forEachConcurrent() awaits running work before it throws the iterator's error", async () => {
  function* items() {
    yield 1;
    throw new Error("listing failed");
  }
  let isDone = false;
  const work = async () => {
    await settle();
    isDone = true;
  };
  const options = { concurrency: 2, maxBytes: 2, sizeOf: () => 1 };
  await assert.rejects(forEachConcurrent(items(), work, options), /listing failed/);
  assert.ok(isDone);
});

test("forEachConcurrent() respects its limits, reports completions in order and stops on failure", async () => {
  const sizes = Array.from({ length: 50 }, (_, index) => ({ index, size: 1 + (index % 9) }));
  let active = 0;
  let bytes = 0;
  let peakActive = 0;
  let peakBytes = 0;
  const passed: number[] = [];
  const options = {
    concurrency: 4,
    maxBytes: 20,
    sizeOf: ({ size }: { size: number }) => size,
    onCompleted: ({ index }: { index: number }) => {
      passed.push(index);
    },
  };
  const work = async ({ size, index }: { size: number; index: number }) => {
    active++;
    bytes += size;
    peakActive = Math.max(peakActive, active);
    peakBytes = Math.max(peakBytes, bytes);
    // The delay varies, so that items finish out of order.
    for (let turn = 0; turn < (index * 7) % 5; turn++) await Promise.resolve();
    active--;
    bytes -= size;
  };
  assert.equal(await forEachConcurrent(sizes, work, options), true);
  assert.deepEqual(
    passed,
    sizes.map(({ index }) => index),
  );
  assert.ok(peakActive > 1 && peakActive <= 4 && peakBytes <= 20, `${peakActive} and ${peakBytes}`);

  // A failure stops new items from starting.
  const begun: number[] = [];
  const failing = forEachConcurrent(
    sizes,
    async ({ index }) => {
      begun.push(index);
      await Promise.resolve();
      if (index === 5) throw new Error("no");
    },
    { concurrency: 2, maxBytes: 1000, sizeOf: () => 1 },
  );
  await assert.rejects(failing, /no/);
  assert.ok(begun.length < 10, `${begun.length} begun`);

  // An abort makes the result false.
  const controller = new AbortController();
  const stopped = forEachConcurrent(
    sizes,
    async ({ index }) => void (index === 3 && controller.abort()),
    {
      concurrency: 1,
      maxBytes: 1000,
      sizeOf: () => 1,
      signal: controller.signal,
    },
  );
  assert.equal(await stopped, false);
});
