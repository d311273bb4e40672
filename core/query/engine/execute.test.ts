/**
 * Tests query execution on random lines: independence from block size, direction and limits, then
 * memory bounds, early termination and cancellation.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { compareBigInts } from "../../model/bigints.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { LimitExceeded } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import type { QueryResult } from "../../model/result.ts";
import { newScanStats, type ScanStats } from "../../model/stats.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { QueryParams } from "./plan/params.ts";
import { MemoryScanner, type TestEntry } from "./scan/memory-scanner.ts";
import { createStoppedClock, evaluate } from "./testing/evaluate.ts";
import { isClose } from "./testing/float-equality.ts";

const SEED = 3076;
const START_TIME = 1_700_002_800n * NS_PER_SECOND;
const CLOCK = createStoppedClock(START_TIME);

const PARAMS: QueryParams = {
  start: START_TIME,
  end: START_TIME + 100n * NS_PER_SECOND,
  step: 10n * NS_PER_SECOND,
  interval: 0n,
  limit: 1000,
  direction: "forward",
  instant: false,
  limits: DEFAULT_LIMITS,
};

interface Options {
  readonly params?: Partial<QueryParams>;
  readonly limits?: Partial<Limits>;
  readonly stats?: ScanStats;
  readonly clock?: Clock;
  readonly signal?: AbortSignal;
}

function runQuery(
  query: string,
  scanner: MemoryScanner,
  options: Options = {},
): Promise<QueryResult> {
  const params = {
    ...PARAMS,
    ...options.params,
    limits: { ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0, ...options.limits },
  };
  return evaluate(parseQuery(query), params, {
    scanner,
    clock: options.clock ?? CLOCK,
    memory: unlimitedMemory(),
    stats: options.stats ?? newScanStats(),
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
}

const entries: fc.Arbitrary<TestEntry[]> = fc
  .array(
    fc.record({
      stream: fc.constantFrom("a", "b", "c"),
      seconds: fc.integer({ min: -30, max: 120 }),
      value: fc.integer({ min: -9, max: 99 }),
      level: fc.constantFrom("info", "warn", "error"),
    }),
    { maxLength: 80 },
  )
  .map((rows) =>
    rows.map(({ stream, seconds, value, level }, index) => ({
      labels: createLabels({ app: "x", stream }),
      time: START_TIME + BigInt(seconds) * NS_PER_SECOND,
      line: `n=${index} v=${value} level=${level}`,
      metadata: index % 3 === 0 ? createLabels({ trace: `t${index % 2}` }) : [],
    })),
  );

/** Flattens a result into its lines, in order. */
function flattenLines(result: QueryResult): string[] {
  assert.equal(result.kind, "streams");
  return result.streams
    .flatMap(({ entries }) => entries)
    .map(({ time, line }) => `${time} ${line}`);
}

test("a log query equals filtering, sorting and truncating the entries", () =>
  fc.assert(
    fc.property(
      entries,
      fc.integer({ min: 1, max: 30 }),
      fc.constantFrom("forward", "backward"),
      fc.integer({ min: 1, max: 12 }),
      async (input, limit, direction, blockRows) => {
        const sign = direction === "forward" ? 1 : -1;
        const expected = input
          .filter(({ time }) => time >= PARAMS.start && time < PARAMS.end)
          .filter(({ line }) => !line.includes("level=info"))
          .map((entry) => ({ entry, index: input.indexOf(entry) }))
          .sort((a, b) => {
            if (a.entry.time !== b.entry.time) return a.entry.time < b.entry.time ? -sign : sign;
            const byStream = compareBigInts(
              fingerprint(a.entry.labels),
              fingerprint(b.entry.labels),
            );
            return byStream || (a.index - b.index) * sign;
          })
          .slice(0, limit)
          .map(({ entry: { time, line } }) => `${time} ${line}`);
        const got = await runQuery(
          '{app="x"} != "info" | keep app',
          new MemoryScanner(input, { blockRows }),
          {
            params: { limit, direction },
          },
        );
        assert.deepEqual(flattenLines(got), expected);
        // `keep app` merges all lines into one stream, so their order above is the query's order.
        assert.ok(got.kind === "streams" && got.streams.length <= 1);
      },
    ),
    { seed: SEED, numRuns: 200 },
  ));

