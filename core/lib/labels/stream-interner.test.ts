/**
 * Tests `StreamInterner`, which gives each distinct stream a small integer so that queries need not
 * compare labels. A stream is identified by its labels and their hash, the fingerprint.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { StreamId } from "../../model/block.ts";
import { createLabels } from "./labels.ts";
import { MAX_INTERNED_STREAMS, StreamInterner } from "./stream-interner.ts";

const REGULAR_FINGERPRINT = 2n ** 63n;
/** Small fingerprints are replacements that were assigned after a hash collision. */
const MAPPED_FINGERPRINT = 7n;

function createStream(app: string, fingerprint = REGULAR_FINGERPRINT): StreamId {
  return { labels: createLabels({ app }), fingerprint };
}

test("streams share a number only if labels and fingerprint are equal", () => {
  const numbering = new StreamInterner();
  numbering.prepare(4);
  const one = createStream("x");
  const duplicate = createStream("x");
  const other = createStream("y");
  const otherFingerprint = createStream("x", REGULAR_FINGERPRINT + 1n);
  assert.deepEqual(
    [one, duplicate, other, otherFingerprint].map((stream) => numbering.intern(stream)),
    [0, 0, 1, 2],
  );
  assert.deepEqual(
    [one, duplicate, other, otherFingerprint].map((stream) => numbering.intern(stream)),
    [0, 0, 1, 2],
  );
  assert.equal(numbering.count, 3);
});

test("a stream with a mapped fingerprint does not cache its number", () => {
  const numbering = new StreamInterner();
  numbering.prepare(2);
  const stream = createStream("x", MAPPED_FINGERPRINT);
  assert.equal(numbering.intern(stream), numbering.intern(createStream("x", MAPPED_FINGERPRINT)));
  assert.equal(stream.cachedNumber, undefined);
});

test("numbers stay distinct while the table grows", () => {
  const numbering = new StreamInterner();
  const count = 20_000;
  numbering.prepare(count);
  // Four streams share each of 5,000 fingerprints, which the multiplier spreads over 64 bits.
  const streams = Array.from({ length: count }, (_, index) =>
    createStream(
      `${index}`,
      BigInt.asUintN(64, BigInt(index % 5000) * 0x9e37_79b9_7f4a_7c15n + REGULAR_FINGERPRINT),
    ),
  );
  streams.forEach((stream, index) => {
    assert.equal(numbering.intern(stream), index);
  });
  streams.forEach(({ labels, fingerprint }, index) => {
    assert.equal(numbering.intern({ labels, fingerprint }), index);
  });
});

test("a full table is reset, which invalidates cached numbers", () => {
  const numbering = new StreamInterner();
  const half = MAX_INTERNED_STREAMS / 2;
  const labels = createLabels({ app: "x" });
  const old = Array.from({ length: half + 1 }, (_, index) => {
    // The shift varies the high 32 bits, which the table uses as its hash.
    return { labels, fingerprint: REGULAR_FINGERPRINT + (BigInt(index) << 33n) } satisfies StreamId;
  });
  numbering.prepare(old.length);
  for (const stream of old) numbering.intern(stream);
  numbering.prepare(half - 1);
  assert.deepEqual(
    [numbering.count, numbering.intern(old[7]!)],
    [half + 1, 7],
    "the table is not reset at exactly its capacity",
  );
  numbering.prepare(half);
  assert.equal(numbering.count, 0);
  // Numbering restarts at 0. Two old streams get new numbers, and the last shares one with its
  // copy.
  const { fingerprint } = old[7]!;
  const after = [createStream("new"), old[8]!, { labels, fingerprint }, old[7]!];
  assert.deepEqual(
    after.map((stream) => numbering.intern(stream)),
    [0, 1, 2, 2],
  );
});
