/**
 * Tests chunk decoding: extreme values round-trip, and damaged input, such as any bit flip or
 * truncation, never yields wrong rows.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock, type TestRow } from "../../../fixtures/chunk/rows.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { snappyFrame } from "../../lib/compress/snappy-frame.ts";
import { Corrupt } from "../../model/errors.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { encodeChunk } from "./builder.ts";
import { decodeHead } from "./checkpoint.ts";
import { readBlock, readSymbols, readTable } from "./decode.ts";
import { splitRows } from "./decode-rows.ts";
import { writeChunk } from "./encode.ts";

/** Two blocks of rows, each row being `[timestamp, line, metadata?]`. */
const BLOCKS: TestRow[][] = [
  [
    [1n, "one", [["k", "v"]]],
    [2n, "two"],
  ],
  [[3n, "three"]],
];

for (const format of [3, 4] as const) {
  for (const encoding of [ENCODINGS.none, ENCODINGS.snappy]) {
    const title = `format ${format}, encoding ${encoding}`;
    // Format 3 does not store metadata.
    const expected = BLOCKS.map((rows) =>
      rows.map((row) => (format === 4 ? row : row.slice(0, 2))),
    );

    test(`a flipped bit gives Corrupt or the same rows, never other rows: ${title}`, async () => {
      const chunk = await buildChunk(BLOCKS, { format, encoding });
      assert.deepEqual(await readRows(chunk), expected);
      for (let bit = 0; bit < 8 * chunk.length; bit++) {
        const damaged = chunk.with(bit >> 3, chunk[bit >> 3]! ^ (1 << (bit & 7)));
        const result = await readRows(damaged).catch((error: unknown) => error);
        if (!(result instanceof Corrupt)) assert.deepEqual(result, expected, `bit ${bit}`);
      }
    });

    test(`a chunk cut short is Corrupt at every length: ${title}`, async () => {
      const chunk = await buildChunk(BLOCKS, { format, encoding });
      for (let size = 0; size < chunk.length; size++) {
        await assert.rejects(readRows(chunk.subarray(0, size)), Corrupt, `${size} bytes`);
      }
    });
  }
}

test("a chunk of format 4 without blocks or symbols is Corrupt at every length", async () => {
  const chunk = await buildChunk([], { format: 4, encoding: ENCODINGS.none });
  assert.deepEqual(await readRows(chunk), []);
  for (let size = 0; size < chunk.length; size++) {
    await assert.rejects(readRows(chunk.subarray(0, size)), Corrupt, `${size} bytes`);
  }
});

test("a damaged block does not prevent reading the other blocks", async () => {
  const chunk = await buildChunk(BLOCKS, { format: 4, encoding: ENCODINGS.none });
  const table = readTable(chunk);
  const [first, second] = table.blocks;
  chunk[first!.offset + 2]! ^= 1;
  const symbols = await readSymbols(chunk, table, portableCodecs);
  const read = (meta: typeof first) => readBlock(chunk, table, meta!, symbols, portableCodecs);
  assert.throws(() => read(first), Corrupt);
  assert.deepEqual(blockToRows(await read(second)), BLOCKS[1]);
});

test("a block with a wrong offset is found at the end of the previous block", async () => {
  const chunk = await buildChunk(BLOCKS, { format: 3, encoding: ENCODINGS.none });
  const table = readTable(chunk);
  for (const index of [0, 1]) {
    const meta = { ...table.blocks[index]!, offset: table.blocks[index]!.offset + 1 };
    const moved = { ...table, blocks: table.blocks.with(index, meta) };
    const block = await readBlock(chunk, moved, meta, [], portableCodecs);
    assert.equal(block.rows, BLOCKS[index]!.length);
  }
});

