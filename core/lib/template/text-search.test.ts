/** Tests the linear-time string search against the built-in String methods. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { includesText, splitText } from "./text-search.ts";

test("includesText() and splitText() match String.includes and String.split, including for long needles", async () => {
  const letters = fc.string({ unit: fc.constantFrom("a", "b", "é"), maxLength: 6 });
  const times = fc.nat(12);
  const property = fc.property(letters, times, fc.array(letters), (piece, count, others) => {
    const needle = `x${piece.repeat(count)}`;
    // The text mixes whole needles with near misses.
    const text = others.flatMap((other) => [other, needle, needle.slice(1)]).join("x");
    assert.equal(includesText(text, needle), text.includes(needle));
    assert.deepEqual(splitText(text, needle), text.split(needle));
    assert.deepEqual(splitText(text, `${needle}!`), [text]);
  });
  await fc.assert(property, { seed: 5, numRuns: 1000 });
});

test("searching for a long, repetitive needle takes linear time", () => {
  const text = "a".repeat(1_000_000);
  const needle = `${"a".repeat(50_000)}b${"a".repeat(50_000)}`;
  for (let round = 0; round < 5; round++) assert.equal(includesText(text, needle), false);
});
