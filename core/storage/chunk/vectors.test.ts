/**
 * Tests the chunk format against byte sequences from Loki ("vectors") in fixtures/chunk. Where the
 * encoding is deterministic, our writer must produce the same bytes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  blockToRows,
  readJsonFixture,
  rowsToBlock,
  type TestRow,
} from "../../../fixtures/chunk/rows.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { ENCODINGS, type Encoding, type EncodingName } from "../../ports/codecs.ts";
import { ChunkBuilder, type ChunkOptions, encodeChunk } from "./builder.ts";
import { decodeHead, readCheckpoint } from "./checkpoint.ts";
import { readBlock, readSymbols, readTable } from "./decode.ts";
import { chunkKey, filesystemKey } from "./keys.ts";
import { decodeObject, encodeObject } from "./object.ts";

const vectors = readJsonFixture<{
  byVersion: Record<string, string>;
  byEncoding: Record<string, string>;
  twoBlocks: Record<string, string>;
  emptyLine: string;
  outOfOrder: string;
  object: string;
}>("vectors.json");

const SECOND = 1_000_000_000n;
const FIRST_ROW: TestRow = [1_700_000_000n * SECOND + 1n, "hello"];
const SECOND_ROW_METADATA = [
  ["traceID", "abc"],
  ["user", "abc"],
] as const;
const SECOND_ROW: TestRow = [1_700_000_000n * SECOND + 2n, "world", SECOND_ROW_METADATA];
const THIRD_ROW: TestRow = [1_700_000_001n * SECOND, "hello", [["user", "bob"]]];
const ROWS = [FIRST_ROW, SECOND_ROW, THIRD_ROW];
const ROWS_WITHOUT_METADATA = ROWS.map(([time, line]): TestRow => [time, line]);

const OPTIONS = { blockSize: 262_144, targetSize: 0, codecs: portableCodecs };

test("chunks of every format are read", async () => {
  const check = async (name: string, format: number, expected: readonly TestRow[]) => {
    const chunk = Uint8Array.fromHex(vectors.byVersion[name]!);
    assert.equal(readTable(chunk).format, format, name);
    assert.deepEqual((await readRows(chunk)).flat(), expected, name);
  };
  await check("v1 chunk (gzip implied)", 1, ROWS_WITHOUT_METADATA);
  await check("v2 chunk, encoding none", 2, ROWS_WITHOUT_METADATA);
  await check("v3 chunk, encoding none", 3, ROWS_WITHOUT_METADATA);
  await check("v4 chunk, encoding none", 4, ROWS);
});

test("readTable() returns the known layout of the format 4 vector", () => {
  const table = readTable(Uint8Array.fromHex(vectors.byVersion["v4 chunk, encoding none"]!));
  assert.deepEqual(table, {
    format: 4,
    encoding: ENCODINGS.none,
    symbols: { offset: 6, size: 22 },
    blocks: [
      {
        rows: 3,
        minTime: FIRST_ROW[0],
        maxTime: THIRD_ROW[0],
        offset: 32,
        uncompressedSize: 39,
        size: 57,
      },
    ],
  });
});

test("chunks of every encoding are read", async () => {
  for (const [name, hex] of Object.entries(vectors.byEncoding)) {
    const chunk = Uint8Array.fromHex(hex);
    assert.equal(
      `${getEncodingName(readTable(chunk).encoding)} (${readTable(chunk).encoding})`,
      name,
    );
    assert.deepEqual((await readRows(chunk)).flat(), ROWS, name);
  }
});

test("chunks of two blocks and no symbols are read", async () => {
  const expected = [[[1n, "aaaaaaaa"]], [[2n, "bbbbbbbb"]]];
  for (const [name, hex] of Object.entries(vectors.twoBlocks)) {
    assert.deepEqual(await readRows(Uint8Array.fromHex(hex)), expected, name);
  }
});

test("uncompressed chunks are byte-identical to Loki's", async () => {
  const check = async (
    options: Partial<ChunkOptions>,
    rows: readonly TestRow[],
    expected: string,
  ) => {
    const builder = new ChunkBuilder({
      ...OPTIONS,
      format: 4,
      encoding: ENCODINGS.none,
      ...options,
    });
    appendAll(builder, rows);
    assert.equal((await builder.close()).toHex(), expected);
  };
  await check({ format: 3 }, ROWS, vectors.byVersion["v3 chunk, encoding none"]!);
  await check({}, ROWS, vectors.byVersion["v4 chunk, encoding none"]!);
  const two: TestRow[] = [
    [1n, "aaaaaaaa"],
    [2n, "bbbbbbbb"],
  ];
  await check({ blockSize: 8 }, two, vectors.twoBlocks["none"]!);
});

test("chunks round-trip in every encoding that the portable codecs write", async () => {
  for (const [name, encoding] of Object.entries(ENCODINGS)) {
    if (name === "zstd") continue;
    const chunk = await encodeChunk([rowsToBlock(ROWS)], { ...OPTIONS, format: 4, encoding });
    assert.deepEqual((await readRows(chunk)).flat(), ROWS, name);
  }
});

test("small snappy chunks are byte-identical to Loki's", async () => {
  const options = { ...OPTIONS, format: 4, encoding: ENCODINGS.snappy } as const;
  const chunk = await encodeChunk([rowsToBlock(ROWS)], options);
  assert.equal(chunk.toHex(), vectors.byEncoding["snappy (4)"]);
});

test("heads of every format are read", () => {
  const symbols = ["traceID", "abc", "user", "bob"];
  const check = (name: string, expected: readonly TestRow[]) => {
    const block = decodeHead(Uint8Array.fromHex(vectors.byVersion[name]!), symbols);
    assert.deepEqual(block && blockToRows(block), expected, name);
  };
  check("ordered head (also for v2), format byte 3", ROWS_WITHOUT_METADATA);
  check("unordered head, format 4", ROWS_WITHOUT_METADATA);
  check("head format 5", ROWS);
});

test("readCheckpoint() reads a head of any format with the symbols of its chunk", async () => {
  const name = "v4 chunk in **checkpoint** form, zero blocks (head above goes with it)";
  const read = async (headName: string) => {
    const [data, head] = [name, headName].map((key) => Uint8Array.fromHex(vectors.byVersion[key]!));
    return (await readCheckpoint({ data: data!, head: head! }, portableCodecs)).flatMap(
      blockToRows,
    );
  };
  assert.deepEqual(await read("head format 5"), ROWS);
  assert.deepEqual(await read("ordered head (also for v2), format byte 3"), ROWS_WITHOUT_METADATA);
});

test("empty lines and timestamps before 1970 are preserved where Loki drops them", async () => {
  // Loki dropped one entry when it wrote each of these vectors. Our writer must keep them all.
  assert.deepEqual(await readRows(Uint8Array.fromHex(vectors.emptyLine)), [
    [[1n, "aaaaaaaa"]],
    [[2n, "bbbbbbbb"]],
  ]);
  assert.deepEqual((await readRows(Uint8Array.fromHex(vectors.outOfOrder))).flat(), [
    [10n, "a"],
    [10n, ""],
    [20n, "b"],
  ]);

  // An entry before 1970 is kept.
  const expected: TestRow[] = [
    [-5n, "neg"],
    [10n, "a"],
    [10n, ""],
    [20n, "b"],
  ];
  const builder = new ChunkBuilder({ ...OPTIONS, format: 4, encoding: ENCODINGS.none });
  appendAll(builder, expected);
  assert.deepEqual([builder.rows, builder.uncompressedSize], [4, 5]);
  assert.deepEqual((await readRows(await builder.close())).flat(), expected);

  // An empty line that is alone in the last block is kept.
  const endsWithEmptyLine = new ChunkBuilder({
    ...OPTIONS,
    format: 3,
    encoding: ENCODINGS.none,
    blockSize: 8,
  });
  appendAll(endsWithEmptyLine, [
    [1n, "aaaaaaaa"],
    [2n, "bbbbbbbb"],
    [3n, ""],
  ]);
  assert.deepEqual((await readRows(await endsWithEmptyLine.close())).flat().at(-1), [3n, ""]);

  const withRowsLokiKept = new ChunkBuilder({ ...OPTIONS, format: 4, encoding: ENCODINGS.none });
  appendAll(withRowsLokiKept, [
    [10n, "a"],
    [10n, ""],
    [20n, "b"],
  ]);
  assert.equal(
    (await withRowsLokiKept.close()).toHex(),
    vectors.outOfOrder,
    "the rows that Loki kept encode identically",
  );
});

test("the stored object, its checksum and its keys match Loki's", () => {
  const labels = createLabels({ app: "a", env: 'pröd<&>"\\' });
  const object = {
    tenant: "fake",
    fingerprint: fingerprint(labels),
    fromMs: 1_700_000_000_000,
    throughMs: 1_700_000_001_000,
    labels,
    chunk: Uint8Array.fromHex(vectors.byVersion["v4 chunk, encoding none"]!),
  };
  const bytes = encodeObject(object);
  assert.equal(bytes.toHex(), vectors.object);
  const checksum = crc32c(bytes);
  assert.equal(checksum, 0xbfe03d54);
  assert.deepEqual(decodeObject(bytes, { checksum }), { ...object, checksum });

  const key = (schema: "v11" | "v12") =>
    chunkKey(schema, "fake", object.fingerprint, { ...object, checksum });
  assert.equal(key("v12"), "fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54");
  assert.equal(key("v11"), "fake/c3a8d9abf646ef12:18bcfe56800:18bcfe56be8:bfe03d54");
  assert.equal(
    filesystemKey(key("v12")),
    "fake/c3a8d9abf646ef12/MThiY2ZlNTY4MDA6MThiY2ZlNTZiZTg6YmZlMDNkNTQ=",
  );
  assert.equal(
    filesystemKey(key("v11")),
    "ZmFrZS9jM2E4ZDlhYmY2NDZlZjEyOjE4YmNmZTU2ODAwOjE4YmNmZTU2YmU4OmJmZTAzZDU0",
  );
});

function appendAll(builder: ChunkBuilder, rows: readonly TestRow[]): void {
  const block = rowsToBlock(rows);
  for (let row = 0; row < block.rows; row++) builder.append(block, row);
}

/** Every block of a chunk as rows. */
async function readRows(chunk: Uint8Array): Promise<TestRow[][]> {
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, portableCodecs);
  const blocks: TestRow[][] = [];
  for (const meta of table.blocks) {
    blocks.push(blockToRows(await readBlock(chunk, table, meta, symbols, portableCodecs)));
  }
  return blocks;
}

function getEncodingName(encoding: Encoding): string | undefined {
  const names = Object.keys(ENCODINGS) as EncodingName[];
  return names.find((name) => ENCODINGS[name] === encoding);
}
