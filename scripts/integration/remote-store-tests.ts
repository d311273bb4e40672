/**
 * The tests that every client of a cloud object store (S3, GCS, Azure) must pass against a local
 * emulator: the ObjectStore contract, large objects, and network faults.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import { Unavailable } from "../../core/model/errors.ts";
import { objectStoreContract } from "../../core/ports/object-store.contract.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { Random } from "../../core/sim/random.ts";
import type { RemoteSettings, RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import { startFaultyProxy } from "./faulty-proxy.ts";
import { createIdleClock } from "./idle-clock.ts";

export const systemDeps: RemoteStoreDeps = { clock: systemClock, random: systemRandom };

/** Timeouts and backoff. The service supplies the other settings. */
export type RetrySettings = Pick<RemoteSettings, "http" | "backoff">;

export interface RemoteService {
  readonly title: string;
  /** The server's base URL, such as `http://127.0.0.1:41234`. */
  readonly endpoint: string;
  /** Creates an empty bucket and returns its name. */
  newBucket(): Promise<string>;
  open(bucket: string, options?: OpenStoreOptions): ObjectStore;
  /** Whether a GET of this path asks for the bytes of an object. */
  isObject?(path: string): boolean;
}

export interface OpenStoreOptions {
  /** An alternative endpoint for the same service, such as a proxy. */
  readonly endpoint?: string;
  /** Overrides the store's timeouts and retry backoff. */
  readonly retrySettings?: RetrySettings;
  /** Overrides the store's dependencies, such as its clock. The default is `systemDeps`. */
  readonly deps?: RemoteStoreDeps;
}

const MIB = 1024 * 1024;
const NO_OVERALL_TIMEOUT = { timeoutMs: Number.POSITIVE_INFINITY, stallTimeoutMs: 30_000 };
const FAST_RETRIES: RetrySettings = {
  http: NO_OVERALL_TIMEOUT,
  backoff: { minMs: 5, maxMs: 50, maxAttempts: 3 },
};

/**
 * Defines the tests for one client and server. See faulty-proxy.ts for the faults that they inject.
 */
