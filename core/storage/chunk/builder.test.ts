/**
 * Tests size accounting and closing of an in-memory chunk. Rows go into an open block,
 * the "head", which is "cut" (made immutable and compressed) when it is full. A test row is
 * `[timestamp, line, metadata?]`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { Unavailable } from "../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import { ChunkBuilder, type ChunkOptions, encodeChunk } from "./builder.ts";
import { readBlock, readSymbols, readTable } from "./decode.ts";

const OPTIONS: ChunkOptions = {
  format: 4,
  encoding: ENCODINGS.none,
  blockSize: 10,
  targetSize: 0,
  codecs: portableCodecs,
};

test("append() cuts a block when the head reaches the block size", async () => {
  const builder = createBuilder([
    [1n, "12345"],
    [2n, "1234"],
    [3n, "1"],
    [4n, "123456789012"],
    [5n, ""],
  ]);
  assert.deepEqual(await summarizeBlocks(builder), [
    [1n, 3n, 3],
    [4n, 4n, 1],
    [5n, 5n, 1],
  ]);
  assert.equal(builder.rows, 5);
  assert.deepEqual(builder.bounds(), { minTime: 1n, maxTime: 5n });
});

test("hasSpaceFor() counts compressed blocks, the head, symbols and the new row", () => {
  const assertHasSpace = (
    options: Partial<ChunkOptions>,
    rows: TestRow[],
    row: TestRow,
    expected: boolean,
  ) => assert.equal(createBuilder(rows, options).hasSpaceFor(rowsToBlock([row]), 0), expected);
  const halfFullChunk: TestRow[] = [[1n, "x".repeat(50)]];
  const rowOfSize = (size: number): TestRow => [2n, "y".repeat(size)];
  assertHasSpace(
    { format: 3, targetSize: 100, blockSize: 100 },
    halfFullChunk,
    rowOfSize(49),
    true,
  );
  assertHasSpace(
    { format: 3, targetSize: 100, blockSize: 100 },
    halfFullChunk,
    rowOfSize(50),
    false,
  );
  // In a cut block, the row takes two more bytes, for its timestamp and its length.
  assertHasSpace({ format: 3, targetSize: 100, blockSize: 50 }, halfFullChunk, rowOfSize(47), true);
  assertHasSpace(
    { format: 3, targetSize: 100, blockSize: 50 },
    halfFullChunk,
    rowOfSize(48),
    false,
  );
  // Format 4 counts the existing symbols and also the new row's metadata, even if they are the same
  // strings.
  const withMetadata: TestRow[] = [[1n, "x".repeat(50), [["kö", "v"]]]];
  // The chunk holds 62 bytes: 50 of the line, 8 for the pair and 4 of symbols. The new metadata
  // adds 4, so a line of 34 bytes reaches the target.
  assertHasSpace(
    { targetSize: 100, blockSize: 100 },
    withMetadata,
    [2n, "y".repeat(33), [["kö", "v"]]],
    true,
  );
  assertHasSpace(
    { targetSize: 100, blockSize: 100 },
    withMetadata,
    [2n, "y".repeat(34), [["kö", "v"]]],
    false,
  );
  // Without a target size, a chunk is full at ten blocks.
  const blocks = (count: number) =>
    Array.from({ length: count }, (_, index): TestRow => [BigInt(index), "x".repeat(10)]);
  assertHasSpace({}, blocks(9), rowOfSize(1), true);
  assertHasSpace({}, blocks(10), rowOfSize(1), false);
});

test("the reported sizes include lines, metadata pairs and symbols", async () => {
  const builder = createBuilder(
    [
      [1n, "hello"],
      [2n, "world", [["k", "vv"]]],
    ],
    { blockSize: 100 },
  );
  // Two lines of 5 bytes, 8 bytes for the metadata pair, and 3 for the symbols "k" and "vv".
  assert.equal(builder.uncompressedSize, 5 + 5 + 8 + 3);
  // Without a target size, the capacity is ten blocks of 100 bytes.
  assert.equal(builder.getUtilization(90), 21 / 1000);
  assert.ok(builder.memoryBytes > 21);
});

test("rows of one timestamp share a block, up to a size limit", async () => {
  const sent = ["1234567890", "abcdefghij", "x"].map((line): TestRow => [1n, line]);
  assert.deepEqual(await summarizeBlocks(createBuilder([...sent, [2n, "y"]])), [
    [1n, 1n, 3],
    [2n, 2n, 1],
  ]);
  // One timestamp may grow a block to four times the block size, which is four of these rows.
  const many = Array.from({ length: 9 }, (_, index): TestRow => [1n, `123456789${index}`]);
  const blocks = await readRows(await createBuilder(many).close());
  assert.deepEqual(blocks, [many.slice(0, 4), many.slice(4, 8), many.slice(8)]);
});

test("sorted rows round-trip in any encoding and size", async () => {
  const row = fc.tuple(
    fc.bigInt({ min: -20n, max: 20n }),
    fc.string({ maxLength: 12 }),
    fc.array(fc.tuple(fc.constantFrom("k", "l"), fc.constantFrom("v", "w")), { maxLength: 2 }),
  );
  const options = fc.record({
    encoding: fc.constantFrom(ENCODINGS.none, ENCODINGS.snappy, ENCODINGS.lz4),
    targetSize: fc.constantFrom(0, 10),
  });
  await fc.assert(
    fc.property(fc.array(row, { maxLength: 40 }), options, async (generated, chunkOptions) => {
      const rows = generated.toSorted(([a], [b]) => Number(a - b));
      const builder = createBuilder(rows, chunkOptions);
      const chunk = await builder.close();
      const blocks = await readRows(chunk);
      const stored = blocks.flat();
      assert.deepEqual(stored.map(formatRow), rows.map(formatRow));
      assert.equal(builder.rows, stored.length);
    }),
    { seed: 23, numRuns: 200 },
  );
});

test("an asynchronous codec produces the same chunk", async () => {
  const rows: TestRow[] = [
    [1n, "abcdefghij"],
    [2n, "x"],
    [3n, "1234567890"],
  ];
  const finished = Promise.withResolvers<void>();
  const codecs: Codecs = {
    ...portableCodecs,
    compress: async (...args) => {
      const compressed = portableCodecs.compress(...args);
      await finished.promise;
      return compressed;
    },
  };
  const builder = createBuilder(rows, { encoding: ENCODINGS.gzip, codecs });
  const closed = builder.close();
  finished.resolve();
  assert.deepEqual((await readRows(await closed)).flat(), [
    [1n, "abcdefghij"],
    [2n, "x"],
    [3n, "1234567890"],
  ]);
});

test("close() reports that a block could not be compressed", async () => {
  let failures = 1;
  const flaky: Codecs = {
    ...portableCodecs,
    compress: async (encoding, bytes) => {
      if (failures-- > 0) throw new Unavailable("no memory");
      return portableCodecs.compress(encoding, bytes);
    },
  };
  const builder = createBuilder(
    [
      [1n, "1234567890"],
      [2n, "x"],
    ],
    { codecs: flaky },
  );
  await assert.rejects(async () => builder.close(), Unavailable);
});

test("encodeChunk() preserves block boundaries", async () => {
  const blocks = [
    rowsToBlock([
      [1n, "a"],
      [2n, "b"],
    ]),
    rowsToBlock([[2n, "c"]]),
  ];
  const chunk = await encodeChunk(blocks, OPTIONS);
  assert.deepEqual(await readRows(chunk), [
    [
      [1n, "a"],
      [2n, "b"],
    ],
    [[2n, "c"]],
  ]);
  assert.deepEqual(await readRows(await encodeChunk([], OPTIONS)), []);
});

function createBuilder(
  rows: readonly TestRow[],
  options: Partial<ChunkOptions> = {},
): ChunkBuilder {
  const builder = new ChunkBuilder({ ...OPTIONS, ...options });
  const block = rowsToBlock(rows);
  for (let row = 0; row < block.rows; row++) builder.append(block, row);
  return builder;
}

/** Returns `[minTime, maxTime, rows]` for each block of the builder, including the head. */
async function summarizeBlocks(builder: ChunkBuilder) {
  const { blocks } = readTable(await builder.close());
  return blocks.map(({ minTime, maxTime, rows }) => [minTime, maxTime, rows]);
}

function formatRow([time, ...rest]: TestRow): string {
  const [line, pairs = []] = rest;
  return JSON.stringify([String(time), line, pairs]);
}

async function readRows(chunk: Uint8Array): Promise<TestRow[][]> {
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, portableCodecs);
  const blocks: TestRow[][] = [];
  for (const meta of table.blocks) {
    blocks.push(blockToRows(await readBlock(chunk, table, meta, symbols, portableCodecs)));
  }
  return blocks;
}
