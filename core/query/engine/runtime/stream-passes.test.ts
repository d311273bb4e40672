/** Compares queries that read their streams in passes with those that read them all at once. */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { Random } from "../../../lib/bytes/random.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { resetStreamNumbers } from "../../../lib/labels/stream-numbers.ts";
import { filterPass } from "../../../lib/labels/stream-pass.ts";
import { configureFastPaths, takeFastPathUses } from "../../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NS_PER_SECOND } from "../../../model/time.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { QueryRequest } from "../../../ports/query-service.ts";
import { TestIngesters } from "../../../server/grpc/testing/ingesters.ts";
import { settle } from "../../../sim/clock.ts";
import { DeferredStream } from "../../remote/stream-cache.ts";
import { Querier } from "../querier.ts";
import { toPushedStream } from "../scan/memory-scanner.ts";
import { QueryMemory } from "./query-memory.ts";
import { ListPermits } from "./stream-passes.ts";

const NOW = 1_700_000_000_000_000_000n;
const START = NOW - 60n * NS_PER_SECOND;
const { signal } = new AbortController();

afterEach(() => configureFastPaths(""));

/** Timestamps are whole seconds, so that many streams tie at a query's limit. */
async function setUp({ streams, queryBytes }: { streams: number; queryBytes: number }) {
  // The process-wide table would still hold the parsed labels of an earlier test's streams.
  resetStreamNumbers();
  const ingesters = new TestIngesters(3, { now: NOW });
  const { clock, limits, source } = ingesters;
  Object.assign(limits, { maxGlobalStreamsPerUser: 0 });
  const random = new Random(streams);
  const pushed = Array.from({ length: streams }, (_, pod) => {
    const file = `/var/log/pods/${"x".repeat(300)}/${pod}.log`;
    const labels = createLabels({ app: "x", file, tier: `${pod % 3}` });
    const entries = [10, 30, 50].map((second) => ({
      time: START + BigInt(second + random.int(0, 5)) * NS_PER_SECOND,
      line: `ms=${random.int(0, 1e9)} user=u${random.int(0, 7)}`,
      metadata: [],
    }));
    return toPushedStream(labels, entries);
  });
  for (const { ingester } of ingesters.members)
    for (let first = 0; first < streams; first += 500)
      await ingester.push(SINGLE_TENANT, pushed.slice(first, first + 500));
  const budget = new MemoryBudget(queryBytes);
  const memory = new QueryMemory({
    pool: budget.holder("queries"),
    process: { limit: Infinity, used: () => 0, collect() {} },
    clock,
    meter: NOOP_METER,
    waitMs: 1000,
  });
  const deps = { clock, limits: { forTenant: () => limits }, memory };
  const querier = new Querier({ ...deps, sources: [source] });
  const run = async (query: string, options = {}) => {
    const range = { start: START, end: NOW, stepMs: 20_000, interval: 0n };
    const request = {
      kind: "range",
      query,
      ...range,
      limit: 25,
      direction: "backward",
      ...options,
    };
    return (await querier.prepare([SINGLE_TENANT], request as QueryRequest).run(signal)).result;
  };
  /** Returns the digests of four minutes, of which the last has the lines. */
  const digest = async () => {
    const step = NOW - START;
    const windows = { first: NOW - 4n * step, step, length: step, count: 4 };
    const matchers = [{ name: "app", op: "=", value: "x" } as const];
    const request = { matchers, start: windows.first, end: NOW - 1n, windows };
    return (await querier.indexStats([SINGLE_TENANT], request, signal)).digests!;
  };
  return { run, digest, budget, source };
}

test("passes give the results of a single scan, also where lines tie at the limit", async () => {
  const { run, budget } = await setUp({ streams: 90, queryBytes: 64 << 20 });
  for (const query of [
    '{app="x"}',
    '{app="x"} |= "u3"',
    '{app="x"} | logfmt | sort by ms | first 5',
    'sum by (tier) (count_over_time({app="x"} [20s]))',
    'quantile_over_time(0.5, {app="x"} | logfmt | unwrap ms [20s]) by (user)',
    'count(bytes_over_time({app="x"} [20s]))',
  ]) {
    for (const direction of ["backward", "forward"]) {
      configureFastPaths("streamPasses=off");
      const expected = await run(query, { direction });
      configureFastPaths("streamPasses.memoryFraction=0,streamPasses.minStreams=20");
      takeFastPathUses();
      assert.deepEqual(await run(query, { direction }), expected, `${direction} ${query}`);
      assert.ok(takeFastPathUses().streamPasses! > 0, query);
    }
  }
  assert.deepEqual(budget.heldByTasks(), {});
});

test("a query succeeds although the list of its streams does not fit into memory", async () => {
  const { run } = await setUp({ streams: 2500, queryBytes: 4 << 20 });
  const query = 'sum(count_over_time({app="x"} [60s]))';
  const wholeRange = { start: NOW };
  configureFastPaths("unlistedStreams=off,streamPasses=off");
  await assert.rejects(run(query, wholeRange), /holds too much in memory/);
  for (const paths of [
    "unlistedStreams=off,streamPasses.minStreams=1",
    "streamPasses.minStreams=1",
    "streamPasses=off",
  ]) {
    configureFastPaths(paths);
    const result = await run(query, wholeRange);
    assert.deepEqual(result.kind === "matrix" && [...result.series[0]!.values], [7500], paths);
  }
});

