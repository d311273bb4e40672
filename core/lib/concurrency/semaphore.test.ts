/** Tests how a semaphore shares its permits among owners. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { Semaphore } from "./semaphore.ts";

/** Runs a function of 1 ms for each letter, its owner. Returns those that start in each millisecond. */
async function listRounds(semaphore: Semaphore, owners: string): Promise<string[]> {
  const clock = new SimClock();
  const rounds: string[] = [];
  for (const owner of owners) {
    const work = () => {
      rounds[clock.ticksMs()] = (rounds[clock.ticksMs()] ?? "") + owner;
      return clock.sleep(1);
    };
    void semaphore.run(work, undefined, owner);
  }
  await clock.advance(owners.length);
  assert.ok(semaphore.isIdle);
  return rounds;
}

test("owners take turns for one permit, and share several equally", async () => {
  assert.equal((await listRounds(new Semaphore(1), "aaaabbc")).join(""), "abcabaa");
  assert.deepEqual(await listRounds(new Semaphore(4), "aaaaaaaabbb"), ["aaaa", "bbaa", "baa"]);
});

test("a spare permit goes only to an owner that has none", async () => {
  const [first] = await listRounds(new Semaphore(2, { spare: 2 }), "aaabbcd");
  assert.equal(first, "aabc");
});

test("an aborted caller leaves the queue", async () => {
  const semaphore = new Semaphore(1);
  const controller = new AbortController();
  await semaphore.run(async () => {
    const queued = semaphore.run(async () => assert.fail("it ran"), controller.signal, "other");
    controller.abort(new Error("gone"));
    await assert.rejects(queued, /gone/);
    assert.equal(semaphore.waiting, 0);
  });
  assert.ok(semaphore.isIdle);
});
