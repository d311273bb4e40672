/**
 * Tests that the series cache of `OpenIndex` gives the same results as the uncached reader. The
 * index files are random: intact and corrupt, single-tenant and multi-tenant.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher } from "../../../lib/labels/matcher.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { checkTenant } from "../../../model/tenant.ts";
import { ChunkColumns } from "../../tsdb/chunk-columns.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { type IndexedSeries, orderChunks } from "../../tsdb/series-cache.ts";
import { withoutTenant, withTenant } from "../../tsdb/table.ts";
import { IndexWriter } from "../../tsdb/writer.ts";
import { OpenIndex } from "./open-index.ts";

const RUNS = { seed: 20231130, numRuns: 300 };
const TENANT = checkTenant("t");
const TENANTS = [TENANT, checkTenant("u")];
const LARGE_LIMIT = 1 << 30;

interface Series {
  readonly tenant: string;
  readonly labels: Labels;
  readonly collides: boolean;
  readonly chunks: readonly ChunkRef[];
}

const name = fc.constantFrom("a", "b", "app", "z\u{10000}");
const value = fc.constantFrom("x", "y", "1.5", "é", "\u{1f600}", "\ufeffx");
const chunk = fc
  .record({
    fromMs: fc.integer({ min: 1, max: 200 }),
    spanMs: fc.integer({ min: 0, max: 40 }),
    checksum: fc.integer({ min: 0, max: 0xffffffff }),
    // Include sizes that exceed 32 bits.
    kb: fc.oneof(fc.integer({ min: 0, max: 5000 }), fc.constant(2 ** 33)),
    entries: fc.integer({ min: 0, max: 100_000 }),
  })
  .map(({ spanMs, ...rest }) => ({ ...rest, throughMs: rest.fromMs + spanMs }));
const chunks = fc.oneof(
  { weight: 9, arbitrary: fc.array(chunk, { minLength: 1, maxLength: 5 }) },
  // Long chunk lists are read in pages.
  { weight: 1, arbitrary: fc.array(chunk, { minLength: 60, maxLength: 90 }) },
);
const series = fc.uniqueArray(
  fc.record({
    tenant: fc.constantFrom(...TENANTS),
    labels: fc.dictionary(name, value, { maxKeys: 3 }).map((pairs) => createLabels(pairs)),
    // Colliding series all get the same fingerprint, regardless of their labels.
    collides: fc.boolean(),
    chunks,
  }),
  { maxLength: 25, selector: ({ tenant, labels }) => tenant + printLabels(labels) },
);
const matcher: fc.Arbitrary<Matcher> = fc.record({
  name,
  op: fc.constantFrom("=" as const, "!=" as const, "=~" as const, "!~" as const),
  value: fc.constantFrom("x", "", "x|y", ".+", ".*", "[^x]+"),
});
const queryArbitrary = fc.record({
  matchers: fc.array(matcher, { maxLength: 3 }).map((all) => all.map(compileMatcher)),
  fromMs: fc.integer({ min: 0, max: 250 }),
  spanMs: fc.integer({ min: 0, max: 120 }),
});
const queryLists = fc.array(
  queryArbitrary.map(({ spanMs, ...rest }) => ({ ...rest, throughMs: rest.fromMs + spanMs })),
  { minLength: 1, maxLength: 4 },
);
const version = fc.constantFrom(2 as const, 3 as const);

test("cached series give the same results as the uncached reader", async () => {
  await fc.assert(
    fc.property(
      series,
      version,
      fc.boolean(),
      queryLists,
      (all, version, isMultiTenant, queries) => {
        const bytes = buildFile(all, { version, isMultiTenant });
        const file = openWarm(bytes, isMultiTenant);
        assert.equal(isDecoded(file), file.reader.seriesCount() > 0, "it is decoded");
        const withoutCacheSpace = new OpenIndex(IndexReader.open(bytes), {
          isMultiTenant,
          maxBytes: 0,
        });
        for (const query of queries) {
          const select = { tenant: TENANT, ...query };
          assert.deepEqual(runLookup(file, select), runLookup(uncached(file), select));
          const names = new Set<string>();
          file.addLabelNames(select, names);
          const labels = runLookup(uncached(file), select).series.flatMap(([labels]) => labels);
          assert.deepEqual(names, new Set(labels.map(([name]) => name)));
          assert.deepEqual(runLookup(withoutCacheSpace, select), runLookup(uncached(file), select));
        }
      },
    ),
    RUNS,
  );
});

test("a corrupt file gives the same error and partial result with and without the cache", async () => {
  let errorCount = 0;
  await fc.assert(
    fc.property(
      series,
      version,
      fc.boolean(),
      queryLists,
      fc.nat(),
      fc.nat(7),
      (all, version, isMultiTenant, queries, position, bit) => {
        const bytes = buildFile(all, { version, isMultiTenant });
        bytes[position % bytes.length]! ^= 1 << bit;
        let file: OpenIndex;
        try {
          file = openWarm(bytes, isMultiTenant);
        } catch (error) {
          // The uncached reader cannot open this file either.
          assert.ok(error instanceof Corrupt);
          return;
        }
        for (const query of queries) {
          const select = { tenant: TENANT, ...query };
          const actual = runLookup(file, select);
          assert.deepEqual(actual, runLookup(uncached(file), select));
          if (actual.errorMessage !== undefined) errorCount++;
        }
      },
    ),
    { ...RUNS, numRuns: 1000 },
  );
  assert.ok(errorCount > 20, `${errorCount} lookups found corruption`);
});

test("a selected series is decoded once, unless the cache is full", () => {
  const all = ["x", "y", "z"].map((value, position) => ({
    tenant: TENANT,
    labels: createLabels({ a: value }),
    collides: false,
    chunks: [{ fromMs: 10, throughMs: 20, checksum: position, kb: 1, entries: 1 }],
  }));
  const bytes = buildFile(all, { version: 3, isMultiTenant: false });
  const query = {
    tenant: TENANT,
    fromMs: 0,
    throughMs: 100,
    matchers: [compileMatcher({ name: "a", op: "=", value: "x" })],
  };
  for (const maxBytes of [LARGE_LIMIT, bytes.length]) {
    const file = new OpenIndex(IndexReader.open(bytes), { isMultiTenant: false, maxBytes });
    const found: IndexedSeries[] = [];
    file.find(query, found);
    file.find(query, found);
    assert.equal(found.length, 2);
    assert.equal(found[0] === found[1], maxBytes === LARGE_LIMIT);
    assert.equal(isDecoded(file), maxBytes === LARGE_LIMIT);
  }
});

test("selectors share a selection only if they match the same series of the file", async () => {
  await fc.assert(
    fc.property(series, fc.boolean(), queryLists, (all, isMultiTenant, queries) => {
      const file = openWarm(buildFile(all, { version: 3, isMultiTenant }), isMultiTenant);
      const optionalId = compileMatcher({ name: "trace_id", op: "=~", value: "1|" });
      for (const { matchers } of queries) {
        const select = { tenant: TENANT, matchers, fromMs: 0, throughMs: 1000 };
        const found: IndexedSeries[] = [];
        file.find(select, found);
        const selection = file.getSelection(select);
        assert.deepEqual(selection, found);
        assert.equal(
          file.getSelection({ ...select, matchers: [...matchers, optionalId] }),
          selection,
        );
      }
    }),
    { ...RUNS, numRuns: 100 },
  );
});

test("orderChunks() sorts and deduplicates as the index writer does", async () => {
  const small = fc.nat(2);
  const ref = fc.record({
    fromMs: small,
    throughMs: small,
    checksum: small,
    kb: small,
    entries: small,
  });
  await fc.assert(
    fc.property(fc.array(ref), (refs) => {
      const columns = new ChunkColumns();
      columns.addAll(refs);
      columns.sortUnique();
      assert.deepEqual(orderChunks(refs.map((ref) => ({ ...ref }))), columns.refs());
    }),
    RUNS,
  );
});

function isDecoded(file: OpenIndex): boolean {
  return file.bytes > file.reader.heldBytes;
}

function buildFile(
  all: readonly Series[],
  { version, isMultiTenant }: { version: 2 | 3; isMultiTenant: boolean },
): Uint8Array {
  const writer = new IndexWriter({ version });
  for (const { tenant, labels, collides, chunks } of all) {
    if (!isMultiTenant && tenant !== TENANT) continue;
    const storedLabels = isMultiTenant ? withTenant(labels, tenant) : labels;
    writer.add(storedLabels, collides ? 77n : fingerprint(labels), chunks);
  }
  return writer.finish();
}

function uncached(file: OpenIndex): Pick<OpenIndex, "find"> {
  return {
    find(select, found) {
      const all = file.reader.series(file.matchers(select), select.fromMs, select.throughMs);
      for (const { labels, fingerprint, chunks } of all) {
        found.push({ stream: { labels: withoutTenant(labels), fingerprint }, chunks });
      }
    },
  };
}

/** Opens a file and queries every tenant to fill its series cache. */
function openWarm(bytes: Uint8Array, isMultiTenant: boolean): OpenIndex {
  const options = { isMultiTenant, maxBytes: LARGE_LIMIT };
  const file = new OpenIndex(IndexReader.open(bytes), options);
  for (let round = 0; round < 2; round++) {
    for (const tenant of TENANTS) {
      runLookup(file, { tenant, matchers: [], fromMs: 0, throughMs: 1000 });
    }
  }
  return file;
}

function runLookup(file: Pick<OpenIndex, "find">, select: Parameters<OpenIndex["find"]>[0]) {
  const all: IndexedSeries[] = [];
  let errorMessage: string | undefined;
  try {
    file.find(select, all);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    errorMessage = error.message;
  }
  return {
    errorMessage,
    series: all.map(({ stream, chunks }) => [stream.labels, stream.fingerprint, chunks] as const),
  };
}
