/**
 * Runs the shared codec contract tests on the native codecs, and checks that they interoperate with
 * the portable ones.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { portableCodecs } from "../../../core/lib/compress/codecs.ts";
import { concatBytes } from "../../../core/lib/compress/concat.ts";
import { TooLarge } from "../../../core/model/errors.ts";
import { codecsContract } from "../../../core/ports/codecs.contract.ts";
import { ENCODINGS } from "../../../core/ports/codecs.ts";
import { bunCodecs } from "./codecs.ts";

codecsContract("bun", bunCodecs);

test("native and portable codecs decompress each other's output", async () => {
  const text = utf8(`${"a line of log, ".repeat(9000)}the end`);
  const options = { maxBytes: text.length };
  for (const [name, encoding] of Object.entries(ENCODINGS)) {
    const native = await bunCodecs.compress(encoding, text);
    assert.deepEqual(await portableCodecs.decompress(encoding, native, options), text, name);
    // The portable codecs can only decompress zstd.
    if (name === "zstd") continue;
    const portable = await portableCodecs.compress(encoding, text);
    assert.deepEqual(await bunCodecs.decompress(encoding, portable, options), text, name);
  }
});

test("gzip has Loki's header, and several members in a row are read", () => {
  const compressed = bunCodecs.compress(ENCODINGS.gzip, utf8("abc")) as Uint8Array;
  assert.deepEqual(compressed.subarray(0, 10), Uint8Array.fromHex("1f8b080000096e8800ff"));
  const twice = Uint8Array.of(...compressed, ...compressed);
  assert.deepEqual(bunCodecs.decompress(ENCODINGS.gzip, twice, { maxBytes: 6 }), utf8("abcabc"));
});

test("the gzip size limit covers all members, whatever the last trailer declares", () => {
  const noise = Uint8Array.from({ length: 200_000 }, (_, index) => (index * index) >>> 3);
  for (const [first, last] of [
    [noise, utf8("abc")],
    [utf8("abc"), noise],
    [noise, noise],
  ] as const) {
    const compressed = concat(
      bunCodecs.compress(ENCODINGS.gzip, first) as Uint8Array,
      bunCodecs.compress(ENCODINGS.gzip, last) as Uint8Array,
    );
    const size = first.length + last.length;
    const text = bunCodecs.decompress(ENCODINGS.gzip, compressed, { maxBytes: size });
    assert.deepEqual(text, concat(first, last));
    const over = () => bunCodecs.decompress(ENCODINGS.gzip, compressed, { maxBytes: size - 1 });
    assert.throws(over, TooLarge);
  }
});

function concat(...parts: Uint8Array[]): Uint8Array {
  return concatBytes(
    parts,
    parts.reduce((size, part) => size + part.length, 0),
  );
}

test("all zstd frames of a block are read", async () => {
  const frame = await bunCodecs.compress(ENCODINGS.zstd, utf8("ab"));
  const both = concatBytes([frame, frame], 2 * frame.length);
  assert.deepEqual(await bunCodecs.decompress(ENCODINGS.zstd, both, { maxBytes: 4 }), utf8("abab"));
});
