/**
 * Tests that corrupted or truncated object store transfers are detected by size, CRC-32C or ETag.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { md5 } from "../../lib/bytes/digest.ts";
import { Random } from "../../sim/random.ts";
import type { ReadObject } from "./driver.ts";
import { CHECKSUM_MISMATCH, RemoteFailure } from "./failure.ts";
import { CRC_METADATA_KEY, crcBase64, createPayload, IntegrityChecker } from "./integrity.ts";

const BYTES = new Random(1).bytes(100);
const ETAG = md5(BYTES).toHex();

function response(overrides: Partial<ReadObject> = {}): ReadObject {
  return { bytes: BYTES.slice(), size: 100, opaqueEtag: false, metadata: {}, ...overrides };
}

const hasCode = (code: string) => (error: unknown) =>
  error instanceof RemoteFailure && error.code === code;

/** Asserts that every single-bit flip is detected in a response with these headers. */
function assertFlipsFound(integrity: IntegrityChecker, overrides: Partial<ReadObject>): void {
  for (let bit = 0; bit < 8 * BYTES.length; bit++) {
    const bytes = BYTES.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    assert.throws(
      () => integrity.verifyRead(response({ bytes, ...overrides })),
      hasCode(CHECKSUM_MISMATCH),
      `bit ${bit}`,
    );
  }
}

test("verifyRead() detects bit flips by the CRC from a header or from metadata", () => {
  const integrity = new IntegrityChecker();
  const crc32c = crcBase64(BYTES);
  assert.deepEqual(integrity.verifyRead(response({ crc32c })), BYTES);
  assertFlipsFound(integrity, { crc32c });
  assertFlipsFound(integrity, { metadata: { [CRC_METADATA_KEY]: crc32c } });
});

test("verifyRead() detects bit flips by the ETag, once ETags are known to be MD5s", () => {
  const integrity = new IntegrityChecker();
  const other = "0".repeat(32);
  // A wrong ETag is ignored until one has matched, which happens in the next call.
  assert.deepEqual(integrity.verifyRead(response({ etag: other })), BYTES);
  assert.deepEqual(integrity.verifyRead(response({ etag: ETAG })), BYTES);
  assertFlipsFound(integrity, { etag: ETAG });
  assert.throws(() => integrity.verifyRead(response({ etag: other })), hasCode(CHECKSUM_MISMATCH));
  assert.deepEqual(integrity.verifyRead(response({ etag: other, opaqueEtag: true })), BYTES);
  // The suffix marks the ETag of a multipart upload, which is not the object's MD5.
  assert.deepEqual(integrity.verifyRead(response({ etag: `${other}-2` })), BYTES);
});

test("verifyRead() detects a truncated body", () => {
  const short = response({ bytes: BYTES.subarray(0, 99) });
  assert.throws(() => new IntegrityChecker().verifyRead(short), hasCode("IncompleteBody"));
});

test("verifyRead() accepts only the requested range or the whole object", () => {
  const integrity = new IntegrityChecker();
  const requestedRange = { offset: 90, size: 20 };
  const bytes = BYTES.subarray(90);
  const part = (range: string, overrides = {}) =>
    integrity.verifyRead(response({ bytes, size: 10, range, ...overrides }), requestedRange);
  assert.deepEqual(part("bytes 90-99/100"), bytes);
  assert.deepEqual(integrity.verifyRead(response(), requestedRange), bytes);
  // A response shorter than the 20 requested bytes must start at 90 and reach a known end of the
  // object.
  for (const range of [
    "bytes 91-99/100",
    "bytes 90-99/101",
    "bytes 90-98/100",
    "bytes 90-99/*",
    "x",
  ]) {
    assert.throws(() => part(range), hasCode("IncompleteBody"), range);
  }
});

test("verifyWrite() checks the MD5 if ETags are MD5s", () => {
  const integrity = new IntegrityChecker();
  const part = createPayload(BYTES);
  const other = { etag: "0".repeat(32), opaqueEtag: false };
  // A wrong ETag is ignored until one has matched, which happens in the next call.
  integrity.verifyWrite(part, other);
  integrity.verifyWrite(part, { etag: ETAG, opaqueEtag: false });
  assert.throws(() => integrity.verifyWrite(part, other), hasCode(CHECKSUM_MISMATCH));
  integrity.verifyWrite(part, { ...other, opaqueEtag: true });
  integrity.verifyWrite(part, { opaqueEtag: false });
});

test("verifyWrite() checks the CRC regardless of the ETag", () => {
  const integrity = new IntegrityChecker();
  const part = createPayload(BYTES);
  const written = { etag: "0".repeat(32), opaqueEtag: true };
  integrity.verifyWrite(part, { ...written, crc32c: part.crc32c });
  const wrong = { ...written, crc32c: crcBase64(BYTES.subarray(1)) };
  assert.throws(() => integrity.verifyWrite(part, wrong), hasCode(CHECKSUM_MISMATCH));
});

test("ETags are ignored after two mismatches on the same bytes, until one matches again", () => {
  const integrity = new IntegrityChecker();
  const wrong = response({ etag: "0".repeat(32) });
  integrity.verifyRead(response({ etag: ETAG }));
  assert.throws(() => integrity.verifyRead(wrong), hasCode(CHECKSUM_MISMATCH));
  assert.deepEqual(integrity.verifyRead(wrong), BYTES);
  assert.deepEqual(integrity.verifyRead(wrong), BYTES);
  integrity.verifyRead(response({ etag: ETAG }));
  assert.throws(() => integrity.verifyRead(wrong), hasCode(CHECKSUM_MISMATCH));
});
