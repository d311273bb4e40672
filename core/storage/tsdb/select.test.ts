/** Compares selection by postings with a scan of every series, for any matchers and time range. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { Matcher } from "../../model/matcher.ts";
import { toScratchBuffer } from "../../sim/scratch-disk.ts";
import { overlaps } from "./chunk-list.ts";
import { IndexReader } from "./reader.ts";
import { readSection } from "./section.ts";
import { readToc } from "./toc.ts";
import { IndexWriter } from "./writer.ts";

const PROPERTY_OPTIONS = { seed: 20231028, numRuns: 300 };

interface Series {
  readonly labels: Labels;
  readonly chunks: readonly ChunkRef[];
}

// Few names and values are used, so that matchers often match. Some sort differently in UTF-16 and
// UTF-8, and one starts with a byte order mark.
const name = fc.constantFrom("a", "b", "c", "app", "z\u{10000}", "z\uffee");
const value = fc.constantFrom(
  "x",
  "y",
  "xy",
  "x|y",
  "1.5",
  "é",
  "\u{1f600}",
  "\uff5e",
  "\ufeffx",
  "w",
);
const labels = fc
  .dictionary(name, value, { maxKeys: 4 })
  .map((pairs) => createLabels(Object.entries(pairs)));
const chunk = fc
  .record({
    fromMs: fc.integer({ min: 1, max: 200 }),
    spanMs: fc.integer({ min: 0, max: 40 }),
    checksum: fc.integer({ min: 0, max: 0xffffffff }),
    kb: fc.integer({ min: 0, max: 5000 }),
    entries: fc.integer({ min: 0, max: 100_000 }),
  })
  .map(({ spanMs, ...rest }) => ({ ...rest, throughMs: rest.fromMs + spanMs }));
const series = fc.uniqueArray(
  fc.record({ labels, chunks: fc.array(chunk, { minLength: 1, maxLength: 6 }) }),
  { maxLength: 30, selector: (item) => printLabels(item.labels) },
);
const matcher: fc.Arbitrary<Matcher> = fc.oneof(
  fc.record({
    name,
    op: fc.constantFrom("=" as const, "!=" as const),
    value: fc.oneof(value, fc.constant("")),
  }),
  fc.record({
    name,
    op: fc.constantFrom("=~" as const, "!~" as const),
    value: fc.constantFrom(
      ".*",
      ".+",
      "",
      "x",
      "x|y",
      "x\\|y|w",
      "1\\.5|é",
      "x.*",
      "(x|y)",
      "|x",
      "(?i)X",
      "[^x]+",
      "x||y",
      "nope|\u{1f600}",
    ),
  }),
);
test("series() agrees with filtering every series", async () => {
  await fc.assert(
    fc.property(
      series,
      fc.array(matcher, { maxLength: 4 }),
      fc.integer({ min: 0, max: 250 }),
      fc.integer({ min: 0, max: 100 }),
      fc.constantFrom(2 as const, 3 as const),
      (all, matchers, fromMs, spanMs, version) => {
        const window = { fromMs, throughMs: fromMs + spanMs };
        const compiled = matchers.map(compileMatcher);
        const reader = IndexReader.open(buildIndex(all, version));
        const expected = all
          .filter((item) => matchesAll(compiled, item.labels))
          .map(({ labels, chunks }) => ({
            text: printLabels(labels),
            chunks: chunks.filter((item) => overlaps(item, window)).map((item) => item.checksum),
          }))
          .filter((item) => item.chunks.length > 0);
        const actual = [...reader.series(compiled, window.fromMs, window.throughMs)].map(
          ({ labels, chunks }) => ({
            text: printLabels(labels),
            chunks: chunks.map((item) => item.checksum),
          }),
        );
        assert.deepEqual(normalize(actual), normalize(expected));
      },
    ),
    PROPERTY_OPTIONS,
  );
});

test("labelNames() returns all names, and labelValues() the values of the matching series", async () => {
  await fc.assert(
    fc.property(series, fc.array(matcher, { maxLength: 3 }), name, (all, matchers, wantedName) => {
      const compiled = matchers.map(compileMatcher);
      const reader = IndexReader.open(buildIndex(all, 3));
      const matching = all.filter((item) => matchesAll(compiled, item.labels));
      assert.deepEqual(
        new Set(reader.labelNames()),
        new Set(all.flatMap((item) => item.labels.map(([name]) => name))),
      );
      const values = matching.map((item) => labelValue(item.labels, wantedName));
      assert.deepEqual(
        new Set(reader.labelValues(wantedName, compiled)),
        new Set(values.filter((item) => item !== "")),
      );
    }),
    PROPERTY_OPTIONS,
  );
});

test("matchers on a label with many values select correctly among a few candidate series", () => {
  // Each app has only five of the 500 pods, so the pod matcher is tested on those series directly.
  const all = Array.from({ length: 500 }, (_, index) => ({
    labels: createLabels({ app: `app-${index % 100}`, pod: `pod-${index}` }),
    chunks: [{ fromMs: 1, throughMs: 2, checksum: index, kb: 1, entries: 1 }],
  }));
  const reader = IndexReader.open(buildIndex(all, 2));
  // `expected` lists pod numbers, which are also the checksums of the pods' chunks.
  const check = (matchers: Matcher[], expected: number[]) => {
    const compiled = matchers.map(compileMatcher);
    const actual = [...reader.series(compiled, 0, 10)].map((item) => item.chunks[0]!.checksum);
    assert.deepEqual(
      actual.sort((a, b) => a - b),
      expected,
    );
  };
  const app: Matcher = { name: "app", op: "=", value: "app-7" };
  check([app, { name: "pod", op: "=~", value: "pod-[12]07" }], [107, 207]);
  check([app, { name: "pod", op: "!~", value: "pod-[12]?07|pod-7" }], [307, 407]);
  check(
    [app, { name: "pod", op: "!=", value: "" }, { name: "nope", op: "=", value: "" }],
    [7, 107, 207, 307, 407],
  );
});

test("walkAtLeast() yields the series of a range, and skips others only after verify()", () => {
  const writer = new IndexWriter({ version: 3 });
  const hashes = Array.from({ length: 40 }, (_, index) => BigInt(index >> 2) * 2n);
  for (const [index, hash] of hashes.entries()) writer.add([["pod", `${index}`]], hash, []);
  const reader = IndexReader.open(writer.finish());
  const walk = (low: bigint, high: bigint) =>
    Array.from(reader.walkAtLeast({ low, high }), ({ fingerprint }) => fingerprint);
  assert.deepEqual(walk(4n, 4n), hashes);
  reader.verify();
  for (let low = 0n; low < 21n; low++) {
    for (let high = low; high < 21n; high++) {
      const expected = hashes.filter((hash) => hash >= low && hash <= high);
      assert.deepEqual(walk(low, high), expected);
    }
  }
});

test("the table by which Loki finds a shard has every 1024th series", () => {
  const all = Array.from({ length: 5000 }, (_, index) => ({
    labels: createLabels({ pod: `pod-${index}` }),
    chunks: [{ fromMs: 1, throughMs: 2, checksum: index, kb: 1, entries: 1 }],
  }));
  const reader = IndexReader.open(buildIndex(all, 3));
  assert.equal(reader.seriesCount(), 5000);
  const window = new ByteWindow(reader.bytes);
  const table = readSection(window, readToc(window).toc.fingerprintOffsets, "fingerprint table");
  assert.deepEqual(
    Array.from({ length: table.u32() }, () => [table.size64(), table.u64()]),
    [...reader.storedSeries()]
      .filter((_, index) => index % 1024 === 0)
      .map(({ reference, fingerprint }) => [reference, fingerprint]),
  );
});

/** An odd number of series gives a file on disk. */
function buildIndex(all: readonly Series[], version: 2 | 3): ReadableBytes {
  const writer = new IndexWriter({ version });
  for (const { labels, chunks } of all) writer.add(labels, fingerprint(labels), chunks);
  return all.length % 2 === 1 ? toScratchBuffer(writer.finish()) : writer.finish();
}

/** Normalizes results for comparison: sorts series and chunks, and removes duplicate chunks. */
function normalize(list: { text: string; chunks: number[] }[]) {
  return list
    .map(({ text, chunks }) => ({ text, chunks: [...new Set(chunks)].sort((a, b) => a - b) }))
    .sort((a, b) => (a.text < b.text ? -1 : 1));
}
