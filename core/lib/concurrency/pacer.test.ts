import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../ports/clock.ts";
import { SimClock } from "../../sim/clock.ts";
import { Pacer } from "./pacer.ts";
import { LoopScheduler } from "./scheduler.ts";

/** Work that takes so many milliseconds, and gives after which of them others had a turn. */
function given() {
  let ms = 0;
  const clock: Clock = { now: () => 0n, nowMs: () => ms, ticksMs: () => ms, sleep: async () => {} };
  const work = async (length: number) => {
    const pacer = new Pacer(clock);
    const turns: number[] = [];
    for (let step = 1; step <= length; step++) {
      ms++;
      const turn = pacer.step();
      if (turn !== undefined) turns.push(step);
      await turn;
    }
    return turns;
  };
  return work;
}

test("long work gives a turn after each stretch", async () => {
  assert.deepEqual(await given()(10), [4, 8]);
});

test("work that begins behind other work gives a turn at once", () => {
  const scheduler = new LoopScheduler({ ticksMs: () => 0, nextIteration: () => {} });
  const stepAt = (ms: number) =>
    new Pacer(Object.assign(new SimClock(), { scheduler, ticksMs: () => ms })).step();
  assert.equal(stepAt(0), undefined);
  assert.equal(stepAt(3), undefined);
  assert.ok(stepAt(4) instanceof Promise);
});
