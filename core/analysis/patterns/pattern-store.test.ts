/** Tests pattern counts by stream, level and time, and the limits of the store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import { SINGLE_TENANT, type Tenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { DEFAULT_PATTERNS, type PatternSettings, PatternStore } from "./pattern-store.ts";

const START_S = 1_700_000_000;
const START = BigInt(START_S) * 1_000_000_000n;

/** Builds the columnar form of a push. Each line's second is relative to START. */
function createBlock(lines: readonly (readonly [second: number, line: string])[]): Block {
  const texts = lines.map(([, line]) => utf8(line));
  const ends = new Uint32Array(texts.length);
  for (const [row, { length }] of texts.entries()) ends[row] = (ends[row - 1] ?? 0) + length;
  return {
    rows: lines.length,
    times: BigInt64Array.from(lines, ([second]) => START + BigInt(Math.round(second * 1e9))),
    text: utf8(lines.map(([, line]) => line).join("")),
    starts: ends.map((end, row) => end - texts[row]!.length),
    ends,
  };
}

/**
 * Creates a store and two helpers. `add` takes lines as [second, text]. `query` returns one row per
 * pattern: its level, its text, and a "second:count" string for each step. Seconds are relative to
 * START.
 */
function setUp(settings: Partial<PatternSettings> = {}) {
  const clock = new SimClock(START);
  const store = new PatternStore({ ...DEFAULT_PATTERNS, ...settings }, clock);
  const streams = new Map<string, StreamId>();
  return {
    store,
    clock,
    add(labels: Record<string, string>, lines: readonly (readonly [number, string])[]) {
      const key = JSON.stringify(labels);
      const stream = streams.get(key) ?? { labels: createLabels(labels), fingerprint: 1n };
      streams.set(key, stream);
      store.observe(SINGLE_TENANT, stream, createBlock(lines));
    },
    async query({
      stepSeconds = 10,
      matchers = [] as Matcher[],
      from = 0,
      to = 3600,
      tenant = SINGLE_TENANT,
    } = {}) {
      const found = await store.patterns(tenant, {
        matchers,
        startMs: (START_S + from) * 1000,
        endMs: (START_S + to) * 1000,
        stepMs: stepSeconds * 1000,
      });
      return found.map(({ pattern, level, times, counts }) => [
        level,
        pattern,
        ...times.map((time, index) => `${time / 1000 - START_S}:${counts[index]}`),
      ]);
    },
  };
}

test("lines are counted in ten-second buckets and summed for longer steps", async () => {
  const { add, query } = setUp();
  add({ a: "1" }, [
    [0, "took 1ms"],
    [9, "took 2ms"],
    [10, "took 3ms"],
    [65, "took 4ms"],
  ]);
  assert.deepEqual(await query(), [["unknown", "took <_>", "0:2", "10:1", "60:1"]]);
  // Steps are aligned to the epoch, and START is 20 seconds past a whole minute.
  assert.deepEqual(await query({ stepSeconds: 60 }), [["unknown", "took <_>", "-20:3", "40:1"]]);
  assert.deepEqual(await query({ stepSeconds: 1 }), await query({ stepSeconds: 10 }));
  assert.deepEqual(await query({ stepSeconds: 25 }), [
    ["unknown", "took <_>", "0:3", "25:0", "50:1"],
  ]);
  assert.deepEqual(await query({ from: 10, to: 59 }), [["unknown", "took <_>", "10:1"]]);
  assert.deepEqual(await query({ from: 100, to: 200 }), []);
});

test("equal patterns of several streams are merged, and the most frequent comes first", async () => {
  const { add, query } = setUp();
  add({ a: "1" }, [[0, "took 1ms"]]);
  add({ a: "2" }, [
    [0, "took 2ms"],
    [1, "done"],
  ]);
  assert.deepEqual(await query(), [
    ["unknown", "took <_>", "0:2"],
    ["unknown", "done", "0:1"],
  ]);
  assert.deepEqual(await query({ matchers: [{ name: "a", op: "=", value: "1" }] }), [
    ["unknown", "took <_>", "0:1"],
  ]);
  assert.deepEqual(await query({ matchers: [{ name: "a", op: "=", value: "3" }] }), []);
  assert.deepEqual(await query({ tenant: "other" as Tenant }), []);
});

