/**
 * Tests that comparing, sorting and searching timestamps by their 32-bit halves (lanes) matches
 * BigInt order.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { compareTimes, firstRowAt, timeOrder, toLanes } from "./timestamp-lanes.ts";

const timestampArbitrary = fc.oneof(
  fc.bigInt({ min: -5n, max: 5n }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.constantFrom(2n ** 31n, 2n ** 32n - 1n, 2n ** 32n, -(2n ** 32n), 2n ** 63n - 1n, -(2n ** 63n)),
);
const RUNS = { seed: 7, numRuns: 500 };

test("compareTimes() agrees with BigInt comparison", async () => {
  await fc.assert(
    fc.property(timestampArbitrary, timestampArbitrary, (a, b) => {
      const order = compareTimes(toLanes(BigInt64Array.of(a)), 0, toLanes(BigInt64Array.of(b)), 0);
      assert.equal(Math.sign(order), a < b ? -1 : a > b ? 1 : 0);
    }),
    RUNS,
  );
});

test("timeOrder() sorts stably, and returns undefined for sorted input", async () => {
  await fc.assert(
    fc.property(fc.array(timestampArbitrary, { maxLength: 60 }), (times) => {
      const order = timeOrder(toLanes(BigInt64Array.from(times)), times.length);
      const expected = times
        .map((_, row) => row)
        .sort((a, b) => Number(times[a]! > times[b]!) - Number(times[a]! < times[b]!) || a - b);
      if (order === undefined)
        assert.deepEqual(
          expected,
          times.map((_, row) => row),
        );
      else assert.deepEqual([...order], expected);
      const sorted = expected.map((row) => times[row]!);
      assert.equal(timeOrder(toLanes(BigInt64Array.from(sorted)), sorted.length), undefined);
    }),
    RUNS,
  );
});

test("firstRowAt() finds the lower bound, also for timestamps beyond 64 bits", async () => {
  await fc.assert(
    fc.property(
      fc.array(timestampArbitrary, { maxLength: 20 }),
      fc.bigInt({ min: -(2n ** 65n), max: 2n ** 65n }),
      timestampArbitrary,
      (times, wideBound, int64Bound) => {
        const sorted = BigInt64Array.from(times).sort();
        for (const bound of [wideBound, int64Bound, ...times]) {
          const expected = sorted.findIndex((value) => value >= bound);
          const actual = firstRowAt(toLanes(sorted), sorted.length, bound);
          assert.equal(actual, expected < 0 ? sorted.length : expected);
        }
      },
    ),
    RUNS,
  );
});
