/**
 * Tests that the ingester's index of its parts never changes a query's result. `Testbed` pushes the
 * same lines to two ingesters, only one of which indexes them, and compares their results.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { MemoryCache } from "../../lib/cache/cache.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { Querier } from "../../query/engine/querier.ts";
import { restrictSource } from "../../query/engine/restricted-source.ts";
import { createPartialResultRegion } from "../../query/engine/scan/partial-results.ts";
import type { ScopeDeps } from "../../query/engine/scope.ts";
import { EPOCH, push, SECOND } from "../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { times } from "../../storage/segment/testing/random-text.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import { Ingester } from "./ingester.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { IngesterSource } from "./source.ts";

const IDS = ["5f2c91d07be34a68", "0a1b2c3d4e5f6071", "99e8d7c6b5a43210", "7c7c01fe23dc45ba"];
/** These put timestamps on, next to and between the boundaries of windows. */
const OFFSETS_NS = [0n, 0n, 1n, -1n, 501n, SECOND / 2n];
const COUNT_QUERY = 'sum by (node) (count_over_time({app="x"} [5s]))';
const QUERIES = [
  `{app="x"} |= "${IDS[0]}"`,
  `{app="x"} | trace_id="${IDS[1]}"`,
  `{app="x"} | logfmt | id="${IDS[2]}"`,
  `{app="x"} | node="${IDS[3]}"`,
  COUNT_QUERY,
  'sum by (pod, id) (bytes_over_time({app="x"} | logfmt [7s] offset 1s))',
  'sum by (id) (count_over_time({app="x"} | pattern "id=<id>" [5s]))',
  `count_over_time({app="x"} |= "${IDS[0]}" [30s])`,
];

/**
 * The ways in which a querier may see an ingester: directly, as two replicas, as one shard of two,
 * or under an access policy that allows only the pods 1 and 2.
 */
const VIEWS: readonly ((source: LogSource) => LogSource[])[] = [
  (source) => [source],
  (source) => [source, source],
  (source) => [inShards(source, ["1_of_2"])],
  (source) => {
    const selectors = ["1", "2"].map((value) => [{ name: "pod", op: "=", value } as const]);
    return [restrictSource(inShards(source, ["0_of_1"]), new Map([[SINGLE_TENANT, selectors]]))];
  },
];