test("without ties, a backward query is the reverse of the forward one", () =>
  fc.assert(
    fc.property(entries, fc.integer({ min: 1, max: 9 }), async (input, blockRows) => {
      // Keep one entry per timestamp, so that there are no ties.
      const times = new Set<bigint>();
      const unique = input.filter(({ time }) => !times.has(time) && times.add(time) !== undefined);
      const scanner = new MemoryScanner(unique, { blockRows });
      const query = '{app="x"} | logfmt | v > 10 | keep app';
      const forward = await runQuery(query, scanner);
      const backward = await runQuery(query, scanner, { params: { direction: "backward" } });
      assert.deepEqual(flattenLines(backward), flattenLines(forward).toReversed());
    }),
    { seed: SEED, numRuns: 100 },
  ));

const METRIC_QUERIES = [
  'count_over_time({app="x"}[25s])',
  'sum by (level) (rate({app="x"} | logfmt [10s]))',
  'sum(bytes_over_time({app="x"} |= "warn" [30s]))',
  'avg_over_time({app="x"} | logfmt | unwrap v [20s]) by (stream)',
  'quantile_over_time(0.7, {app="x"} | logfmt | unwrap v [20s]) by (level)',
  'first_over_time({app="x"} | logfmt | unwrap v [20s]) by (app)',
  'last_over_time({app="x"} | logfmt | unwrap v [20s]) by (app)',
  'rate_counter({app="x"} | logfmt | unwrap v [30s])',
  'stddev_over_time({app="x"} | logfmt | unwrap v [30s] offset 5s) by (trace)',
  'topk(1, sum by (level) (count_over_time({app="x"} | logfmt [20s])))',
  'sum by (level) (count_over_time({app="x"} | logfmt [20s])) / ignoring(level) group_left sum(count_over_time({app="x"}[20s]))',
  'count_over_time({app="x"}[20s]) > 2 or count_over_time({app="x"} | logfmt | keep app [20s])',
  'absent_over_time({app="x", stream="b"}[10s])',
];

test("block boundaries do not affect a metric result", () =>
  fc.assert(
    fc.property(
      entries,
      fc.constantFrom(...METRIC_QUERIES),
      fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 1, maxLength: 5 }),
      async (input, query, sizes) => {
        let blockIndex = 0;
        const smallBlocks = new MemoryScanner(input, {
          blockRows: () => sizes[blockIndex++ % sizes.length]!,
        });
        assertClose(
          await runQuery(query, smallBlocks),
          await runQuery(query, new MemoryScanner(input, { blockRows: 1000 })),
          query,
        );
      },
    ),
    { seed: SEED, numRuns: 300 },
  ));

test("each step of a range query is the instant query at its time", () =>
  fc.assert(
    fc.property(entries, fc.constantFrom(...METRIC_QUERIES), async (input, query) => {
      const scanner = new MemoryScanner(input, { blockRows: 6 });
      const matrix = await runQuery(query, scanner);
      assert.equal(matrix.kind, "matrix");
      for (let time = PARAMS.start; time <= PARAMS.end; time += PARAMS.step) {
        const vector = await runQuery(query, scanner, {
          params: { start: time, end: time, instant: true },
        });
        assert.equal(vector.kind, "vector");
        const timeMs = Number(time / 1_000_000n);
        const column: { key: string; value: number }[] = matrix.series.flatMap(
          ({ labels, times, values }) => {
            const index = times.indexOf(timeMs);
            return index < 0 ? [] : [{ key: printLabels(labels), value: values[index]! }];
          },
        );
        const want = new Map(
          vector.samples.map(({ labels, value }) => [printLabels(labels), value]),
        );
        assert.equal(column.length, want.size, query);
        for (const { key, value } of column) assert.ok(isClose(value, want.get(key)), query);
      }
    }),
    { seed: SEED, numRuns: 60 },
  ));

