import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryShort } from "../../model/errors.ts";
import { MemoryPool, MemoryShare } from "./memory-pool.ts";

const MB = 1 << 20;

test("shares hold what there is, and give it back when they close", () => {
  const pool = new MemoryPool(64 * MB);
  const one = pool.share();
  const other = pool.share();
  one.hold(40 * MB);
  assert.throws(() => other.hold(20 * MB), MemoryShort);
  assert.equal(pool.held, 40 * MB);
  one.release(30 * MB);
  other.hold(20 * MB);
  assert.ok(pool.held <= 31 * MB);
  one.close();
  other.close();
  // What is told to a closed share changes nothing.
  one.hold(5 * MB);
  one.release(50 * MB);
  assert.equal(pool.held, 0);
  assert.equal(one.most, 40 * MB);
});

test("small shares have room where large ones took all that they may", () => {
  const pool = new MemoryPool(64 * MB);
  const large = pool.share();
  large.hold(56 * MB);
  assert.throws(() => large.hold(MB), MemoryShort);
  for (let count = 0; count < 4; count++) pool.share().hold(2 * MB);
  assert.throws(() => pool.share().hold(1), MemoryShort);
});

test("who has the first right gets what is left, and others who are large nothing more", () => {
  const pool = new MemoryPool(64 * MB);
  const other = pool.share();
  other.hold(8 * MB);
  const first = pool.share({ isFirst: true });
  assert.throws(() => other.hold(MB), MemoryShort);
  first.hold(48 * MB);
  first.close();
  other.hold(MB);
});

test("a share of the same claim on another thread counts in the same pool", () => {
  const pool = new MemoryPool(64 * MB);
  const there = new MemoryShare(pool.share().claim);
  there.hold(3 * MB);
  assert.equal(pool.held, 3 * MB);
  there.close();
  assert.equal(pool.held, 0);
});

test("what is of use and not needed is held while half of the memory is free", () => {
  const pool = new MemoryPool(64 * MB);
  const share = pool.share();
  assert.equal(share.holdSpare(20 * MB), true);
  assert.equal(share.holdSpare(20 * MB), false);
  share.hold(20 * MB);
  assert.equal(pool.held, 40 * MB);
});
