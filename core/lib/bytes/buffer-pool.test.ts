/** Tests the reuse and size limits of pooled buffers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { releaseIdleBuffers, returnBuffer, takeBuffer } from "./buffer-pool.ts";

const SIZE = 300_000;
/** The size to which the pool rounds `SIZE` up. */
const ROUNDED_SIZE = 327_680;
const MAX_POOL_BYTES = 6 << 20;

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

test("every buffer has one owner and is at most 25% larger than requested", async () => {
  // A step takes a buffer of that size, or returns the oldest one if it is 0.
  const step = fc.oneof(fc.integer({ min: 1, max: 3 << 20 }), fc.constantFrom(0, 0, SIZE));
  await fc.assert(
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
