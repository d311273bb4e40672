/**
 * Tests that searching a whole block at once finds the same lines as searching each line
 * separately.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Block } from "../../model/block.ts";
import { compileLineFilter } from "./line-filter.ts";
import {
  ContainsIgnoreCasePredicate,
  ContainsPredicate,
  type LinePredicate,
} from "./line-predicates.ts";
import { Selection } from "./selection.ts";
import { blockOf } from "./testing/blocks.ts";

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const contains = (needle: string): LinePredicate => new ContainsPredicate(utf8(needle));

/** Returns the rows that match the predicate, or those that do not if `keepsMatches` is false. */
function selectRows(test: LinePredicate, block: Block, keepsMatches = true): number[] {
  const selection = new Selection();
  selection.fill(0, block.rows);
  selection.narrow(block, test, keepsMatches);
  return [...selection.copy()];
}

/** Builds a block that has the bytes of `filler` between its lines. */
function blockOfLines(lines: readonly string[], filler: string): Block {
  return blockOf(
    lines.map((line) => ({ time: 0n, line })),
    filler,
  );
}

test("a match in the bytes between lines, or across a line boundary, is ignored", () => {
  const check = (lines: string[], needle: string, expected: number[]) =>
    assert.deepEqual(selectRows(contains(needle), blockOfLines(lines, "ab")), expected);
  check(["x", "ab", "", "b", "xab"], "ab", [1, 4]);
  check(["a", "a", "ab"], "aab", []);
  check(["xa", "b", "xaab"], "aa", [2]);
  check(["", ""], "ab", []);
});

test("block search matches line-by-line search", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "é"), maxLength: 6 });
  const lines = fc.array(text, { minLength: 1, maxLength: 40 });
  const needle = fc.string({ unit: fc.constantFrom("a", "b"), minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(lines, needle, text, fc.boolean(), (rows, substring, filler, keepsMatches) => {
      const block = blockOfLines(rows, filler);
      const expected = rows.flatMap((row, index) =>
        row.includes(substring) === keepsMatches ? [index] : [],
      );
      assert.deepEqual(selectRows(contains(substring), block, keepsMatches), expected);
    }),
    { seed: 1, numRuns: 3000 },
  );
});

test("a sparse selection is searched line by line with the same result", () => {
  const lines = Array.from({ length: 500 }, (_, row) => (row % 7 === 0 ? "has ab" : "has none"));
  const block = blockOfLines(lines, "ab");
  // Of these rows, 7 and 497 are multiples of 7 and so contain "ab".
  const rows = Uint32Array.from([3, 7, 250, 497]);
  const marks = new Uint8Array(rows.length);
  contains("ab").mark(block, rows, marks);
  assert.deepEqual([...marks], [0, 1, 0, 1]);
});

test("case-insensitive search folds ASCII by bytes and other text by Unicode rules", () => {
  const check = (test: LinePredicate, line: string, expected: boolean) => {
    const bytes = utf8(line);
    assert.equal(test.test(bytes, 0, bytes.length), expected, line);
  };
  check(new ContainsIgnoreCasePredicate("ab"), "aAb", true);
  check(new ContainsIgnoreCasePredicate("error1"), "ERRORQ", false);
  check(new ContainsIgnoreCasePredicate("k"), "\u212a", false); // The Kelvin sign is not ASCII.
  const regex = (match: string) =>
    compileLineFilter({ kind: "line-filter", op: "|~", match, ip: false, or: [] }).predicate;
  check(regex("(?i)k"), "\u212a", true);
  check(regex("(?i)zürich"), "in ZÜRICH", true);
  check(regex("(?i)ß"), "SS", false);
  check(regex("(?i)İΣ"), "İς", true);
});
