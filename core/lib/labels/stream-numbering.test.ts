/** Tests that cached stream numbers agree with labels and fingerprints, also after a reset. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { StreamId } from "../../model/block.ts";
import { createLabels } from "./labels.ts";
import { INTERNED_STREAMS_MAX, StreamNumbering } from "./stream-numbering.ts";

const LARGE = 2n ** 63n;
const MAPPED = 7n;

function createStream(app: string, fingerprint = LARGE): StreamId {
  return { labels: createLabels({ app }), fingerprint };
}

test("streams share a number only if labels and fingerprint are equal", () => {
  const interner = new StreamNumbering();
  interner.prepare(4);
  const one = createStream("x");
  const again = createStream("x");
  const other = createStream("y");
  const otherFingerprint = createStream("x", LARGE + 1n);
  assert.deepEqual(
    [one, again, other, otherFingerprint].map((stream) => interner.intern(stream)),
    [0, 0, 1, 2],
  );
  assert.deepEqual(
    [one, again, other, otherFingerprint].map((stream) => interner.intern(stream)),
    [0, 0, 1, 2],
  );
  assert.equal(interner.count, 3);
});

test("a stream with a mapped fingerprint does not cache its number", () => {
  const interner = new StreamNumbering();
  interner.prepare(2);
  const stream = createStream("x", MAPPED);
  assert.equal(interner.intern(stream), interner.intern(createStream("x", MAPPED)));
  assert.equal(stream.known, undefined);
});

test("numbers stay distinct while the table grows", () => {
  const interner = new StreamNumbering();
  const count = 20_000;
  interner.prepare(count);
  const streams = Array.from({ length: count }, (_, at) =>
    createStream(`${at}`, BigInt.asUintN(64, BigInt(at % 5000) * 0x9e37_79b9_7f4a_7c15n + LARGE)),
  );
  streams.forEach((stream, at) => {
    assert.equal(interner.intern(stream), at);
  });
  streams.forEach(({ labels, fingerprint }, at) => {
    assert.equal(interner.intern({ labels, fingerprint }), at);
  });
});

test("a full table is reset, which invalidates cached numbers", () => {
  const interner = new StreamNumbering();
  const half = INTERNED_STREAMS_MAX / 2;
  const labels = createLabels({ app: "x" });
  const old = Array.from({ length: half + 1 }, (_, at) => {
    return { labels, fingerprint: LARGE + (BigInt(at) << 33n) } satisfies StreamId;
  });
  interner.prepare(old.length);
  for (const stream of old) interner.intern(stream);
  interner.prepare(half - 1);
  assert.deepEqual([interner.count, interner.intern(old[7]!)], [half + 1, 7], "as many as may be");
  interner.prepare(half);
  assert.equal(interner.count, 0);
  const { fingerprint } = old[7]!;
  const after = [createStream("new"), old[8]!, { labels, fingerprint }, old[7]!];
  assert.deepEqual(
    after.map((stream) => interner.intern(stream)),
    [0, 1, 2, 2],
  );
});
