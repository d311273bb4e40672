/**
 * Tests queries against a slow object store: each object is fetched once, concurrently, within the
 * prefetch bounds and only if needed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { START } from "../../../fixtures/http/in-memory-server.ts";
import { Ingester } from "../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import type { BlockHandle, Span } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { GetOptions } from "../../ports/object-store.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { Querier } from "./querier.ts";
import { toPushedStream } from "./scan/memory-scanner.ts";
import { type FetchBounds, Prefetcher } from "./spans/prefetch.ts";
import { createStoredSpan } from "./testing/stored-span.ts";

const PERIOD = { fromMs: 0, schema: "v13", store: "tsdb", objectStore: "s3" } as const;
const SCHEMA: Schema = [{ ...PERIOD, indexPrefix: "index_", tableMs: DAY_MS }];
const LIMITS = {
  forTenant: () => ({ ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0, rejectOldSamples: false }),
};
/** A scan starts by prefetching this many chunks, besides the one that it awaits. */
const INITIAL_PREFETCH_CHUNKS = 32;
const DAYS = 3;
const CHUNKS_PER_DAY = 20;
const LINES_PER_CHUNK = 30;

/** An object store that delays each read, and counts the reads of each key. */
class SlowStore extends MemoryObjectStore {
  readonly getsByKey = new Map<string, number>();
  inFlight = 0;
  peakInFlight = 0;
  fetchedBytes = 0;

  override async get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    this.getsByKey.set(key, (this.getsByKey.get(key) ?? 0) + 1);
    this.inFlight++;
    this.peakInFlight = Math.max(this.peakInFlight, this.inFlight);
    // Yield, so that the caller can start all its concurrent requests.
    for (let turn = 0; turn < 20; turn++) await undefined;
    const bytes = await super.get(key, options);
    this.inFlight--;
    this.fetchedBytes += bytes?.length ?? 0;
    return bytes;
  }
}

/** Three days of single-chunk streams with random lines. */
const populatedStore = (async (): Promise<MemoryObjectStore> => {
  const objects = new MemoryObjectStore();
  const clock = new SimClock(START);
  const deps = {
    codecs: portableCodecs,
    clock,
    limits: LIMITS,
    logger: NOOP_LOGGER,
    schema: SCHEMA,
  };
  const bucket = new Bucket({
    ...deps,
    objects,
    form: "plain",
    indexPrefix: "index/",
    uploader: "u",
  });
  const random = new Random(7);
  for (let day = 0; day < DAYS; day++) {
    const ingester = new Ingester({ ...deps, settings: DEFAULT_INGESTER, meter: NOOP_METER });
    for (let chunk = 0; chunk < CHUNKS_PER_DAY; chunk++) {
      const labels = createLabels({ app: `a${day}-${chunk}` });
      const hoursAgo = day * 24 + 1 + (chunk % 8);
      const firstTime = START - BigInt(hoursAgo * 3600) * NS_PER_SECOND;
      const entries = Array.from({ length: LINES_PER_CHUNK }, (_, row) => ({
        time: firstTime + BigInt(row),
        line: hex(random.bytes(200)),
        metadata: [],
      }));
      await ingester.push(SINGLE_TENANT, [toPushedStream(labels, entries)]);
    }
    await ingester.createFlusher(bucket).sweep({ force: true });
  }
  return objects;
})();