function assertClose(got: QueryResult, want: QueryResult, query: string): void {
  assert.ok(got.kind === "matrix" && want.kind === "matrix");
  const shape = ({ labels, times }: { labels: unknown; times: unknown }) => ({ labels, times });
  assert.deepEqual(got.series.map(shape), want.series.map(shape), query);
  got.series.forEach(({ values }, series) => {
    values.forEach((value, index) => {
      assert.ok(isClose(value, want.series[series]!.values[index]), query);
    });
  });
}

/** Generates entries 10 ms apart, starting at `START_TIME`. */
function generateEntries(
  count: number,
  getLabels: (index: number) => Record<string, string>,
): TestEntry[] {
  return Array.from({ length: count }, (_, index) => ({
    labels: createLabels({ app: "x", ...getLabels(index) }),
    time: START_TIME + BigInt(index) * 10_000_000n,
    line: `v=${index} text`,
    metadata: [],
  }));
}

test("a log query stops reading once it reaches its limit", async () => {
  const scanner = new MemoryScanner(
    generateEntries(1000, () => ({})),
    { blockRows: 10 },
  );
  const stats = newScanStats();
  await runQuery('{app="x"}', scanner, { params: { limit: 15 }, stats });
  // The 15 lines are in two blocks of 10 rows. One extra block is allowed.
  assert.ok(scanner.blocksRead <= 3, `${scanner.blocksRead} blocks`);
  assert.ok(stats.postFilterLines <= 30, `${stats.postFilterLines} lines`);
});

test("`last` reads from the end and stops, whatever the direction", async () => {
  const query = { kind: "log", matchers: [{ name: "app", op: "=", value: "x" }] } as const;
  const scanner = new MemoryScanner(
    generateEntries(1000, () => ({})),
    { blockRows: 10 },
  );
  const result = await evaluate({ ...query, stages: [{ kind: "last", count: 2 }] }, PARAMS, {
    scanner,
    clock: CLOCK,
    stats: newScanStats(),
    memory: unlimitedMemory(),
  });
  assert.deepEqual(
    flattenLines(result).map((line) => line.split(" ")[1]),
    ["v=998", "v=999"],
  );
  assert.ok(scanner.blocksRead <= 2, `${scanner.blocksRead} blocks`);
});

test("a result with too many series is rejected with Loki's error", async () => {
  const scanner = new MemoryScanner(generateEntries(30, (index) => ({ id: `${index}` })));
  const limits = { maxQuerySeries: 10 };
  const message =
    "maximum of series (10) reached for a single query; see limits_config.max_query_series";
  const query = 'count_over_time({app="x"}[1m])';
  await assert.rejects(runQuery(query, scanner, { limits }), {
    message,
    limit: "max_query_series",
  });
  const time = PARAMS.start + PARAMS.step;
  const params = { start: time, end: time, instant: true };
  await assert.rejects(runQuery(query, scanner, { limits, params }), { message, status: 400 });
  // Neither a sum to one series nor a result exactly at the limit is rejected.
  await runQuery(`sum(${query})`, scanner, { limits });
  await runQuery(query, scanner, { limits: { maxQuerySeries: 30 } });
});

