/** Tests Go-compatible decoding of invalid UTF-8, and the value cache. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { cleanText, decodeClean, decodeText, hashText, ValueCache } from "./decode-text.ts";

const bytes = (...list: number[]): Uint8Array => Uint8Array.from(list);

test("decodeText() replaces each invalid byte with U+FFFD", () => {
  const check = (input: Uint8Array, expected: string) =>
    assert.equal(decodeText(input, 0, input.length), expected);
  check(bytes(0x61, 0xff, 0x62), "a\ufffdb");
  check(bytes(0xe3, 0x81), "\ufffd\ufffd"); // A truncated sequence gives one U+FFFD per byte.
  check(bytes(0xed, 0xa0, 0x80), "\ufffd\ufffd\ufffd"); // An encoded surrogate.
  check(bytes(0xc0, 0x80), "\ufffd\ufffd"); // An overlong encoding.
  check(bytes(0xf4, 0x90, 0x80, 0x80), "\ufffd\ufffd\ufffd\ufffd"); // Past U+10FFFF.
  check(bytes(0xef, 0xbf, 0xbd), "\ufffd");
  check(bytes(0xef, 0xbb, 0xbf, 0x61), "\ufeffa"); // A byte order mark is preserved.
});

test("decodeClean() replaces invalid bytes and U+FFFD with spaces", () => {
  const input = bytes(0x61, 0xff, 0xef, 0xbf, 0xbd);
  assert.equal(decodeClean(input, 0, input.length), "a  ");
  assert.equal(cleanText("x\ufffd"), "x ");
});

test("ValueCache returns the decoded text and its hash", () => {
  const cache = new ValueCache();
  const encoder = new TextEncoder();
  const short = fc.string({ maxLength: 3 });
  fc.assert(
    fc.property(fc.oneof(short, fc.string({ unit: "grapheme", maxLength: 60 })), (text) => {
      const input = encoder.encode(`<${text}>`);
      assert.equal(cache.exact(input, 1, input.length - 1), text);
      assert.equal(cache.hash, hashText(text));
      assert.equal(cache.clean(input, 1, input.length - 1), cleanText(text));
    }),
    { seed: 1, numRuns: 2000 },
  );
});
