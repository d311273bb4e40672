/** Tests the accuracy of the counter of distinct values. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DistinctCount } from "./distinct-count.ts";

test("DistinctCount is exact for small sets and within 3 % for large ones", () => {
  // The count is exact up to 4096 distinct values.
  for (const cardinality of [0, 1, 4096, 4097, 50_000, 300_000]) {
    const count = new DistinctCount();
    for (let index = 0; index < cardinality; index++) count.add(`value-${index}`);
    // Duplicates must not change the count.
    for (let index = 0; index < Math.min(cardinality, 5000); index++) count.add(`value-${index}`);
    assert.equal(count.isExact, cardinality <= 4096);
    const error = Math.abs(count.count() - cardinality) / Math.max(1, cardinality);
    assert.ok(error <= (cardinality <= 4096 ? 0 : 0.03), `${count.count()} of ${cardinality}`);
  }
});
