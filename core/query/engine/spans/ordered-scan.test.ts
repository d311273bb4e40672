/**
 * Tests how far the time-ordered scan prefetches, and that it returns lines in order without
 * duplicates.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { Span, StreamSpans } from "../../../ports/log-source.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { toBlockHandle } from "../../../storage/store/open-span.ts";
import { readOrderedLines } from "../lines/ordered-rows.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { planLogScan } from "../plan/physical.ts";
import { createBudget } from "../runtime/budget.ts";
import { blockOf } from "../scan/memory-scanner.ts";
import { SourceScanner } from "../scan/scanner.ts";
import { FETCH_BOUNDS } from "./prefetch.ts";

const CHUNKS = 100;
const CHUNK_BYTES = 1_500_000;

/**
 * Scans streams of 1.5 MB chunks, one every ten nanoseconds. For each block, returns how many
 * chunks had been fetched when it arrived. Chunks in memory are the newest, and need no fetch.
 */
async function countFetches(
  query: string,
  direction: "forward" | "backward",
  { streams = 1, chunksInMemory = 0 } = {},
) {
  let count = 0;
  const createSpan = (_: unknown, index: number): Span => {
    const minTime = BigInt(10 * index);
    const maxTime = BigInt(10 * index + 9);
    const lines = { text: new Uint8Array(0), starts: new Uint32Array(2), ends: new Uint32Array(2) };
    const open = async () => {
      if (index < CHUNKS - chunksInMemory) count++;
      return [toBlockHandle({ rows: 2, times: BigInt64Array.of(minTime, maxTime), ...lines })];
    };
    return {
      kind: "memory",
      minTime,
      maxTime,
      bytes: index < CHUNKS - chunksInMemory ? CHUNK_BYTES : 0,
      open,
    };
  };
  const streamSpans = Array.from({ length: streams }, (_, index) => ({
    stream: { labels: createLabels({ pod: `${index}` }), fingerprint: BigInt(index) },
    spans: Array.from({ length: CHUNKS }, createSpan),
  }));
  const scanner = new SourceScanner(SINGLE_TENANT, [{ streams: async () => streamSpans }]);
  const window = { from: 0n, through: BigInt(10 * CHUNKS), direction };
  const counts: number[] = [];
  const consumer = planLogScan(parseLogQuery(query));
  const context = {
    clock: new SimClock(0n),
    stats: newScanStats(),
    memory: unlimitedMemory(),
  };
  for await (const _ of scanner.scan({ ...window, matchers: [], consumer }, context))
    counts.push(count);
  return counts;
}

for (const direction of ["forward", "backward"] as const) {
  test(`an unfiltered query prefetches in proportion to what it has read, ${direction}`, async () => {
    const counts = await countFetches('{app="x"}', direction);
    assert.ok(counts[0]! <= 4, `${counts[0]} chunks for the first block`);
    // Halfway through, the scan is a full prefetch window ahead.
    assert.equal(counts[50], 50 + Math.floor(FETCH_BOUNDS.bytes / CHUNK_BYTES));
    assert.equal(counts.length, CHUNKS);
  });

  test(`all chunks that cover the start of a ${direction} scan are fetched together`, async () => {
    assert.ok((await countFetches('{app="x"}', direction, { streams: 20 }))[0]! >= 20);
  });

  test(`a filtered query prefetches a full window from the start, ${direction}`, async () => {
    // The prefetcher's initial window is 32 spans.
    assert.equal((await countFetches('{app="x"} |= "y"', direction))[0], 32);
  });
}

test("no chunk is fetched while a backward scan is still reading lines from memory", async () => {
  const counts = await countFetches('{app="x"}', "backward", { chunksInMemory: 3 });
  assert.deepEqual(counts.slice(0, 3), [0, 0, 0]);
  assert.ok(counts[3]! > 1, "the first fetch must also prefetch further chunks");
});

/**
 * Creates a span with one line at each time, in blocks of three. It claims to be 2 GiB, so that the
 * scan needs several waves (batches of spans).
 */
function createLargeSpan(name: string, times: readonly number[]): Span {
  const entries = times.map((time) => ({
    time: BigInt(time),
    line: `${name}@${time}`,
    metadata: [],
  }));
  const blocks = entries.flatMap((_, index) =>
    index % 3 ? [] : [blockOf(entries.slice(index, index + 3))],
  );
  const open = async () => blocks.map(toBlockHandle);
  return {
    kind: "memory",
    minTime: entries[0]!.time,
    maxTime: entries.at(-1)!.time,
    bytes: 1,
    lineBytes: 2 ** 31,
    open,
  };
}

const FILTERED = planLogScan(parseLogQuery('{app="x"} |= "@"'));

async function readLines(streamSpans: StreamSpans[], direction: "forward" | "backward") {
  const scanner = new SourceScanner(SINGLE_TENANT, [{ streams: async () => streamSpans }]);
  const context = {
    scanner,
    clock: new SimClock(0n),
    stats: newScanStats(),
    memory: unlimitedMemory(),
  };
  const batches = readOrderedLines({
    pipeline: new LinePipeline(FILTERED.log, context),
    request: { matchers: [], from: 0n, through: 100n, direction, consumer: FILTERED },
    limit: Infinity,
    budget: createBudget(0, unlimitedMemory()),
    context,
  });
  const lines: string[] = [];
  for await (const batch of batches) lines.push(...batch.map(({ line }) => line));
  return lines;
}

test("spans that overlap across waves give each line once, in order", async () => {
  const times = Array.from({ length: 60 }, (_, time) => time);
  for (let seed = 0; seed < 20; seed++) {
    const random = new Random(seed);
    const written = new Set<string>();
    const streamSpans = ["a", "b"].map((name, index) => ({
      stream: { labels: createLabels({ name }), fingerprint: BigInt(index) },
      spans: Array.from({ length: 12 }, () => {
        const spanTimes = times.slice(random.pick(times)).slice(0, random.int(1, 12));
        for (const time of spanTimes) written.add(`${name}@${time}`);
        return createLargeSpan(name, spanTimes);
      }),
    }));
    const direction = seed % 2 ? "forward" : "backward";
    const want = (direction === "forward" ? times : times.toReversed())
      .flatMap((time) => [`a@${time}`, `b@${time}`])
      .filter((line) => written.has(line));
    assert.deepEqual(await readLines(streamSpans, direction), want, `seed ${seed}`);
  }
});

test("equal timestamps from two tenants are ordered the same way regardless of block boundaries", async () => {
  // Both tenants have a line at time 2. The tenant `earlier` also has one at time 1, which is left
  // out of the result.
  const readTiedLines = async (earlier: string) => {
    const streamSpans = ["a", "b"].map((name) => ({
      stream: { labels: createLabels({ __tenant_id__: name }), fingerprint: 1n },
      spans: [createLargeSpan(name, name === earlier ? [1, 2] : [2])],
    }));
    return (await readLines(streamSpans, "forward")).slice(1);
  };
  assert.deepEqual(await readTiedLines("a"), await readTiedLines("b"));
});
