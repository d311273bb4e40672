/**
 * Tests the cache of partial results, with which a repeated metric or log query scans only what has
 * changed. A querier with the cache must agree with one without it, whatever happens to the data.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../../fixtures/rounds.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels, labelValue } from "../../../lib/labels/labels.ts";
import type { StreamId } from "../../../model/block.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { configureFastPaths } from "../../../model/fast-paths.ts";
import { type QueryResult, resultSeries } from "../../../model/result.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { nsToMs } from "../../../model/time.ts";
import type { ReadHints, Select, StreamSpans } from "../../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import {
  EPOCH,
  indexRecentLines,
  isSameMatrix,
  push,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { hideDeletedLines } from "../../../storage/deletes/filtered-source.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { joinSources } from "../../../storage/store/merged-source.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";
import { Querier } from "../querier.ts";
import { createPartialResultRegion } from "./partial-results.ts";

const PODS = ["a", "b", "c"];
const WINDOW_SECONDS = 60;
const STEP_SECONDS = 5;
const COUNT_QUERY = 'sum by (pod) (count_over_time({app="x"} [5s]))';
const QUERIES = [
  COUNT_QUERY,
  'sum by (n) (bytes_rate({app="x"} | logfmt [7s] offset 3s))',
  'sum by (n) (count_over_time({app="x"} | pattern "n=<n>" [2s]))',
  'sum(rate({app="x"} |= "n=1" [10s])) / sum(rate({app="x"} [10s]))',
  'sum(rate({app="x"} [10s])) / sum(rate({app="x"} [12s]))',
  'quantile_over_time(0.5, {app="x"} | logfmt | unwrap n [20s]) by (app)',
  'avg_over_time({app="x"} | logfmt | unwrap n [5s])',
  'last_over_time({app="x"} | logfmt | unwrap n [5s])',
  // `date` falls back to the current time for a value that is not a time, so this query must not be
  // cached.
  'sum by (t) (rate({app="x"} | label_format t=`{{ date "15:04" .pod }}` [5s]))',
];

const INSTANT_QUERIES = [
  'sum by (pod) (count_over_time({app="x"} [3m]))',
  'topk(3, sum by (n) (count_over_time({app="x"} | logfmt [3m])))',
  'topk(2, sum by (n) (rate({app="x"} | pattern "n=<n>" [150s] offset 3s)))',
  'count(sum by (n) (count_over_time({app="x"} | logfmt [2m])))',
  '2 * count(count by (n) (count_over_time({app="x"} | logfmt | n > 20 [2m])))',
  'sum(rate({app="x"} |= "n=1" [2m])) / sum(rate({app="x"} [2m]))',
  'quantile_over_time(0.5, {app="x"} | logfmt | unwrap n [2m]) by (app)',
  'stddev_over_time({app="x"} | logfmt | unwrap n [2m])',
  'first_over_time({app="x"} | logfmt | unwrap n [2m])',
];

const LOG_QUERY = '{app="x"} |= "n=1"';
const LOG_QUERIES = [
  LOG_QUERY,
  '{app="x"} | logfmt | n > 5',
  '{app="x"} != "2" | pattern "n=<n>" | line_format "{{.pod}} {{.n}}" | drop pod',
  '{app="x"} |= "n" | logfmt | first 3',
  '{app="x"} |= "n" | line_format `{{ date "15:04:05" .pod }}`',
];

/** An ingester and a bucket, with one querier that caches partial results and one that does not. */
class Testbed {
  /** The pod that the source hides, as an access policy does. */
  hiddenPod = "";
  deletes: DeleteFilter | undefined;
  lastListing: readonly StreamSpans[] | undefined;
  /** What the source returns instead of its present state, as an ingester's snapshot does. */
  snapshot: readonly StreamSpans[] | undefined;
  readonly objects = new MemoryObjectStore();
  readonly #clock = new SimClock(EPOCH + 600n * SECOND, 0);
  readonly #ingester: Ingester;
  readonly #bucket: Bucket;
  readonly #pushes: Parameters<typeof push>[1][] = [];
  readonly #plain: Querier;
  readonly #caching: Querier;

