/**
 * Tests the in-memory cache: eviction within and across its named regions, and the sharing of
 * concurrent loads.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Metrics } from "../../server/telemetry/metrics.ts";
import { MemoryBudget } from "../concurrency/memory-budget.ts";
import { Memo, MemoryCache, type Sized } from "./cache.ts";

/** Creates a cache region whose loads stay pending until the test resolves or rejects them. */
function pendingLoads() {
  const region = new MemoryCache().region<string>("test", { maxBytes: 100 });
  const loads: { resolve(entry: Sized<string> | undefined): void; reject(error: Error): void }[] =
    [];
  const load = (signal?: AbortSignal) => {
    const loader = () => {
      const pending = Promise.withResolvers<Sized<string> | undefined>();
      signal?.addEventListener("abort", () => pending.reject(signal.reason));
      loads.push(pending);
      return pending.promise;
    };
    return region.load("key", loader, signal);
  };
  return { region, loads, load };
}

const ENTRY = { value: "value", bytes: 5 };

test("a region evicts its least recently used entries and rejects oversized ones", () => {
  const cache = new MemoryCache();
  const region = cache.region<number>("test", { maxBytes: 100 });
  region.set("a", 1, 40);
  region.set("b", 2, 40);
  region.get("a");
  region.set("c", 3, 40);
  region.set("d", 4, 101);
  const values = ["a", "b", "c", "d"].map((key) => region.get(key));
  assert.deepEqual(values, [1, undefined, 3, undefined]);

  const metrics = new Metrics();
  metrics.onPrint((meter) => cache.report(meter));
  // An extra scrape checks that repeated reports count nothing twice.
  metrics.print();
  const expected = { bytes: 80, hits_total: 3, misses_total: 2, evictions_total: 1 };
  for (const [name, value] of Object.entries(expected))
    assert.ok(metrics.print().includes(`lokits_cache_${name}{region="test"} ${value}\n`), name);
});

test("regions share the budget, and the largest is evicted from first", () => {
  const cache = new MemoryCache(100);
  const index = cache.region<number>("index", { maxBytes: 100 });
  const chunks = cache.region<number>("chunks", { maxBytes: 100 });
  index.set("0", 0, 30);
  for (let i = 0; i < 50; i++) chunks.set(`${i}`, i, 10);
  assert.deepEqual([index.bytes, chunks.bytes], [30, 70]);
  index.set("0", 0, 50);
  assert.deepEqual([index.bytes, chunks.bytes], [50, 50]);
  index.clear();
  for (let i = 0; i < 50; i++) chunks.set(`${i}`, i, 10);
  assert.deepEqual([index.bytes, chunks.bytes], [0, 100]);
});

test("concurrent callers share a load", async () => {
  const { region, loads, load } = pendingLoads();
  const all = Promise.all([load(), load(), load()]);
  loads[0]!.resolve(ENTRY);
  assert.deepEqual(await all, ["value", "value", "value"]);
  assert.deepEqual([loads.length, region.get("key")], [1, "value"]);
});

test("a failed, empty or invalidated load is not cached", async () => {
  const { region, loads, load } = pendingLoads();
  const failed = [load(), load()].map((result) => assert.rejects(result, /down/));
  loads[0]!.reject(new Error("down"));
  await Promise.all(failed);
  const empty = load();
  loads[1]!.resolve(undefined);
  assert.equal(await empty, undefined);
  const invalidated = load();
  region.delete("key");
  loads[2]!.resolve(ENTRY);
  assert.deepEqual([await invalidated, region.bytes], ["value", 0]);
});

test("cancelling one caller does not fail the others", async () => {
  const { loads, load } = pendingLoads();
  const leader = new AbortController();
  const follower = new AbortController();
  const results = [load(leader.signal), load(follower.signal), load(), load()];
  follower.abort(new Error("follower"));
  await assert.rejects(results[1]!, /follower/);
  leader.abort(new Error("leader"));
  await assert.rejects(results[0]!, /leader/);
  // The leader's load was aborted, so the two remaining callers share a second one.
  assert.equal(loads.length, 2);
  loads[1]!.resolve(ENTRY);
  assert.deepEqual(await Promise.all(results.slice(2)), ["value", "value"]);
});

test("idle entries are evicted, except from a region that keeps them", () => {
  const cache = new MemoryCache();
  const index = cache.region<string>("index", { maxBytes: 100 });
  const results = cache.region<string>("results", { maxBytes: 100, keepsIdle: true });
  index.set("replaced", "value", 10);
  index.set("current", "value", 10);
  results.set("idle", "value", 10);
  const bytesAfterEachPeriod = Array.from({ length: 6 }, () => {
    index.get("current");
    cache.evictIdle();
    return index.bytes;
  });
  // The unused entry survives four idle periods and is evicted at the fifth call.
  assert.deepEqual(bytesAfterEachPeriod, [20, 20, 20, 20, 10, 10]);
  assert.deepEqual(index.keys(), ["current"]);
  assert.deepEqual(results.keys(), ["idle"]);
});

test("a memo recomputes only what it has evicted", () => {
  const memo = new Memo<object>(2);
  let computed = "";
  for (const key of "abacab") memo.get(key, () => [(computed += key)]);
  // With room for two results, "c" evicts "b", which is then computed again.
  assert.equal(computed, "abcb");
});

test("the cache evicts when other work needs the memory, and refills only what is free", () => {
  const budget = new MemoryBudget(4096);
  const cache = new MemoryCache();
  cache.reserveFrom(budget);
  const region = cache.region<string>("test", { maxBytes: 4096 });
  for (const key of ["a", "b", "c", "d"]) region.set(key, key, 1024);
  budget.holder("queries").createReservation().reserve(2048);
  // Keys are listed from the most recently used.
  assert.deepEqual(region.keys(), ["d", "c"]);
  region.set("e", "e", 1024);
  assert.deepEqual(region.keys(), ["e", "d"]);
});
