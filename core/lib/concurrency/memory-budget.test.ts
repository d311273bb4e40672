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
import { MemoryBudget, MemoryHolder } from "./memory-budget.ts";

const MB = 1 << 20;

test("reservations are limited by the holder, and closing one releases its memory", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const one = queries.createReservation("ordinary");
  const other = queries.createReservation("ordinary");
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
  const large = queries.createReservation("ordinary");
  large.reserve(56 * MB);
  assert.throws(() => large.reserve(MB), MemoryExhausted);
  for (let count = 0; count < 4; count++) queries.createReservation("ordinary").reserve(2 * MB);
  assert.throws(() => queries.createReservation("ordinary").reserve(1), MemoryExhausted);
});

test("a priority reservation stops other large ones from growing", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const other = queries.createReservation("ordinary");
  other.reserve(8 * MB);
  const prioritized = queries.createReservation("priority");
  assert.throws(() => other.reserve(MB), MemoryExhausted);
  prioritized.reserve(48 * MB);
  prioritized.close();
  other.reserve(MB);
});

test("a reservation on another thread counts against the same holder", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const onWorker = MemoryHolder.redeem(queries.createReservation("ordinary").claim);
  onWorker.reserve(3 * MB);
  assert.equal(queries.usedBytes, 3 * MB);
  onWorker.close();
  assert.equal(queries.usedBytes, 0);
});

test("optional memory is granted only while half of the holder is free", () => {
  const queries = new MemoryBudget(64 * MB).holder("queries");
  const reservation = queries.createReservation("ordinary");
  assert.equal(reservation.tryReserveOptional(20 * MB), true);
  assert.equal(reservation.tryReserveOptional(20 * MB), false);
  reservation.reserve(20 * MB);
  assert.equal(queries.usedBytes, 40 * MB);
});

test("a holder may use all free memory except the guarantees of the others", () => {
  const budget = new MemoryBudget(64 * MB, { pushes: { guaranteedBytes: 8 * MB } });
  assert.throws(
    () =>
      budget
        .holder("queries")
        .createReservation()
        .reserve(57 * MB),
    MemoryExhausted,
  );
  budget
    .holder("queries")
    .createReservation()
    .reserve(56 * MB);
  // The guarantee holds even when the other holders have overdrawn the budget.
  budget
    .holder("threads")
    .createReservation()
    .forceReserve(20 * MB);
  assert.equal(budget.holder("pushes").availableBytes, 8 * MB);
});

test("the cache gives way first, down to its guarantee, and then the live segments", () => {
  const budget = new MemoryBudget(64 * MB, { cache: { guaranteedBytes: 4 * MB } });
  const reclaimable = [budget.holder("cache"), budget.holder("live_segments")];
  for (const holder of reclaimable) {
    const memory = holder.createReservation();
    holder.onReclaim((bytes) => memory.release(bytes));
    memory.reserve(32 * MB);
  }
  const usedMegabytes = () => reclaimable.map((holder) => holder.usedBytes / MB);
  assert.throws(() => budget.holder("cache").createReservation().reserve(MB), MemoryExhausted);
  budget
    .holder("queries")
    .createReservation()
    .reserve(20 * MB);
  assert.deepEqual(usedMegabytes(), [12, 32]);
  budget
    .holder("chunks")
    .createReservation()
    .reserve(40 * MB);
  assert.deepEqual(usedMegabytes(), [4, 20]);
});

for (const name of ["queries", "frontend"] as const) {
  test(`${name} cannot take the memory of the live segments`, () => {
    const budget = new MemoryBudget(64 * MB, { queries: { guaranteedBytes: 8 * MB } });
    const segments = budget.holder("live_segments");
    const index = segments.createReservation();
    segments.onReclaim((bytes) => index.release(bytes));
    assert.throws(() => index.reserve(57 * MB), MemoryExhausted);
    index.reserve(32 * MB);
    const query = budget.holder(name).createReservation();
    assert.throws(() => query.reserve(33 * MB), MemoryExhausted);
    query.reserve(32 * MB);
    // Nor do they through the lines that arrive while they run.
    const chunks = budget.holder("chunks");
    chunks.createReservation().forceReserve(10 * MB);
    assert.equal(segments.usedBytes, 32 * MB);
  });
}