test("inputs are digested in passes, of which only the first lists the unflushed chunks", async (t) => {
  const { digest, budget, source } = await setUp({ streams: 2500, queryBytes: 4 << 20 });
  configureFastPaths("streamPasses=off");
  await assert.rejects(digest(), /holds too much in memory/);
  configureFastPaths("streamPasses.minStreams=1");
  const { mock } = t.mock.method(source, "streams");
  assert.deepEqual((await digest()).map(Boolean), [true, true, true, false]);
  const passes = mock.calls.map((call) => call.arguments[0]).filter(({ pass }) => pass!.count > 1);
  assert.ok(passes.length > 2);
  assert.deepEqual(
    passes.map(({ through }) => through),
    passes.map((_, index) => (index === 0 ? NOW : START)),
  );
  assert.deepEqual(budget.heldByTasks(), {});
});

test("a stream is in one pass, whether or not its source has mapped its fingerprint", () => {
  for (let pod = 0; pod < 50; pod++) {
    const labels = createLabels({ pod: `${pod}` });
    const copies = [fingerprint(labels), 1n, 2n].map((value) => ({ labels, fingerprint: value }));
    const sizes = [0, 1, 2].map(
      (index) => filterPass(copies, { index, count: 3, maxStreams: 0 }, (stream) => stream).length,
    );
    assert.deepEqual(sizes.sort(), [0, 0, 3]);
  }
});

test("concurrent queries over many streams take turns, and none runs out of memory", async () => {
  const { run, budget, source } = await setUp({ streams: 600, queryBytes: 8 << 20 });
  configureFastPaths("streamPasses.minStreams=1");
  const failures = new Set<string>();
  const streams = source.streams.bind(source);
  source.streams = (...args) =>
    streams(...args).catch((error) => {
      failures.add(error.name);
      throw error;
    });
  const query = 'sum(count_over_time({app="x"} [60s]))';
  const results = await Promise.all(Array.from({ length: 12 }, () => run(query, { start: NOW })));
  for (const result of results)
    assert.deepEqual(result.kind === "matrix" && [...result.series[0]!.values], [1800]);
  assert.deepEqual([...failures], ["TooManyStreams"]);
  assert.deepEqual(budget.heldByTasks(), {});
});

test("a repeated query starts with its earlier passes, and another range does not", async (t) => {
  const { run, source } = await setUp({ streams: 90, queryBytes: 64 << 20 });
  configureFastPaths(
    "streamPasses.memoryFraction=0,streamPasses.minStreams=20,unlistedStreams=off",
  );
  const { mock } = t.mock.method(source, "streams");
  const listPasses = async (query: string, options = {}) => {
    // After `resetCalls`, Deno 2.9 records no further calls.
    const before = mock.callCount();
    const result = await run(query, options);
    return { result, passes: mock.calls.slice(before).map((call) => call.arguments[0].pass!) };
  };
  for (const query of ['sum(count_over_time({app="x"} [20s]))', '{app="x"} |= "u3"']) {
    const first = await listPasses(query);
    const second = await listPasses(query);
    assert.ok(first.passes[0]!.isTentative);
    assert.ok(second.passes.length > 1 && second.passes.every(({ count }) => count > 1));
    assert.equal(
      Math.round(1000 * second.passes.reduce((sum, { count }) => sum + 1 / count, 0)),
      1000,
    );
    assert.deepEqual(second.result, first.result);
    const longer = { start: START - 10n * (NOW - START) };
    assert.ok((await listPasses(query, longer)).passes[0]!.isTentative);
  }
});

test("streams that have no lines in the range cause no passes", async () => {
  const { run } = await setUp({ streams: 600, queryBytes: 64 << 20 });
  configureFastPaths("streamPasses.memoryFraction=0,streamPasses.minStreams=20");
  const earlier = { start: START - 10n * (NOW - START), end: START - 9n * (NOW - START) };
  takeFastPathUses();
  for (const query of ['sum(count_over_time({app="x"} [20s]))', '{app="x"}'])
    await run(query, earlier);
  const { streamPasses, snapshots } = takeFastPathUses();
  assert.deepEqual({ streamPasses, snapshots }, { streamPasses: undefined, snapshots: 2 });
});

test("a scan that is cancelled while it waits returns the permits that it has", async () => {
  const permits = new ListPermits();
  const release = await permits.acquire(12, signal);
  const waiting = new AbortController();
  const cancelled = permits.acquire(8, waiting.signal);
  await settle();
  waiting.abort(new Error("cancelled"));
  await assert.rejects(cancelled, /cancelled/);
  release();
  assert.equal(typeof (await permits.acquire(16, signal)), "function");
});

test("the querier reads no labels of the streams that the ingesters aggregate", async () => {
  const { run, source } = await setUp({ streams: 90, queryBytes: 64 << 20 });
  configureFastPaths("streamPasses.minStreams=20");
  let reads = 0;
  const streams = source.streams.bind(source);
  source.streams = async (...args) => {
    const found = await streams(...args);
    for (const { stream } of found) {
      assert.ok(stream instanceof DeferredStream, "the labels are not deferred");
      const get = () => ++reads && Reflect.get(DeferredStream.prototype, "labels", stream);
      Object.defineProperty(stream, "labels", { get });
    }
    return found;
  };
  const result = await run('sum by (tier) (count_over_time({app="x"} [60s]))', { start: NOW });
  assert.equal(result.kind === "matrix" && result.series.length, 3);
  assert.equal(reads, 0);
});