  constructor() {
    const deps = {
      schema: SIM_SCHEMA,
      limits: { forTenant: () => DEFAULT_LIMITS },
      codecs: portableCodecs,
      clock: this.#clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
    };
    this.#bucket = new Bucket({
      ...deps,
      objects: this.objects,
      form: "plain",
      indexPrefix: "index/",
      uploader: "m-1",
      segments: { startBuild: () => startInlineBuild(portableCodecs) },
    });
    this.#ingester = new Ingester({
      ...deps,
      settings: { ...DEFAULT_INGESTER, chunkEncoding: "snappy", chunkRetainPeriodMs: 0 },
      indexMemory: new MemoryBudget().holder("live_segments"),
    });
    const all = joinSources([new IngesterSource(this.#ingester), this.#bucket.source]);
    const isVisible = ({ labels }: StreamId) => labelValue(labels, "pod") !== this.hiddenPod;
    const streams = async (select: Select, hints?: ReadHints) => {
      const found = this.snapshot ?? (await all.streams(select, hints));
      this.lastListing = found;
      return found.filter(({ stream }) => isVisible(stream));
    };
    const filters = { getFilter: async () => this.deletes, listProblems: async () => [] };
    const sources = [hideDeletedLines({ ...all, streams }, filters)];
    const partialResults = createPartialResultRegion(new MemoryCache());
    this.#plain = new Querier({ ...deps, sources });
    this.#caching = new Querier({ ...deps, sources, partialResults });
  }

  /** Pushes a line for each second in [from, end). Many lie on or next to a window boundary. */
  async push(
    random: Random,
    from: number,
    end: number,
    drawValue = () => random.int(0, 30),
  ): Promise<void> {
    const entries = Array.from({ length: end - from }, (_, index) => ({
      labels: createLabels({ app: "x", pod: random.pick(PODS) }),
      time: timeAt(from + index) + random.pick([0n, 1n, -1n, 501n, SECOND / 2n]),
      line: `n=${drawValue()}`,
      metadata: [],
    }));
    this.#pushes.push(entries);
    await push(this.#ingester, entries, {});
  }

  /** Pushes two lines for each pod, all with the same timestamp. */
  pushTies(random: Random, second: number): Promise<void> {
    const entries = [...PODS, ...PODS].map((pod) => ({
      labels: createLabels({ app: "x", pod }),
      time: timeAt(second),
      line: `n=${random.int(0, 30)}`,
      metadata: [],
    }));
    return push(this.#ingester, entries, {});
  }

  repeatPush(random: Random): Promise<void> {
    return push(this.#ingester, random.pick(this.#pushes.slice(-4)), {});
  }

  indexInMemory(): Promise<void> {
    return indexRecentLines(this.#ingester);
  }

  flush(): Promise<void> {
    return this.#ingester.createFlusher(this.#bucket).sweep({ force: true });
  }

  async flushPod(pod: string): Promise<void> {
    for (const { labels, chunks } of this.#ingester.instance(SINGLE_TENANT).streams())
      if (labelValue(labels, "pod") === pod) for (const chunk of chunks) chunk.closed = true;
    await this.#ingester.createFlusher(this.#bucket).sweep({ uploadIndex: true });
  }

  /** Asserts that both queriers agree, and returns the fraction of lines that was evaluated again. */
  async compareAndMeasureRescan(query: string, end: bigint, isInstant = false): Promise<number> {
    const options = { query, limit: 100, direction: "forward" } as const;
    const start = end - BigInt(WINDOW_SECONDS) * SECOND;
    const request = isInstant
      ? ({ kind: "instant", time: end, ...options } as const)
      : ({
          kind: "range",
          start,
          end,
          stepMs: 1000 * STEP_SECONDS,
          interval: 0n,
          ...options,
        } as const);
    const { signal } = new AbortController();
    const expected = await this.#plain.prepare([SINGLE_TENANT], request).run(signal);
    const actual = await this.#caching.prepare([SINGLE_TENANT], request).run(signal);
    if (!isSameMatrix(toMatrix(actual.result), toMatrix(expected.result)))
      assert.deepEqual(actual.result, expected.result, query);
    return actual.stats.scan.postFilterLines / expected.stats.scan.postFilterLines;
  }

  /** Like `compareAndMeasureRescan`, for the newest lines of a log query. */
  async compareLines(query: string, end: bigint, limit: number, seconds = WINDOW_SECONDS) {
    const start = end - BigInt(seconds) * SECOND;
    const range = { start, end, stepMs: 1000, interval: 0n };
    const request = { kind: "range", query, ...range, limit, direction: "backward" } as const;
    const { signal } = new AbortController();
    const expected = await this.#plain.prepare([SINGLE_TENANT], request).run(signal);
    const actual = await this.#caching.prepare([SINGLE_TENANT], request).run(signal);
    assert.deepEqual(actual.result, expected.result, query);
    return actual.stats.scan.postFilterLines / expected.stats.scan.postFilterLines;
  }
}

function toMatrix(result: QueryResult): QueryResult {
  return { kind: "matrix", series: resultSeries(result) };
}

function timeAt(second: number): bigint {
  return EPOCH + BigInt(second) * SECOND;
}

/** Returns a pending delete of the matching lines in the 20 seconds from `second`. */
function deleteFrom(second: number, query: string): DeleteFilter {
  const startMs = nsToMs(timeAt(second));
  const range = { startMs, endMs: startMs + 20_000, createdMs: startMs };
  return new DeleteFilter([
    { ...range, tenant: SINGLE_TENANT, id: "1", part: 0, query, status: "received" },
  ]);
}

test("a refresh evaluates only the new lines, whether the others are stored or in memory", async () => {
  const random = new Random(1);
  const testbed = new Testbed();
  await testbed.push(random, 100, 130);
  await testbed.flush();
  await testbed.push(random, 130, 160);
  await testbed.indexInMemory();
  // The first run evaluates every line, and an identical second run evaluates none.
  assert.equal(await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(160)), 1);
  assert.equal(await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(160)), 0);
  await testbed.push(random, 161, 165);
  assert.ok((await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(165))) < 0.3);
});

test("a query of an older snapshot does not get the lines that a newer one has cached", async () => {
  for (const from of [150, 120]) {
    const random = new Random(from);
    const testbed = new Testbed();
    await testbed.push(random, 110, 150);
    await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(170));
    const older = testbed.lastListing;
    await testbed.push(random, from, from + 15);
    await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(170));
    testbed.snapshot = older;
    await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(170));
    testbed.snapshot = undefined;
    await testbed.compareAndMeasureRescan(COUNT_QUERY, timeAt(170));
  }
});

