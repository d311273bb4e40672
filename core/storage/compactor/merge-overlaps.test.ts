/** Tests that each line of overlapping chunks ends up stored once, and that none is lost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { Random } from "../../sim/random.ts";
import { parseChunkKey } from "../chunk/keys.ts";
import { openObject } from "../chunk/object.ts";
import { overrideStore } from "../store/objects/override.ts";
import { BlockReader } from "./line-coverage.ts";
import { planOverlaps } from "./overlap-plan.ts";
import { type PassOptions, runCompaction, runOverlapMerge, runPass } from "./pass.ts";
import { newQuerier, runQueries } from "./testing/queries.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS, type Line } from "./testing/test-env.ts";

const MIDNIGHT = DAY_0 + DAY_MS;
const SWEEP_DELAY_MS = 2 * HOUR_MS;
const SETTINGS = { afterMs: 0, mergesOverlaps: true, blockSize: 200, targetSize: 1 << 20 };

function createOptions(
  env: CompactorTestEnv,
  overrides: Parameters<CompactorTestEnv["passOptions"]>[1] = {},
): PassOptions {
  const sweepSettings = { delayMs: SWEEP_DELAY_MS, workers: 1 };
  return env.passOptions({ enabled: false }, { chunkMerge: SETTINGS, sweepSettings, ...overrides });
}

function toChunk(lines: readonly Line[]) {
  return { tenant: "t", labels: { app: "x" }, lines };
}

/** Stores and compacts chunks with a line at each given second. The second day is not over. */
async function setUp(...chunks: readonly (readonly number[])[]): Promise<CompactorTestEnv> {
  const env = new CompactorTestEnv({ nowMs: MIDNIGHT + HOUR_MS });
  await storeSeconds(env, ...chunks);
  return env;
}

async function storeSeconds(env: CompactorTestEnv, ...chunks: readonly (readonly number[])[]) {
  const toLine = (second: number) => ({ timeMs: MIDNIGHT + 1000 * second, line: `at ${second}` });
  await env.storeChunks(chunks.map((seconds) => toChunk(seconds.map(toLine))));
  await runCompaction(createOptions(env));
}

/** Returns the number of lines in each stored chunk, in ascending order. */
async function listStoredRows(env: CompactorTestEnv): Promise<number[]> {
  const rows: number[] = [];
  for (const key of await env.chunkKeys()) {
    const { chunk } = openObject((await env.objects.get(key))!);
    rows.push(new BlockReader(chunk, createOptions(env).codecs).rows);
  }
  return rows.sort((a, b) => a - b);
}

async function sweepLater(env: CompactorTestEnv) {
  await env.clock.advance(SWEEP_DELAY_MS);
  const report = await runPass(createOptions(env));
  assert.equal(report.sweep?.chunksRestored, 0);
  return report;
}

/** Queries both days together and each by itself, because each has its own table. */
async function queryDays(querier: ReturnType<typeof newQuerier>): Promise<unknown[]> {
  return [
    await runQueries(querier),
    await runQueries(querier, DAY_0, MIDNIGHT - 1),
    await runQueries(querier, MIDNIGHT, MIDNIGHT + DAY_MS),
  ];
}

/** Runs the merge, and returns its report and the chunks that it read and wrote. */
async function observeMerge(env: CompactorTestEnv, overrides: Partial<PassOptions> = {}) {
  const requests = { gets: 0, puts: 0, chunkGets: 0, chunkPuts: 0 };
  const store = overrideStore(env.objects, {
    get: (key, options) => {
      requests[parseChunkKey(key) ? "chunkGets" : "gets"]++;
      return env.objects.get(key, options);
    },
    put: (key, ...rest) => {
      requests[parseChunkKey(key) ? "chunkPuts" : "puts"]++;
      return env.objects.put(key, ...rest);
    },
  });
  return { ...(await runOverlapMerge(createOptions(env, { store, ...overrides }))), ...requests };
}

