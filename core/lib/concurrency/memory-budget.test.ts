/**
 * Tests the process's memory budget. It is shared by holders, which are kinds of use such as
 * queries or the cache. Each task of a holder takes its memory through a reservation.
 *
 * In a budget of 64 MB, a reservation of up to 2 MB is small. Large ones may fill it only up to 56
 * MB.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryExhausted } from "../../model/errors.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryBudget, MemoryReservation } from "./memory-budget.ts";

const MB = 1 << 20;

test("reservations are limited by the holder, and closing one releases its memory", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const one = queries.createReservation();
  const other = queries.createReservation();
  one.reserve(40 * MB);
  assert.throws(() => other.reserve(20 * MB), MemoryExhausted);
  assert.equal(queries.usedBytes, 40 * MB);
  one.release(30 * MB);
  other.reserve(20 * MB);
  // 30 MB are in use, and a reservation keeps a little spare after a release.
  assert.ok(queries.usedBytes <= 31 * MB);
  one.close();
  other.close();
  // A closed reservation no longer affects the holder.
  one.reserve(5 * MB);
  one.release(50 * MB);
  assert.equal(queries.usedBytes, 0);
  assert.equal(one.peakBytes, 40 * MB);
});

test("small reservations succeed after large ones have reached their limit", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const large = queries.createReservation();
  large.reserve(56 * MB);
  assert.throws(() => large.reserve(MB), MemoryExhausted);
  for (let count = 0; count < 4; count++) queries.createReservation().reserve(2 * MB);
  assert.throws(() => queries.createReservation().reserve(1), MemoryExhausted);
});

test("a priority reservation stops other large ones from growing", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const other = queries.createReservation();
  other.reserve(8 * MB);
  const prioritized = queries.createReservation({ hasPriority: true });
  assert.throws(() => other.reserve(MB), MemoryExhausted);
  prioritized.reserve(48 * MB);
  prioritized.close();
  other.reserve(MB);
});

test("a reservation on another thread counts against the same holder", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const onWorker = new MemoryReservation(queries.createReservation().claim);
  onWorker.reserve(3 * MB);
  assert.equal(queries.usedBytes, 3 * MB);
  onWorker.close();
  assert.equal(queries.usedBytes, 0);
});

test("optional memory is granted only while half of the holder is free", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const reservation = queries.createReservation();
  assert.equal(reservation.tryReserveOptional(20 * MB), true);
  assert.equal(reservation.tryReserveOptional(20 * MB), false);
  reservation.reserve(20 * MB);
  assert.equal(queries.usedBytes, 40 * MB);
});

test("a holder may use all free memory except the guarantees of the others", () => {
  const budget = new MemoryBudget(64 * MB, { pushes: { guaranteedBytes: 8 * MB } });
  assert.equal(budget.holder("queries").tryReserve(57 * MB), false);
  assert.equal(budget.holder("queries").tryReserve(56 * MB), true);
  // The guarantee holds even when the other holders have overdrawn the budget.
  budget.holder("threads").forceReserve(20 * MB);
  assert.equal(budget.holder("pushes").availableBytes, 8 * MB);
});

test("the cache gives way first, down to its guarantee, and then the live segments", () => {
  const budget = new MemoryBudget(64 * MB, { cache: { guaranteedBytes: 4 * MB } });
  const reclaimable = [budget.holder("cache"), budget.holder("live_segments")];
  for (const holder of reclaimable) {
    holder.onReclaim((bytes) => holder.release(bytes));
    assert.ok(holder.tryReserve(32 * MB));
  }
  const usedMegabytes = () => reclaimable.map((holder) => holder.usedBytes / MB);
  assert.equal(budget.holder("cache").tryReserve(MB), false);
  assert.ok(budget.holder("queries").tryReserve(20 * MB));
  assert.deepEqual(usedMegabytes(), [12, 32]);
  assert.ok(budget.holder("queries").tryReserve(20 * MB));
  assert.deepEqual(usedMegabytes(), [4, 20]);
});

test("work waits in order for memory, and is rejected when the wait times out", async () => {
  const clock = new SimClock(0n);
  const pushes = new MemoryBudget(64 * MB).holder("pushes");
  pushes.forceReserve(60 * MB);
  const first = pushes.reserveWhenAvailable(62 * MB, { clock, ms: 100 });
  // This would fit now, but must queue behind the first request, which then leaves only 2 MB.
  const second = pushes.reserveWhenAvailable(3 * MB, { clock, ms: 100 });
  const rejection = assert.rejects(second, /memory limit/);
  pushes.release(60 * MB);
  for (let step = 0; step < 20; step++) await clock.advance(10);
  await first;
  await rejection;
  assert.equal(pushes.usedBytes, 62 * MB);
});

test("background work runs even without free memory, but only one task at a time", async () => {
  const clock = new SimClock(0n);
  const budget = new MemoryBudget(64 * MB);
  budget.holder("chunks").forceReserve(64 * MB);
  const builds = budget.holder("segment_builds");
  const tasks = [
    builds.reserveForBackground(8 * MB, clock),
    builds.reserveForBackground(8 * MB, clock),
  ];
  for (const task of tasks) {
    // Background work waits two seconds for memory before it runs anyway.
    await clock.advance(3000);
    assert.equal(builds.usedBytes, 8 * MB);
    const release = await task;
    release();
  }
  assert.equal(builds.usedBytes, 0);
});