test("a refresh evaluates only the new lines of chunks that were indexed, merged or flushed since", async () => {
  const random = new Random(1);
  const testbed = new Testbed();
  const query = 'sum by (pod) (count_over_time({app="x"} [3m]))';
  await testbed.push(random, 0, 200);
  assert.equal(await testbed.compareAndMeasureRescan(query, timeAt(200), true), 1);
  for (let now = 203; now < 260; now += 3) {
    await testbed.push(random, now - 3, now);
    await testbed.indexInMemory();
    if (now % 4 === 0) await testbed.flushPod(random.pick(PODS));
    const rescanned = await testbed.compareAndMeasureRescan(query, timeAt(now), true);
    assert.ok(rescanned < 0.15, `${rescanned} of the lines at second ${now}`);
  }
});

test("a refreshed instant query evaluates only the ends of its window, even if that grows", async () => {
  const random = new Random(1);
  const testbed = new Testbed();
  await testbed.push(random, 0, 200);
  await testbed.flush();
  await testbed.push(random, 200, 400);
  await testbed.indexInMemory();
  const rescan = (query: string, second: number) =>
    testbed.compareAndMeasureRescan(query, timeAt(second), true);
  for (const query of INSTANT_QUERIES.slice(0, -1)) {
    assert.equal(await rescan(query, 300), 1, query);
    for (const second of [301, 307, 310]) assert.ok((await rescan(query, second)) < 0.2, query);
  }
  assert.ok((await rescan(INSTANT_QUERIES[0]!.replace("3m", "190s"), 320)) < 0.2);
});

