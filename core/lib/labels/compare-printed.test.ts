/**
 * Tests that comparing label sets without formatting them gives the same order as comparing their
 * text.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { compareText } from "../bytes/text.ts";
import { comparePrinted } from "./compare-printed.ts";
import { createLabels, printLabels } from "./labels.ts";

/**
 * The pieces include characters that sort before the closing quote, characters that are escaped,
 * and a pair (U+1F600, U+FF5E) that UTF-8 and UTF-16 order differently.
 */
const piece = fc.constantFrom(
  "",
  "a",
  "b",
  "!",
  " ",
  '"',
  "\\",
  "\n",
  "~",
  "\u{1f600}",
  "\uff5e",
  "é",
);
const value = fc.array(piece, { maxLength: 4 }).map((pieces) => pieces.join(""));
const labels = fc
  .dictionary(fc.constantFrom("a", "a1", "b", "B"), value, { maxKeys: 3 })
  .map((pairs) => createLabels(pairs));

test("comparePrinted() orders label sets like their formatted text", async () => {
  const property = fc.property(labels, labels, (a, b) => {
    const expected = Math.sign(compareText(printLabels(a), printLabels(b)));
    assert.equal(Math.sign(comparePrinted(a, b)), expected);
  });
  await fc.assert(property, { seed: 20231204, numRuns: 5000 });
});
