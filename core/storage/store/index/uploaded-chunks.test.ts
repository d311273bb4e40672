/** Compares the packed lists of recently flushed chunks with plain filters, on generated input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../lib/bytes/random.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { filterPass } from "../../../lib/labels/stream-pass.ts";
import { Corrupt } from "../../../model/errors.ts";
import { type FlushedChunk, FlushedChunks } from "../../../model/flushed-chunks.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import { literalTenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import type { StoredSpan, StreamSpans } from "../../../ports/log-source.ts";
import { SimClock } from "../../../sim/clock.ts";
import { findUnindexed } from "../chunks/ingester-chunks.ts";
import type { IndexEntry } from "../sink.ts";
import { INDEX_PROPAGATION_MS, UploadedChunks } from "./uploaded-chunks.ts";

const SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "s3",
    indexPrefix: "i_",
    tableMs: DAY_MS,
  },
];
const TENANTS = [literalTenant("a"), literalTenant("b")];
/** More names than a list keeps columns for. */
const NAMES = [..."abcdefgh"];
const NO_OBJECT = new Uint8Array();

function drawEntry(random: Random): IndexEntry {
  const values = ["", "x", "y", "z"];
  const labels = createLabels(NAMES.map((name) => [name, values[random.int(0, 3)]!] as const));
  const fromMs = random.int(0, 50);
  const checksum = random.int(0, 3) * 2 ** 30 + random.int(0, 2);
  const ref = { fromMs, throughMs: fromMs + random.int(0, 20), checksum, kb: 1, entries: 2 };
  return { tenant: TENANTS[random.int(0, 1)]!, labels, fingerprint: fingerprint(labels), ref };
}

function drawMatcher(random: Random): Matcher {
  const op = (["=", "!=", "=~", "!~"] as const)[random.int(0, 3)]!;
  const value = ["", "x", "y|z", ".+"][random.int(0, 3)]!;
  return { name: NAMES[random.int(0, NAMES.length - 1)]!, op, value };
}

function printChunks(chunks: readonly FlushedChunk[]): string[] {
  return chunks.map(({ fingerprint, ref }) => `${fingerprint} ${JSON.stringify(ref)}`).sort();
}

function unpack(list: FlushedChunks): FlushedChunk[] {
  return Array.from({ length: list.length }, (_, position) => list.at(position));
}

function setUp(uploadIndex = async () => {}) {
  const clock = new SimClock();
  const holder = new MemoryBudget(1 << 30).holder("chunks");
  const sink = { put: async () => {}, uploadIndex };
  return { clock, holder, uploaded: new UploadedChunks(sink, { clock, schema: SCHEMA, holder }) };
}

test("a query gets the uploaded and adopted chunks that match it", async () => {
  const random = new Random(1);
  const { clock, uploaded } = setUp();
  const entries: IndexEntry[] = [];
  let found = 0;
  for (let round = 0; round < 30; round++) {
    for (let count = random.int(0, 40); count > 0; count--) {
      const entry = drawEntry(random);
      entries.push(entry);
      if (random.chance(0.5)) uploaded.adopt(entry, clock.ticksMs() - random.int(0, 20_000));
      else await uploaded.put({ ...entry, object: NO_OBJECT });
    }
    await uploaded.uploadIndex();
    for (let query = 0; query < 20; query++) {
      const matchers = Array.from({ length: random.int(0, 3) }, () => drawMatcher(random));
      const count = random.int(1, 3);
      const pass = { index: random.int(0, count - 1), count, maxStreams: 0 };
      const fromMs = random.int(0, 60);
      const throughMs = fromMs + random.int(0, 30);
      const tenant = TENANTS[query % 2]!;
      const expected = filterPass(entries, pass, (entry) => entry).filter(
        ({ tenant: owner, labels, ref }) =>
          owner === tenant &&
          ref.fromMs <= throughMs &&
          ref.throughMs >= fromMs &&
          matchesAll(matchers.map(compileMatcher), labels),
      );
      const select = { tenant, matchers, pass, from: msToNs(fromMs), through: msToNs(throughMs) };
      assert.deepEqual(printChunks(unpack(uploaded.list(select))), printChunks(expected));
      assert.equal(uploaded.names(select).length, expected.length);
      found += expected.length;
    }
  }
  assert.ok(found > 1000);
});

test("the list counts against the memory budget until it expires", async () => {
  const random = new Random(2);
  let fails = true;
  const { clock, holder, uploaded } = setUp(async () => assert.ok(!fails));
  const all = { tenant: TENANTS[0]!, matchers: [], from: 0n, through: msToNs(100) };
  for (let count = 0; count < 1000; count++)
    await uploaded.put({ ...drawEntry(random), tenant: all.tenant, object: NO_OBJECT });
  await assert.rejects(uploaded.uploadIndex());
  assert.equal(uploaded.list(all).length, 0);
  assert.equal(holder.usedBytes, 0);
  fails = false;
  await uploaded.uploadIndex();
  assert.equal(uploaded.list(all).length, 1000);
  assert.ok(holder.usedBytes >= 50 * 1000);
  await clock.advance(INDEX_PROPAGATION_MS + 1);
  assert.equal(uploaded.list(all).length, 0);
  assert.equal(holder.usedBytes, 0);
});

test("each flushed chunk that the index lacks is found once", () => {
  const random = new Random(3);
  for (let round = 0; round < 200; round++) {
    // Few fingerprints and checksums make keys that differ in only one field. One looks like NaN.
    const fingerprints = [1n, 2n ** 32n + 1n, 2n ** 64n - 1n];
    const draw = (): FlushedChunk => {
      const { ref } = drawEntry(random);
      const bounds = { fromMs: random.int(0, 2), throughMs: random.int(2, 3) };
      return { fingerprint: fingerprints[random.int(0, 2)]!, ref: { ...ref, ...bounds } };
    };
    const replicas = [0, 1, 2].map(() => Array.from({ length: random.int(0, 40) }, draw));
    const indexed = Array.from({ length: random.int(0, 100) }, draw);
    const stored = indexed.map(({ fingerprint, ref }): StreamSpans => {
      const refs = random.chance(0.5) ? { listRefs: () => [ref] } : { chunk: { ref } };
      return {
        stream: { labels: [], fingerprint },
        spans: [{ kind: "stored", ...refs } as unknown as StoredSpan],
      };
    });
    const flushed = FlushedChunks.decode(replicas.map((list) => FlushedChunks.from(list).bytes));
    const indexedKeys = new Set(printChunks(indexed));
    assert.deepEqual(
      printChunks(findUnindexed(flushed, stored)),
      [...new Set(printChunks(replicas.flat()))].filter((key) => !indexedKeys.has(key)),
    );
  }
});

test("a list that is cut short is corrupt", () => {
  assert.throws(() => FlushedChunks.decode([new Uint8Array(47), new Uint8Array(1)]), Corrupt);
});
