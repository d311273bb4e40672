/**
 * Tests how keys are assigned to one of several buckets, and how the buckets' listings are merged.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ObjectInfo } from "../../ports/object-store.ts";
import { mergeListings, selectBucket } from "./bucket-sharding.ts";

test("selectBucket() uses 32-bit FNV-1a", () => {
  // The expected hashes are the published FNV-1a test vectors.
  const buckets = Array.from({ length: 1000 }, (_, index) => String(index));
  assert.equal(selectBucket("", buckets), String(0x811c9dc5 % 1000));
  assert.equal(selectBucket("a", buckets), String(0xe40c292c % 1000));
  assert.equal(selectBucket("foobar", buckets), String(0xbf9cf968 % 1000));
  assert.equal(selectBucket("foobar", ["only"]), "only");
});

test("mergeListings() merges in byte order", async () => {
  async function* list(...keys: string[]): AsyncGenerator<ObjectInfo> {
    for (const key of keys) yield { key, size: 1 };
  }
  const keys = async (...lists: AsyncGenerator<ObjectInfo>[]) =>
    (await Array.fromAsync(mergeListings(lists))).map(({ key }) => key);
  assert.deepEqual(await keys(list("a", "d", "é"), list(), list("b", "c", "😀"), list("e")), [
    "a",
    "b",
    "c",
    "d",
    "e",
    "é",
    "😀",
  ]);
  assert.deepEqual(await keys(list(), list()), []);
});
