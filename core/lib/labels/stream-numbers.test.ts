/**
 * Tests the functions that give equal streams from several sources the same small integer. They
 * look streams up by fingerprint (label hash), so the tests force collisions, and compare the
 * result with a reference that numbers label texts in order of first appearance.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { StreamId } from "../../model/block.ts";
import { encodeLabelTable, LabelTable } from "./label-table.ts";
import { createLabels, labelValue, printLabels } from "./labels.ts";
import { MAX_INTERNED_STREAMS } from "./stream-interner.ts";
import {
  distinctStreams,
  numbersByFingerprint,
  numbersByLabels,
  numbersByValue,
} from "./stream-numbers.ts";

const RUNS = { seed: 20231203, numRuns: 500 };

const sets = fc.dictionary(fc.constantFrom("a", "b", "c"), fc.constantFrom("x", "y", "z"));
/**
 * Only a few fingerprints are used, to force collisions. The small ones are in the range reserved
 * for remapping collisions.
 */
const REGULAR_FINGERPRINTS = [2n ** 63n, 2n ** 63n + 1n, 2n ** 40n, 2n ** 40n + 2n ** 20n];
const MAPPED_FINGERPRINTS = [0n, 1n, 7n];

/**
 * Generates lists of streams. Equal streams are sometimes the same object and sometimes separate
 * objects.
 */
function arbitraryStreamLists(fingerprintOf: (labels: string) => bigint) {
  const pool = new Map<string, StreamId>();
  const stream = fc.tuple(sets, fc.boolean()).map(([pairs, isShared]): StreamId => {
    const labels = createLabels(pairs);
    const text = printLabels(labels);
    const created = { labels, fingerprint: fingerprintOf(text) };
    const shared = pool.get(text) ?? created;
    pool.set(text, shared);
    return isShared ? shared : created;
  });
  return fc.array(fc.array(stream, { maxLength: 20 }), { maxLength: 4 });
}

/** Returns a deliberately weak hash function that maps label text to one of the fingerprints. */
const weakHashInto = (fingerprints: readonly bigint[]) => (text: string) =>
  fingerprints[text.length % fingerprints.length]!;

test("numbersByLabels() distinguishes streams whose fingerprints collide", async () => {
  for (const fingerprints of [
    REGULAR_FINGERPRINTS,
    MAPPED_FINGERPRINTS,
    [...REGULAR_FINGERPRINTS, ...MAPPED_FINGERPRINTS],
  ]) {
    const property = fc.property(arbitraryStreamLists(weakHashInto(fingerprints)), (sources) => {
      const expected = referenceNumbers(sources, ({ labels }) => printLabels(labels));
      // The first call caches numbers on the streams. The next two must be correct in either order.
      assert.deepEqual(toArrays(numbersByLabels(sources)), expected);
      assert.deepEqual(
        toArrays(numbersByLabels(sources.toReversed()).toReversed()),
        reversedReferenceNumbers(sources),
      );
      assert.deepEqual(toArrays(numbersByLabels(sources)), expected);
      const texts = distinctStreams(sources).map(({ labels }) => printLabels(labels));
      assert.deepEqual(texts, [
        ...new Set(sources.flat().map(({ labels }) => printLabels(labels))),
      ]);
    });
    await fc.assert(property, RUNS);
  }
});

test("numbersByFingerprint() distinguishes streams by labels and fingerprint", async () => {
  let next = 0;
  const cycleThrough = (fingerprints: readonly bigint[]) => () =>
    fingerprints[next++ % fingerprints.length]!;
  for (const fingerprints of [
    REGULAR_FINGERPRINTS,
    MAPPED_FINGERPRINTS,
    [...REGULAR_FINGERPRINTS, ...MAPPED_FINGERPRINTS],
  ]) {
    const property = fc.property(arbitraryStreamLists(cycleThrough(fingerprints)), (sources) => {
      const key = ({ labels, fingerprint }: StreamId) => `${fingerprint} ${printLabels(labels)}`;
      assert.deepEqual(toArrays(numbersByFingerprint(sources)), referenceNumbers(sources, key));
    });
    await fc.assert(property, RUNS);
  }
});

