/**
 * Tests how concurrent tasks reserve memory from a shared budget. `share()` creates a task's
 * reservation, `isFirst` gives it priority, and `hold()` grows it.
 *
 * In these 64 MB pools, a reservation of up to 2 MB is small. Large ones may fill the pool only up
 * to 56 MB.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryExhausted } from "../../model/errors.ts";
import { MemoryPool, MemoryReservation } from "./memory-pool.ts";

const MB = 1 << 20;

test("reservations are limited by the pool, and closing one releases its memory", () => {
  const pool = new MemoryPool(64 * MB);
  const one = pool.share();
  const other = pool.share();
  one.hold(40 * MB);
  assert.throws(() => other.hold(20 * MB), MemoryExhausted);
  assert.equal(pool.held, 40 * MB);
  one.release(30 * MB);
  other.hold(20 * MB);
  assert.ok(pool.held <= 31 * MB);
  one.close();
  other.close();
  // A closed reservation no longer affects the pool.
  one.hold(5 * MB);
  one.release(50 * MB);
  assert.equal(pool.held, 0);
  assert.equal(one.peak, 40 * MB);
});

test("small reservations succeed after large ones have reached their limit", () => {
  const pool = new MemoryPool(64 * MB);
  const large = pool.share();
  large.hold(56 * MB);
  assert.throws(() => large.hold(MB), MemoryExhausted);
  for (let count = 0; count < 4; count++) pool.share().hold(2 * MB);
  assert.throws(() => pool.share().hold(1), MemoryExhausted);
});

test("a priority reservation stops other large ones from growing", () => {
  const pool = new MemoryPool(64 * MB);
  const other = pool.share();
  other.hold(8 * MB);
  const prioritized = pool.share({ isFirst: true });
  assert.throws(() => other.hold(MB), MemoryExhausted);
  prioritized.hold(48 * MB);
  prioritized.close();
  other.hold(MB);
});

test("a reservation on another thread counts against the same pool", () => {
  const pool = new MemoryPool(64 * MB);
  const onWorker = new MemoryReservation(pool.share().claim);
  onWorker.hold(3 * MB);
  assert.equal(pool.held, 3 * MB);
  onWorker.close();
  assert.equal(pool.held, 0);
});

test("optional memory is granted only while half of the pool is free", () => {
  const pool = new MemoryPool(64 * MB);
  const reservation = pool.share();
  assert.equal(reservation.tryHoldOptional(20 * MB), true);
  assert.equal(reservation.tryHoldOptional(20 * MB), false);
  reservation.hold(20 * MB);
  assert.equal(pool.held, 40 * MB);
});
