/** Tests a schema whose periods are in different stores. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";
import { Buckets } from "./buckets.ts";

/** Days since the epoch. The second period begins here. */
const BOUNDARY_DAY = 19_660;
const MINUTE = 60_000;

const PERIOD = { store: "tsdb", tableMs: DAY_MS, indexPrefix: "index_" } as const;
const SCHEMA: Schema = [
  { ...PERIOD, fromMs: 0, schema: "v12", objectStore: "filesystem" },
  { ...PERIOD, fromMs: BOUNDARY_DAY * DAY_MS, schema: "v13", objectStore: "s3" },
];

interface Stores {
  readonly old: MemoryObjectStore;
  readonly new: MemoryObjectStore;
}

const LIMITS = {
  forTenant: () => ({ ...DEFAULT_LIMITS, rejectOldSamples: false, maxEntriesLimitPerQuery: 0 }),
};
const clock = new SimClock(msToNs((BOUNDARY_DAY + 2) * DAY_MS));

function openBuckets(stores: Stores): Buckets {
  const shared = {
    codecs: portableCodecs,
    clock,
    limits: LIMITS,
    logger: NOOP_LOGGER,
    schema: SCHEMA,
  };
  const createBucket = (name: string, objects: MemoryObjectStore, form: "filesystem" | "plain") =>
    new Bucket({
      ...shared,
      objects,
      form,
      indexPrefix: "index/",
      uploader: "u",
      periods: new Set(SCHEMA.filter(({ objectStore }) => objectStore === name)),
    });
  return new Buckets([
    createBucket("filesystem", stores.old, "filesystem"),
    createBucket("s3", stores.new, "plain"),
  ]);
}

/** Stores one chunk of stream `{app}` with a line at each offset, in minutes from the boundary. */
async function storeChunk(stores: Stores, app: string, minutes: readonly number[]): Promise<void> {
  const settings = { ...DEFAULT_INGESTER, maxChunkAgeMs: 10 * DAY_MS };
  const deps = { limits: LIMITS, codecs: portableCodecs, clock, logger: NOOP_LOGGER };
  const ingester = new Ingester({ ...deps, settings, schema: SCHEMA, meter: NOOP_METER });
  const labels = createLabels({ app });
  const texts = minutes.map((minute) => `${app} ${minute}`);
  const ends = new Uint32Array(texts.length);
  // Fill `ends` with the offset at which each line ends.
  texts.reduce((end, text, row) => (ends[row] = end + text.length), 0);
  const rows = {
    rows: texts.length,
    times: BigInt64Array.from(minutes, (minute) => msToNs(BOUNDARY_DAY * DAY_MS + minute * MINUTE)),
    text: utf8(texts.join("")),
    starts: ends.map((end, row) => end - texts[row]!.length),
    ends,
  };
  await ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  await ingester.createFlusher(openBuckets(stores)).sweep({ force: true });
}

async function queryLines(stores: Stores, query = '{app=~".+"}'): Promise<string[]> {
  const sources = [openBuckets(stores).source];
  const querier = new Querier({ sources, limits: LIMITS, clock });
  const range = {
    start: msToNs((BOUNDARY_DAY - 9) * DAY_MS),
    end: msToNs((BOUNDARY_DAY + 9) * DAY_MS),
  };
  const result = querier.lines(
    [SINGLE_TENANT],
    {
      kind: "range",
      query,
      ...range,
      stepMs: 10 ** 7,
      interval: 0n,
      limit: Number.POSITIVE_INFINITY,
      direction: "forward",
    },
    new AbortController().signal,
  );
  const found: string[] = [];
  for await (const batch of result.batches) found.push(...batch.map(({ line }) => line));
  assert.deepEqual(result.scan.warnings, []);
  return found;
}

async function listContents(
  objects: MemoryObjectStore,
): Promise<{ chunks: string[]; tables: string[] }> {
  const all = (await Array.fromAsync(objects.list(""))).map(({ key }) => key);
  const tables = all.filter((key) => key.startsWith("index/")).map((key) => key.split("/")[1]!);
  return { chunks: all.filter((key) => !key.startsWith("index/")), tables: [...new Set(tables)] };
}