test("a top list counts both stored and recent lines", async () => {
  const random = new Random(2);
  const testbed = new Testbed();
  await testbed.push(random, 0, 300);
  await testbed.flush();
  // These values are too rare in the stored lines to rank there.
  await testbed.push(random, 301, 400, () => random.int(7, 10));
  await testbed.indexInMemory();
  for (const range of ["110s", "400s"]) {
    const query = `topk(3, sum by (n) (count_over_time({app="x"} | logfmt [${range}])))`;
    await testbed.compareAndMeasureRescan(query, timeAt(400), true);
  }
});

test("sliding queries stay exact across late lines, flushes, deletes and hidden streams", async () => {
  const queries = [...QUERIES, ...INSTANT_QUERIES];
  let reused = 0;
  for (let seed = 0; seed < rounds(queries.length); seed++) {
    const random = new Random(seed);
    const testbed = new Testbed();
    const query = queries[seed % queries.length]!;
    const isInstant = INSTANT_QUERIES.includes(query);
    const phaseNs = random.pick([0n, 0n, 500n]);
    for (let now = 100; now < 220; now += STEP_SECONDS) {
      const earlier = now - random.int(0, WINDOW_SECONDS);
      await testbed.push(random, now - STEP_SECONDS, now);
      // Sometimes a late line arrives in a part of the range that may already be cached.
      if (random.chance(0.2)) await testbed.push(random, earlier, earlier + 1);
      if (random.chance(0.8)) await testbed.indexInMemory();
      if (random.chance(0.1)) await testbed.flush();
      if (random.chance(0.2)) await testbed.flushPod(random.pick(PODS));
      // A client repeats a push, whose lines may by now be stored.
      if (random.chance(0.15)) await testbed.repeatPush(random);
      if (random.chance(0.1)) testbed.hiddenPod = random.pick(["", ...PODS]);
      const deleted = random.pick(['{pod="a"}', '{app="x"} |= "1"']);
      testbed.deletes = random.chance(0.15) ? deleteFrom(earlier, deleted) : undefined;
      const end = timeAt(now - random.pick([0, 0, 0, 2, 20])) + phaseNs;
      if ((await testbed.compareAndMeasureRescan(query, end, isInstant)) < 1) reused++;
    }
  }
  assert.ok(reused > 3 * rounds(queries.length), `${reused} queries reused a result`);
});

test("a refreshed log query evaluates only the new lines, also across indexing and flushes", async () => {
  for (const limit of [40, 1000]) {
    const random = new Random(limit);
    const testbed = new Testbed();
    const query = '{app="x"} |= "n="';
    await testbed.push(random, 0, 100);
    await testbed.flush();
    await testbed.push(random, 100, 130);
    assert.equal(await testbed.compareLines(query, timeAt(130), limit), 1);
    for (let now = 133; now < 190; now += 3) {
      await testbed.push(random, now - 3, now);
      if (now % 2 === 0) await testbed.indexInMemory();
      if (now % 5 === 0) await testbed.flushPod(random.pick(PODS));
      const rescanned = await testbed.compareLines(query, timeAt(now), limit);
      assert.ok(rescanned < 0.2, `${rescanned} of the lines at second ${now}`);
    }
  }
});

test("a log query is cached again after its range has grown, and not replaced by an older page", async () => {
  const testbed = new Testbed();
  await testbed.push(new Random(1), 0, 200);
  const rescan = (second: number, seconds: number) =>
    testbed.compareLines(LOG_QUERY, timeAt(second), 100, seconds);
  await rescan(190, 30);
  assert.ok((await rescan(190, 180)) < 1);
  assert.equal(await rescan(190, 180), 1);
  assert.equal(await rescan(100, 90), 1);
  assert.equal(await rescan(190, 180), 0);
});

