import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryPool, type MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { SimClock } from "../../../sim/clock.ts";
import { QueryMemory } from "./query-memory.ts";

const MB = 1 << 20;
const never = new AbortController().signal;

function given({ used = 0, limit = 256 * MB } = {}) {
  const clock = new SimClock(0n);
  const pool = new MemoryPool(64 * MB);
  let collected = 0;
  const process = { limit, used: () => used, collect: () => void collected++ };
  const memory = new QueryMemory({ pool, process, clock, meter: NOOP_METER, waitMs: 1000 });
  return { clock, pool, memory, collected: () => collected };
}

/** Holds one megabyte after the other, with a pause after each. */
function growing(clock: SimClock, size: number) {
  return async (share: MemoryReservation) => {
    for (let held = 0; held < size; held++) {
      share.hold(MB);
      await clock.sleep(1);
    }
    return size;
  };
}

test("queries that are too much together all have their answer, one after the other", async () => {
  const { clock, pool, memory } = given();
  const sizes = [40, 40, 40, 1];
  const answers = Promise.all(sizes.map((size) => memory.run(growing(clock, size), never)));
  for (let ms = 0; ms < 900; ms++) await clock.advance(1);
  assert.deepEqual(await answers, sizes);
  assert.equal(pool.held, 0);
});

test("a query that is too large alone is refused with what to do", async () => {
  const { clock, pool, memory, collected } = given();
  const refused = assert.rejects(memory.run(growing(clock, 70), never), (error) => {
    assert.ok(error instanceof LimitExceeded);
    assert.equal(error.status, 400);
    assert.match(error.message, /^the query holds too much in memory: \d+ bytes.* shorter time/);
    return true;
  });
  for (let ms = 0; ms < 100; ms++) await clock.advance(1);
  await refused;
  assert.equal(pool.held, 0);
  assert.ok(collected() > 0);
});

test("who waits for too long is told in Loki's words to come again", async () => {
  const { clock, pool, memory } = given();
  pool.share().hold(50 * MB);
  const refused = assert.rejects(memory.run(growing(clock, 40), never), (error) => {
    assert.ok(error instanceof LimitExceeded);
    assert.deepEqual([error.status, error.message], [429, "too many outstanding requests"]);
    assert.ok(error.retryAfter! > 0);
    return true;
  });
  for (let ms = 0; ms < 1100; ms += 10) await clock.advance(10);
  await refused;
});

test("a query that is called off while it waits leaves at once", async () => {
  const { clock, pool, memory } = given();
  pool.share().hold(50 * MB);
  const gone = new AbortController();
  const refused = assert.rejects(memory.run(growing(clock, 40), gone.signal), /gone/);
  for (let ms = 0; ms < 100; ms++) await clock.advance(1);
  gone.abort(new Error("gone"));
  await clock.advance(30);
  await refused;
});

test("a small query is not called too large because those who had the memory are gone by now", async () => {
  const { pool, memory } = given();
  const other = pool.share();
  other.hold(50 * MB);
  const work = async (share: MemoryReservation) => {
    try {
      share.hold(20 * MB);
      return "answer";
    } finally {
      other.close();
    }
  };
  assert.equal(await memory.run(work, never), "answer");
});

test("garbage of a query is collected where it is much for the process, and not after each in a large one", async () => {
  const collections = async (process: { used: number; limit: number }) => {
    const { memory, collected } = given(process);
    await memory.run(async (share) => share.hold(40 * MB), never);
    return collected();
  };
  assert.equal(await collections({ used: 150 * MB, limit: 8000 * MB }), 1);
  assert.equal(await collections({ used: 1000 * MB, limit: 8000 * MB }), 0);
  assert.equal(await collections({ used: 1000 * MB, limit: 1200 * MB }), 1);
});
