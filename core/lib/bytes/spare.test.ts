import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { sameBytes } from "./same.ts";
import { BufferLoan, releaseUnwanted, returnBuffer, takeBuffer, takeSharedCopy } from "./spare.ts";

const SIZE = 300_000;
/** After so many no loan is remembered. */
const MANY_RETURNS = 2000;

function takeAndReturn(times: number): void {
  for (let done = 0; done < times; done++) returnBuffer(takeBuffer(SIZE));
}

test("a buffer that came back is taken next by who wants about as much, and by one only", () => {
  const first = takeBuffer(SIZE);
  returnBuffer(first.subarray(0, 10));
  returnBuffer(first);
  assert.notEqual(takeBuffer(SIZE / 4).buffer, first.buffer);
  assert.notEqual(takeBuffer(2 * SIZE).buffer, first.buffer);
  assert.equal(takeBuffer(SIZE - 1000).buffer, first.buffer);
  assert.notEqual(takeBuffer(SIZE).buffer, first.buffer);
});

test("a buffer from elsewhere is given to nobody, and few are kept", () => {
  takeAndReturn(MANY_RETURNS);
  const foreign = new Uint8Array(SIZE + 27_680);
  returnBuffer(foreign);
  const many = new Set(Array.from({ length: 100 }, () => takeBuffer(SIZE).buffer));
  assert.ok(!many.has(foreign.buffer));
  for (const buffer of many) returnBuffer(new Uint8Array(buffer));
  const kept = Array.from({ length: 100 }, () => takeBuffer(SIZE)).filter(({ buffer }) =>
    many.has(buffer),
  );
  assert.ok(kept.length > 0 && kept.length * SIZE <= 6 << 20, `${kept.length} were kept`);
});

test("whatever is taken and returned, who has a buffer has it alone, with room and little more", () => {
  const step = fc.oneof(fc.integer({ min: 1, max: 3 << 20 }), fc.constantFrom(0, 0, SIZE));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const held: Uint8Array[] = [];
      for (const size of steps) {
        if (size === 0) {
          for (const oldest of held.splice(0, 1)) returnBuffer(oldest);
          continue;
        }
        const bytes = takeBuffer(size);
        assert.ok(bytes.length >= size && bytes.length <= 1.25 * size);
        assert.ok(held.every(({ buffer, length }) => buffer !== bytes.buffer && length > 0));
        held.push(bytes);
      }
    }),
    { seed: 14, numRuns: 100 },
  );
});

test("a buffer that is lent comes back when its owner and every loan have let go, in any order", () => {
  fc.assert(
    fc.property(fc.shuffledSubarray([0, 1, 2], { minLength: 3 }), (order) => {
      const bytes = takeBuffer(SIZE);
      const first = new BufferLoan();
      const second = new BufferLoan();
      assert.ok(first.add(bytes) && first.add(bytes.subarray(5)) && second.add(bytes));
      const ends = [() => returnBuffer(bytes), () => first.end(), () => second.end()];
      const isBack = order.map((at) => {
        ends[at]!();
        return takeBuffer(SIZE).buffer === bytes.buffer;
      });
      assert.deepEqual(isBack, [false, false, true]);
    }),
  );
});

test("a loan takes no buffer from elsewhere, and none after its end", () => {
  const loan = new BufferLoan();
  assert.equal(loan.add(new Uint8Array(SIZE)), false);
  loan.end();
  assert.equal(loan.add(takeBuffer(SIZE)), false);
});

test("what a loan gave back waits for the next one, and goes when none comes", () => {
  const keptAfter = (returns: number) => {
    const loan = new BufferLoan();
    const lent = Array.from({ length: 60 }, () => takeBuffer(SIZE));
    for (const bytes of lent) assert.ok(loan.add(bytes));
    for (const bytes of lent) returnBuffer(bytes);
    loan.end();
    takeAndReturn(returns);
    const buffers = new Set(lent.map(({ buffer }) => buffer));
    return lent.filter(() => buffers.has(takeBuffer(SIZE).buffer)).length;
  };
  assert.equal(keptAfter(100), 60);
  assert.ok(keptAfter(MANY_RETURNS) * SIZE <= 6 << 20);
});

test("releaseUnwanted() leaves spare buffers while some are taken, and those in use for good", () => {
  const used = takeBuffer(SIZE);
  const returned = takeBuffer(SIZE);
  const { buffer } = returned;
  returnBuffer(returned);
  releaseUnwanted();
  const again = takeBuffer(SIZE);
  assert.equal(again.buffer, buffer);
  returnBuffer(again);
  releaseUnwanted();
  releaseUnwanted();
  assert.notEqual(takeBuffer(SIZE).buffer, buffer);
  assert.ok(used.length >= SIZE);
});

test("takeSharedCopy() has the bytes and no more, in shared memory that comes back for its own kind alone", () => {
  const first = takeSharedCopy(new Uint8Array(SIZE).fill(1));
  assert.ok(first.buffer instanceof SharedArrayBuffer);
  returnBuffer(first);
  assert.notEqual(takeBuffer(SIZE).buffer, first.buffer);
  const bytes = new Uint8Array(SIZE - 1000).fill(2);
  const second = takeSharedCopy(bytes);
  assert.equal(second.buffer, first.buffer);
  assert.ok(sameBytes(second, bytes));
});
