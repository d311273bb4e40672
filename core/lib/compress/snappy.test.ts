/**
 * Compares the WebAssembly Snappy codec (the kernel) with its JavaScript fallback, snappyjs: each
 * must read the other's output, and both must reject the same damage. Also tests the framed format.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { uncompress } from "snappyjs";
import { Corrupt } from "../../model/errors.ts";
import { Random } from "../../sim/random.ts";
import { bytesEqual } from "../bytes/equal.ts";
import { utf8 } from "../bytes/text.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "./snappy.ts";
import { snappyFrame, snappyUnframe } from "./snappy-frame.ts";
import { getSnappyKernel } from "./snappy-kernel.ts";
import { decodePortable, encodePortable } from "./snappy-portable.ts";

const MAX_SIZE = 1 << 22;

test("getSnappyKernel() starts on this runtime", () => {
  assert.ok(getSnappyKernel(1));
  assert.equal(getSnappyKernel(2 ** 31), undefined);
});

test("the kernel and snappyjs decode each other's blocks", () => {
  for (const text of sampleInputs()) {
    const ours = snappyEncodeBlock(text);
    const theirs = encodePortable(text);
    for (const block of [ours, theirs]) {
      assert.deepEqual(snappyDecodeBlock(block, MAX_SIZE), text, `${text.length} bytes`);
      assert.deepEqual(decodePortable(block), text, `${text.length} bytes`);
    }
    if (text.length > 0) assert.deepEqual(new Uint8Array(uncompress(ours)), text);
  }
});

test("a block too large for the kernel falls back to snappyjs", () => {
  const text = new Uint8Array(40_000_000).fill(0x61);
  const block = snappyEncodeBlock(text);
  assert.ok(block.length < 2_000_000);
  assert.equal(Buffer.compare(snappyDecodeBlock(block, 40_000_000), text), 0);
});

test("both decoders agree on every bit flip and every truncation", () => {
  const block = snappyEncodeBlock(utf8(`${"a line that repeats; ".repeat(9)}${"x".repeat(200)}`));
  const damaged = [
    ...Array.from({ length: 8 * block.length }, (_, bit) =>
      block.with(bit >> 3, block[bit >> 3]! ^ (1 << (bit & 7))),
    ),
    ...Array.from({ length: block.length }, (_, size) => block.slice(0, size)),
  ];
  for (const bytes of damaged) {
    const fast = tryDecode(() => snappyDecodeBlock(bytes, 4096));
    const portable = tryDecode(() => decodePortableBounded(bytes, 4096));
    assert.deepEqual(fast, portable);
  }
});

test("both decoders agree on damage far from the ends of a long block", () => {
  const random = new Random(5);
  const lines = Array.from(
    { length: 400 },
    (_, index) => `n=${index * index} ${"ab".repeat(index % 47)} ok`,
  );
  const text = utf8(lines.join("\n"));
  const block = snappyEncodeBlock(text);
  let accepted = 0;
  for (let round = 0; round < 2000; round++) {
    // The first three bytes, the declared size, are left intact.
    const bytes = block.with(random.int(3, block.length), random.int(0, 256));
    const fast = tryDecode(() => snappyDecodeBlock(bytes, text.length));
    const portable = tryDecode(() => decodePortableBounded(bytes, text.length));
    assert.ok(fast && portable ? bytesEqual(fast, portable) : fast === portable, `round ${round}`);
    if (fast !== undefined) accepted++;
  }
  assert.ok(accepted > 200 && accepted < 1800, `${accepted} were still blocks`);
});

function tryDecode(decode: () => Uint8Array): Uint8Array | undefined {
  try {
    return decode();
  } catch (error) {
    assert.ok(error instanceof Corrupt, String(error));
    return undefined;
  }
}

test("both decoders read copies of every kind", () => {
  const check = (hex: string, want: string) => {
    assert.deepEqual(snappyDecodeBlock(Uint8Array.fromHex(hex), 100), utf8(want), hex);
    assert.deepEqual(decodePortable(Uint8Array.fromHex(hex)), utf8(want), hex);
  };
  check("00", "");
  // Each block starts with its decoded size. These three hold the literal "abc" and a copy with a
  // one-, two- or four-byte offset.
  check("09086162630903", "abcabcabc");
  check("0908616263160300", "abcabcabc");
  check("09086162631703000000", "abcabcabc");
  // The literal "a" is repeated by a ten-byte copy at offset 1.
  check("0b0061260100", "aaaaaaaaaaa");
  // These literals have their length in one and in four extra bytes.
  check("04f00361626364", "abcd");
  check("04fc0300000061626364", "abcd");
  const shortOffsets = Array.from({ length: 16 }, (_, index) => index + 1);
  for (const offset of shortOffsets) {
    const start = "abcdefghijklmnop".slice(0, offset);
    // The block has its size, a literal of `offset` bytes, and a 40-byte copy that overlaps its own
    // output.
    const hex = [40 + offset, (offset - 1) << 2, ...utf8(start), 0x02 | (39 << 2), offset, 0];
    check(Uint8Array.from(hex).toHex(), start.repeat(60).slice(0, 40 + offset));
  }
});

test("snappyDecodeBlock() throws Corrupt for invalid sizes and offsets", () => {
  const check = (title: string, hex: string) =>
    assert.throws(() => snappyDecodeBlock(Uint8Array.fromHex(hex), 1 << 20), Corrupt, title);
  check("no size", "");
  check("an overlong size varint", "ffffffffff01");
  check("a size over 32 bits", "ffffffff7f");
  check("a size over the limit", "8080800100");
  check("fewer bytes than declared", "050061");
  check("more bytes than declared", "0108616263");
  check("a literal past the end", "05106162");
  check("a literal of 2^32 bytes", "05fcffffffff61");
  check("a copy from before the start", "0500610105");
  check("a copy of offset 0", "0500610100");
  check("a copy without its offset", "05006101");
});

test("snappyFrame() stores incompressible data, and encodes empty input as no bytes", () => {
  assert.equal(snappyFrame(new Uint8Array(0)).length, 0);
  assert.deepEqual(
    snappyFrame(utf8("\x07traceID\x03abc\x04user\x03bob")),
    Uint8Array.fromHex(
      "ff060000734e61507059011900008d2695fe077472616365494403616263047573657203626f62",
    ),
  );
  const frame = snappyFrame(new Uint8Array(1000));
  // The frame's type follows the ten-byte stream identifier.
  assert.equal(frame[10], 0, "compressed");
  assert.ok(frame.length < 100);
});

test("snappyUnframe() skips skippable frames and rejects invalid ones", () => {
  const frame = snappyFrame(utf8("hello"));
  const identifier = frame.slice(0, 10);
  const data = frame.slice(10);
  const bytes = (...parts: Uint8Array[]) => Uint8Array.from(parts.flatMap((part) => [...part]));
  const expectDecoded = (input: Uint8Array, want: string) =>
    assert.deepEqual(snappyUnframe(input, 100), utf8(want));
  // 0x80 and 0xfe are the first and last skippable frame types.
  expectDecoded(
    bytes(
      identifier,
      Uint8Array.fromHex("80020000ffff"),
      data,
      Uint8Array.fromHex("fe000000"),
      data,
    ),
    "hellohello",
  );
  expectDecoded(bytes(identifier, data, identifier, data), "hellohello");
  expectDecoded(identifier, "");
  const expectCorrupt = (title: string, input: Uint8Array) =>
    assert.throws(() => snappyUnframe(input, 100), Corrupt, title);
  expectCorrupt("no identifier", data);
  expectCorrupt("type 02", bytes(identifier, Uint8Array.fromHex("02000000")));
  expectCorrupt("type 7f", bytes(identifier, Uint8Array.fromHex("7f000000")));
  expectCorrupt("identifier damaged", bytes(identifier.with(5, 0x4f), data));
  expectCorrupt("crc damaged", bytes(identifier, data.with(5, data[5]! ^ 1)));
  expectCorrupt("text damaged", bytes(identifier, data.with(9, data[9]! ^ 1)));
  expectCorrupt("too short for a crc", bytes(identifier, Uint8Array.fromHex("01030000aabbcc")));
  expectCorrupt(
    "over 64 KiB in a frame",
    bytes(identifier, Uint8Array.fromHex("0008000000000000818004ff")),
  );
  // The ten decoded bytes exceed the limit of nine.
  assert.throws(() => snappyUnframe(bytes(identifier, data, data), 9), Corrupt);
});

function decodePortableBounded(bytes: Uint8Array, maxBytes: number): Uint8Array {
  const text = decodePortable(bytes);
  if (text.length > maxBytes) throw new Corrupt("over the limit");
  return text;
}

/** Inputs around every size threshold of the encoder, from noise to one repeated byte. */
function sampleInputs(): Uint8Array[] {
  const sizes = [0, 1, 14, 15, 16, 17, 59, 60, 61, 62, 64, 65, 68, 255, 256, 257, 300, 5000];
  const large = [65_535, 65_536, 65_537, 131_072, 200_000];
  return [...sizes, ...large].flatMap((size) =>
    [1, 2, 5, 13, 97, 251, 65_521].map((period) => {
      const text = new Uint8Array(size);
      for (let position = 0; position < size; position++)
        // A multiplicative hash gives random-looking bytes that repeat with the period.
        text[position] = ((position % period) * 2_654_435_761) >>> 13;
      return text;
    }),
  );
}
