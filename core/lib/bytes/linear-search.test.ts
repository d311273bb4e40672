/**
 * Tests the linear-time byte search against String.indexOf, and on worst-case inputs where a
 * quadratic search would not finish.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { findLinear } from "./linear-search.ts";
import { searchBytes } from "./search.ts";

const toBytes = (text: string) => Uint8Array.from(text, (char) => char.charCodeAt(0));
const letters = (maxLength: number) =>
  fc.string({ unit: fc.constantFrom("a", "b", "A"), maxLength });

test("findLinear() matches String.indexOf within its range", async () => {
  const property = fc.property(
    letters(40),
    letters(6),
    fc.nat(5),
    fc.nat(5),
    (text, pattern, from, excludedSuffixLength) => {
      const end = Math.max(from, text.length - excludedSuffixLength);
      const found = text.slice(0, end).indexOf(pattern, from);
      const expected = pattern === "" ? from : found;
      assert.equal(findLinear(toBytes(text), toBytes(pattern), { from, end }), expected);
    },
  );
  await fc.assert(property, { seed: 31, numRuns: 3000 });
});

test("findLinear() compares bytes through the fold table", async () => {
  // The table maps "A" to "Z" to lower case.
  const fold = Uint8Array.from({ length: 256 }, (_, byte) =>
    byte >= 0x41 && byte <= 0x5a ? byte + 32 : byte,
  );
  const property = fc.property(letters(40), letters(4), (text, pattern) => {
    const expected = text.toLowerCase().indexOf(pattern.toLowerCase());
    const needle = toBytes(pattern.toLowerCase());
    assert.equal(findLinear(toBytes(text), needle, { from: 0, end: text.length, fold }), expected);
  });
  await fc.assert(property, { seed: 32, numRuns: 1000 });
});

test("searchBytes is linear for needles of equal letters", () => {
  const text = toBytes("a".repeat(400_000));
  for (const position of [0, 50_000, 99_999]) {
    const needle = toBytes("a".repeat(100_000));
    // One "b" keeps the needle from matching the text.
    needle[position] = 0x62;
    // A naive search would take up to thirty billion steps in each of twenty rounds.
    for (let round = 0; round < 20; round++) {
      assert.equal(searchBytes(text, needle, 0), -1);
    }
    const haystack = text.slice();
    haystack.set(needle, 200_000);
    assert.equal(searchBytes(haystack, needle, 0), 200_000);
  }
});