function hex(bytes: Uint8Array): string {
  return [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Creates a querier with empty caches. */
async function setUp(fetch?: FetchBounds): Promise<{ store: SlowStore; querier: Querier }> {
  const store = new SlowStore();
  const sourceStore = await populatedStore;
  for await (const { key } of sourceStore.list(""))
    await store.put(key, (await sourceStore.get(key))!);
  const clock = new SimClock(START);
  const bucket = new Bucket({
    objects: store,
    codecs: portableCodecs,
    clock,
    limits: LIMITS,
    logger: NOOP_LOGGER,
    schema: SCHEMA,
    form: "plain",
    indexPrefix: "index/",
    uploader: "u",
  });
  const sources = [bucket.source];
  const bounds = fetch === undefined ? {} : { fetch };
  return { store, querier: new Querier({ sources, limits: LIMITS, clock, ...bounds }) };
}

const RANGE: Omit<RangeRequest, "query"> = {
  kind: "range",
  start: START - BigInt(DAYS * 24 * 3600) * NS_PER_SECOND,
  end: START,
  stepMs: 3_600_000,
  interval: 0n,
  limit: 10 ** 6,
  direction: "backward",
};

async function run(querier: Querier, query: string, limit = RANGE.limit) {
  const prepared = querier.prepare([SINGLE_TENANT], { ...RANGE, query, limit });
  return await prepared.run(new AbortController().signal);
}

for (const query of [
  '{app=~".+"}',
  '{app=~".+"} |= "abc" | logfmt',
  'sum(count_over_time({app=~".+"}[1h]))',
  'sum(rate({app=~".+"}[1h])) / sum(count_over_time({app=~".+"} |= "0" [2h]))',
]) {
  test(`${query} fetches each object once`, async () => {
    const { store, querier } = await setUp();
    const { warnings } = await run(querier, query);
    assert.deepEqual(warnings, []);
    // Each day has its chunks and one index file.
    assert.equal(store.getsByKey.size, DAYS * (CHUNKS_PER_DAY + 1));
    for (const [key, count] of store.getsByKey) assert.equal(count, 1, key);
  });
}

test("concurrent queries share one fetch of each index file", async () => {
  const { store, querier } = await setUp();
  await Promise.all([1, 2, 3].map(() => run(querier, '{app=~".+"}')));
  const index = [...store.getsByKey].filter(([key]) => key.startsWith("index/"));
  assert.deepEqual(
    index.map(([, count]) => count),
    [1, 1, 1],
  );
});

test("objects are fetched concurrently, within the bound", async () => {
  const parallel = await setUp();
  await run(parallel.querier, '{app=~".+"}');
  assert.ok(parallel.store.peakInFlight > 8, `${parallel.store.peakInFlight} at once`);
  assert.ok(parallel.store.peakInFlight <= INITIAL_PREFETCH_CHUNKS + 1);
  const narrow = await setUp({ bytes: 1 << 30, spans: 3 });
  await run(narrow.querier, '{app=~".+"}');
  // The peak is either one index file per day, or three prefetched chunks plus the awaited one.
  assert.ok(
    narrow.store.peakInFlight <= Math.max(DAYS, 3 + 1),
    `${narrow.store.peakInFlight} at once`,
  );
});

test("a query that reaches its limit prefetches no more than the bound", async () => {
  const { store, querier } = await setUp({ bytes: 30_000, spans: 32 });
  await run(querier, '{app=~".+"}', 5);
  const chunks = [...store.getsByKey.keys()].filter((key) => !key.startsWith("index/"));
  assert.ok(chunks.length < (DAYS * CHUNKS_PER_DAY) / 2, `${chunks.length} chunks for five lines`);
});

/**
 * Fake chunk handles (spans) with an estimated and an actual size. `openBytes` counts the bytes of
 * opened spans, and a test subtracts from it as it consumes them.
 */
class TrackedSpans {
  readonly spans: readonly Span[];
  openBytes = 0;
  peakOpenBytes = 0;

  constructor(
    count: number,
    { estimatedBytes, actualBytes }: { estimatedBytes: number; actualBytes: number },
  ) {
    this.spans = Array.from({ length: count }, (_, index) =>
      this.#span(index, estimatedBytes, actualBytes),
    );
  }

  #span(index: number, estimatedBytes: number, actualBytes: number): Span {
    return createStoredSpan({
      minTime: BigInt(index),
      maxTime: BigInt(index),
      bytes: estimatedBytes,
      heldBytes: () => actualBytes,
      open: async () => {
        this.openBytes += actualBytes;
        this.peakOpenBytes = Math.max(this.peakOpenBytes, this.openBytes);
        for (let turn = 0; turn < 5; turn++) await undefined;
        return [] as BlockHandle[];
      },
    });
  }
}

test("prefetched bytes stay within the bound in any order of consumption", async () => {
  const random = new Random(3);
  for (const size of [1, 10, 99]) {
    const tracked = new TrackedSpans(200, { estimatedBytes: size, actualBytes: size });
    const prefetcher = new Prefetcher(
      tracked.spans,
      { bytes: 100, spans: 1000 },
      unlimitedMemory(),
    );
    // Shuffle the spans locally, moving each by at most five places.
    const order = tracked.spans.map((span, index) => ({ span, rank: index + random.int(0, 6) }));
    for (const { span } of order.sort((a, b) => a.rank - b.rank)) {
      await prefetcher.take(span);
      tracked.openBytes -= size;
    }
    assert.equal(tracked.openBytes, 0);
    // The awaited span is fetched even if it exceeds the bound.
    assert.ok(tracked.peakOpenBytes <= 100 + size, `${tracked.peakOpenBytes} of spans of ${size}`);
    assert.ok(tracked.peakOpenBytes > 100 - size);
  }
});

test("an underestimated span counts at its actual size once fetched", async () => {
  const tracked = new TrackedSpans(400, { estimatedBytes: 1, actualBytes: 10 });
  const prefetcher = new Prefetcher(tracked.spans, { bytes: 100, spans: 8 }, unlimitedMemory());
  let steadyStatePeak = 0;
  for (const [index, span] of tracked.spans.entries()) {
    await prefetcher.take(span);
    tracked.openBytes -= 10;
    if (index > 50) steadyStatePeak = Math.max(steadyStatePeak, tracked.openBytes);
  }
  assert.ok(steadyStatePeak <= 100, `${steadyStatePeak} bytes`);
});

test("a scan that ends early aborts its requests", async () => {
  const { store, querier } = await setUp();
  const signals: AbortSignal[] = [];
  const get = store.get.bind(store);
  store.get = (key, options = {}) => {
    if (options.signal !== undefined) signals.push(options.signal);
    return get(key, options);
  };
  await run(querier, '{app=~".+"}', 1);
  assert.ok(signals.length > 0 && signals.every((signal) => signal.aborted));
});
