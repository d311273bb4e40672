/**
 * Tests HeadBlock, the open block of a chunk, against a naive list of entries for any arrival
 * order. A test row is `[timestamp, line, metadata?]`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { splitRows } from "./decode-rows.ts";
import { HeadBlock } from "./head.ts";
import type { WrittenFormat } from "./layout.ts";
import { SymbolTable } from "./symbol-table.ts";

/** Generates rows from few distinct values, so that equal timestamps and duplicates are common. */
const row = fc.tuple(
  fc.oneof(
    fc.bigInt({ min: -3n, max: 12n }),
    fc.bigInt({ min: 1_700_000_000_000_000_000n, max: 1_700_000_000_000_000_009n }),
    fc.constantFrom(2n ** 63n - 1n, -(2n ** 63n), 2n ** 32n, 2n ** 32n - 1n),
  ),
  fc.oneof(fc.constantFrom("", "a", "b", "aé"), fc.string({ maxLength: 100 })),
  fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.constantFrom("v", "w", "")), { maxLength: 2 }),
);

const PAIRS: ["k" | "l", "v" | "w"][] = [
  ["k", "v"],
  ["l", "w"],
];
/** Duplicates that differ in the order of their metadata, which the generator rarely produces. */
const ROWS_WITH_REORDERED_PAIRS: [bigint, string, typeof PAIRS][] = [
  [1n, "a", PAIRS],
  [1n, "a", PAIRS.toReversed()],
];

test("a head that is read between appends has the metadata of all rows, however many pairs", () => {
  const pair = fc.tuple(fc.string({ maxLength: 2 }), fc.string({ maxLength: 2 }));
  const step = fc.record({
    pairs: fc.array(pair, { maxLength: 90, size: "max" }),
    isRead: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { minLength: 1 }), (steps) => {
    const rows = steps.map(({ pairs }, index): TestRow => [BigInt(index), "line", pairs]);
    const block = rowsToBlock(rows);
    const { head } = createHead(4, []);
    for (const [index, { isRead }] of steps.entries()) {
      head.append(block, index);
      if (isRead)
        assert.deepEqual(blockToRows(head.block()), referenceRows(4, rows.slice(0, index + 1)));
    }
    const { text, ends } = head.block();
    const lastMetadata = new ByteCursor(text, ends.at(-1));
    const declaredSize = lastMetadata.uvarint();
    assert.equal(declaredSize, lastMetadata.remaining);
  });
  fc.assert(property, { seed: 7, numRuns: 30 });
});

for (const format of [3, 4] as const) {
  test(`the rows and payload of a format ${format} head match the reference model`, () => {
    fc.assert(
      fc.property(fc.array(row, { maxLength: 80 }), (rows) => {
        const { head, symbols } = createHead(format, rows);
        const expected = referenceRows(format, rows);
        assert.deepEqual(blockToRows(head.block()), expected);
        assert.equal(head.rows, expected.length);
        const sizes = expected.map(([, line, pairs = []]) => utf8(line).length + 8 * pairs.length);
        assert.equal(
          head.size,
          sizes.reduce((sum, size) => sum + size, 0),
        );
        if (expected.length > 0) {
          assert.deepEqual([head.minTime, head.maxTime], [expected[0]![0], expected.at(-1)![0]]);
        }
        const tail = format === 4 ? "sized-pairs" : "none";
        const options = { maxRows: expected.length, tail, symbols: symbols.list } as const;
        const decoded = splitRows(head.payload(), options);
        assert.deepEqual(blockToRows(decoded), expected);
        assert.equal(decoded.scattered, undefined, "a payload is in order");
      }),
      { seed: 41, numRuns: 400, examples: [[ROWS_WITH_REORDERED_PAIRS]] },
    );
  });
}

