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
  const place = { ...name, ref: { ...name, kb: 1, entries: 1 } };
  const store = new ChunkStore({ objects, form: "plain", cacheBytes: 1 << 20 });
  return { objects, key, place, store };
}

test("concurrent reads share a request, and later ones hit the cache", async () => {
  const { objects, key, place, store } = await setUp();
  const stats = newScanStats();
  const read = () => store.get(place, undefined, stats);
  await Promise.all([read(), read()]);
  await read();
  assert.deepEqual(
    [stats.chunkRequests, stats.chunkRequestBytes, stats.chunkCacheHits],
    [1, (await objects.get(key))!.length, 1],
  );
});

test("removing a chunk evicts it from the cache and deletes its legacy skip file", async () => {
  const { objects, key, place, store } = await setUp();
  await objects.put(`lokits/skip/${key}`, new Uint8Array(1));
  assert.ok(await store.get(place));
  await store.remove(place);
  assert.equal(await store.get(place), undefined);
  assert.equal(await objects.get(`lokits/skip/${key}`), undefined);
});
