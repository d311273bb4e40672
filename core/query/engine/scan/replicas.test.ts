/**
 * Tests replicas with different chunk boundaries in one bucket: each entry counts once, and little
 * text is read.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../../fixtures/rounds.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { portableCodecs as codecs } from "../../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import {
  createCloningWorkers,
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";
import { Querier } from "../querier.ts";
import { blockOf, type TestEntry } from "./memory-scanner.ts";

const labels = createLabels({ app: "x" });
const INDEX_ONLY_QUERY = 'sum(count_over_time({app="x"}[1m]))';
const FULL_SCAN_QUERY = 'sum(count_over_time({app="x"} | pattern "n=<n> <_>" | n != "" [1m]))';

function generateEntries(random: Random, count: number): TestEntry[] {
  const gapsNs = [0, 1, 700_000, 1_000_000, random.int(1, 60) * 1e6];
  let time = EPOCH + 1n;
  return Array.from({ length: count }, (_, index) => {
    // Many timestamps fall exactly on a millisecond boundary, or 1 ns after it.
    const nsToBoundary = 1e6 - Number(time % 1_000_000n);
    time += BigInt(random.pick([...gapsNs, nsToBoundary + (index % 2)]));
    return {
      labels,
      time,
      line: `n=${index} level=${random.pick(["info", "warn", "error"])}`,
      metadata: index % 3 === 0 ? createLabels({ side: `${index % 2}`, zone: "a" }) : [],
    };
  });
}

/** Each replica ingests its entries in order and flushes every `chunkRows` of them. */
async function storeReplicas(replicas: readonly { entries: TestEntry[]; chunkRows: number }[]) {
  const clock = new SimClock(EPOCH + 120n * SECOND);
  const limits = {
    forTenant: () => ({
      ...DEFAULT_LIMITS,
      allowStructuredMetadata: true,
      splitQueriesByIntervalMs: 0,
    }),
  };
  const deps = { schema: SIM_SCHEMA, limits, codecs, clock, logger: NOOP_LOGGER };
  const bucket = new Bucket({
    ...deps,
    objects: new MemoryObjectStore(),
    form: "plain",
    indexPrefix: "index/",
    uploader: "a",
    segments: { startBuild: () => startInlineBuild(codecs) },
  });
  for (const { entries, chunkRows } of replicas) {
    const settings = { ...DEFAULT_INGESTER, chunkBlockSize: 2000, chunkEncoding: "none" } as const;
    const ingester = new Ingester({ ...deps, settings, meter: NOOP_METER });
    for (let first = 0; first < entries.length; first += chunkRows) {
      const rows = blockOf(entries.slice(first, first + chunkRows));
      await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
      await ingester.createFlusher(bucket).sweep({ force: true });
      await clock.advance(1000);
    }
  }
  const workers = createCloningWorkers(clock);
  return new Querier({ sources: [bucket.source], limits, clock, workers, taskBytes: 9000 });
}

async function runCount(querier: Querier, query: string, time = EPOCH + 60n * SECOND) {
  // A metric query ignores `limit` and `direction`.
  const request = { kind: "instant", query, time, limit: 1, direction: "forward" } as const;
  const run = querier.prepare([SINGLE_TENANT], request);
  const { result, stats } = await run.run(new AbortController().signal);
  return { count: result.kind === "vector" && result.samples[0]?.value, ...stats.scan };
}

test("with three replicas, a count reads little text and a full scan reads about one copy", async () => {
  const entries = generateEntries(new Random(1), 3000);
  const querier = await storeReplicas(
    [700, 800, 1100].map((chunkRows) => ({ entries, chunkRows })),
  );
  const count = await runCount(querier, INDEX_ONLY_QUERY);
  const scan = await runCount(querier, FULL_SCAN_QUERY);
  assert.deepEqual([count.count, scan.count], [3000, 3000]);
  assert.ok(count.decompressedBytes < scan.decompressedBytes / 5, `${count.blocksRead} blocks`);
  // One copy has 3000 lines, and all three have 9000.
  assert.ok(scan.decompressedLines < 4000, `${scan.decompressedLines} lines`);
});