test("append() detects duplicates by timestamp, line and, in format 4, metadata", () => {
  const check = (format: WrittenFormat, rows: TestRow[], expected: string[]) => {
    const block = rowsToBlock(rows);
    const head = new HeadBlock(format, new SymbolTable());
    const results = rows.map((_, row) => head.append(block, row));
    assert.deepEqual(results, expected);
  };
  check(
    3,
    [
      [1n, "a"],
      [1n, "a"],
      [1n, "b"],
      [2n, "a"],
      [1n, "b"],
      [0n, "a"],
    ],
    ["appended", "duplicate", "appended", "appended", "duplicate", "appended"],
  );
  check(
    3,
    [
      [1n, "a", [["k", "v"]]],
      [1n, "a", [["k", "w"]]],
    ],
    ["appended", "duplicate"],
  );
  check(
    4,
    [
      [1n, "a", [["k", "v"]]],
      [1n, "a", [["k", "w"]]],
      [1n, "a"],
    ],
    ["appended", "appended", "appended"],
  );
  check(
    4,
    [
      [1n, "a", [["k", "v"]]],
      [2n, "b"],
      [1n, "a", [["k", "v"]]],
      [2n, "b"],
    ],
    ["appended", "appended", "duplicate", "duplicate"],
  );
  // The order of pairs does not matter.
  check(
    4,
    [
      [
        1n,
        "a",
        [
          ["k", "v"],
          ["l", "w"],
        ],
      ],
      [
        1n,
        "a",
        [
          ["l", "w"],
          ["k", "v"],
        ],
      ],
    ],
    ["appended", "duplicate"],
  );
});

test("many lines with one timestamp are deduplicated correctly", () => {
  const rows = Array.from({ length: 5000 }, (_, index): TestRow => [7n, `line ${index}`]);
  const { head } = createHead(3, [...rows, ...rows.toReversed()]);
  assert.deepEqual(blockToRows(head.block()), rows);
});

test("duplicates are detected among rows that arrive in and out of time order", () => {
  // The counts lie around 16, where the detector switches from pairwise comparison to hashing.
  for (const rowsPerTimestamp of [1, 15, 16, 17, 40]) {
    const rowsAt = (time: bigint) =>
      Array.from({ length: rowsPerTimestamp }, (_, index): TestRow => [time, `line ${index}`]);
    const inOrder = [...rowsAt(2n), ...rowsAt(4n), ...rowsAt(6n)];
    const outOfOrder = [...rowsAt(3n), ...rowsAt(7n), [4n, "other"] as TestRow];
    const rows = [...inOrder, ...outOfOrder, ...inOrder, ...outOfOrder];
    assert.deepEqual(blockToRows(createHead(4, rows).head.block()), referenceRows(4, rows));
  }
});

test("a line longer than the block size is stored intact", () => {
  const rows: TestRow[] = [
    [1n, "z".repeat(3 * 262_144)],
    [2n, "after"],
  ];
  assert.deepEqual(blockToRows(createHead(3, rows).head.block()), rows);
});

test("invalid UTF-8 is preserved", () => {
  const bytes = Uint8Array.from({ length: 256 }, (_, index) => index);
  const block = {
    rows: 1,
    times: BigInt64Array.of(1n),
    text: bytes,
    starts: Uint32Array.of(0),
    ends: Uint32Array.of(256),
  };
  const head = new HeadBlock(3, new SymbolTable());
  head.append(block, 0);
  const { text, starts, ends } = head.block();
  assert.deepEqual(text.slice(starts[0], ends[0]), bytes);
});

function createHead(format: WrittenFormat, rows: readonly TestRow[]) {
  const symbols = new SymbolTable();
  const head = new HeadBlock(format, symbols);
  const block = rowsToBlock(rows);
  for (let row = 0; row < block.rows; row++) head.append(block, row);
  return { head, symbols };
}

/** The reference model: entries deduplicated and stably sorted by time. */
function referenceRows(format: WrittenFormat, rows: readonly TestRow[]): TestRow[] {
  const kept: TestRow[] = [];
  for (const [time, line, pairs = []] of rows) {
    const entry: TestRow = format === 4 && pairs.length > 0 ? [time, line, pairs] : [time, line];
    const key = duplicateKey(entry);
    if (!kept.some((other) => duplicateKey(other) === key)) kept.push(entry);
  }
  return kept.sort(([timeA], [timeB]) => Number(timeA - timeB));
}

/** Rows with equal keys are duplicates. The order of metadata pairs does not matter. */
function duplicateKey([time, line, pairs = []]: TestRow): string {
  return JSON.stringify([String(time), line, pairs.toSorted()]);
}