test("streams from a label table are numbered like others", async () => {
  const toTable = (list: readonly StreamId[]) => {
    const table = new LabelTable(encodeLabelTable(list.map(({ labels }) => labels)));
    return list.map(({ fingerprint }) => table.nextStream(fingerprint));
  };
  for (const fingerprints of [
    REGULAR_FINGERPRINTS,
    [...REGULAR_FINGERPRINTS, ...MAPPED_FINGERPRINTS],
  ]) {
    const property = fc.property(arbitraryStreamLists(weakHashInto(fingerprints)), (sources) => {
      const expected = referenceNumbers(sources, ({ labels }) => printLabels(labels));
      const mixed = sources.map((list, index) => (index % 2 === 0 ? toTable(list) : list));
      assert.deepEqual(toArrays(numbersByLabels(mixed)), expected);
      assert.deepEqual(toArrays(numbersByFingerprint(mixed)), expected);
      assert.deepEqual(toArrays(numbersByLabels(sources)), expected);
    });
    await fc.assert(property, RUNS);
  }
});

test("numbersByLabels() matches a stream whose fingerprint is mapped in only one source", () => {
  const labels = () => createLabels({ app: "x" });
  const sources = [
    [{ labels: labels(), fingerprint: 1n }],
    [{ labels: labels(), fingerprint: 2n ** 50n }],
  ];
  assert.deepEqual(toArrays(numbersByLabels(sources)), [[0], [0]]);
  assert.deepEqual(toArrays(numbersByFingerprint(sources)), [[0], [1]]);
});

test("numbersByValue() is correct regardless of earlier calls", async () => {
  // One more name than the cache holds.
  const name = fc.constantFrom("a", "b", "c", "d", "e");
  for (const fingerprints of [REGULAR_FINGERPRINTS, MAPPED_FINGERPRINTS]) {
    const property = fc.property(
      arbitraryStreamLists(weakHashInto(fingerprints)),
      fc.array(name),
      (sources, names) => {
        for (const list of sources) {
          for (const labelName of names) {
            const streams = list.map((stream) => ({ stream }));
            const { numbers, sets } = numbersByValue(streams, labelName);
            assert.equal(new Set(sets.map(printLabels)).size, sets.length);
            list.forEach(({ labels }, index) => {
              const expected = createLabels({ [labelName]: labelValue(labels, labelName) });
              assert.deepEqual(sets[numbers[index]!] ?? [], expected);
            });
          }
        }
      },
    );
    await fc.assert(property, RUNS);
  }
});

test("numbersByValue() stays correct after the stream table is reset", () => {
  const createManyStreams = (first: number) =>
    Array.from({ length: MAX_INTERNED_STREAMS / 2 + 1 }, (_, index) => {
      const fingerprint = 2n ** 63n + (BigInt(first + index) << 33n);
      return { stream: { labels: createLabels({ a: `${(first + index) % 1000}` }), fingerprint } };
    });
  // Each list fills just over half the table, so the third call resets it at the latest.
  for (const first of [0, 7, 1_000_000]) {
    const list = createManyStreams(first);
    const { numbers, sets } = numbersByValue(list, "a");
    const isCorrect = ({ stream }: (typeof list)[number], index: number) =>
      labelValue(sets[numbers[index]!]!, "a") === labelValue(stream.labels, "a");
    assert.ok(list.every(isCorrect));
  }
});

function referenceNumbers(
  sources: readonly (readonly StreamId[])[],
  keyOf: (stream: StreamId) => string,
) {
  const numbers = new Map<string, number>();
  return sources.map((list) =>
    list.map((stream) => {
      const key = keyOf(stream);
      if (!numbers.has(key)) numbers.set(key, numbers.size);
      return numbers.get(key)!;
    }),
  );
}

function reversedReferenceNumbers(sources: readonly (readonly StreamId[])[]) {
  return referenceNumbers(sources.toReversed(), ({ labels }) => printLabels(labels)).toReversed();
}

function toArrays(numbers: readonly Uint32Array[]): number[][] {
  return numbers.map((list) => [...list]);
}