test("patterns are split by level, taken from metadata, then the line, then the stream", async () => {
  const { add, query, store } = setUp();
  add({ a: "1" }, [
    [0, "level=info took=1"],
    [0, "level=error took=2"],
    [0, "ERROR: took 5"],
    [0, "plain"],
  ]);
  add({ level: "Warning" }, [[0, "plain"]]);
  // "other" is not a known level. Line c has no metadata.
  const metadata = {
    // The name is listed twice, as happens when the client also sent it.
    symbols: ["detected_level", "fatal", "other", "detected_level"],
    // Line a has the first pair, and line b the second.
    pairStarts: Uint32Array.of(0, 1, 2, 2),
    // Indexes into `symbols`: detected_level=fatal and detected_level=other.
    pairs: Uint32Array.of(3, 1, 0, 2),
  };
  const block = createBlock([
    [0, "info a"],
    [0, "info b"],
    [0, "info c"],
  ]);
  const stream = { labels: createLabels({ b: "1" }), fingerprint: 2n };
  store.observe(SINGLE_TENANT, stream, { ...block, metadata });
  assert.deepEqual((await query()).sort(), [
    ["error", "ERROR: took <_>", "0:1"],
    ["error", "level=error took=<_>", "0:1"],
    ["fatal", "info a", "0:1"],
    ["info", "info c", "0:1"],
    ["info", "level=info took=<_>", "0:1"],
    ["unknown", "info b", "0:1"],
    ["unknown", "plain", "0:1"],
    ["warn", "plain", "0:1"],
  ]);
});

test("empty or long lines are not counted", async () => {
  const { add, query } = setUp({ maxLineBytes: 10 });
  add({ a: "1" }, [
    [0, "one"],
    [0, "three"],
    [0, ""],
    [0, "x".repeat(11)],
  ]);
  assert.deepEqual((await query()).map(([, pattern]) => pattern).sort(), ["one", "three"]);
});

test("out-of-order lines are counted unless they are older than the retention", async () => {
  const { add, query } = setUp({ retainMs: 100_000 });
  add({ a: "1" }, [[200, "x"]]);
  add({ a: "1" }, [
    [150, "x"],
    [110, "x"],
    [100, "x"],
    [300, "x"],
    [211, "x"],
    [290, "x"],
  ]);
  // The line at 300 moved the window of ten buckets to 210–300, which dropped the earlier counts.
  assert.deepEqual(await query(), [["unknown", "x", "210:1", "290:1", "300:1"]]);
});

test("old patterns expire", async () => {
  const { add, query, clock, store } = setUp({ retainMs: 60_000 });
  add({ a: "1" }, [[0, "old"]]);
  assert.equal((await query()).length, 1);
  await clock.advance(120_000);
  add({ a: "2" }, [[120, "new"]]);
  assert.deepEqual(await query(), [["unknown", "new", "120:1"]]);
  const before = store.bytes;
  await clock.advance(600_000);
  // This line has the same size as the expired one, so memory must not grow.
  add({ a: "3" }, [[720, "neu"]]);
  assert.ok(store.bytes <= before, `${store.bytes} ${before}`);
});

test("a stream over its cluster limit keeps the most recent patterns", async () => {
  const { add, query } = setUp({ maxClusters: 10 });
  const word = (n: number) => String.fromCharCode(97 + (n % 26), 97 + Math.floor(n / 26));
  // Each line has its own first word and time bucket, and the brackets vary its shape.
  for (let index = 0; index < 200; index++) {
    add({ a: "1" }, [[index * 10, `${word(index)}(${"[".repeat(index % 7)}x`]]);
  }
  const found = await query();
  assert.ok(found.length <= 10 && found.length >= 5, String(found.length));
  assert.ok(found.some(([, pattern]) => pattern!.startsWith(word(199))));
});

test("memory stays bounded for any input", async () => {
  const maxBytes = 1 << 20;
  const { add, store, query } = setUp({ maxBytes, maxClusters: 1000 });
  let peakBytes = 0;
  for (let index = 0; index < 300; index++) {
    // The parentheses give each row its own shape, and so its own cluster. Digits are replaced so
    // that they do not become wildcards.
    const lines = Array.from({ length: 40 }, (_, row): [number, string] => [
      index,
      `${"(".repeat(row)}w${index.toString(36)} ${"z".repeat(row * 10)}`.replace(/\d/g, "q"),
    ]);
    add({ s: String(index) }, lines);
    peakBytes = Math.max(peakBytes, store.bytes);
  }
  // One push may exceed the limit before eviction runs.
  assert.ok(peakBytes < 2 * maxBytes, String(peakBytes));
  assert.ok(store.bytes <= maxBytes);
  assert.ok((await query()).length > 0);
});