test("work waits in order for memory, and is rejected when the wait times out", async () => {
  const clock = new SimClock(0n);
  const pushes = new MemoryBudget(64 * MB).holder("pushes");
  const earlier = pushes.createReservation();
  earlier.reserve(60 * MB);
  const first = pushes.createReservation().reserveWhenAvailable(62 * MB, { clock, ms: 100 });
  // This would fit now, but must queue behind the first request, which then leaves only 2 MB.
  const second = pushes.createReservation().reserveWhenAvailable(3 * MB, { clock, ms: 100 });
  const rejection = assert.rejects(second, /memory limit/);
  earlier.close();
  for (let step = 0; step < 20; step++) await clock.advance(10);
  await first;
  await rejection;
  assert.equal(pushes.usedBytes, 62 * MB);
});

test("background work runs even without free memory, but only one task at a time", async () => {
  const clock = new SimClock(0n);
  const budget = new MemoryBudget(64 * MB);
  budget
    .holder("chunks")
    .createReservation()
    .forceReserve(64 * MB);
  const builds = budget.holder("segment_builds");
  const tasks = [
    builds.reserveForBackground(8 * MB, clock),
    builds.reserveForBackground(8 * MB, clock),
  ];
  for (const task of tasks) {
    // Background work waits two seconds for memory before it runs anyway.
    await clock.advance(3000);
    assert.equal(builds.usedBytes, 8 * MB);
    (await task).close();
  }
  assert.equal(builds.usedBytes, 0);
});

test("a child is limited, counts toward its parent, and is released only once", () => {
  const budget = new MemoryBudget(64 * MB);
  const parent = budget.holder("queries").createReservation();
  const early = parent.child({ maxBytes: 4 * MB, createError: () => new RangeError("too large") });
  const late = parent.child();
  early.child().reserve(3 * MB);
  late.reserve(5 * MB);
  assert.throws(() => early.reserve(2 * MB), RangeError);
  assert.throws(() => late.reserve(60 * MB), MemoryExhausted);
  assert.deepEqual([early.remainingBytes, late.remainingBytes], [MB, 56 * MB]);
  early.close();
  early.release(3 * MB);
  assert.deepEqual(budget.heldByTasks(), { queries: 5 * MB });
  parent.close();
  late.reserve(MB);
  late.close();
  assert.deepEqual(budget.heldByTasks(), {});
});

test("a release wakes the waiters of other holders at once, and leaves no timer", async () => {
  const clock = new SimClock(0n);
  const budget = new MemoryBudget(64 * MB);
  const query = budget.holder("queries").createReservation();
  await query.reserveWhenAvailable(60 * MB, { clock, ms: 100 });
  const push = budget.holder("pushes").createReservation();
  const waiting = push.reserveWhenAvailable(8 * MB, { clock, ms: 100 });
  query.close();
  await waiting;
  assert.deepEqual(budget.heldByTasks(), { pushes: 8 * MB });
  assert.deepEqual([budget.waitCount, clock.sleepers], [1, 0]);
});

test("a waiter notices a release on another thread, and takes nothing if its task has ended", async () => {
  const clock = new SimClock(0n);
  const budget = new MemoryBudget(64 * MB);
  const onWorker = MemoryHolder.redeem(budget.holder("queries").createReservation().claim);
  onWorker.reserve(60 * MB);
  const push = budget.holder("pushes").createReservation();
  const waiting = push.reserveWhenAvailable(8 * MB, { clock, ms: 100 });
  push.close();
  onWorker.close();
  await clock.advance(50);
  await waiting;
  assert.deepEqual(budget.heldByTasks(), {});
});
