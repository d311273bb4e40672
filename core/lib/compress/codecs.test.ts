/**
 * Tests the portable codecs against the Codecs contract and against data that Loki compressed. They
 * cannot compress zstd, so the zstd tests use recorded frames.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { codecsContract } from "../../ports/codecs.contract.ts";
import { ENCODINGS, type EncodingName } from "../../ports/codecs.ts";
import { fromUtf8 } from "../bytes/text.ts";
import { portableCodecs } from "./codecs.ts";
import { ZstdFrameSplitter } from "./zstd.ts";

const NAMES = Object.keys(ENCODINGS) as EncodingName[];
codecsContract("portable", portableCodecs, {
  writes: NAMES.filter((name) => name !== "zstd"),
  undetectedTruncation: ["flate"],
});

test("gzip is written with Loki's header", async () => {
  const compressed = await portableCodecs.compress(ENCODINGS.gzip, Uint8Array.of(1));
  assert.deepEqual(compressed.subarray(0, 10), Uint8Array.fromHex("1f8b080000096e8800ff"));
});

test("a second gzip member is decoded or rejected, never silently dropped", async () => {
  const compressed = await portableCodecs.compress(ENCODINGS.gzip, Uint8Array.of(1));
  const twice = Uint8Array.of(...compressed, ...compressed);
  const read = async (maxBytes: number) => {
    const text = await portableCodecs.decompress(ENCODINGS.gzip, twice, { maxBytes });
    assert.deepEqual([...text], [1, 1]);
  };
  // Bun decodes it, although the Compression Streams standard makes it an error.
  await read(2).catch((error) => assert.ok(error instanceof Corrupt, String(error)));
  await assert.rejects(read(1), Corrupt);
});

test("every encoding is decompressed from shared memory", async () => {
  for (const name of NAMES.filter((name) => name !== "zstd")) {
    const compressed = await portableCodecs.compress(ENCODINGS[name], Uint8Array.of(1, 2));
    const shared = new Uint8Array(new SharedArrayBuffer(compressed.length));
    shared.set(compressed);
    const text = await portableCodecs.decompress(ENCODINGS[name], shared, { maxBytes: 2 });
    assert.deepEqual([...text], [1, 2], name);
  }
});

test("compressing with zstd is rejected", () => {
  assert.throws(() => portableCodecs.compress(ENCODINGS.zstd, new Uint8Array(1)), Unavailable);
});

/**
 * A chunk's symbol table of 21 bytes. RECORDED has the bytes that Loki compressed it to in each
 * encoding.
 */
const SYMBOLS = "\x07traceID\x03abc\x04user\x03bob";
const RECORDED = {
  zstd: "28b52ffd0400a90000077472616365494403616263047573657203626f62c2c4f3c9",
  "lz4-64k": "04224d1860408215000080077472616365494403616263047573657203626f6200000000",
  lz4: "04224d1860707315000080077472616365494403616263047573657203626f6200000000",
  snappy: "ff060000734e61507059011900008d2695fe077472616365494403616263047573657203626f62",
  flate: "001500eaff077472616365494403616263047573657203626f620300",
  gzip: "1f8b080000096e8800ff001500eaff077472616365494403616263047573657203626f620300b05049b115000000",
} as const;

test("decompress() reads what Loki wrote", async () => {
  for (const [name, hex] of Object.entries(RECORDED)) {
    const encoding = ENCODINGS[name as EncodingName];
    const text = await portableCodecs.decompress(encoding, Uint8Array.fromHex(hex), {
      maxBytes: 21,
    });
    assert.equal(fromUtf8(text), SYMBOLS, name);
  }
});

test("zstd input is rejected when truncated, damaged or over the limit", () => {
  const compressed = Uint8Array.fromHex(RECORDED.zstd);
  const expectCorrupt = (bytes: Uint8Array, maxBytes = 100) =>
    assert.throws(
      () => portableCodecs.decompress(ENCODINGS.zstd, bytes, { maxBytes }),
      Corrupt,
      `${bytes.length} bytes`,
    );
  for (let size = 1; size < compressed.length; size++) expectCorrupt(compressed.subarray(0, size));
  for (let offset = 0; offset < compressed.length; offset++) {
    // A larger window is still valid.
    if (offset !== WINDOW_BYTE) expectCorrupt(compressed.with(offset, compressed[offset]! ^ 0x08));
  }
  // This limit is one byte too small.
  expectCorrupt(compressed, 20);
  // Two decompression bombs: a header that declares a 2 GiB window, and 64 blocks that each repeat
  // one byte 2^17 times.
  expectCorrupt(compressed.with(WINDOW_BYTE, 0xa8));
  const block = Uint8Array.fromHex("02001041");
  // The frame has a six-byte header, and four bytes per block.
  const bomb = new Uint8Array(6 + 64 * 4);
  bomb.set(Uint8Array.fromHex("28b52ffd0038"));
  for (let index = 0; index < 64; index++) bomb.set(block, 6 + 4 * index);
  // This bit marks the last block.
  bomb[6 + 63 * 4]! |= 1;
  expectCorrupt(bomb, 1 << 20);
});

/** The offset of the window size in the header of a zstd frame. */
const WINDOW_BYTE = 5;

test("concatenated and skippable zstd frames are read", () => {
  const frame = Uint8Array.fromHex(RECORDED.zstd);
  // A skippable frame: its magic number, the size 3, and three bytes.
  const skip = Uint8Array.fromHex("512a4d1803000000aabbcc");
  const bytes = Uint8Array.of(...skip, ...frame, ...skip, ...frame);
  const text = portableCodecs.decompress(ENCODINGS.zstd, bytes, { maxBytes: 42 }) as Uint8Array;
  assert.equal(fromUtf8(text), SYMBOLS + SYMBOLS);
});

test("ZstdFrameSplitter cuts at the end of each frame, however the stream is divided", () => {
  // A frame with a checksum, a skippable one, and one with a run-length block.
  const frames = [RECORDED.zstd, "512a4d1803000000aabbcc", "28b52ffd003803001041"];
  const bytes = Uint8Array.fromHex(frames.join(""));
  const frameEnds = frames.map((_, index) => frames.slice(0, index + 1).join("").length / 2);
  for (let cut = 1; cut < bytes.length; cut++) {
    const splitter = new ZstdFrameSplitter();
    const parts = [...splitter.split(bytes.subarray(0, cut))];
    assert.equal(splitter.isInsideFrame, !frameEnds.includes(cut));
    parts.push(...splitter.split(bytes.subarray(cut)));
    assert.equal(splitter.isInsideFrame, false);
    const ends = parts.map((part) => part.byteOffset - bytes.byteOffset + part.length);
    assert.deepEqual(new Set(ends), new Set([...frameEnds, cut]));
  }
});