test("a log query does not keep the lines of a stored chunk that is gone", async () => {
  const testbed = new Testbed();
  await testbed.push(new Random(1), 100, 160);
  await testbed.flush();
  for (const pod of ["", ...PODS]) {
    testbed.hiddenPod = pod;
    await testbed.compareLines('{app="x"} |= "n="', timeAt(160), 100);
  }
});

test("a log query that could not read a chunk is not cached", async (context) => {
  const testbed = new Testbed();
  await testbed.push(new Random(1), 100, 160);
  await testbed.flush();
  const get = testbed.objects.get.bind(testbed.objects);
  const damageChunks: typeof get = async (key, ...rest) =>
    key.startsWith(`${SINGLE_TENANT}/`) ? new Uint8Array(100) : await get(key, ...rest);
  const damaged = context.mock.method(testbed.objects, "get", damageChunks);
  assert.ok(Number.isNaN(await testbed.compareLines(LOG_QUERY, timeAt(160), 100)), "no lines");
  damaged.mock.restore();
  assert.equal(await testbed.compareLines(LOG_QUERY, timeAt(160), 100), 1);
});

test("a log query of an older snapshot does not get the lines that a newer one has cached", async () => {
  for (const from of [150, 120]) {
    const random = new Random(from);
    const testbed = new Testbed();
    const compare = () => testbed.compareLines(LOG_QUERY, timeAt(170), 100);
    await testbed.push(random, 110, 150);
    await compare();
    const older = testbed.lastListing;
    await testbed.push(random, from, from + 15);
    await compare();
    testbed.snapshot = older;
    await compare();
    testbed.snapshot = undefined;
    await compare();
  }
});

test("sliding log queries stay exact across ties, late lines, flushes, deletes and hidden streams", async (context) => {
  context.after(() => configureFastPaths(""));
  const seeds = rounds(4 * LOG_QUERIES.length);
  let reused = 0;
  for (let seed = 0; seed < seeds; seed++) {
    const random = new Random(seed);
    const testbed = new Testbed();
    const query = LOG_QUERIES[seed % LOG_QUERIES.length]!;
    const usualLimit = random.pick([3, 10, 30, 1000]);
    configureFastPaths(
      random.pick([
        "",
        "timeWindows.minChunks=0,timeWindows.minBytes=0,timeWindows.bytesPerLine=0.01",
        "parts.queriedBytes=1",
        "dayWindows.windowMs=15000",
        "rowReuse.maxChunks=6",
      ]),
    );
    for (let now = 100; now < 220; now += STEP_SECONDS) {
      const earlier = now - random.int(0, WINDOW_SECONDS);
      if (random.chance(0.8)) await testbed.push(random, now - STEP_SECONDS, now);
      if (random.chance(0.3)) await testbed.pushTies(random, now - random.int(0, 3));
      if (random.chance(0.2)) await testbed.push(random, earlier, earlier + 1);
      if (random.chance(0.6)) await testbed.indexInMemory();
      if (random.chance(0.1)) await testbed.flush();
      if (random.chance(0.2)) await testbed.flushPod(random.pick(PODS));
      if (random.chance(0.15) && now > 130) await testbed.repeatPush(random);
      if (random.chance(0.1)) testbed.hiddenPod = random.pick(["", ...PODS]);
      const deleted = random.pick(['{pod="a"}', '{app="x"} |= "1"']);
      testbed.deletes = random.chance(0.15) ? deleteFrom(earlier, deleted) : undefined;
      const end = timeAt(now - random.pick([0, 0, 0, 2, 20])) + random.pick([0n, 1n, 500n]);
      const limit = random.chance(0.8) ? usualLimit : random.int(1, 50);
      const seconds = random.pick([WINDOW_SECONDS, WINDOW_SECONDS, 10, 100]);
      if ((await testbed.compareLines(query, end, limit, seconds)) < 1) reused++;
    }
  }
  assert.ok(reused > 2 * seeds, `${reused} queries reused lines`);
});