class Testbed {
  view = VIEWS[0]!;
  /** Applies only to the ingester that indexes. */
  caching: Pick<ScopeDeps, "partialResults"> = {};
  readonly #deps = {
    clock: new SimClock(EPOCH + 600n * SECOND, 0),
    codecs: portableCodecs,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    schema: SIM_SCHEMA,
    limits: {
      forTenant: () => ({
        ...DEFAULT_LIMITS,
        allowStructuredMetadata: true,
        maxGlobalStreamsPerUser: 0,
      }),
    },
    settings: {
      ...DEFAULT_INGESTER,
      chunkEncoding: "snappy",
      chunkBlockSize: 150,
      chunkTargetSize: 500,
    },
  } as const;
  readonly #plain = new Ingester(this.#deps);
  readonly indexing = new Ingester({
    ...this.#deps,
    indexMemory: new MemoryBudget().holder("live_segments"),
  });
  readonly disk = new SimDisk();

  constructor() {
    this.indexing.parts.disk = this.disk;
  }

  async writeParts(): Promise<void> {
    await this.indexing.seal();
    await this.indexing.parts.writeParts();
  }

  async push(entries: ReturnType<typeof createEntry>[]): Promise<void> {
    for (const ingester of [this.#plain, this.indexing]) await push(ingester, entries, {});
  }

  async index(): Promise<void> {
    await this.indexing.seal();
    this.indexing.indexer!.noteQuery(SINGLE_TENANT);
    await this.indexing.indexer!.update();
  }

  /** Asserts equal results, and returns the statistics of the ingester that indexes. */
  async compare(query: string, start: bigint, end: bigint, page = {}) {
    const range = { kind: "range", start, end, stepMs: 5000, interval: 0n } as const;
    const request = { ...range, query, limit: 1000, direction: "forward", ...page } as const;
    const run = (ingester: Ingester, caching = {}) =>
      new Querier({ ...this.#deps, ...caching, sources: this.view(new IngesterSource(ingester)) })
        .prepare([SINGLE_TENANT], request)
        .run(new AbortController().signal);
    const actual = await run(this.indexing, this.caching);
    assert.deepEqual(actual.result, (await run(this.#plain)).result, query);
    return actual.stats.scan;
  }
}

function createEntry(pod: number, time: bigint, id: string) {
  return {
    labels: createLabels({ app: "x", pod: `${pod}`, node: IDS[pod % IDS.length]! }),
    time,
    line: `id=${id}`,
    metadata: createLabels({ trace_id: id }),
  };
}

test("a search for an ID reads only the frames that have it, and the lines that are not indexed", async () => {
  const testbed = new Testbed();
  const entries = times(300, (pod) => createEntry(pod, EPOCH, IDS[pod === 280 ? 0 : 1]!));
  // A frame then has six lines.
  await testbed.push(entries.map((entry) => ({ ...entry, line: entry.line.padEnd(5500) })));
  await testbed.index();
  await testbed.push([createEntry(7, EPOCH + SECOND, IDS[0]!)]);
  for (const query of [`{app="x"} |= "${IDS[0]}"`, `{app="x"} | trace_id="${IDS[0]}"`]) {
    const { headLines } = await testbed.compare(query, EPOCH, EPOCH + 2n * SECOND);
    assert.ok(headLines >= 2 && headLines <= 7, `${query}: ${headLines} lines`);
  }
});

test("a count is right if a late line arrives between the listing and the read", async () => {
  const testbed = new Testbed();
  await testbed.push([createEntry(0, EPOCH + 2n * SECOND, IDS[0]!)]);
  await testbed.index();
  const pushLateLine = async () => {
    await testbed.push([createEntry(0, EPOCH + SECOND, IDS[1]!)]);
    return [];
  };
  // The second source has no lines, and is asked after the ingester has listed its runs.
  testbed.view = (source) => [source, { ...joinSources([]), streams: pushLateLine }];
  await testbed.compare(
    `count_over_time({app="x"} |= "${IDS[0]}" [5s])`,
    EPOCH,
    EPOCH + 5n * SECOND,
  );
});

test("a repeated count takes a large chunk and many tiny ones from the cache", async () => {
  const tinyStreams = 1100;
  const testbed = new Testbed();
  testbed.caching = { partialResults: createPartialResultRegion(new MemoryCache()) };
  await testbed.push(
    times(200, (line) => createEntry(0, EPOCH + BigInt(line) * (SECOND / 200n), IDS[0]!)),
  );
  await testbed.push(times(tinyStreams, (pod) => createEntry(pod, EPOCH + 2n * SECOND, IDS[0]!)));
  await testbed.index();
  const first = await testbed.compare(COUNT_QUERY, EPOCH, EPOCH + 10n * SECOND);
  const second = await testbed.compare(COUNT_QUERY, EPOCH, EPOCH + 10n * SECOND);
  assert.equal(first.streams, tinyStreams);
  assert.ok(second.postFilterLines < first.postFilterLines);
});

test("results equal those from text, for streams of all sizes with late and new lines", async () => {
  let indexedLines = 0;
  for (let seed = 0; seed < Math.max(3, rounds(3)); seed++) {
    const random = new Random(seed);
    const testbed = new Testbed();
    const drawTime = (firstSecond: number, lastSecond: number) =>
      EPOCH + BigInt(random.int(firstSecond, lastSecond)) * SECOND + random.pick(OFFSETS_NS);
    // Pods with low numbers get most of the lines.
    const drawPod = () => random.int(0, random.pick([1, 30]));
    for (let now = 10; now <= 60; now += 10) {
      await testbed.push(
        times(25, () => createEntry(drawPod(), drawTime(now - 12, now), random.pick(IDS))),
      );
      if (random.chance(0.7)) await testbed.index();
      if (random.chance(0.4)) await testbed.writeParts();
      for (const query of QUERIES) {
        testbed.view = random.pick(VIEWS);
        const stats = await testbed.compare(
          query,
          drawTime(0, now - 8),
          drawTime(now - 6, now + 6),
        );
        indexedLines += stats.indexedLines;
      }
    }
  }
  assert.ok(indexedLines > 500, `${indexedLines} lines came from the index`);
});

test("a page of a log query over many small streams equals that from text", async () => {
  const queries = ['{app="x"}', '{app="x"} |= "id=5f"', ...QUERIES.slice(0, 4)];
  for (let seed = 0; seed < Math.max(2, rounds(2)); seed++) {
    const random = new Random(seed);
    const testbed = new Testbed();
    const drawTime = (firstSecond: number, lastSecond: number) =>
      EPOCH + BigInt(random.int(firstSecond, lastSecond)) * SECOND + random.pick(OFFSETS_NS);
    for (let now = 10; now <= 40; now += 10) {
      await testbed.push(
        times(60, () => createEntry(random.int(0, 30), drawTime(now - 12, now), random.pick(IDS))),
      );
      if (random.chance(0.8)) await testbed.index();
      if (random.chance(0.4)) await testbed.writeParts();
      for (const query of queries) {
        testbed.view = random.pick(VIEWS);
        const page = { limit: random.int(1, 90), direction: random.pick(["forward", "backward"]) };
        await testbed.compare(query, drawTime(0, 8), drawTime(now - 2, now + 6), page);
      }
    }
  }
});

test("queries read the text if a file of the index is gone, which is then built again", async () => {
  const testbed = new Testbed();
  await testbed.push(times(40, (n) => createEntry(n % 5, EPOCH + BigInt(n) * SECOND, IDS[n % 4]!)));
  await testbed.writeParts();
  await testbed.index();
  await testbed.disk.remove("parts/00000000.0.index");
  for (const query of QUERIES)
    await testbed.compare(query, EPOCH + 10n * SECOND, EPOCH + 30n * SECOND);
  assert.ok((await testbed.disk.size("parts/00000000.0.index")) > 0);
});

test("a log query that is read in time windows returns the lines of one that is not", async (t) => {
  configureFastPaths("timeWindows.minChunks=1,timeWindows.bytesPerLine=0.2");
  t.after(() => configureFastPaths(""));
  takeFastPathUses();
  const queries = ['{app="x"}', '{app="x"} |= "id=5f"', '{app="x"} | logfmt | id=~"7c.*"'];
  for (let seed = 0; seed < Math.max(2, rounds(2)); seed++) {
    const random = new Random(seed);
    const testbed = new Testbed();
    const drawTime = (firstSecond: number, lastSecond: number) =>
      EPOCH + BigInt(random.int(firstSecond, lastSecond)) * SECOND + random.pick(OFFSETS_NS);
    for (let now = 10; now <= 50; now += 10) {
      await testbed.push(
        times(40, () => createEntry(random.int(0, 9), drawTime(now - 12, now), random.pick(IDS))),
      );
      if (random.chance(0.8)) await testbed.index();
      if (random.chance(0.6)) await testbed.writeParts();
      for (const query of queries) {
        testbed.view = random.pick(VIEWS);
        const page = { limit: random.int(1, 30), direction: random.pick(["forward", "backward"]) };
        await testbed.compare(query, drawTime(0, 2), drawTime(now - 6, now + 6), page);
      }
    }
  }
  assert.ok(takeFastPathUses().timeWindows! > 10);
});

test("a window with many matches is read only up to the limit, and further after duplicates", async (t) => {
  configureFastPaths("timeWindows.minChunks=1,timeWindows.bytesPerLine=15");
  t.after(() => configureFastPaths(""));
  const testbed = new Testbed();
  for (let part = 0; part < 100; part++) {
    const toTime = (line: number) => EPOCH + (BigInt(30 * part + line) * SECOND) / 10n;
    await testbed.push(times(30, (line) => createEntry(line % 3, toTime(line), IDS[0]!)));
    await testbed.index();
  }
  for (const direction of ["forward", "backward"]) {
    const page = { limit: 20, direction };
    const compare = () => testbed.compare('{app="x"} |= "id="', EPOCH, EPOCH + 300n * SECOND, page);
    testbed.view = VIEWS[0]!;
    const { headLines } = await compare();
    assert.ok(headLines <= 60, `${direction}: ${headLines} lines`);
    testbed.view = VIEWS[1]!;
    await compare();
  }
});

test("a count over very many streams waits for the index of more than the newest parts", async () => {
  const testbed = new Testbed();
  for (let part = 0; part < 3; part++) {
    await testbed.push(times(3400, (n) => createEntry(3400 * part + n, EPOCH + SECOND, IDS[0]!)));
    await testbed.writeParts();
  }
  const { indexedLines } = await testbed.compare(COUNT_QUERY, EPOCH, EPOCH + 5n * SECOND);
  assert.equal(indexedLines, 3 * 3400);
});

test("a small query does not end the wait of a large one for the indexes", async () => {
  const testbed = new Testbed();
  for (let part = 0; part < 4; part++) {
    await testbed.push([createEntry(part, EPOCH + SECOND, IDS[0]!)]);
    await testbed.writeParts();
  }
  const { indexer, lines } = testbed.indexing;
  indexer!.noteQuery(SINGLE_TENANT);
  const countAfter = async (streams: number) => {
    await indexer!.catchUp(streams);
    return lines.parts.filter(({ index }) => index).length;
  };
  assert.deepEqual(await Promise.all([countAfter(20_000), countAfter(1)]), [4, 2]);
});
