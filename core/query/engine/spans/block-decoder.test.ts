/**
 * Tests the prefilter of `BlockDecoder`, which drops the rows that lack a query's search strings
 * (literals) before a block is parsed. It must keep every matching row intact and drop most others.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockToRows, rowsToBlock, type TestRow } from "../../../../fixtures/chunk/rows.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { Corrupt } from "../../../model/errors.ts";
import { ENCODINGS } from "../../../ports/codecs.ts";
import { BlockWriter } from "../../../storage/chunk/block-writer.ts";
import { readBlock, readSymbols, readTable } from "../../../storage/chunk/decode.ts";
import { writeChunk } from "../../../storage/chunk/encode.ts";
import type { WrittenFormat } from "../../../storage/chunk/layout.ts";
import { SymbolTable } from "../../../storage/chunk/symbol-table.ts";
import { planLogScan } from "../plan/physical.ts";
import type { LiteralSet } from "../plan/predicate.ts";
import { BlockDecoder } from "./block-decoder.ts";

const NOW = 1_700_000_000_000_000_000n;

/**
 * Returns a function that encodes rows, removes the last `missingBytes` bytes, and decodes them as
 * a task does. It returns the original rows and those that passed the prefilter.
 */
function createReader(needles: readonly LiteralSet[], format: WrittenFormat = 4) {
  const { codecs } = new BlockDecoder({ codecs: portableCodecs }, needles);
  return async (rows: readonly TestRow[], missingBytes = 0) => {
    const symbols = new SymbolTable();
    const head = new BlockWriter(format, symbols);
    const input = rowsToBlock(rows.toSorted(([a], [b]) => Number(a - b)));
    for (let row = 0; row < rows.length; row++) head.append(input, row);
    const payload = head.payload();
    const written = {
      rows: head.rows,
      uncompressedSize: head.size,
      minTime: input.times[0] ?? 0n,
      maxTime: input.times.at(-1) ?? 0n,
      compressed: payload.subarray(0, payload.length - missingBytes),
    };
    const chunk = writeChunk({
      format,
      encoding: ENCODINGS.none,
      symbols: { count: symbols.count, compressed: symbols.encode() },
      blocks: [written],
    });
    const table = readTable(chunk);
    const texts = readSymbols(chunk, table, portableCodecs);
    const block = readBlock(chunk, table, table.blocks[0]!, texts, codecs);
    return {
      original: blockToRows(format === 4 ? input : { ...input, metadata: undefined! }),
      decoded: blockToRows(block),
    };
  };
}

/**
 * A row is a timestamp, a line and metadata. The line lengths cover varints of one, two and three
 * bytes.
 */
const row = fc.tuple(
  fc.oneof(fc.bigInt({ min: NOW, max: NOW + 1000n }), fc.constantFrom(0n, -5n, 2n ** 63n - 1n)),
  fc.oneof(
    { weight: 30, arbitrary: fc.constantFrom(0, 1, 127, 128, 300).map((size) => "x".repeat(size)) },
    { weight: 1, arbitrary: fc.constantFrom("ab", "xaby ab", "a", "b", "c ab", "\u0001") },
    { weight: 1, arbitrary: fc.constant(`${"c".repeat(17_000)}ab`) },
  ),
  fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.string({ minLength: 1 })), { maxLength: 2 }),
);
const needles = fc.constantFrom<LiteralSet[]>(
  [["ab"]],
  [["x"], ["ab"], ["c"]],
  [["a", "b"]],
  [[""], ["\u0001"]],
);

for (const format of [3, 4] as const) {
  test(`format ${format}: every row with the required literals is decoded unchanged`, async () => {
    const blocks = fc.array(fc.array(row, { maxLength: 120, size: "max" }), { maxLength: 3 });
    await fc.assert(
      fc.property(blocks, needles, async (blockRows, literalSets) => {
        const read = createReader(literalSets, format);
        const hasLiterals = ([, line]: TestRow) =>
          literalSets.every((literalSet) => literalSet.some((text) => line.includes(text)));
        for (const rows of blockRows) {
          const { original, decoded } = await read(rows);
          assert.deepEqual(decoded.filter(hasLiterals), original.filter(hasLiterals));
        }
      }),
      { seed: 14, numRuns: 200 },
    );
  });
}

/** Every tenth line is a POST. Only the lines 0 and 50 have the status 503. */
const lines = Array.from({ length: 100 }, (_, index): TestRow => {
  return [
    NOW + BigInt(index),
    `${index % 10 ? "GET /" : "POST /orders/7"} ${index % 50 ? 200 : 503} ok`,
  ];
});

test("the rarest required literal is used as the prefilter", async () => {
  const query = parseQuery('{app="a"} |~ "POST /orders/[0-9]+ 50[03] "');
  assert.ok(query.kind === "log");
  const { decoded } = await createReader(planLogScan(query).literals)(lines);
  assert.deepEqual(decoded, [lines[0], lines[50]]);
  // "GET" is in too many lines to serve as a prefilter, so no row is dropped.
  assert.equal((await createReader([["GET"]])(lines)).decoded.length, lines.length);
});

test("a truncated matching row throws Corrupt", async () => {
  const read = createReader([["last"]]);
  await assert.rejects(read([...lines, [NOW + 100n, "the last line"]], 4), Corrupt);
});
