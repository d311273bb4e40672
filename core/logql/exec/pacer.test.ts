import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../ports/clock.ts";
import { SimClock } from "../../sim/clock.ts";
import { Pacer, withHeadStart } from "./pacer.ts";

/** `work` takes so many milliseconds, and gives after which of them others had a turn. */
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
  return { work, first: (length: number) => withHeadStart(clock, () => work(length)) };
}

test("withHeadStart() lets short work through whole, and long work takes turns afterwards", async () => {
  assert.deepEqual(await given().work(10), [4, 8]);
  assert.deepEqual(await given().first(10), []);
  assert.deepEqual(await given().first(40), [30, 34, 38]);
});

test("a head start ends with its work, and the next one waits for as long as it took", async () => {
  const { work, first } = given();
  await first(10);
  assert.deepEqual(await first(5), [4]);
  assert.deepEqual(await work(5), [4]);
  assert.deepEqual(await first(5), []);
});

test("work that begins behind other work gives a turn at once", () => {
  const stepAfter = (heldMs: number) =>
    new Pacer(Object.assign(new SimClock(), { heldMs: () => heldMs })).step();
  assert.equal(stepAfter(3), undefined);
  assert.ok(stepAfter(4) instanceof Promise);
});
