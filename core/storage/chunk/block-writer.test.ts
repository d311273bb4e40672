/** Tests the encoding of a block by decoding it again. A row is `[timestamp, line, metadata?]`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { BlockWriter } from "./block-writer.ts";
import { splitRows } from "./decode-rows.ts";
import type { WrittenFormat } from "./layout.ts";
import { SymbolTable } from "./symbol-table.ts";

/** Generates rows from few distinct values, so that equal timestamps are common. */
const row = fc.tuple(
  fc.oneof(
    fc.bigInt({ min: -3n, max: 12n }),
    fc.bigInt({ min: 1_700_000_000_000_000_000n, max: 1_700_000_000_000_000_009n }),
    fc.constantFrom(2n ** 63n - 1n, -(2n ** 63n), 2n ** 32n, 2n ** 32n - 1n),
  ),
  fc.oneof(fc.constantFrom("", "a", "b", "aé"), fc.string({ maxLength: 100 })),
  fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.constantFrom("v", "w", "")), { maxLength: 2 }),
);

for (const format of [3, 4] as const) {
  test(`sorted rows round-trip through a block of format ${format}`, async () => {
    const property = fc.property(fc.array(row, { minLength: 1, maxLength: 80 }), (generated) => {
      const rows = generated.toSorted(([a], [b]) => Number(a - b));
      const expected = rows.map(
        ([time, line, pairs]): TestRow =>
          format === 4 && pairs.length > 0 ? [time, line, pairs] : [time, line],
      );
      const { writer, decoded } = write(format, rowsToBlock(rows));
      assert.deepEqual(blockToRows(decoded), expected);
      assert.equal(writer.rows, rows.length);
      const sizes = expected.map(([, line, pairs = []]) => utf8(line).length + 8 * pairs.length);
      assert.equal(
        writer.size,
        sizes.reduce((sum, size) => sum + size),
      );
      assert.deepEqual([writer.minTime, writer.maxTime], [rows[0]![0], rows.at(-1)![0]]);
    });
    await fc.assert(property, { seed: 41, numRuns: 400 });
  });
}

test("a row's metadata declares its size, however many pairs it has", async () => {
  const pair = fc.tuple(fc.string({ maxLength: 2 }), fc.string({ maxLength: 2 }));
  const property = fc.property(
    fc.array(pair, { minLength: 1, maxLength: 90, size: "max" }),
    (pairs) => {
      const rows: TestRow[] = [[1n, "line", pairs]];
      const { writer, decoded } = write(4, rowsToBlock(rows));
      assert.deepEqual(blockToRows(decoded), rows);
      const metadata = new ByteCursor(writer.payload(), decoded.ends[0]);
      const declaredSize = metadata.uvarint();
      assert.equal(declaredSize, metadata.remaining);
    },
  );
  await fc.assert(property, { seed: 7, numRuns: 100 });
});

test("a row that is older than the one before it is rejected", () => {
  const block = {
    ...rowsToBlock([
      [1n, "a"],
      [2n, "b"],
    ]),
    times: BigInt64Array.of(2n, 1n),
  };
  assert.throws(() => write(4, block), /unsorted/);
});

test("a line longer than the block size is stored intact", () => {
  const rows: TestRow[] = [
    [1n, "z".repeat(3 * 262_144)],
    [2n, "after"],
  ];
  assert.deepEqual(blockToRows(write(3, rowsToBlock(rows)).decoded), rows);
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
  const { text, starts, ends } = write(3, block).decoded;
  assert.deepEqual(text.slice(starts[0], ends[0]), bytes);
});

function write(format: WrittenFormat, block: Block) {
  const table = new SymbolTable();
  const writer = new BlockWriter(format, table);
  for (let row = 0; row < block.rows; row++) writer.append(block, row);
  const decoded = splitRows(writer.payload(), {
    maxRows: block.rows,
    tail: format === 4 ? "sized-pairs" : "none",
    symbols: decodeSymbols(table.encode(), table.count),
  });
  return { writer, decoded };
}