test("the series limit stops the scan early when every series reaches the result", async () => {
  const entries = generateEntries(1000, () => ({}));
  const limits = { maxQuerySeries: 10 };
  const counts = 'count_over_time({app="x"} | logfmt [1m])';
  for (const query of [counts, `sum by (v) (${counts})`, `max by (v, app) (${counts})`]) {
    const scanner = new MemoryScanner(entries, { blockRows: 10 });
    await assert.rejects(runQuery(query, scanner, { limits }), { limit: "max_query_series" });
    assert.ok(scanner.blocksRead <= 2, `${query}: ${scanner.blocksRead} blocks`);
  }
  // The remaining queries have 1000 intermediate series but few or none in the result, so they must
  // succeed.
  const fewSeriesQueries = [
    `max by (app) (${counts})`,
    `max without (v) (${counts})`,
    `${counts} > 1`,
  ];
  for (const query of [
    ...fewSeriesQueries,
    `topk by (v) (1, ${counts}) > 1`,
    `count(sum by (v) (${counts}))`,
  ])
    await runQuery(query, new MemoryScanner(entries), { limits });
});

test("the memory limit error states the requested and the allowed bytes", async () => {
  const scanner = new MemoryScanner(generateEntries(5000, () => ({})));
  const limits = { maxQueryMemoryBytes: 30_000 };
  const assertTooLarge = (query: string) =>
    assert.rejects(runQuery(query, scanner, { limits, params: { limit: 5000 } }), (error) => {
      assert.ok(error instanceof LimitExceeded);
      assert.equal(error.limit, "max_query_memory_bytes");
      assert.match(error.message, /\d+ bytes wanted, max_query_memory_bytes allows 30000/);
      return true;
    });
  await assertTooLarge('{app="x"}');
  await assertTooLarge('quantile_over_time(0.5, {app="x"} | logfmt | unwrap v [1m])');
  await assertTooLarge('count(count_over_time({app="x"} | logfmt [1m]))');
  await runQuery('sum(count_over_time({app="x"}[1m]))', scanner, { limits });
});

test("an aborted query rejects with the reason at the next block", async () => {
  const scanner = new MemoryScanner(
    generateEntries(1000, () => ({})),
    { blockRows: 10 },
  );
  const controller = new AbortController();
  const reason = new Error("gone");
  const stats = newScanStats();
  // The clock jumps after the third block, which ends the query's time slice.
  const clock = { ...CLOCK, ticksMs: () => (scanner.blocksRead >= 3 ? 1000 : 0) };
  // The query sleeps to yield, and this test aborts it at that point.
  const sleep = async () => controller.abort(reason);
  const run = runQuery('count_over_time({app="x"}[1m])', scanner, {
    clock: { ...clock, sleep },
    signal: controller.signal,
    stats,
  });
  await assert.rejects(run, (error) => error === reason);
  assert.equal(scanner.blocksRead, 3);
});

test("`now` in a template reads the injected clock", async () => {
  const scanner = new MemoryScanner(generateEntries(1, () => ({})));
  const clock = { ...CLOCK, now: () => 1_234_567_890_123_456_789n };
  const format = "`{{ unixEpochNanos now }}`";
  const got = await runQuery(`{app="x"} | line_format ${format}`, scanner, { clock });
  assert.match(flattenLines(got)[0]!, / 1234567890123456789$/);
  const counted = `count_over_time({app="x"} | label_format t=${format} [1m])`;
  const series = await runQuery(counted, scanner, { clock });
  assert.equal(series.kind, "matrix");
  const [labels] = series.series.map((counts) => printLabels(counts.labels));
  assert.match(labels!, /t="1234567890123456789"/);
});

test("postFilterLines counts the lines that pass the pipeline", async () => {
  const scanner = new MemoryScanner(generateEntries(100, () => ({})));
  const stats = newScanStats();
  await runQuery('sum(count_over_time({app="x"} |= "v=9" [10s]))', scanner, { stats });
  // The matches are `v=9` and `v=90` to `v=99`.
  assert.equal(stats.postFilterLines, 11);
});

test("label filters narrow the streams selected from the index", async () => {
  const scanner = new MemoryScanner(generateEntries(100, (index) => ({ pod: `p${index % 10}` })));
  const stats = newScanStats();
  const got = await runQuery('{app="x"} | pod="p3" | drop pod', scanner, { stats });
  assert.equal(flattenLines(got).length, 10);
  assert.equal(scanner.blocksRead, 1);
});