const createStores = (): Stores => ({ old: new MemoryObjectStore(), new: new MemoryObjectStore() });

test("chunks and tables go to their period's store, in its key format", async () => {
  const stores = createStores();
  await storeChunk(stores, "a", [-30, -20]);
  await storeChunk(stores, "b", [20, 30]);
  const oldKeys = await listContents(stores.old);
  const newKeys = await listContents(stores.new);
  assert.deepEqual(oldKeys.tables, [`index_${BOUNDARY_DAY - 1}`]);
  assert.deepEqual(newKeys.tables, [`index_${BOUNDARY_DAY}`]);
  // On disk the last key component is base64-encoded. In S3 the key is used as is.
  assert.match(oldKeys.chunks.join(" "), /^fake\/[0-9a-f]+\/[A-Za-z0-9+_-]+=*$/);
  assert.match(newKeys.chunks.join(" "), /^fake\/[0-9a-f]+\/[0-9a-f]+:[0-9a-f]+:[0-9a-f]+$/);
  assert.deepEqual(await queryLines(stores), ["a -30", "a -20", "b 20", "b 30"]);
  assert.deepEqual(await queryLines(stores, '{app="b"}'), ["b 20", "b 30"]);
});

test("a chunk that spans the boundary is in both stores, and its lines are returned once", async () => {
  const stores = createStores();
  await storeChunk(stores, "a", [-30, -1, 0, 1, 30]);
  const oldKeys = await listContents(stores.old);
  const newKeys = await listContents(stores.new);
  assert.deepEqual([oldKeys.chunks.length, oldKeys.tables], [1, [`index_${BOUNDARY_DAY - 1}`]]);
  assert.deepEqual([newKeys.chunks.length, newKeys.tables], [1, [`index_${BOUNDARY_DAY}`]]);
  assert.deepEqual(await queryLines(stores), ["a -30", "a -1", "a 0", "a 1", "a 30"]);
});

test("a put that fails in one store succeeds on retry", async () => {
  const stores = createStores();
  stores.new.faults.add({ op: "put", nth: 1 });
  await storeChunk(stores, "a", [-1, 1]).catch(() => {});
  await storeChunk(stores, "a", [-1, 1]);
  assert.deepEqual(await queryLines(stores), ["a -1", "a 1"]);
});

test("a bucket ignores tables of another store's period", async () => {
  const stores = createStores();
  await storeChunk(stores, "a", [-30, 30]);
  // Simulate an old table that was copied to the new store without its chunks.
  for await (const { key } of stores.old.list("index/")) {
    await stores.new.put(key, (await stores.old.get(key))!);
  }
  for await (const { key } of stores.new.list("fake/")) await stores.new.delete(key);
  const sources = openBuckets(stores).all[1]!.source;
  const found = await sources.streams({
    tenant: SINGLE_TENANT,
    matchers: [],
    from: msToNs((BOUNDARY_DAY - 5) * DAY_MS),
    through: msToNs(BOUNDARY_DAY * DAY_MS - 1),
  });
  assert.deepEqual(found, []);
});

test("tenants() and bounds() cover all stores", async () => {
  const stores = createStores();
  assert.deepEqual(await openBuckets(stores).bounds(SINGLE_TENANT), { fromMs: 0, throughMs: 0 });
  await storeChunk(stores, "a", [-30]);
  await storeChunk(stores, "b", [30]);
  const buckets = openBuckets(stores);
  assert.deepEqual(await buckets.tenants(), [SINGLE_TENANT]);
  assert.deepEqual(await buckets.bounds(SINGLE_TENANT), {
    fromMs: BOUNDARY_DAY * DAY_MS - 30 * MINUTE,
    throughMs: BOUNDARY_DAY * DAY_MS + 30 * MINUTE,
  });
});