test("timestamps keep nanosecond precision across the whole 64-bit range", async () => {
  const times = [-(2n ** 63n), -1n, 0n, 1n, 1_700_000_000_123_456_789n, 2n ** 63n - 1n];
  const rows = times.map((time): TestRow => [time, "x"]);
  for (const format of [3, 4] as const) {
    const chunk = await buildChunk([rows], { format, encoding: ENCODINGS.none });
    assert.deepEqual(await readRows(chunk), [rows]);
    const meta = readTable(chunk).blocks[0]!;
    assert.deepEqual([meta.minTime, meta.maxTime], [times[0], times.at(-1)]);
  }
});

test("lines with one-, two- and three-byte length prefixes round-trip", async () => {
  for (const size of [0, 1, 127, 128, 129, 16_383, 16_384, 70_000]) {
    const line = "é".repeat(size >> 1) + "x".repeat(size & 1);
    const rows: TestRow[] = [
      [1_700_000_000_000_000_000n, line],
      [1_700_000_000_000_000_001n, ""],
      [1_700_000_000_000_000_002n, line],
    ];
    const chunk = await buildChunk([rows], { format: 3, encoding: ENCODINGS.none });
    assert.deepEqual(await readRows(chunk), [rows], `${size} bytes`);
  }
});

test("splitRows() rejects truncated rows", () => {
  const options = { maxRows: 1, tail: "none", symbols: [] } as const;
  const text = rowBytes(5n, "abc");
  assert.deepEqual(blockToRows(splitRows(text, options)), [[5n, "abc"]]);
  for (let size = 1; size < text.length; size++) {
    assert.throws(() => splitRows(text.subarray(0, size), options), Corrupt, `${size} bytes`);
  }
  const check = (title: string, bytes: Uint8Array, change: object = {}) =>
    assert.throws(() => splitRows(bytes, { ...options, ...change }), Corrupt, title);
  check("more rows than the block has", Uint8Array.of(...text, ...text));
  check("a single byte", Uint8Array.of(0));
  check("a line of 2^30 bytes", Uint8Array.of(0, 0x80, 0x80, 0x80, 0x80, 0x04));
  check("a time of eleven bytes", new Uint8Array(20).fill(0x80));
  // The bytes after the row are the size of its metadata, the pair count and the symbol indexes.
  check("pairs that are not there", Uint8Array.of(...text, 2, 1, 0), { tail: "sized-pairs" });
  check("a million pairs", Uint8Array.of(...text, 4, 0xc0, 0x84, 0x3d), { tail: "sized-pairs" });
});

test("splitRows() accepts fewer rows than declared and sorts them by time", () => {
  const text = Uint8Array.of(
    ...rowBytes(9n, "late"),
    ...rowBytes(7n, "early"),
    ...rowBytes(9n, ""),
  );
  const block = splitRows(text, { maxRows: 2 ** 40, tail: "none", symbols: [] });
  assert.deepEqual(blockToRows(block), [
    [7n, "early"],
    [9n, "late"],
    [9n, ""],
  ]);
  assert.equal(block.scattered, true);
});

test("an out-of-range symbol index decodes as an empty string", () => {
  // The metadata has 3 bytes and 1 pair, whose name is symbol 0 and whose value is symbol 9.
  const text = Uint8Array.of(...rowBytes(1n, "x"), 3, 1, 0, 9);
  const block = splitRows(text, { maxRows: 1, tail: "sized-pairs", symbols: ["k"] });
  assert.deepEqual(blockToRows(block), [[1n, "x", [["k", ""]]]]);
});

test("decodeSymbols() rejects a wrong count", () => {
  assert.deepEqual(decodeSymbols(utf8("\x01a\x02bc"), 2), ["a", "bc"]);
  for (const count of [0, 1, 3, 2 ** 40]) {
    assert.throws(() => decodeSymbols(utf8("\x01a\x02bc"), count), Corrupt, `${count} symbols`);
  }
});