export function remoteStoreTests(service: RemoteService): void {
  const { title, newBucket, open } = service;

  objectStoreContract(title, async () => open(await newBucket()));

  test(`${title}: an object above 8 MiB is sent in parts and read whole and in ranges`, async () => {
    const store = open(await newBucket());
    const bytes = new Random(1).bytes(17 * MIB + 5);
    assert.equal(await store.put("big", bytes), true);
    assert.deepEqual(await Array.fromAsync(store.list(""), toKeyAndSize), [["big", bytes.length]]);
    assertSameBytes(await store.get("big"), bytes);
    // This range crosses the boundary between the first two parts.
    const range = { offset: 8 * MIB - 3, size: 10 };
    assertSameBytes(await store.get("big", { range }), bytes.subarray(8 * MIB - 3, 8 * MIB + 7));
    assert.equal(await store.put("big", bytes, { ifAbsent: true }), false);
  });

  test(`${title}: a missing bucket throws Unavailable with its name and status`, async () => {
    const store = open("nobody-made-this", { retrySettings: FAST_RETRIES });
    for (const work of [
      () => store.get("fake/a"),
      () => store.put("fake/a", new Uint8Array(1)),
      () => store.folders(""),
    ]) {
      await assert.rejects(work(), (error: unknown) => {
        assert.ok(error instanceof Unavailable, String(error));
        assert.match(error.message, /nobody-made-this: NoSuchBucket.*\(status 404\)/);
        return true;
      });
    }
  });

  test(`${title}: a proxy's 404 does not mean that the object is absent`, async () => {
    const faults = { slowDown: 0, silence: 0, reset: 0, flip: 0 };
    const proxy = await startFaultyProxy(service.endpoint, faults, 1);
    try {
      const store = open(await newBucket(), {
        endpoint: proxy.endpoint,
        retrySettings: FAST_RETRIES,
      });
      await store.put("fake/chunk", new Uint8Array(3));
      // First only requests for the object get the proxy's 404, and then all requests do.
      const objectsOnly = (path: string) => /^[^?]*chunk/.test(path);
      for (const isUnrouted of [objectsOnly, () => true]) {
        proxy.isUnrouted = isUnrouted;
        await assert.rejects(store.get("fake/chunk"), Unavailable);
        for (const size of [0, 1])
          await assert.rejects(
            store.get("fake/chunk", { range: { offset: 0, size } }),
            Unavailable,
          );
        await assert.rejects(store.delete("fake/chunk"), Unavailable);
      }
      await assert.rejects(store.folders(""), Unavailable);
    } finally {
      await proxy.close();
    }
  });

  test(`${title}: an aborted operation does not wait for a hanging store`, async () => {
    const faults = { slowDown: 0, silence: 1, reset: 0, flip: 0 };
    const proxy = await startFaultyProxy(service.endpoint, faults, 1);
    try {
      // With one request at a time, the others are aborted while queued.
      const deps = { ...systemDeps, maxConcurrentRequests: 1 };
      const store = open(await newBucket(), { endpoint: proxy.endpoint, deps });
      const stop = new AbortController();
      const { signal } = stop;
      const operations = [
        store.get("a", { signal }),
        store.put("a", new Uint8Array(1), { signal }),
        store.put("b", new Uint8Array(9 * MIB), { signal, ifAbsent: true }),
        store.delete("a", { signal }),
        store.folders("", { signal }),
        Array.fromAsync(store.list("", { signal })),
      ].map((work) => assert.rejects(work, /that is enough/));
      while (proxy.requests.length === 0) await setTimeout(1);
      stop.abort(new Error("that is enough"));
      await Promise.all(operations);
    } finally {
      await proxy.close();
    }
  });

  test(`${title}: no data is lost under throttling, timeouts, connection resets and bit flips`, async () => {
    const faults = { slowDown: 0.3, silence: 0.1, reset: 0.05, flip: 0.1 };
    const proxy = await startFaultyProxy(service.endpoint, faults, 11, service.isObject);
    // A server that is slow because the machine is busy must not count as stalled.
    using clock = createIdleClock(() => proxy.isBusy());
    try {
      const bucket = await newBucket();
      const store = open(bucket, {
        endpoint: proxy.endpoint,
        retrySettings: {
          http: { ...NO_OVERALL_TIMEOUT, stallTimeoutMs: 8000 },
          backoff: { minMs: 100, maxMs: 3000, maxAttempts: 20 },
        },
        deps: { ...systemDeps, clock, maxConcurrentRequests: 16 },
      });
      await checkAllOperations(store);
      const listed = await Array.fromAsync(open(bucket).list(""), ({ key }) => key);
      // Keys under `lokits/` are written by the store itself, not by this test.
      const testKeys = listed.filter((key) => !key.startsWith("lokits/"));
      assert.deepEqual(testKeys, ["big", ...KEPT_KEYS]);
      const { slowDown, silence, reset, flip } = proxy.injected;
      const counts = JSON.stringify(proxy.injected);
      // Every kind of fault must have occurred several times for the test to be meaningful.
      assert.ok(slowDown > 20 && silence > 5 && reset > 2 && flip > 1, counts);
    } finally {
      await proxy.close();
    }
  });
}

const KEPT_KEYS = Array.from(
  { length: 60 },
  (_, index) => `kept/${String(index).padStart(2, "0")}`,
);
const DELETED_KEYS = Array.from({ length: 20 }, (_, index) => `gone/${index}`);

/** Writes, reads, lists and deletes objects, and checks every result. */
async function checkAllOperations(store: ObjectStore): Promise<void> {
  // The content is seeded from the number after `kept/` or `gone/`, so it can be generated again
  // for comparison.
  const generateBytes = (key: string) => new Random(key.length + Number(key.slice(5))).bytes(3000);
  const big = new Random(2).bytes(9 * MIB);
  await Promise.all([
    store.put("big", big),
    ...KEPT_KEYS.map(async (key, index) => {
      // Every third put is conditional. If its response is lost, the retry must recognize its own
      // object and still return true.
      const ifAbsent = index % 3 === 0;
      assert.equal(await store.put(key, generateBytes(key), { ifAbsent }), true, key);
    }),
    ...DELETED_KEYS.map((key) => store.put(key, generateBytes(key))),
  ]);
  assert.equal(await store.put("kept/00", new Uint8Array(1), { ifAbsent: true }), false);
  await Promise.all([
    ...KEPT_KEYS.map(async (key) => assertSameBytes(await store.get(key), generateBytes(key))),
    ...DELETED_KEYS.map((key) => store.delete(key)),
  ]);
  assertSameBytes(await store.get("big"), big);
  assert.equal(await store.get("gone/1"), undefined);
  assert.deepEqual(await Array.fromAsync(store.list("kept/"), ({ key }) => key), KEPT_KEYS);
}

export function assertSameBytes(actual: Uint8Array | undefined, expected: Uint8Array): void {
  assert.ok(actual !== undefined && Buffer.compare(actual, expected) === 0, "the bytes differ");
}

function toKeyAndSize({ key, size }: { key: string; size: number }): [string, number] {
  return [key, size];
}
