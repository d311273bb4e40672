/**
 * Tests how the bytes of a log line become label values: invalid UTF-8 must be replaced as Go does
 * it, and `ValueCache`, which reuses the strings of repeated values, must not change the result.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { decodeSanitized, decodeText, hashText, sanitizeText, ValueCache } from "./decode-text.ts";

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

test("decodeSanitized() replaces invalid bytes and U+FFFD with spaces", () => {
  const input = bytes(0x61, 0xff, 0xef, 0xbf, 0xbd);
  assert.equal(decodeSanitized(input, 0, input.length), "a  ");
  assert.equal(sanitizeText("x\ufffd"), "x ");
});

test("ValueCache returns the decoded text and its hash", async () => {
  const cache = new ValueCache();
  const encoder = new TextEncoder();
  const short = fc.string({ maxLength: 3 });
  await fc.assert(
    fc.property(fc.oneof(short, fc.string({ unit: "grapheme", maxLength: 60 })), (text) => {
      const input = encoder.encode(`<${text}>`);
      assert.equal(cache.getVerbatim(input, 1, input.length - 1), text);
      assert.equal(cache.hash, hashText(text));
      assert.equal(cache.getSanitized(input, 1, input.length - 1), sanitizeText(text));
    }),
    { seed: 1, numRuns: 2000 },
  );
});
