/** Tests that cached label JSON equals freshly encoded JSON. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { jsonLabels } from "../../lib/go/json-text.ts";
import { LabelJsonCache } from "./label-json-cache.ts";

const RUNS = { seed: 20231201, numRuns: 300 };
const arbitraryText = fc.oneof(
  fc.string({ unit: "binary", maxLength: 8 }),
  fc.constantFrom("app", "<b>&", '"', "\u2028"),
);
const arbitraryLabels = fc.array(fc.tuple(arbitraryText, arbitraryText), { maxLength: 5 });

test("the cache returns the right JSON on a miss, on a hit and after eviction", async () => {
  await fc.assert(
    fc.property(
      fc.array(arbitraryLabels, { maxLength: 10 }),
      fc.integer({ min: 0, max: 200 }),
      (labelSets, capacity) => {
        const cache = new LabelJsonCache(capacity);
        for (const labelSet of [...labelSets, ...labelSets])
          assert.equal(cache.encode(labelSet), jsonLabels(labelSet));
      },
    ),
    RUNS,
  );
});

test("equal label sets have equal JSON, and different sets do not", () => {
  const cache = new LabelJsonCache();
  assert.equal(cache.encode([["app", "x"]]), '{"app":"x"}');
  assert.equal(cache.encode([["app", "x"]]), '{"app":"x"}');
  assert.equal(cache.encode([["app", "y"]]), '{"app":"y"}');
  assert.equal(cache.encode([]), "{}");
});
