/** Tests the size limit of local segments, and that their bucket is never changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { listKeys } from "../objects/list-keys.ts";
import { SEGMENTS_PREFIX } from "./keys.ts";
import { LocalSegments } from "./local-segments.ts";

const keyOfDay = (day: number) => `${SEGMENTS_PREFIX}t/${day}/1-0-0-10-ab.seg`;

test("newer days displace older ones, also when a restart lowers the limit", async () => {
  const disk = new MemoryObjectStore();
  const segments = new LocalSegments(disk, 250);
  const store = segments.wrap(new MemoryObjectStore());
  const put = (day: number) => store.put(keyOfDay(day), new Uint8Array(100));
  await put(5);
  await put(4);
  await assert.rejects(put(3), /ENOSPC/);
  assert.equal(segments.firstFittingDay, 4);
  await put(6);
  assert.deepEqual(await listKeys(store, SEGMENTS_PREFIX), [5, 6].map(keyOfDay));
  assert.equal(segments.firstFittingDay, 5);

  const restarted = new LocalSegments(disk, 150);
  restarted.wrap(new MemoryObjectStore());
  await restarted.trim();
  assert.deepEqual(await listKeys(store, SEGMENTS_PREFIX), [keyOfDay(6)]);
});

test("nothing is written to or deleted from the bucket", async () => {
  const bucket = new MemoryObjectStore();
  await bucket.put("index/a", Uint8Array.of(1));
  const store = new LocalSegments(new MemoryObjectStore(), 1000).wrap(bucket);
  await store.put(keyOfDay(1), Uint8Array.of(2));
  await assert.rejects(store.put("index/b", Uint8Array.of(2)), /read-only/);
  await assert.rejects(store.delete("index/a"), /read-only/);
  assert.deepEqual(await listKeys(bucket, ""), ["index/a"]);
  assert.deepEqual(await store.get("index/a"), Uint8Array.of(1));
});
