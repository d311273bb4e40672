import assert from "node:assert/strict";
import { test } from "node:test";
import { rawBytes, rawText } from "./raw-text.ts";
import { utf8 } from "./text.ts";

test("bytes that are no UTF-8 come back as they were, among those that are", () => {
  const f = (...bytes: number[]) => {
    const text = rawText(Uint8Array.from(bytes));
    assert.deepEqual([...rawBytes(text)], bytes);
    return text;
  };
  assert.equal(f(0x4a, 0x6f, 0x73, 0xc3, 0xa9), "José");
  assert.equal(f(0x4a, 0x6f, 0x73, 0xe9).toWellFormed(), "Jos\ufffd");
  assert.equal(f(0xf0, 0x9f, 0x98, 0x80, 0xff, 0x41), "😀\udcffA");
  f(0xed, 0xa0, 0x80, 0xed, 0xb0, 0x80, 0xc0, 0x80, 0xe2, 0x82);
  f(0xef, 0xbf, 0xbd, 0xe9);
  f(0xe9, ...utf8("💀"), 0xe9);
  assert.deepEqual([...rawBytes("\udce9\ud83d\ude00")], [0xe9, 0xf0, 0x9f, 0x98, 0x80]);
});
