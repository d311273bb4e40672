/** Objects of our own: every flipped bit is known, other versions are named, the first release's are read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt } from "../../model/errors.ts";
import { decodeOwn, encodeOwn, parseOwn, UnknownVersion } from "./own-json.ts";
import { fromUtf8 } from "./text.ts";

const FIELDS = { holder: 'a"ü', atMs: 1795418131500, endMs: 0 };

test("decodeOwn() gives back what was encoded, and what the first release wrote", () => {
  assert.deepEqual(decodeOwn(encodeOwn(FIELDS)), {
    version: 1,
    ...FIELDS,
    crc32c: /[0-9a-f]{8}(?="\}\n$)/.exec(fromUtf8(encodeOwn(FIELDS)))![0],
  });
  assert.deepEqual(parseOwn(`${JSON.stringify(FIELDS)}\n`), FIELDS);
  assert.deepEqual(parseOwn(JSON.stringify(FIELDS, undefined, 1)), FIELDS);
});

test("decodeOwn() takes no flipped bit for something else", () => {
  const sound = encodeOwn(FIELDS);
  for (let bit = 0; bit < 8 * (sound.length - 1); bit++) {
    const bytes = sound.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    try {
      // Where the field of the checksum is hit, the others are whole.
      const { holder, atMs, endMs } = decodeOwn(bytes);
      assert.deepEqual({ holder, atMs, endMs }, FIELDS, `bit ${bit}`);
    } catch (error) {
      assert.ok(error instanceof Corrupt, String(error));
    }
  }
});

test("parseOwn() refuses other versions by their name, and what is no object", () => {
  assert.throws(() => parseOwn('{"version":2,"owner":"x"}'), {
    message: "it is of version 2, this release knows 1",
  });
  assert.throws(() => parseOwn('{"version":"next"}'), UnknownVersion);
  for (const text of ["", "\0\0", "null", "[]", "7", '{"holder":'])
    assert.throws(() => parseOwn(text), { name: "Corrupt" }, text);
});
