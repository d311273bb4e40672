/**
 * Tests the substring search that prefilters regex matches, using String.indexOf as the reference.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SubstringSearch } from "./substring-search.ts";

const ENCODER = new TextEncoder();

test("SubstringSearch agrees with String.indexOf within its range", async () => {
  const letters = fc.string({ unit: fc.constantFrom("a", "b", "é"), maxLength: 24 });
  const needle = fc.string({ unit: fc.constantFrom("a", "b", "é"), maxLength: 4 });
  const property = fc.property(letters, needle, letters, (text, pattern, padding) => {
    const bytes = ENCODER.encode(padding + text + padding);
    const start = ENCODER.encode(padding).length;
    const found = text.indexOf(pattern);
    const offset = found < 0 ? -1 : start + ENCODER.encode(text.slice(0, found)).length;
    const search = new SubstringSearch(ENCODER.encode(pattern));
    assert.equal(search.indexOf(bytes, start, bytes.length - start), offset);
  });
  await fc.assert(property, { seed: 21, numRuns: 2000 });
});

test("indexOf() gives up on needles that cause quadratic comparisons", () => {
  // The text is "aaa…" and the needle "baa…", so every attempt fails only at its last comparison.
  const text = new Uint8Array(300_000).fill(0x61);
  const needle = new Uint8Array(100_000).fill(0x61);
  needle[0] = 0x62;
  const { length } = text;
  // A full search would take twenty billion steps. On giving up, `indexOf` returns the offset that
  // it reached, so the result is not -1 although the needle is absent.
  for (let round = 0; round < 100; round++) {
    assert.ok(new SubstringSearch(needle).indexOf(text, 0, length) >= 0);
  }
  text.set(needle, 150_000);
  assert.ok(new SubstringSearch(needle).indexOf(text, 0, length) <= 150_000);
});