test("decodeHead() rejects truncated input and unknown formats", () => {
  // The head has format 4 and 2 rows. The known formats are 1 to 5.
  const head = Uint8Array.of(4, 2, ...rowBytes(1n, "one"), ...rowBytes(2n, "two"));
  assert.equal(decodeHead(new Uint8Array(0), []), undefined);
  assert.equal(decodeHead(head, [])?.rows, 2);
  for (let size = 1; size < head.length; size++) {
    assert.throws(() => decodeHead(head.subarray(0, size), []), Corrupt, `${size} bytes`);
  }
  assert.throws(() => decodeHead(head.with(0, 6), []), Corrupt);
  assert.throws(() => decodeHead(head.with(0, 0), []), Corrupt);
});

test("decompression bombs in blocks and symbols are rejected regardless of the declared size", async () => {
  // Snappy frames can be concatenated, so repeating one frame yields 300 MiB of zeros.
  const stream = snappyFrame(new Uint8Array(65_536));
  const identifier = stream.subarray(0, 10);
  const frame = stream.subarray(10);
  const bomb = new Uint8Array(identifier.length + 4800 * frame.length);
  bomb.set(identifier);
  for (let offset = identifier.length; offset < bomb.length; offset += frame.length)
    bomb.set(frame, offset);
  const meta = { rows: 1, minTime: 0n, maxTime: 0n, compressed: bomb };
  const noSymbols = { count: 0, compressed: new Uint8Array(0) };
  const options = { format: 4, encoding: ENCODINGS.snappy } as const;
  for (const uncompressedSize of [0, 2 ** 40]) {
    const blocks = [{ ...meta, uncompressedSize }];
    const chunk = writeChunk({ ...options, symbols: noSymbols, blocks });
    // The limit follows the declared size, but stays between 64 MiB and 256 MiB.
    await assert.rejects(readRows(chunk), /holds over (67108864|268435456) bytes/);
  }
  const chunk = writeChunk({ ...options, symbols: { count: 1, compressed: bomb }, blocks: [] });
  await assert.rejects(readRows(chunk), /holds over 67108864 bytes/);
});

test("readTable() rejects inconsistent tables", () => {
  const check = (title: string, writeBlockTable: (out: ByteWriter) => void, expected: RegExp) =>
    assert.throws(() => readTable(rawChunk(writeBlockTable)), expected, title);
  check("too many blocks", (out) => out.uvarint(2 ** 40), /claims 1099511627776 blocks/);
  check("bytes left over", (out) => out.raw(Uint8Array.of(0, 0)), /1 bytes after the last of 0/);
  check("a meta cut short", (out) => out.raw(Uint8Array.of(1, 1, 1, 1, 1, 1)), /wanted/);
  assert.throws(() => readTable(Uint8Array.of(1, 2, 3, 4)), /magic is 1020304/);
  // These headers have the right magic number, followed by a format and an encoding.
  assert.throws(() => readTable(Uint8Array.of(1, 0x2e, 0xe5, 0x6a, 5, 0)), /format is 5/);
  assert.throws(() => readTable(Uint8Array.of(1, 0x2e, 0xe5, 0x6a, 3, 2)), /encoding is 2/);
});

function buildChunk(
  blocks: readonly (readonly TestRow[])[],
  options: { format: 3 | 4; encoding: (typeof ENCODINGS)["none" | "snappy"] },
): Promise<Uint8Array> {
  const encoded = encodeChunk(blocks.map(rowsToBlock), { ...options, codecs: portableCodecs });
  return Promise.resolve(encoded);
}

/** Builds a format 3 chunk with a valid checksum, whose block table is written by the callback. */
function rawChunk(writeBlockTable: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter();
  // The header takes 6 bytes: magic number, format and encoding. The table's checksum and offset
  // end the chunk.
  out.u32(0x012ee56a);
  out.u8(3);
  out.u8(0);
  writeBlockTable(out);
  out.u32(crc32c(out.view(6)));
  out.size64(6);
  return out.take();
}

function rowBytes(time: bigint, line: string): Uint8Array {
  const out = new ByteWriter();
  out.varint64(time);
  out.string(line);
  return out.take();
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
