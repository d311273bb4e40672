/** Tests block merging against a simple model that sorts and deduplicates all entries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { mergeBlocks, rowsWithin } from "./merge.ts";
import { sortedByTime } from "./sort.ts";

/** A `[timestamp, line, metadata]` row, from so few values that duplicates are common. */
const arbitraryRow = fc.tuple(
  fc.bigInt({ min: 1_700_000_000_000_000_000n, max: 1_700_000_000_000_000_012n }),
  fc.constantFrom("", "a", "b", "cc"),
  fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.constantFrom("v", "w")), { maxLength: 1 }),
);

test("mergeBlocks() sorts rows stably by time and drops duplicates", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(arbitraryRow, { maxLength: 30 }), { minLength: 2, maxLength: 4 }),
      (rowsByBlock) => {
        const blocks = rowsByBlock.map((rows) => sortedByTime(rowsToBlock(rows)));
        const { block, duplicates } = mergeBlocks(blocks);
        const all = blocks.flatMap(blockToRows);
        const expected = unique(all).sort((a, b) => Number(a[0] > b[0]) - Number(a[0] < b[0]));
        assert.deepEqual(blockToRows(block), expected);
        assert.equal(duplicates, all.length - expected.length);
        const ascending = expected.every(
          (_, index) => index === 0 || block.starts[index]! >= block.ends[index - 1]!,
        );
        if (block.scattered !== true)
          assert.ok(ascending, "line offsets ascend unless the block is scattered");
      },
    ),
    { seed: 11, numRuns: 400 },
  );
});

test("mergeBlocks() deduplicates replicas and breaks timestamp ties by block order", () => {
  const original: TestRow[] = [
    [1n, "a"],
    [2n, "b"],
    [2n, "c"],
  ];
  const { block, duplicates } = mergeBlocks([
    rowsToBlock(original),
    rowsToBlock(original),
    rowsToBlock(original),
  ]);
  assert.deepEqual([blockToRows(block), duplicates, block.scattered], [original, 6, undefined]);
  const ties = mergeBlocks([
    rowsToBlock([[5n, "z"]]),
    rowsToBlock([[5n, "a"]]),
    rowsToBlock([[4n, "x"]]),
  ]);
  assert.deepEqual(blockToRows(ties.block), [
    [4n, "x"],
    [5n, "z"],
    [5n, "a"],
  ]);
});

test("mergeBlocks() returns a single block unchanged and accepts no blocks", () => {
  const block = rowsToBlock([
    [1n, "a"],
    [1n, "a"],
  ]);
  assert.equal(mergeBlocks([block]).block, block);
  assert.equal(mergeBlocks([]).block.rows, 0);
});

test("mergeBlocks() keeps thousands of distinct lines that share a timestamp", () => {
  const rows = Array.from({ length: 3000 }, (_, index): TestRow => [7n, `line ${index}`]);
  const { block, duplicates } = mergeBlocks([rowsToBlock(rows), rowsToBlock(rows.slice(1000))]);
  assert.deepEqual([blockToRows(block), duplicates], [rows, 2000]);
});

test("mergeBlocks() does not confuse symbol indexes of different tables", () => {
  const left = rowsToBlock([[1n, "a", [["k", "v"]]]]);
  const right = rowsToBlock([
    [1n, "a", [["x", "y"]]],
    [2n, "plain"],
  ]);
  const withInvalidSymbol = {
    ...left,
    metadata: { ...left.metadata!, pairs: Uint32Array.of(0, 9) },
  };
  const { block, duplicates } = mergeBlocks([left, right, withInvalidSymbol]);
  assert.equal(duplicates, 0);
  assert.deepEqual(blockToRows(block), [
    [1n, "a", [["k", "v"]]],
    [1n, "a", [["x", "y"]]],
    [1n, "a", [["k", ""]]],
    [2n, "plain"],
  ]);
});

test("rowsWithin() includes the start and excludes the end", () => {
  const block = rowsToBlock([
    [10n, "a"],
    [20n, "b"],
    [20n, "c"],
    [30n, "d"],
  ]);
  const assertRowRange = (from: bigint, through: bigint, first: number, end: number) =>
    assert.deepEqual(rowsWithin(block, from, through), { first, end }, `${from} to ${through}`);
  assertRowRange(0n, 100n, 0, 4);
  assertRowRange(10n, 30n, 0, 3);
  assertRowRange(20n, 21n, 1, 3);
  assertRowRange(11n, 20n, 1, 1);
  assertRowRange(31n, 100n, 4, 4);
  assertRowRange(30n, 10n, 3, 3);
  assertRowRange(-(2n ** 70n), 2n ** 70n, 0, 4);
});

function unique(rows: readonly TestRow[]): TestRow[] {
  const seen = new Set<string>();
  return rows.filter(([time, ...rest]) => {
    const key = JSON.stringify([String(time), ...rest]);
    return !seen.has(key) && seen.add(key);
  });
}

test("mergeBlocks() ignores the order of metadata pairs but not their values", () => {
  const row = (...pairs: [string, string][]): TestRow => [1n, "started", pairs];
  const original = row(["pid", "1"], ["host", "h"]);
  const reordered = row(["host", "h"], ["pid", "1"]);
  // Forty more rows with the same timestamp make deduplication use its hash table.
  const others = Array.from({ length: 40 }, (_, index) =>
    row(["pid", `${index + 2}`], ["host", "h"]),
  );
  const { block, duplicates } = mergeBlocks([
    rowsToBlock([original, ...others]),
    rowsToBlock([...others.toReversed(), reordered]),
  ]);
  assert.deepEqual([blockToRows(block), duplicates], [[original, ...others], 41]);
});
