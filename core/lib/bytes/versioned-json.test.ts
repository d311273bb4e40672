/** Tests checksums, version checks and backward compatibility of versioned JSON records. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt } from "../../model/errors.ts";
import { fromUtf8 } from "./text.ts";
import {
  decodeVersionedJson,
  encodeVersionedJson,
  parseVersionedJson,
  UnknownVersion,
} from "./versioned-json.ts";

/** An arbitrary record, with a string that needs escaping. */
const FIELDS = { holder: 'a"ü', atMs: 1795418131500, endMs: 0 };

test("records round-trip, and unversioned records of the first release are read", () => {
  assert.deepEqual(decodeVersionedJson(encodeVersionedJson(FIELDS)), {
    version: 1,
    ...FIELDS,
    // The expected checksum is read from the end of the encoded text.
    crc32c: /[0-9a-f]{8}(?="\}\n$)/.exec(fromUtf8(encodeVersionedJson(FIELDS)))![0],
  });
  assert.deepEqual(parseVersionedJson(`${JSON.stringify(FIELDS)}\n`), FIELDS);
  assert.deepEqual(parseVersionedJson(JSON.stringify(FIELDS, undefined, 1)), FIELDS);
});

test("no flipped bit changes a decoded field", () => {
  const intact = encodeVersionedJson(FIELDS);
  // The last byte, a newline, is left intact.
  for (let bit = 0; bit < 8 * (intact.length - 1); bit++) {
    const bytes = intact.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    try {
      // If the flip hides the checksum field, the other fields are intact.
      const { holder, atMs, endMs } = decodeVersionedJson(bytes);
      assert.deepEqual({ holder, atMs, endMs }, FIELDS, `bit ${bit}`);
    } catch (error) {
      assert.ok(error instanceof Corrupt, String(error));
    }
  }
});

test("unknown versions and non-objects are rejected", () => {
  assert.throws(() => parseVersionedJson('{"version":2,"owner":"x"}'), {
    message: "unsupported format version 2, this release supports 1",
  });
  assert.throws(() => parseVersionedJson('{"version":"next"}'), UnknownVersion);
  for (const text of ["", "\0\0", "null", "[]", "7", '{"holder":'])
    assert.throws(() => parseVersionedJson(text), { name: "Corrupt" }, text);
});
