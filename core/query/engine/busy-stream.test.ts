/**
 * Tests queries over a stream with many lines per millisecond. The index rounds times to
 * milliseconds, so adjacent chunks appear to overlap, yet each line must count once. The last tests
 * cover how chunks (spans) are divided among worker tasks.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import { partitionSpans } from "./exchange/partition.ts";
import type { Querier } from "./querier.ts";
import { groupIntoScanRanges } from "./spans/scan-ranges.ts";

const labels = createLabels({ app: "x" });
/** Tiny chunks that are all flushed and have index segments. */
const TINY_CHUNK_LAYOUT = {
  blockSize: 100,
  targetSize: 100,
  flushedTenths: 10,
  pushesFlushedAgain: false,
  hasSegments: true,
};
const TASK_BYTES = 1000;
const COUNT_QUERY = 'sum(count_over_time({app="x"}[10s]))';

/** Generates 150 lines. `gapNs` returns the time from each line to the next. */
function generateEntries(gapNs: () => number) {
  // The lines cross a window boundary.
  let time = EPOCH + 5n * SECOND - 9_000_000n;
  return Array.from({ length: 150 }, (_, index) => {
    time += BigInt(gapNs());
    return {
      labels,
      metadata: [],
      time,
      line: `n=${index} level=${index % 3 === 0 ? "warn" : "info"}`,
    };
  });
}

async function runCount(querier: Querier) {
  const time = EPOCH + 6n * SECOND;
  const request = {
    kind: "instant",
    query: COUNT_QUERY,
    time,
    limit: 1,
    direction: "forward",
  } as const;
  const { result, stats } = await querier
    .prepare([SINGLE_TENANT], request)
    .run(new AbortController().signal);
  return { count: result.kind === "vector" && result.samples[0]?.value, ...stats.scan };
}

/** Repeats each line after its successor, like a client that retries. */
function withDuplicates<T>(all: readonly T[]): T[] {
  return all.flatMap((line, index) => [line, ...all.slice(Math.max(0, index - 1), index)]);
}

test("chunks that share a millisecond but no timestamp are counted without reading text", async () => {
  // Lines are 0.17 ms apart.
  const entries = generateEntries(() => 170_000);
  const { count, chunksRef, blocksRead } = await runCount(
    await createLayoutQuerier(entries, TINY_CHUNK_LAYOUT, TASK_BYTES),
  );
  assert.deepEqual([count, blocksRead], [150, 0]);
  assert.ok(chunksRef > 5);
});

test("the index and the text give the same line and byte counts within a millisecond", async () => {
  const queries = [
    'count_over_time({app="x"}[5s])',
    'bytes_over_time({app="x"}[5s])',
    'sum by (level) (bytes_over_time({app="x"} | logfmt [5s]))',
    'count_over_time({app="x"} |= "warn" [5s])',
  ];
  for (let seed = 1; seed <= rounds(10); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(() => random.pick([1, 1, 1, 90_000, 200_000, 1e6]));
    const reference = await createLayoutQuerier(entries, MEMORY);
    const stored = await createLayoutQuerier(
      entries,
      { ...TINY_CHUNK_LAYOUT, targetSize: 100 * seed },
      TASK_BYTES,
    );
    assert.equal((await runCount(stored)).blocksRead, 0);
    for (const query of queries)
      assert.ok(
        isSameMatrix(await runRangeQuery(stored, query), await runRangeQuery(reference, query)),
        `${seed}: ${query}`,
      );
  }
});

test("only the overlapping ends of chunks are read", async () => {
  const entries = withDuplicates(generateEntries(() => 3_000_000));
  const layout = { ...TINY_CHUNK_LAYOUT, targetSize: 375, keepsPushOrder: true };
  const { count, blocksRead, duplicates } = await runCount(
    await createLayoutQuerier(entries, layout, TASK_BYTES),
  );
  const all = await runCount(
    await createLayoutQuerier(entries, { ...layout, hasSegments: false }, TASK_BYTES),
  );
  assert.deepEqual([count, duplicates], [150, all.duplicates]);
  assert.ok(duplicates > 0 && 2 * blocksRead < all.blocksRead, `${blocksRead} blocks`);
});

test("a flushed chunk that is still in memory is read only from memory", async () => {
  const entries = generateEntries(() => 170_000);
  for (const hasSegments of [false, true]) {
    const found = await runCount(
      await createLayoutQuerier(
        entries,
        { ...TINY_CHUNK_LAYOUT, retainsFlushedChunks: true, hasSegments },
        TASK_BYTES,
      ),
    );
    assert.deepEqual([found.count, found.headLines, found.chunksDownloaded], [150, 150, 0]);
  }
});