const CASES = [
  {
    name: "a chunk that contains the others is kept, and nothing is uploaded",
    chunks: [[1, 2, 3, 4], [1, 4], [2, 3], [3]],
    uploads: 0,
    rows: [4],
  },
  {
    name: "the chunks of a complete replica are kept, whatever the boundaries of the others",
    chunks: [[1, 2, 3], [4, 5, 6], [1, 2], [3, 4], [6], [1, 2, 3, 5]],
    uploads: 0,
    rows: [3, 3],
  },
  {
    name: "replicas with different gaps become one chunk",
    chunks: [
      [1, 2, 5, 6],
      [1, 3, 4, 6],
      [2, 3, 5],
    ],
    uploads: 1,
    rows: [6],
  },
  {
    name: "of a chunk that goes on, only the new lines are uploaded",
    chunks: [
      [1, 2, 3, 4],
      [3, 4, 5],
    ],
    uploads: 1,
    rows: [1, 4],
  },
  {
    name: "of copies that cross midnight, the largest stays in both tables",
    chunks: [
      [-2, -1, 1, 2],
      [-1, 1],
      [-3, -2, 1],
      [-1, 2, 3],
    ],
    uploads: 2,
    rows: [1, 1, 4],
  },
  {
    name: "chunks that overlap without sharing a line stay as they are",
    chunks: [
      [1, 3, 5],
      [2, 4],
    ],
    uploads: 0,
    rows: [2, 3],
  },
];

for (const { name, chunks, uploads, rows } of CASES) {
  test(name, async () => {
    const env = await setUp(...chunks);
    const before = await queryDays(newQuerier(env));
    const { chunkPuts, duplicates, failures } = await observeMerge(env);
    assert.deepEqual(failures, []);
    assert.equal(chunkPuts, uploads);
    assert.equal(duplicates, chunks.flat().length - new Set(chunks.flat()).size);
    assert.equal((await env.chunkKeys()).length, chunks.length + uploads);
    assert.equal((await sweepLater(env)).overlaps?.chunksBefore, 0);
    assert.deepEqual(await listStoredRows(env), rows);
    assert.deepEqual(await queryDays(newQuerier(env)), before);
  });
}

test("nothing changes if the setting is off or the run is dry", async () => {
  const env = await setUp([1, 2, 3], [1, 2]);
  const off = { chunkMerge: { ...SETTINGS, mergesOverlaps: false } };
  assert.equal((await runPass(createOptions(env, off))).overlaps, undefined);
  const { chunksBefore, puts, chunkGets } = await observeMerge(env, { dryRun: true });
  assert.deepEqual([chunksBefore, puts, chunkGets], [1, 0, 0]);
  assert.equal((await env.indexedChunks()).length, 2);
});

test("chunks are compared once, and an unchanged table costs a server no request", async () => {
  const env = await setUp([1, 3, 5], [2, 4]);
  const finishedTables = new Map<string, string>();
  assert.ok((await observeMerge(env, { finishedTables })).chunkGets >= 2);
  // The only object read is the batch of delete requests.
  const idle = await observeMerge(env, { finishedTables });
  assert.deepEqual([idle.gets, idle.puts, idle.chunkGets], [1, 0, 0]);
  // The new chunks overlap as little as those of an ingester that gets lines out of order.
  const range = (first: number) => Array.from({ length: 101 }, (_, index) => first + index);
  await storeSeconds(env, range(100), range(198.5));
  assert.equal((await observeMerge(env)).chunkGets, 0);
  await storeSeconds(env, [1, 3]);
  assert.equal((await observeMerge(env, { finishedTables })).duplicates, 2);
});

test("an ingester's new index file does not hold the merge up", async () => {
  const env = await setUp([1, 2, 3], [1, 2]);
  await env.storeChunks([toChunk([{ timeMs: MIDNIGHT + 9000, line: "new" }])]);
  assert.equal((await runOverlapMerge(createOptions(env)))?.chunksBefore, 1);
});

