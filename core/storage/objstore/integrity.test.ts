import assert from "node:assert/strict";
import { test } from "node:test";
import { md5 } from "../../lib/bytes/md5.ts";
import { toHex } from "../../lib/bytes/text.ts";
import { Random } from "../../sim/random.ts";
import { DAMAGED, RemoteFailure } from "./failure.ts";
import { crcBase64, Integrity, partOf, WHOLE_CRC } from "./integrity.ts";
import type { ReadObject } from "./wire.ts";

const BYTES = new Random(1).bytes(100);
const ETAG = toHex(md5(BYTES));

function found(rest: Partial<ReadObject> = {}): ReadObject {
  return { bytes: BYTES.slice(), size: 100, opaqueEtag: false, metadata: {}, ...rest };
}

const fails = (code: string) => (error: unknown) =>
  error instanceof RemoteFailure && error.code === code;

/** Every flip of one bit of BYTES, in an answer that has this to prove them. */
function assertFlipsFound(integrity: Integrity, rest: Partial<ReadObject>): void {
  for (let bit = 0; bit < 8 * BYTES.length; bit++) {
    const bytes = BYTES.slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    assert.throws(() => integrity.read(found({ bytes, ...rest })), fails(DAMAGED), `bit ${bit}`);
  }
}

test("read() finds every flipped bit by the CRC, whoever gave it", () => {
  const integrity = new Integrity();
  const crc32c = crcBase64(BYTES);
  assert.deepEqual(integrity.read(found({ crc32c })), BYTES);
  assertFlipsFound(integrity, { crc32c });
  assertFlipsFound(integrity, { metadata: { [WHOLE_CRC]: crc32c } });
});

test("read() finds every flipped bit by the ETag, once an ETag was an MD5", () => {
  const integrity = new Integrity();
  const other = "0".repeat(32);
  assert.deepEqual(integrity.read(found({ etag: other })), BYTES);
  assert.deepEqual(integrity.read(found({ etag: ETAG })), BYTES);
  assertFlipsFound(integrity, { etag: ETAG });
  assert.throws(() => integrity.read(found({ etag: other })), fails(DAMAGED));
  assert.deepEqual(integrity.read(found({ etag: other, opaqueEtag: true })), BYTES);
  assert.deepEqual(integrity.read(found({ etag: `${other}-2` })), BYTES);
});

test("read() finds a body that ended early", () => {
  const short = found({ bytes: BYTES.subarray(0, 99) });
  assert.throws(() => new Integrity().read(short), fails("IncompleteBody"));
});

test("read() of a range wants that range, or all of the object", () => {
  const integrity = new Integrity();
  const wanted = { offset: 90, size: 20 };
  const bytes = BYTES.subarray(90);
  const part = (range: string, rest = {}) =>
    integrity.read(found({ bytes, size: 10, range, ...rest }), wanted);
  assert.deepEqual(part("bytes 90-99/100"), bytes);
  assert.deepEqual(integrity.read(found(), wanted), bytes);
  for (const range of [
    "bytes 91-99/100",
    "bytes 90-99/101",
    "bytes 90-98/100",
    "bytes 90-99/*",
    "x",
  ]) {
    assert.throws(() => part(range), fails("IncompleteBody"), range);
  }
});

test("written() wants the MD5 that was sent, where ETags are MD5s", () => {
  const integrity = new Integrity();
  const part = partOf(BYTES);
  const other = { etag: "0".repeat(32), opaqueEtag: false };
  integrity.written(part, other);
  integrity.written(part, { etag: ETAG, opaqueEtag: false });
  assert.throws(() => integrity.written(part, other), fails(DAMAGED));
  integrity.written(part, { ...other, opaqueEtag: true });
  integrity.written(part, { opaqueEtag: false });
});

test("written() wants the CRC that was sent, whatever the ETag is", () => {
  const integrity = new Integrity();
  const part = partOf(BYTES);
  const written = { etag: "0".repeat(32), opaqueEtag: true };
  integrity.written(part, { ...written, crc32c: part.crc32c });
  const wrong = { ...written, crc32c: crcBase64(BYTES.subarray(1)) };
  assert.throws(() => integrity.written(part, wrong), fails(DAMAGED));
});

test("an ETag that disagrees twice with the same bytes is no MD5, and one that agrees is proof again", () => {
  const integrity = new Integrity();
  const wrong = found({ etag: "0".repeat(32) });
  integrity.read(found({ etag: ETAG }));
  assert.throws(() => integrity.read(wrong), fails(DAMAGED));
  assert.deepEqual(integrity.read(wrong), BYTES);
  assert.deepEqual(integrity.read(wrong), BYTES);
  integrity.read(found({ etag: ETAG }));
  assert.throws(() => integrity.read(wrong), fails(DAMAGED));
});
