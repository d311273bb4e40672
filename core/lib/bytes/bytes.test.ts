/**
 * Tests the basic byte utilities: varints, the cursor, checksums, hashes, searching and text
 * conversions.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt } from "../../model/errors.ts";
import { fromBase64 } from "./binary-text.ts";
import { crc32c } from "./crc32c.ts";
import { ByteCursor } from "./cursor.ts";
import { searchBytes } from "./search.ts";
import { compareText, utf8 } from "./text.ts";
import { ByteWriter } from "./writer.ts";
import { xxhash64 } from "./xxhash64.ts";

const EDGE_VALUES = [
  0n,
  1n,
  -1n,
  63n,
  64n,
  -64n,
  -65n,
  1700000000123456789n,
  2n ** 63n - 1n,
  -(2n ** 63n),
];

test("uvarint64 encodes seven bits per byte, and decoding drops bits beyond 64", () => {
  for (let bits = 0n; bits <= 64n; bits++)
    for (const value of [2n ** bits - 1n, 0xa5c3_96e1_7b2d_48f7n >> bits]) {
      const expected: number[] = [];
      let left = value;
      for (; left >= 128n; left >>= 7n) expected.push(Number(left & 127n) | 128);
      expected.push(Number(left));
      const out = new ByteWriter();
      out.uvarint64(value);
      assert.deepEqual([...out.view()], expected);
      assert.equal(new ByteCursor(out.view()).uvarint64(), value);
    }
  const full = new Uint8Array(10).fill(0xff);
  assert.throws(() => new ByteCursor(full).uvarint64(), /longer than 10 bytes/);
  assert.equal(new ByteCursor(full.with(9, 0x7f)).uvarint64(), 2n ** 64n - 1n);
});

test("varint64 round-trips both as a BigInt and as 32-bit halves", () => {
  const column = BigInt64Array.from(EDGE_VALUES);
  const lanes = new Uint32Array(column.buffer);
  const bigintWriter = new ByteWriter(1);
  const lanesWriter = new ByteWriter(1);
  EDGE_VALUES.forEach((value, row) => {
    bigintWriter.varint64(value);
    lanesWriter.varint64From(lanes, row);
  });
  assert.equal(bigintWriter.take().toHex(), lanesWriter.take().toHex());

  const bigintCursor = new ByteCursor(bigintWriter.take());
  const lanesCursor = new ByteCursor(bigintWriter.take());
  const read = new BigInt64Array(EDGE_VALUES.length);
  EDGE_VALUES.forEach((value, row) => {
    assert.equal(bigintCursor.varint64(), value);
    lanesCursor.varint64Into(new Uint32Array(read.buffer), row);
  });
  assert.deepEqual([...read], EDGE_VALUES);
});

test("uvarint round-trips up to 2^53 and rejects larger values", () => {
  for (const value of [0, 127, 128, 16383, 16384, 2 ** 31, 2 ** 32 + 5, Number.MAX_SAFE_INTEGER]) {
    const out = new ByteWriter(1);
    out.uvarint(value);
    assert.equal(new ByteCursor(out.take()).uvarint(), value);
  }
  assert.throws(
    () => new ByteCursor(Uint8Array.fromHex("ffffffffffffffffff01")).uvarint(),
    Corrupt,
  );
  assert.throws(() => new ByteCursor(Uint8Array.fromHex("80")).uvarint(), Corrupt);
});

test("a cursor never reads past its end", () => {
  assert.throws(() => new ByteCursor(new Uint8Array(3)).u32(), Corrupt);
  assert.throws(() => new ByteCursor(new Uint8Array(3)).take(4), Corrupt);
  assert.throws(() => new ByteCursor(new Uint8Array(8), 0, 4).u64(), Corrupt);
});

test("crc32c() matches the standard check value and can be computed incrementally", () => {
  const digits = utf8("123456789");
  assert.equal(crc32c(digits), 0xe3069283);
  const long = Uint8Array.from({ length: 1000 }, (_, index) => index * 7);
  for (const cut of [0, 1, 15, 16, 17, 500, 999]) {
    assert.equal(crc32c(long, cut, 1000, crc32c(long, 0, cut)), crc32c(long), `cut at ${cut}`);
  }
});

test("xxhash64() gives the reference values", () => {
  assert.equal(xxhash64(utf8("")), 0xef46db3751d8e999n);
  assert.equal(xxhash64(utf8("a")), 0xd24ec4f1a98c6e5bn);
  assert.equal(xxhash64(utf8("abc")), 0x44bc2cf5ad770999n);
  assert.equal(xxhash64(utf8("Nobody inspects the spammish repetition")), 0xfbcea83c8a378bf1n);
  // Sum the hashes for every length of the last stripe, with bytes that carry between the halves.
  const bytes = Uint8Array.from({ length: 100 }, (_, index) => 255 - ((index * 37) % 64));
  let sum = 0n;
  for (let size = 0; size <= bytes.length; size++) sum += xxhash64(bytes.subarray(0, size));
  assert.equal(BigInt.asUintN(64, sum), 0x8277bd8d57261fcn);
});

test("searchBytes finds what String.indexOf finds", () => {
  const text = "abcabcabdabcabcabe trace_id=00ff trace_id=00fe";
  const bytes = utf8(text);
  for (const needle of ["", "a", "abcabe", "trace_id=00fe", "zzz", "e", "00fe", `${text}x`, text]) {
    for (let from = 0; from <= text.length; from++) {
      const found = searchBytes(bytes, utf8(needle), from);
      assert.equal(found, text.indexOf(needle, from), `${needle} from ${from}`);
    }
  }
});

test("compareText() orders by code point", () => {
  assert.deepEqual(["😀", "ﬀ", "b", "a", "ab"].sort(compareText), ["a", "ab", "b", "ﬀ", "😀"]);
});

test("base64 and hex round-trip", () => {
  const bytes = Uint8Array.from({ length: 256 }, (_, index) => index);
  assert.deepEqual(fromBase64(bytes.toBase64()), bytes);
  assert.deepEqual(Uint8Array.fromHex(bytes.toHex()), bytes);
  assert.equal(fromBase64("*"), undefined);
});