test("each pass makes progress even if its time is up", async () => {
  const env = await setUp([1, 2, 3], [1, 2], [2, 3], [11, 13, 15], [12, 14], [21, 22], [22]);
  const removed: unknown[] = [];
  for (let pass = 0; pass < 5; pass++) {
    const store = overrideStore(env.objects, {
      get: async (key, options) => {
        if (parseChunkKey(key)) await env.clock.advance(10);
        return await env.objects.get(key, options);
      },
    });
    const options = createOptions(env, { store });
    removed.push((await runOverlapMerge(options, env.clock.ticksMs() + 1))?.chunksBefore);
  }
  assert.deepEqual(removed, [1, 1, 0, 1, 0]);
});

test("a copy is not dropped in favour of a chunk that is damaged, missing or only cached", async () => {
  for (const fault of ["truncated", "altered", "missing", "cached"]) {
    const env = await setUp([1, 2, 3], [1, 2], [1]);
    const { key } = (await env.indexedChunks()).find(
      ({ name }) => name.throughMs % 10_000 === 3000,
    )!;
    const bytes = (await env.objects.get(key))!;
    const text = bytes.lastIndexOf("a".charCodeAt(0));
    if (fault === "truncated") await env.objects.put(key, bytes.slice(0, -9));
    else if (fault === "altered") await env.objects.put(key, bytes.with(text, 0));
    else await env.objects.delete(key);
    const store = overrideStore(env.objects, {
      get: async (wanted, options) =>
        fault === "cached" && wanted === key && !options?.range
          ? bytes
          : await env.objects.get(wanted, options),
    });
    const report = await runOverlapMerge(createOptions(env, { store }));
    assert.deepEqual([report?.chunksBefore, report?.duplicates], [1, 1], fault);
    const ends = (await env.indexedChunks()).map(({ name }) => name.throughMs - MIDNIGHT);
    assert.deepEqual(ends.sort(), [2000, 3000], fault);
  }
});

test("a new chunk that fails verification replaces nothing", async () => {
  const env = await setUp([1, 2, 4], [1, 3]);
  const before = await env.indexedChunks();
  const codecs = {
    ...createOptions(env).codecs,
    compress: (_: unknown, bytes: Uint8Array) => bytes.map((byte) => (byte === 0x74 ? 0x75 : byte)),
  };
  assert.equal((await observeMerge(env, { codecs })).chunkPuts, 0);
  assert.deepEqual(await env.indexedChunks(), before);
});

test("two index entries for one chunk are not copies of each other", () => {
  const { schema } = createOptions(new CompactorTestEnv({ nowMs: 0 }));
  const table = { name: "t", number: 0, fromMs: 0, throughMs: DAY_MS - 1, period: schema[0]! };
  const ref = { fromMs: 5, throughMs: 9, checksum: 1, kb: 1, entries: 3 };
  assert.equal(planOverlaps([ref, { ...ref, kb: 0 }], table, schema), undefined);
});

test("generated replicas, stored in any order, end as one copy with the same results", async () => {
  let copies = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const random = new Random(seed);
    const hasTies = seed % 2 === 0;
    let timeMs = MIDNIGHT - random.int(0, 300_000);
    const lines = Array.from({ length: 200 }, (_, at): Line => {
      timeMs += 1000 * random.int(hasTies ? 0 : 1, 3);
      // Some neighbours differ in their metadata alone.
      return { timeMs, line: `ünï ${at >> 1}`, metadata: at % 2 ? [["id", `${at % 5}`]] : [] };
    });
    const chunks = [0, 1, 2].flatMap((replica) => {
      // Each replica misses other lines.
      const gap = 65 * replica + random.int(0, 40);
      const left = lines.toSpliced(gap, random.int(0, 25));
      const cut = [];
      while (left.length > 0) cut.push(toChunk(left.splice(0, random.int(1, 60))));
      return cut;
    });
    const env = new CompactorTestEnv({ nowMs: MIDNIGHT + HOUR_MS });
    const chunkMerge = { ...SETTINGS, targetSize: random.pick([700, 1 << 20]) };
    while (chunks.length > 0) {
      const count = random.pick([1, 4, 100]);
      await env.storeChunks(chunks.splice(random.int(0, chunks.length), count));
      await env.clock.advance(1000);
      const { overlaps } = await runPass(createOptions(env, { chunkMerge }));
      assert.deepEqual(overlaps?.failures, [], `seed ${seed}`);
    }
    const single = new CompactorTestEnv({ nowMs: MIDNIGHT + HOUR_MS });
    await single.storeChunks([toChunk(lines)]);
    await sweepLater(env);
    assert.deepEqual(await env.indexedLines(), await single.indexedLines(), `seed ${seed}`);
    const stored = (await listStoredRows(env)).reduce((sum, rows) => sum + rows);
    copies += stored / lines.length / 60;
    assert.ok(stored <= 1.03 * lines.length, `seed ${seed} stores ${stored} lines`);
    // No replica may have all lines of one timestamp, and then their order is not known.
    if (hasTies) continue;
    assert.deepEqual(
      await queryDays(newQuerier(env)),
      await queryDays(newQuerier(single)),
      `seed ${seed}`,
    );
  }
  assert.ok(copies < 1.005, `${copies} copies`);
});

