/** Compares queries over unlisted streams with those over a single complete copy of the lines. */
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { Unavailable } from "../../model/errors.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import {
  createReplicaCluster,
  type Replica,
  type ReplicaOptions,
  randomReplicas,
} from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  createQueryMemory,
  EPOCH,
  indexRecentLines,
  isSameMatrix,
  MEMORY,
  push,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { DeleteFilter } from "../../storage/deletes/filter.ts";
import { hideDeletedLines } from "../../storage/deletes/filtered-source.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { Querier } from "../engine/querier.ts";
import type { TestEntry } from "../engine/scan/memory-scanner.ts";
import { createClusterSource } from "./cluster-source.ts";

const COUNT = 'sum(count_over_time({app="x"}[5s]))';
const METRIC_QUERIES = [
  COUNT,
  'sum by (pod) (bytes_over_time({app="x"} |= "error" [7s]))',
  'quantile_over_time(0.9, {app="x"} | logfmt | unwrap n [9s] offset 1s) by (level)',
  'last_over_time({app="x"} | logfmt | unwrap n [20s]) by (pod)',
];
const LOG_QUERIES = ['{app="x"}', '{app="x"} |= "error"', '{app="x"} | logfmt | n > 300'];
const UNLISTED = "unlistedStreams.minStreams=1";

afterEach(() => configureFastPaths(""));

/** About a minute of lines with distinct timestamps, many of them in one millisecond. */
function generateEntries(random: Random, streams: number, count = 600): TestEntry[] {
  let time = EPOCH;
  return Array.from({ length: count }, (_, index) => {
    time += BigInt(random.pick([1, 400_000, Math.floor((random.int(1, 300) * 1e9) / count)]));
    const labels = createLabels({
      app: "x",
      pod: `${random.int(0, streams)}`,
      file: "f".repeat(200),
    });
    const line = `n=${index} level=${random.pick(["info", "warn", "error"])}`;
    return { labels, time, line, metadata: [] };
  });
}

async function setUp(replicas: readonly Replica[], options: ReplicaOptions = {}) {
  const { ingesters, bucket } = await createReplicaCluster(replicas, options);
  const { clock } = ingesters;
  const limits = { ...ingesters.limits, splitQueriesByIntervalMs: 0 };
  const store = { buckets: new Buckets([bucket]), index: bucket.source, clock };
  const source = createClusterSource(ingesters.source, store);
  const memory = createQueryMemory(new MemoryBudget(256 << 20), clock);
  const createQuerier = (wrapped: LogSource = source) =>
    new Querier({ sources: [wrapped], limits: { forTenant: () => limits }, clock, memory });
  const members = ingesters.members.map(({ ingester }) => ingester);
  const pushToAll = async (entries: readonly TestEntry[]) => {
    for (const ingester of members) await push(ingester, entries, { keepsPushOrder: true });
  };
  const index = async () => {
    for (const ingester of members) await indexRecentLines(ingester);
  };
  return { ingesters, members, bucket, source, createQuerier, pushToAll, index };
}

const toEqualReplicas = (entries: readonly TestEntry[], flushes: number[] = []) =>
  [0, 1, 2].map(() => ({ entries, flushes }));

test("results are exact with missing, repeated, late and flushed lines, also in passes", async () => {
  takeFastPathUses();
  for (let seed = 1; seed <= rounds(12); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(random, 60);
    const flushedRows = random.int(1, entries.length);
    // Some lines are both stored and in memory.
    const repeated = entries.toSpliced(flushedRows, 0, ...entries.slice(0, flushedRows).slice(-20));
    const replicas =
      seed % 2 === 0 ? randomReplicas(entries, random) : toEqualReplicas(repeated, [flushedRows]);
    const { ingesters, createQuerier } = await setUp(replicas, {
      sliceBytes: random.pick([8000, 1 << 20]),
      settings: { indexVisibilityDelayMs: random.pick([0, 0, 1e5]) },
    });
    const passes = `streamPasses.memoryFraction=0,streamPasses.minStreams=${random.pick([4, 30, 100])}`;
    const querier = createQuerier();
    const reference = await createLayoutQuerier(entries, MEMORY);
    for (const query of [...METRIC_QUERIES, ...LOG_QUERIES]) {
      ingesters.links.clear();
      // There is no ingester-3, so half of the queries run without an outage.
      ingesters.links.set(`ingester-${random.int(0, 6)}`, "refused");
      const start = EPOCH + BigInt(random.pick([0, 9e9, random.int(0, 2e9)]));
      const request = {
        start,
        end: start + BigInt(random.int(5, 61)) * SECOND,
        limit: random.pick([1, 10, 100, 1000]),
        direction: random.pick(["forward", "backward"] as const),
      };
      configureFastPaths("");
      const expected = await runRangeQuery(reference, query, request);
      configureFastPaths(`unlistedStreams.minStreams=1,${passes}`);
      const actual = await runRangeQuery(querier, query, request);
      if (expected.kind === "matrix")
        assert.ok(isSameMatrix(actual, expected), `${seed}: ${query}`);
      else assert.deepEqual(actual, expected, `${seed}: ${query}`);
      await ingesters.clock.advance(600);
    }
  }
  const { unlistedStreams = 0, streamPasses = 0 } = takeFastPathUses();
  assert.ok(unlistedStreams > 20 && streamPasses > 20, `${unlistedStreams}, ${streamPasses}`);
});

