/** Tests the bounds of the cache on the local disk, and the index segments in it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { ANY_CACHE_FILE_PATTERN } from "../index/index-cache.ts";
import { SegmentCache } from "../segments/segment-cache.ts";
import { StoredDays, TENANT } from "../testing/stored-days.ts";
import { DiskCache, type DiskCacheOptions } from "./disk-cache.ts";
import { listKeys } from "./list-keys.ts";

const FILE = new Uint8Array(1 << 20);
const COUNT = 'sum by (level) (count_over_time({app=~".+"} | logfmt [30m]))';

function openCache(folder: MemoryObjectStore, overrides: Partial<DiskCacheOptions> = {}) {
  return new DiskCache({
    folder,
    measureDisk: async () => undefined,
    maxBytes: 0,
    pattern: /^file/,
    clock: new SimClock(0n),
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    ...overrides,
  });
}

test("the least recently used files are evicted, also those of an earlier process, but no others", async () => {
  const folder = new MemoryObjectStore();
  await folder.put("other", FILE);
  const cache = openCache(folder, { maxBytes: 3 * FILE.length });
  for (const name of ["file1", "file2", "file3"]) await cache.put(name, FILE);
  await cache.get("file1");
  await cache.put("file4", FILE);
  assert.deepEqual(await listKeys(folder, ""), ["file1", "file3", "file4", "other"]);
  assert.equal(await cache.put("file5", new Uint8Array(4 * FILE.length)), false);
  await openCache(folder, { maxBytes: FILE.length }).put("file6", FILE);
  assert.deepEqual(await listKeys(folder, ""), ["file6", "other"]);
});

test("the cache gives its space back as the WAL fills the disk", async () => {
  const folder = new MemoryObjectStore();
  const clock = new SimClock(0n);
  const countFiles = async () => (await listKeys(folder, "")).length;
  let walFiles = 0;
  const measureDisk = async () => ({
    total: 100 * FILE.length,
    free: (100 - walFiles - (await countFiles())) * FILE.length,
  });
  const cache = openCache(folder, { measureDisk, clock });
  const shutdown = new AbortController();
  const running = cache.run(shutdown.signal);
  for (let number = 0; number < 40; number++) await cache.put(`file${number}`, FILE);
  const counts = [];
  for (walFiles of [0, 60, 80]) {
    await clock.advance(2000);
    counts.push(await countFiles());
  }
  // It takes a quarter of the disk, and half of what is free beyond a fifth.
  assert.deepEqual(counts, [25, 10, 0]);
  assert.equal(await cache.put("file0", FILE), false);
  shutdown.abort();
  await running;
});

test("a failing disk reads as a miss, and a failed delete is repeated", async () => {
  const folder = new MemoryObjectStore();
  const clock = new SimClock(0n);
  const cache = openCache(folder, { clock });
  await cache.put("file1", FILE);
  for (const op of ["put", "get", "delete"]) folder.faults.add({ op, nth: 1 });
  assert.deepEqual([await cache.put("file2", FILE), await cache.get("file1")], [false, undefined]);
  assert.deepEqual(await listKeys(folder, ""), ["file1"]);
  void cache.run(new AbortController().signal);
  await clock.advance(1);
  assert.deepEqual(await listKeys(folder, ""), []);
});

/** Returns a function that starts a new process on the same cache folder. */
async function setUpSegments() {
  const stored = await StoredDays.create(2, 2, 300);
  await stored.compact();
  const folder = new MemoryObjectStore();
  const { clock } = stored.env;
  const restart = () => {
    const diskCache = new SegmentCache({
      folder: openCache(folder, { pattern: ANY_CACHE_FILE_PATTERN, clock }),
      ttlMs: 7 * DAY_MS,
      memory: new MemoryCache(),
      clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
    });
    const reader = stored.openReader({ diskCache });
    const countReads = async () => {
      const { select } = await stored.query(COUNT, {}, reader);
      await diskCache.drain();
      return select("segment").length;
    };
    return { reader, countReads };
  };
  assert.equal(await restart().countReads(), 2);
  return { stored, folder, restart };
}

test("segments survive a restart, and are fetched again if their files are damaged", async () => {
  const { folder, restart } = await setUpSegments();
  assert.equal(await restart().countReads(), 0);
  const damages = [
    (bytes: Uint8Array) => bytes.subarray(0, -1),
    (bytes: Uint8Array) => bytes.with(-20, bytes.at(-20)! ^ 1),
    (bytes: Uint8Array) => bytes.fill(0),
  ];
  for (const damage of damages) {
    for (const key of await listKeys(folder, ""))
      await folder.put(key, damage((await folder.get(key))!));
    const { reader, countReads } = restart();
    assert.ok((await countReads()) > 0);
    assert.equal(reader.segments.damagedCount, 0);
    assert.equal(await restart().countReads(), 0);
  }
});

test("a delete reaches the compactor's cache at once, and that of another process when it syncs", async () => {
  for (const isCompactor of [true, false]) {
    const { stored, folder, restart } = await setUpSegments();
    const { env } = stored;
    const { reader } = restart();
    const range = { startMs: 0, endMs: env.clock.nowMs() };
    await env.requestDelete({ tenant: TENANT, id: "00000001", query: '{app="a"}', ...range });
    await env.clock.advance(2 * DAY_MS);
    await reader.segments.syncDiskCache();
    assert.equal((await listKeys(folder, "")).length, 2);
    await stored.compact({}, isCompactor ? reader : undefined);
    if (!isCompactor) await reader.segments.syncDiskCache();
    assert.deepEqual(await listKeys(folder, ""), []);
  }
});

test("days that are not queried expire, and an outage of the store evicts nothing", async () => {
  const { stored, folder, restart } = await setUpSegments();
  const { segments } = restart().reader;
  stored.env.objects.faults.add({ op: "list", nth: 1, stop: true });
  await segments.syncDiskCache();
  assert.equal((await listKeys(folder, "")).length, 2);
  await stored.env.clock.advance(7 * DAY_MS);
  await segments.syncDiskCache();
  assert.deepEqual(await listKeys(folder, ""), []);
});
