/** Tests that a querier sees each line exactly once at every stage of a flush. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Flusher } from "../../ingest/ingester/sweep.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SCHEMA_V13, TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { Querier } from "../engine/querier.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { createClusterSource } from "./cluster-source.ts";

const START = 1_700_000_000_000_000_000n;
const SECOND = 1_000_000_000n;
const LINES = 40;
/** Just over the idle period after which a chunk is flushed. */
const PAST_IDLE_PERIOD_MS = 31 * 60_000;

/**
 * Creates three ingesters and a querier over one store. An ingester keeps lines in memory for
 * `indexVisibilityDelayMs` after it uploads their index. If `isSingleProcess` is set, the querier
 * shares the first ingester's view of the store, as in a single process.
 */
async function setup(indexVisibilityDelayMs: number, { isSingleProcess = false } = {}) {
  const objects = new MemoryObjectStore();
  const ingesterBuckets: Buckets[] = [];
  const cluster = new TestIngesters(3, {
    now: START + 60n * SECOND,
    // The upload period is so long that the index is uploaded only when a test asks for it.
    settings: { indexVisibilityDelayMs, indexUploadPeriodMs: 1e9 },
    stored: (clock) => {
      ingesterBuckets.push(openBuckets(`ingester-${ingesterBuckets.length}`, clock));
      return new UploadedChunks(ingesterBuckets.at(-1)!, { clock, schema: SCHEMA_V13 });
    },
  });
  const { clock, source, limits } = cluster;
  function openBuckets(uploader: string, clock: Clock): Buckets {
    const location = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const deps = { schema: SCHEMA_V13, limits: { forTenant: () => DEFAULT_LIMITS } };
    return new Buckets([
      new Bucket({ ...deps, ...location, codecs: portableCodecs, clock, logger: NOOP_LOGGER }),
    ]);
  }
  const push = async (number: number) => {
    const entry = { time: START + BigInt(number) * SECOND, line: `line ${number}`, metadata: [] };
    const streams = [toPushedStream(createLabels({ app: "x", pod: `${number % 3}` }), [entry])];
    for (const { ingester } of cluster.members) await ingester.push(SINGLE_TENANT, streams);
  };
  const buckets = isSingleProcess ? ingesterBuckets[0]! : openBuckets("querier", clock);
  const querier = new Querier({
    sources: [createClusterSource(source, { buckets, index: buckets.source, clock })],
    limits: { forTenant: () => limits },
    clock,
  });
  const countLines = async () => {
    const range = { kind: "range", start: START, end: START + 3600n * SECOND } as const;
    const request = { ...range, stepMs: 60_000, interval: 0n, query: '{app="x"}', limit: 1000 };
    const prepared = querier.prepare([SINGLE_TENANT], { ...request, direction: "forward" });
    const { result, warnings } = await prepared.run(new AbortController().signal);
    assert.deepEqual(warnings, []);
    assert.equal(result.kind, "streams");
    return result.streams.reduce((sum, { entries }) => sum + entries.length, 0);
  };
  const getIndexStats = async () => {
    const matchers = [{ name: "app", op: "=", value: "x" } as const];
    const request = { matchers, start: START, end: START + 3600n * SECOND };
    return await querier.indexStats([SINGLE_TENANT], request, new AbortController().signal);
  };
  const flushers = cluster.members.map(({ ingester, stored }) => ingester.createFlusher(stored!));
  const forEachFlusher = async (step: (flusher: Flusher) => Promise<unknown>) => {
    for (const flusher of flushers) await step(flusher);
  };
  // Store one line first to create the index folder, so that the querier can cache its listing.
  await push(0);
  await clock.advance(PAST_IDLE_PERIOD_MS);
  await forEachFlusher((flusher) => flusher.sweep({ force: true }));
  await clock.advance(PAST_IDLE_PERIOD_MS);
  for (let number = 1; number < LINES; number++) await push(number);
  const { members } = cluster;
  return { clock, countLines, getIndexStats, forEachFlusher, members, source, buckets };
}

for (const [variant, indexVisibilityDelayMs] of [
  ["lokits ingesters, which keep lines until the index is visible", 130_000],
  ["Loki ingesters, which release lines immediately", 0],
] as const) {
  test(`no line is missing during a flush: ${variant}`, async () => {
    const { clock, countLines, forEachFlusher, members } = await setup(indexVisibilityDelayMs);
    assert.equal(await countLines(), LINES, "in memory");
    await clock.advance(PAST_IDLE_PERIOD_MS);
    await forEachFlusher((flusher) => flusher.sweep());
    assert.equal(await countLines(), LINES, "stored, no index yet");
    await forEachFlusher((flusher) => flusher.uploadIndex());
    assert.equal(
      await countLines(),
      LINES,
      "index uploaded, but the querier's cached listing is stale",
    );
    await forEachFlusher((flusher) => flusher.sweep());
    assert.equal(
      await countLines(),
      LINES,
      "after the sweep that may release the lines from memory",
    );
    for (let seconds = 20; seconds < 1500; seconds += 20) {
      await clock.advance(20_000);
      await forEachFlusher((flusher) => flusher.sweep());
      assert.equal(await countLines(), LINES, `${seconds} s later`);
    }
    for (const { ingester } of members) {
      assert.equal(ingester.find(SINGLE_TENANT)?.index.size, 0, "memory is empty in the end");
    }
  });
}

for (const isSingleProcess of [false, true]) {
  test(`index statistics count each line once during a flush${isSingleProcess ? ", in a single process" : ""}`, async () => {
    const { clock, getIndexStats, forEachFlusher } = await setup(130_000, { isSingleProcess });
    const assertCount = async (when: string) =>
      assert.equal((await getIndexStats()).entries, LINES, when);
    await assertCount("in memory");
    await clock.advance(PAST_IDLE_PERIOD_MS);
    await forEachFlusher((flusher) => flusher.sweep());
    await assertCount("stored, no index yet");
    await forEachFlusher((flusher) => flusher.uploadIndex());
    for (let seconds = 0; seconds < 200; seconds += 20) {
      await clock.advance(20_000);
      await assertCount(`${seconds} s after the upload`);
      await forEachFlusher((flusher) => flusher.sweep());
    }
  });
}

test("lines that are released while a slow query waits for the ingesters need no second listing", async () => {
  const { clock, countLines, forEachFlusher, members, source, buckets } = await setup(0);
  const read = source.readWithFlushed.bind(source);
  source.readWithFlushed = async (...request) => {
    await clock.advance(10_000);
    await forEachFlusher((flusher) => flusher.sweep({ force: true }));
    return await read(...request);
  };
  const list = buckets.source.streams.bind(buckets.source);
  let listings = 0;
  buckets.source.streams = (...request) => {
    listings++;
    return list(...request);
  };
  assert.equal(await countLines(), LINES);
  assert.ok(members.every(({ ingester }) => ingester.lines.chunks.size === 0));
  assert.equal(listings, 1);
});