test("a short range inside overlapping chunks is counted without reading text", async () => {
  const entries = generateEntries(new Random(1), 3000);
  const querier = await storeReplicas([2500, 2700].map((chunkRows) => ({ entries, chunkRows })));
  const time = entries[1500]!.time - (entries[1500]!.time % 1_000_000n);
  const within = entries.filter((entry) => entry.time > time - SECOND && entry.time <= time);
  const found = await runCount(querier, 'sum(count_over_time({app="x"}[1s]))', time);
  assert.deepEqual(
    [found.count, found.indexedLines, found.chunksDownloaded],
    [within.length, within.length, 0],
  );
});

test("entries that differ by a nanosecond, a byte or a metadata pair are not deduplicated", async () => {
  const entries = generateEntries(new Random(2), 900);
  const changes: ((entry: TestEntry) => Partial<TestEntry>)[] = [
    ({ time }) => ({ time: time + 1n }),
    ({ line }) => ({ line: `${line.slice(0, -1)}!` }),
    ({ line }) => ({ line: `${line}\0` }),
    () => ({ metadata: createLabels({ side: "a", zone: "0" }) }),
    () => ({ metadata: [] }),
  ];
  for (const change of changes) {
    const others = entries.with(450, { ...entries[450]!, ...change(entries[450]!) });
    const querier = await storeReplicas([
      { entries, chunkRows: 500 },
      { entries: others, chunkRows: 400 },
    ]);
    // Both versions of the changed entry count, which makes one more than 900.
    assert.equal((await runCount(querier, INDEX_ONLY_QUERY)).count, 901, String(change));
  }
});

test("replicas with missing, repeated or reordered entries give the results of one complete copy", async () => {
  for (let seed = 1; seed <= rounds(24); seed++) {
    const random = new Random(seed);
    const all = generateEntries(random, 1200);
    // Each entry draws the number of the replica that lacks it. A larger number means none.
    const rarity = [1, 100, 199][seed % 3]!;
    const missingFromReplica = all.map(() => random.int(0, random.pick([4, 300, 5000]) * rarity));
    const replicas = Array.from({ length: random.int(2, 5) }, (_, replica) => {
      const replicaEntries = all.filter((_, index) => missingFromReplica[index] !== replica);
      // With an even seed, a run of entries is moved elsewhere. With every fifth seed, up to 30
      // entries are also sent twice.
      const late = replicaEntries.splice(
        random.int(0, replicaEntries.length),
        seed % 2 === 0 ? random.int(0, 40) : 0,
      );
      const repeated = replicaEntries
        .slice(random.int(0, replicaEntries.length))
        .slice(0, seed % 5 === 0 ? 30 : 0);
      replicaEntries.splice(random.int(0, replicaEntries.length), 0, ...late, ...repeated);
      return { entries: replicaEntries, chunkRows: random.pick([90, 300, 310, 700, 1200]) };
    });
    const start = EPOCH + BigInt(random.pick([0, random.int(0, 2e9)]));
    const times = { start, end: start + BigInt(random.pick([5, 61])) * SECOND };
    const reference = await createLayoutQuerier(all, MEMORY);
    const replicated = await storeReplicas(replicas);
    for (const query of [
      'sum by (side) (bytes_over_time({app="x"}[2s]))',
      'sum by (level) (sum_over_time({app="x"} | logfmt | unwrap n [7s]))',
      'sum(count_over_time({app="x"} |~ "7 level=(info|warn)" [5s]))',
      FULL_SCAN_QUERY,
    ])
      assert.ok(
        isSameMatrix(
          await runRangeQuery(replicated, query, times),
          await runRangeQuery(reference, query, times),
        ),
        `${seed}: ${query}`,
      );
  }
});