test("each line counts once, regardless of chunk boundaries and duplicates", async () => {
  for (let seed = 1; seed <= rounds(40); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(() =>
      random.pick([0, 0, 1, 90_000, 600_000, 1e6 * (seed % 4)]),
    );
    const layout = {
      ...TINY_CHUNK_LAYOUT,
      targetSize: 400,
      flushedTenths: random.int(5, 11),
      pushesFlushedAgain: seed % 2 === 0,
      hasSegments: seed % 3 > 0,
      keepsPushOrder: true,
    };
    const reference = await createLayoutQuerier(entries, MEMORY);
    const partitioned = await createLayoutQuerier(
      seed > rounds(20) ? withDuplicates(entries) : entries,
      layout,
      random.int(1, 5000),
    );
    for (const op of ["sum_over_time", "last_over_time"]) {
      const query = `${op}({app="x"} | logfmt | unwrap n [5s])`;
      assert.ok(
        isSameMatrix(
          await runRangeQuery(partitioned, query),
          await runRangeQuery(reference, query),
        ),
        `${seed}: ${op}`,
      );
    }
  }
});

test("lines with equal timestamps keep their order when a chunk fills among them", async () => {
  for (let seed = 1; seed <= rounds(12); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(() => random.pick([0, 0, 1, 1000]));
    const layout = { ...TINY_CHUNK_LAYOUT, targetSize: 200, flushedTenths: 10 * (seed % 2) };
    const pushed = seed % 3 === 0 ? entries : withDuplicates(entries);
    const querier = await createLayoutQuerier(pushed, { ...layout, keepsPushOrder: true });
    const result = await runRangeQuery(querier, '{app="x"}');
    assert.ok(result.kind === "streams");
    assert.deepEqual(
      result.streams.flatMap(({ entries }) => entries.map(({ line }) => line)),
      entries.map(({ line }) => line),
      `seed ${seed}`,
    );
  }
});

test("groupIntoScanRanges() splits a thousand touching chunks into small contiguous ranges", () => {
  const spans = Array.from({ length: 1000 }, (_, age) => {
    const low = BigInt(10 * age);
    const high = BigInt(10 * age + 10);
    return {
      age,
      low,
      high,
      span: {
        kind: "remote" as const,
        minTime: low,
        maxTime: high,
        bytes: 100,
        open: async () => [],
      },
    };
  });
  const ranges = [...groupIntoScanRanges([{ stream: { labels, fingerprint: 1n }, spans }], 400)];
  // A range has four spans of 100 bytes, plus one that crosses over from the previous range.
  assert.ok(ranges.every((range) => range.spans.length <= 5));
  assert.ok(
    ranges.slice(1).every(({ minTime }, index) => minTime === ranges[index]!.maxTime! + 1n),
  );
});

test("partitionSpans() keeps the spans of one remote fetch together across streams", () => {
  const spans = [0n, 10n].map((low, age) => {
    return {
      age,
      low,
      high: low + 9n,
      span: {
        kind: "remote" as const,
        minTime: low,
        maxTime: low + 9n,
        bytes: 1,
        slice: age,
        open: async () => [],
      },
    };
  });
  const streams = [1n, 2n].map((fingerprint) => ({ stream: { labels, fingerprint }, spans }));
  assert.deepEqual(
    [...partitionSpans(streams, { taskBytes: 400, threadCount: 1 })]
      .flatMap(({ ranges }) => ranges)
      .map((range) => range.spans[0]!.low),
    [0n, 0n, 10n, 10n],
  );
});

test("partitionSpans() shrinks the last partitions when there are several threads", () => {
  const span = {
    kind: "remote" as const,
    minTime: 0n,
    maxTime: 9n,
    bytes: 1,
    lineBytes: 100,
    open: async () => [],
  };
  const streams = Array.from({ length: 70 }, (_, index) => ({
    stream: { labels, fingerprint: BigInt(index) },
    spans: [{ age: 0, low: 0n, high: 9n, span }],
  }));
  const sizes = (threadCount: number) => {
    return Array.from(
      partitionSpans(streams, { taskBytes: 800, threadCount }),
      ({ ranges }) => ranges.length,
    );
  };
  // A full task of 800 bytes holds 8 of the 70 spans.
  assert.deepEqual(sizes(1), [8, 8, 8, 8, 8, 8, 8, 8, 6]);
  // Tasks shrink with the remaining work, down to a quarter of the full size.
  assert.deepEqual(sizes(2), [8, 8, 7, 6, 6, 5, 4, 4, 3, 3, 2, 2, 2, 2, 2, 2, 2, 2]);
});
