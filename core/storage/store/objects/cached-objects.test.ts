/**
 * Tests the shared cache in front of an object store: checksum verification, what is cached, and
 * skipping duplicate uploads.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { EmbeddedCache } from "../../../lib/cache/embedded-cache.ts";
import { Metrics } from "../../../server/telemetry/metrics.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { filesystemKey } from "../../chunk/keys.ts";
import { cachedObjects } from "./cached-objects.ts";

const BYTES = utf8("the bytes of an object");
const CHUNK_KEY = `fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:${crc32c(BYTES).toString(16)}`;
const INDEX_KEY = "index/index_19658/1-a-1.tsdb.gz";

function setUp({ useWrittenCache = false } = {}) {
  const cache = new EmbeddedCache({ maxBytes: 1 << 20, ttlMs: 0, clock: new SimClock() });
  const store = new MemoryObjectStore();
  const meter = new Metrics();
  const caches = useWrittenCache ? { written: cache } : { chunks: cache, index: cache };
  return { cache, store, meter, cached: cachedObjects(store, { ...caches, meter }) };
}

// Each case is an object's name in the store and its key in the cache.
for (const [name, key] of [
  [CHUNK_KEY, CHUNK_KEY],
  [filesystemKey(CHUNK_KEY), CHUNK_KEY],
  [INDEX_KEY, `lokits-index:1:${INDEX_KEY}`],
] as const) {
  test(`${name} is served from the cache unless the cached value is corrupt`, async () => {
    const { cache, store, cached } = setUp();
    await store.put(name, BYTES);
    await cache.put(key, utf8("something else"));
    assert.deepEqual(await cached.get(name), BYTES);
    await store.delete(name);
    assert.deepEqual(await cached.get(name), BYTES);
    await cache.put(key, new Uint8Array());
    assert.equal(await cached.get(name), undefined);
  });
}

test("each range of an index segment is read from the store once", async () => {
  const { store, cached } = setUp();
  const name = "lokits/segments/fake/19658/1-2-3-4-ab.seg";
  const read = (offset: number) => cached.get(name, { range: { offset, size: 2 } });
  await store.put(name, BYTES);
  await read(1);
  await store.delete(name);
  assert.deepEqual([await read(1), await read(2)], [BYTES.slice(1, 3), undefined]);
});

test("mutable objects are not cached", async () => {
  const { store, cached } = setUp();
  const name = "index/delete_requests/delete_requests.gz";
  await cached.put(name, BYTES);
  await cached.get(name);
  await store.delete(name);
  assert.equal(await cached.get(name), undefined);
});

test("a chunk that another replica stored is not uploaded again, unless the store has lost it", async () => {
  for (const { store, cached, meter } of [setUp(), setUp({ useWrittenCache: true })]) {
    for (let replica = 0; replica < 3; replica++) await cached.put(CHUNK_KEY, BYTES);
    await store.delete(CHUNK_KEY);
    await cached.put(CHUNK_KEY, BYTES);
    assert.deepEqual(await store.get(CHUNK_KEY), BYTES);
    // The second and third replicas skipped their uploads.
    assert.match(meter.print(), /^loki_chunk_store_deduped_chunks_total 2$/m);
  }
});
