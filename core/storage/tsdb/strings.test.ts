/**
 * Tests merging lists of label strings in UTF-8 byte order, which differs from JavaScript's default
 * order.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import * as fc from "fast-check";
import { mergeSortedStrings } from "./strings.ts";

const text = fc.constantFrom("", "a", "b", "aa", "ab", "\uff5e", "\u{1f600}", "\u{1f600}a", "é");
const compareUtf8 = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));

test("mergeSortedStrings() returns the distinct strings in byte order", async () => {
  const sorted = fc.uniqueArray(text).map((texts) => texts.sort(compareUtf8));
  const property = fc.property(fc.array(sorted, { maxLength: 5 }), (lists) => {
    const expected = [...new Set(lists.flat())].sort(compareUtf8);
    assert.deepEqual(mergeSortedStrings(lists), expected);
  });
  await fc.assert(property, { seed: 20231205, numRuns: 1000 });
});

test("mergeSortedStrings() sorts unsorted input when it merges several lists", () => {
  assert.deepEqual(
    mergeSortedStrings([
      ["b", "a"],
      ["c", "a"],
    ]),
    ["a", "b", "c"],
  );
  // A single non-empty list is returned unchanged.
  assert.deepEqual(mergeSortedStrings([[], ["b", "a"]]), ["b", "a"]);
});