test("lines of one timestamp keep their order when a gap is filled", async () => {
  const env = new CompactorTestEnv({ nowMs: MIDNIGHT + HOUR_MS });
  // The digit is the second.
  const toLines = (text: string) =>
    text.split(" ").map((line) => ({ timeMs: MIDNIGHT + 1000 * Number(line[0]), line }));
  await env.storeChunks(["1a 1b 2x 3a 4a 5a", "1b 2z 2y 2x 3a"].map(toLines).map(toChunk));
  const before = await queryDays(newQuerier(env));
  assert.equal((await runPass(createOptions(env))).overlaps?.chunksAfter, 1);
  assert.deepEqual(await queryDays(newQuerier(env)), before);
});

test("a crash at any store call loses and duplicates nothing, for new and running readers", async () => {
  let crashPoint = 0;
  for (; ; crashPoint++) {
    const env = await setUp([-2, -1, 1, 2], [-3, -1, 1, 3], [5, 6, 8], [5, 7], [6]);
    const running = newQuerier(env);
    const before = await queryDays(running);
    // Each crash point is tried twice: once with an interrupted put lost, and once with it stored.
    const nth = 1 + (crashPoint >> 1);
    env.objects.faults.add({ op: "*", nth, writtenFraction: crashPoint % 2, stop: true });
    const report = await runOverlapMerge(createOptions(env)).catch((error) =>
      assert.ok(error instanceof Unavailable),
    );
    if (report?.failures.length === 0) break;
    env.objects.faults.clear();
    env.objects.restart();
    assert.deepEqual(await env.leakedChunks(), [], `kill ${crashPoint}`);
    assert.deepEqual(await queryDays(newQuerier(env)), before, `kill ${crashPoint}`);
    for (let pass = 0; pass < 2; pass++) {
      await env.clock.advance(SWEEP_DELAY_MS);
      assert.deepEqual(await queryDays(running), before, `kill ${crashPoint}`);
      await runPass(createOptions(env));
      assert.deepEqual(await queryDays(running), before, `kill ${crashPoint}`);
    }
    assert.deepEqual(await listStoredRows(env), [1, 1, 4, 4], `kill ${crashPoint}`);
  }
  assert.ok(crashPoint > 50, `only ${crashPoint} kills`);
});

test("a delete request reaches a chunk that only one of its tables has dropped", async () => {
  const env = await setUp([-2, -1, 1, 2], [-1, 1]);
  const store = overrideStore(env.objects, {
    put: async (key, ...rest) => {
      if (key.includes(`index_${MIDNIGHT / DAY_MS}/`)) throw new Unavailable("injected");
      return await env.objects.put(key, ...rest);
    },
  });
  assert.equal((await runOverlapMerge(createOptions(env, { store })))?.chunksBefore, 1);
  const range = { startMs: MIDNIGHT - 1500, endMs: MIDNIGHT - 500 };
  await env.requestDelete({ tenant: "t", id: "00000001", query: '{app="x"}', ...range });
  await env.clock.advance(25 * HOUR_MS);
  await runPass(createOptions(env));
  await sweepLater(env);
  assert.deepEqual(await listStoredRows(env), [3]);
});