test("results are exact if some lines are indexed, and newer and late ones are not", async () => {
  takeFastPathUses();
  for (let seed = 1; seed <= rounds(8); seed++) {
    const random = new Random(seed);
    const entries = generateEntries(random, 60);
    const indexed = [...entries];
    const newest = indexed.splice(random.int(200, entries.length));
    const late = indexed.splice(random.int(0, indexed.length), random.pick([0, 20]));
    const replicas =
      seed % 3 === 0
        ? randomReplicas(indexed, random)
        : toEqualReplicas(indexed, seed % 3 === 1 ? [] : [random.int(1, indexed.length)]);
    const { ingesters, createQuerier, pushToAll, index } = await setUp(replicas, {
      sliceBytes: 1 << 20,
    });
    await index();
    await pushToAll([...late, ...newest]);
    const querier = createQuerier();
    const reference = await createLayoutQuerier(entries, MEMORY);
    for (const query of [...METRIC_QUERIES, ...LOG_QUERIES]) {
      const start = EPOCH + BigInt(random.pick([0, 9e9, random.int(0, 2e9)]));
      const request = {
        start,
        end: start + BigInt(random.int(5, 61)) * SECOND,
        limit: random.pick([1, 10, 100, 1000]),
        direction: random.pick(["forward", "backward"] as const),
      };
      configureFastPaths("");
      const expected = await runRangeQuery(reference, query, request);
      configureFastPaths(UNLISTED);
      const actual = await runRangeQuery(querier, query, request);
      if (expected.kind === "matrix")
        assert.ok(isSameMatrix(actual, expected), `${seed}: ${query}`);
      else assert.deepEqual(actual, expected, `${seed}: ${query}`);
      await ingesters.clock.advance(600);
    }
  }
  assert.ok(takeFastPathUses().columns! > rounds(8));
});

test("a listed stream is still read after a late line or a flush", async () => {
  const entries = generateEntries(new Random(4), 30);
  const lateLines = entries.map((entry) => ({ ...entry, time: entry.time + 1n, line: "late" }));
  const reference = await createLayoutQuerier(entries, MEMORY);
  const query = 'sum(bytes_over_time({app="x"} |~ "n=.*1 " [7s]))';
  const expected = await runRangeQuery(reference, query, {});
  configureFastPaths(UNLISTED);
  for (const isFlushed of [false, true]) {
    const cluster = await setUp(toEqualReplicas(entries), {
      sliceBytes: 1 << 20,
      settings: { chunkEncoding: "snappy", chunkBlockSize: 300, indexVisibilityDelayMs: 0 },
    });
    await cluster.index();
    const flushAndRelease = async () => {
      for (const ingester of cluster.members) {
        const flusher = ingester.createFlusher(cluster.bucket);
        await flusher.sweep({ force: true });
        await flusher.sweep({ force: true });
        assert.equal(ingester.lines.chunks.size, 0);
      }
    };
    let listings = 0;
    const changeAfterListing: LogSource["streams"] = async (select, hints) => {
      const streams = await cluster.source.streams(select, hints);
      if (listings++ === 0) await (isFlushed ? flushAndRelease() : cluster.pushToAll(lateLines));
      return streams;
    };
    const querier = cluster.createQuerier({ ...cluster.source, streams: changeAfterListing });
    assert.deepEqual(await runRangeQuery(querier, query, {}), expected);
    assert.equal(listings, 1);
  }
});

