/**
 * Tests the reuse and size limits of pooled buffers, and the leases with which readers delay their
 * reuse.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  BufferLease,
  releaseIdleBuffers,
  returnBuffer,
  takeBuffer,
  takeSharedCopy,
} from "./buffer-pool.ts";
import { bytesEqual } from "./equal.ts";

const SIZE = 300_000;
/** The size to which the pool rounds `SIZE` up. */
const ROUNDED_SIZE = 327_680;
const MAX_POOL_BYTES = 6 << 20;
/**
 * The pool's limit is raised after a lease ends. Returning this many buffers restores the normal
 * limit of 6 MiB.
 */
const MANY_RETURNS = 2000;

function takeAndReturn(times: number): void {
  for (let done = 0; done < times; done++) returnBuffer(takeBuffer(SIZE));
}

test("a returned buffer is reused once, for a request of similar size", () => {
  const first = takeBuffer(SIZE);
  // Returning a view returns its whole buffer, so the second return must have no effect.
  returnBuffer(first.subarray(0, 10));
  returnBuffer(first);
  assert.notEqual(takeBuffer(SIZE / 4).buffer, first.buffer);
  assert.notEqual(takeBuffer(2 * SIZE).buffer, first.buffer);
  assert.equal(takeBuffer(SIZE - 1000).buffer, first.buffer);
  assert.notEqual(takeBuffer(SIZE).buffer, first.buffer);
});

test("a foreign buffer is never pooled, and the pool is bounded", () => {
  takeAndReturn(MANY_RETURNS);
  const foreign = new Uint8Array(ROUNDED_SIZE);
  returnBuffer(foreign);
  const allocated = new Set(Array.from({ length: 100 }, () => takeBuffer(SIZE).buffer));
  assert.ok(!allocated.has(foreign.buffer));
  for (const buffer of allocated) returnBuffer(new Uint8Array(buffer));
  const kept = Array.from({ length: 100 }, () => takeBuffer(SIZE)).filter(({ buffer }) =>
    allocated.has(buffer),
  );
  assert.ok(kept.length > 0 && kept.length * SIZE <= MAX_POOL_BYTES, `${kept.length} were kept`);
});

test("every buffer has one owner and is at most 25% larger than requested", () => {
  // A step takes a buffer of that size, or returns the oldest one if it is 0.
  const step = fc.oneof(fc.integer({ min: 1, max: 3 << 20 }), fc.constantFrom(0, 0, SIZE));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const inUse: Uint8Array[] = [];
      for (const size of steps) {
        if (size === 0) {
          for (const oldest of inUse.splice(0, 1)) returnBuffer(oldest);
          continue;
        }
        const bytes = takeBuffer(size);
        assert.ok(bytes.length >= size && bytes.length <= 1.25 * size);
        assert.ok(inUse.every(({ buffer, length }) => buffer !== bytes.buffer && length > 0));
        inUse.push(bytes);
      }
    }),
    { seed: 14, numRuns: 100 },
  );
});

test("a leased buffer is reused after its owner and all leases release it, in any order", () => {
  fc.assert(
    fc.property(fc.shuffledSubarray([0, 1, 2], { minLength: 3 }), (order) => {
      const bytes = takeBuffer(SIZE);
      const first = new BufferLease();
      const second = new BufferLease();
      assert.ok(first.add(bytes) && first.add(bytes.subarray(5)) && second.add(bytes));
      const releases = [() => returnBuffer(bytes), () => first.end(), () => second.end()];
      const isReused = order.map((index) => {
        releases[index]!();
        return takeBuffer(SIZE).buffer === bytes.buffer;
      });
      assert.deepEqual(isReused, [false, false, true]);
    }),
  );
});

test("a lease rejects foreign buffers, and all buffers after it has ended", () => {
  const lease = new BufferLease();
  assert.equal(lease.add(new Uint8Array(SIZE)), false);
  lease.end();
  assert.equal(lease.add(takeBuffer(SIZE)), false);
});

test("buffers from a lease are retained for the next lease, and released if none follows", () => {
  const keptAfter = (returns: number) => {
    const lease = new BufferLease();
    const leased = Array.from({ length: 60 }, () => takeBuffer(SIZE));
    for (const bytes of leased) assert.ok(lease.add(bytes));
    for (const bytes of leased) returnBuffer(bytes);
    lease.end();
    takeAndReturn(returns);
    const buffers = new Set(leased.map(({ buffer }) => buffer));
    return leased.filter(() => buffers.has(takeBuffer(SIZE).buffer)).length;
  };
  // The 60 buffers, about 19 MiB, fit under the raised limit but not under the normal one.
  assert.equal(keptAfter(100), 60);
  assert.ok(keptAfter(MANY_RETURNS) * SIZE <= MAX_POOL_BYTES);
});

test("releaseIdleBuffers() releases only the free buffers of an idle pool", () => {
  const used = takeBuffer(SIZE);
  const returned = takeBuffer(SIZE);
  const { buffer } = returned;
  returnBuffer(returned);
  releaseIdleBuffers();
  const again = takeBuffer(SIZE);
  assert.equal(again.buffer, buffer);
  returnBuffer(again);
  // The first call sees recent use. Only the second finds the pool idle.
  releaseIdleBuffers();
  releaseIdleBuffers();
  assert.notEqual(takeBuffer(SIZE).buffer, buffer);
  assert.ok(used.length >= SIZE);
});

test("takeSharedCopy() returns an exact copy from a separate pool of shared memory", () => {
  const first = takeSharedCopy(new Uint8Array(SIZE).fill(1));
  assert.ok(first.buffer instanceof SharedArrayBuffer);
  returnBuffer(first);
  assert.notEqual(takeBuffer(SIZE).buffer, first.buffer);
  const bytes = new Uint8Array(SIZE - 1000).fill(2);
  const second = takeSharedCopy(bytes);
  assert.equal(second.buffer, first.buffer);
  assert.ok(bytesEqual(second, bytes));
});
