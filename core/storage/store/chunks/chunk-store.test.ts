/** Tests the chunk store's in-memory cache, and what is cleaned up when a chunk is removed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { smallBucket } from "../../../../fixtures/repair/small-bucket.ts";
import { newScanStats } from "../../../model/stats.ts";
import { parseChunkKey } from "../../chunk/keys.ts";
import { ChunkStore } from "./chunk-store.ts";

async function setUp() {
  const { objects, chunks } = await smallBucket({ form: "plain" });
  const key = chunks[0]!;
  const name = parseChunkKey(key)!;
  const location = { ...name, ref: { ...name, kb: 1, entries: 1 } };
  const store = new ChunkStore({ objects, form: "plain", cacheBytes: 1 << 20 });
  return { objects, key, location, store };
}

test("concurrent reads share a request, and later ones hit the cache", async () => {
  const { objects, key, location, store } = await setUp();
  const stats = newScanStats();
  const read = () => store.get(location, undefined, stats);
  await Promise.all([read(), read()]);
  await read();
  assert.deepEqual(
    [stats.chunkRequests, stats.chunkRequestBytes, stats.chunkCacheHits],
    [1, (await objects.get(key))!.length, 1],
  );
});

test("removing a chunk evicts it from the cache", async () => {
  const { location, store } = await setUp();
  assert.ok(await store.get(location));
  await store.remove(location);
  assert.equal(await store.get(location), undefined);
});