test("a page is exact if late lines arrive after an ingester has listed its chunks", async () => {
  const entries = generateEntries(new Random(5), 30);
  const lateLines = entries.map((entry) => ({ ...entry, time: entry.time + 1n, line: "late" }));
  const query = '{app="x"} |= "error"';
  const request = { limit: 20 };
  const expected = await runRangeQuery(await createLayoutQuerier(entries, MEMORY), query, request);
  configureFastPaths(UNLISTED);
  const cluster = await setUp(toEqualReplicas(entries), { sliceBytes: 1 << 20 });
  await cluster.index();
  const pushes: Promise<unknown>[] = [];
  for (const ingester of cluster.members) {
    const openView = ingester.lines.openView.bind(ingester.lines);
    ingester.lines.openView = (...request) => {
      pushes.push(
        Promise.resolve().then(() => push(ingester, lateLines, { keepsPushOrder: true })),
      );
      return openView(...request);
    };
  }
  assert.deepEqual(await runRangeQuery(cluster.createQuerier(), query, request), expected);
  await Promise.all(pushes);
  assert.equal(pushes.length, cluster.members.length);
});

test("a query gets few labels and lists once, also for a shard or beside another day's delete", async () => {
  const entries = generateEntries(new Random(1), 500, 1500);
  const { ingesters, source, createQuerier } = await setUp(toEqualReplicas(entries), {
    sliceBytes: 1 << 20,
  });
  const request = { tenant: SINGLE_TENANT, query: '{app="x"}', id: "1", part: 0, createdMs: 0 };
  const filter = new DeleteFilter([{ ...request, status: "received", startMs: 0, endMs: 1000 }]);
  const filters = { getFilter: async () => filter, listProblems: async () => [] };
  for (const wrapped of [source, inShards(source, ["0_of_2"]), hideDeletedLines(source, filters)]) {
    for (const query of [COUNT, LOG_QUERIES[1]!]) {
      const run = async (fastPaths: string) => {
        configureFastPaths(fastPaths);
        takeFastPathUses();
        ingesters.traffic.bytes = 0;
        const result = await runRangeQuery(createQuerier(wrapped), query, { limit: 5 });
        return { result, bytes: ingesters.traffic.bytes, uses: takeFastPathUses() };
      };
      const plain = await run("unlistedStreams=off");
      const { result, bytes, uses } = await run("");
      assert.deepEqual(result, plain.result);
      assert.deepEqual([uses.snapshots, uses.unlistedStreams], [1, 1], query);
      assert.ok(bytes < plain.bytes / 2, `${query}: ${bytes} of ${plain.bytes} bytes`);
    }
  }
});

test("a log query starts over if it reaches lines that are not listed", async () => {
  const entries = generateEntries(new Random(2), 200);
  const { source, createQuerier } = await setUp(toEqualReplicas(entries), { sliceBytes: 1 << 20 });
  const withShortPages: LogSource = {
    ...source,
    streams: (select, hints) =>
      source.streams(select, { ...hints, page: { ...hints!.page!, limit: 1 } }),
  };
  const reference = await createLayoutQuerier(entries, MEMORY);
  const expected = await runRangeQuery(reference, LOG_QUERIES[0]!, { limit: 400 });
  configureFastPaths("unlistedStreams.minStreams=1");
  takeFastPathUses();
  const actual = await runRangeQuery(createQuerier(withShortPages), LOG_QUERIES[0]!, {
    limit: 400,
  });
  assert.deepEqual(actual, expected);
  const { snapshots, unlistedStreams } = takeFastPathUses();
  assert.deepEqual([snapshots, unlistedStreams], [2, 1]);
});

test("a log query that loses an ingester before its page takes new snapshots of the others", async () => {
  const entries = generateEntries(new Random(3), 50);
  const { ingesters, createQuerier } = await setUp(toEqualReplicas(entries), {
    sliceBytes: 1 << 20,
  });
  // This member fails as soon as it reads a line.
  ingesters.members[0]!.ingester.lines.buffer.runs.get = () => {
    ingesters.links.set("ingester-0", "refused");
    throw new Unavailable("the member has failed");
  };
  const reference = await createLayoutQuerier(entries, MEMORY);
  const expected = await runRangeQuery(reference, LOG_QUERIES[0]!, { limit: 100 });
  takeFastPathUses();
  const actual = runRangeQuery(createQuerier(), LOG_QUERIES[0]!, { limit: 100 });
  await settle(20_000);
  await ingesters.clock.advance(1000);
  assert.deepEqual(await actual, expected);
  assert.equal(ingesters.links.size, 1);
  assert.equal(takeFastPathUses().snapshots, 1);
});
