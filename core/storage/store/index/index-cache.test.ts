/**
 * Tests the on-disk index cache and its sync: download once, survive restarts, refetch corrupt
 * files and expire unused ones.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../../fixtures/http/in-memory-server.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { Logger } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { GetOptions } from "../../../ports/object-store.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";
import { DiskCache } from "../objects/disk-cache.ts";
import { ANY_CACHE_FILE_PATTERN, IndexCache } from "./index-cache.ts";
import { IndexSync } from "./index-sync.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** A store that records every key that is read. */
class CountingStore extends MemoryObjectStore {
  readonly gets: string[] = [];

  override get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    this.gets.push(key);
    return super.get(key, options);
  }

  takeIndexGets(): string[] {
    return this.gets.splice(0).filter((key) => key.startsWith("index/"));
  }
}

interface TestNode {
  readonly bucket: Bucket;
  readonly cache: IndexCache;
  readonly sync: IndexSync;
  readonly logMessages: string[];
}

class TestEnv {
  readonly remote = new CountingStore();
  readonly disk = new MemoryObjectStore();
  readonly clock = new SimClock(START);

  /** Creates one table with one index file for each of the last `days` days, including today. */
  async fill(days: number): Promise<this> {
    for (let day = 1 - days; day <= 0; day++) {
      const server = await new InMemoryServer({ limits: { rejectOldSamples: false } }).start();
      await server.push({ app: "a" }, [[day * 86_400, `day ${day}`]]);
      await server.flush();
      for await (const { key } of server.objects.list("")) {
        // Give each day's index file its own uploader name: `u0` for today, `u1` for yesterday and
        // so on.
        const name = key.startsWith("index/")
          ? key.replace(/-server-\d+\.tsdb/, `-u${-day}.tsdb`)
          : key;
        await this.remote.put(name, (await server.objects.get(key))!);
      }
    }
    return this;
  }

  /** Simulates a process start on the same disk. */
  boot({ readyDays = 0, tenants = {}, readersBytes = 1 << 20 }: BootOptions = {}): TestNode {
    const { clock } = this;
    const logMessages: string[] = [];
    const logger: Logger = { log: (_, message) => logMessages.push(message) };
    const folder = new DiskCache({
      folder: this.disk,
      measureDisk: async () => undefined,
      maxBytes: 0,
      pattern: ANY_CACHE_FILE_PATTERN,
      clock,
      logger,
      meter: NOOP_METER,
    });
    const cache = new IndexCache({ folder, clock, logger, ttlMs: DAY_MS });
    const bucket = new Bucket({
      objects: this.remote,
      codecs: portableCodecs,
      clock,
      logger,
      limits: { forTenant: () => DEFAULT_LIMITS },
      form: "plain",
      indexPrefix: "index/",
      uploader: "u",
      keeping: { cache, readersBytes },
    });
    const sync = new IndexSync({
      files: bucket.files,
      cache,
      clock,
      logger,
      meter: NOOP_METER,
      resyncMs: 300_000,
      ready: {
        forTenant: (tenant) => tenants[tenant] ?? readyDays,
        max: () => Math.max(readyDays, ...Object.values(tenants)),
      },
    });
    return { bucket, cache, sync, logMessages };
  }

  async diskKeys(): Promise<string[]> {
    return (await Array.fromAsync(this.disk.list(""))).map(({ key }) => key);
  }
}

interface BootOptions {
  /** The number of past days whose tables are prefetched. */
  readonly readyDays?: number;
  /** Per-tenant overrides of `readyDays`. */
  readonly tenants?: Readonly<Record<string, number>>;
  /** The memory limit for open index files. */
  readonly readersBytes?: number;
}

/**
 * Queries from `from` until tomorrow and counts the chunks, of which `fill` stores one per day.
 * Warnings are appended to `warnings`.
 */
async function countChunks(
  { bucket }: TestNode,
  warnings: string[] = [],
  from = START - BigInt(40 * DAY_MS) * 1_000_000n,
): Promise<number> {
  const stats = { warnings } as never;
  const through = START + BigInt(DAY_MS) * 1_000_000n;
  const select = { tenant: SINGLE_TENANT, matchers: [], from, through, stats };
  return (await bucket.source.streams(select)).reduce((sum, { spans }) => sum + spans.length, 0);
}

test("a file is downloaded once across concurrent queries and restarts", async () => {
  const env = await new TestEnv().fill(3);
  const first = env.boot();
  assert.deepEqual(
    await Promise.all([countChunks(first), countChunks(first), countChunks(first)]),
    [3, 3, 3],
  );
  assert.equal(env.remote.takeIndexGets().length, 3);
  assert.equal(await countChunks(env.boot()), 3);
  assert.deepEqual(env.remote.takeIndexGets(), []);
  for (const key of await env.diskKeys()) {
    // A cached file is named `<table>/<time>-<uploader>.tsdb.<checksum>`.
    assert.match(key, /^index_\d{5}\/\d+-u\d\.tsdb\.[0-9a-f]{8}$/);
  }
});

for (const [description, corrupt] of [
  ["truncated", (bytes: Uint8Array) => bytes.slice(0, 100)],
  ["empty", () => new Uint8Array(0)],
  [
    "with a bit flipped",
    (bytes: Uint8Array) => bytes.map((byte, index) => (index === 80 ? byte ^ 1 : byte)),
  ],
] as const) {
  test(`a cached file that is ${description} is downloaded again, and the result is complete`, async () => {
    const env = await new TestEnv().fill(2);
    await countChunks(env.boot());
    env.remote.takeIndexGets();
    const [key] = await env.diskKeys();
    await env.disk.put(key!, corrupt((await env.disk.get(key!))!));
    const warnings: string[] = [];
    assert.equal(await countChunks(env.boot(), warnings), 2);
    assert.deepEqual(warnings, []);
    assert.equal(env.remote.takeIndexGets().length, 1);
    assert.equal(await countChunks(env.boot()), 2);
    assert.deepEqual(env.remote.takeIndexGets(), []);
  });
}

test("a file that is corrupt in the bucket is not cached, and is retried", async () => {
  const env = await new TestEnv().fill(1);
  const { key } = (await Array.fromAsync(env.remote.list("index/")))[0]!;
  const bytes = (await env.remote.get(key))!;
  await env.remote.put(key, bytes.slice(0, 50));
  const node = env.boot();
  const warnings: string[] = [];
  assert.equal(await countChunks(node, warnings), 0);
  assert.equal(warnings.length, 1);
  assert.deepEqual(await env.diskKeys(), []);
  await env.remote.put(key, bytes);
  assert.equal(await countChunks(node), 1);
});

test("files evicted from memory are reloaded from disk, not from the bucket", async () => {
  const env = await new TestEnv().fill(4);
  const node = env.boot({ readersBytes: 1 });
  for (let round = 0; round < 3; round++) assert.equal(await countChunks(node), 4);
  assert.equal(env.remote.takeIndexGets().length, 4);
});

test("a disk failure bypasses the cache without failing the query", async () => {
  const env = await new TestEnv().fill(2);
  env.disk.faults.add({ op: "put", error: "ENOSPC" });
  const node = env.boot();
  assert.equal(await countChunks(node), 2);
  assert.deepEqual(await env.diskKeys(), []);
  assert.ok(node.logMessages.includes("index cache"));
  env.disk.faults.add({ op: "list" });
  env.disk.faults.add({ op: "get" });
  assert.equal(await countChunks(env.boot()), 2);
});

test("sync() prefetches the tables of recent days", async () => {
  const env = await new TestEnv().fill(4);
  const node = env.boot({ readyDays: 2 });
  await node.sync.sync();
  // Today's table is fetched as well as those of the two past days.
  assert.equal(env.remote.takeIndexGets().length, 3);
  assert.equal(node.logMessages.filter((line) => line === "downloaded file").length, 3);
  assert.equal(await countChunks(node, [], START - BigInt(2 * DAY_MS) * 1_000_000n), 3);
  assert.deepEqual(env.remote.takeIndexGets(), []);
});

test("sync() prefetches a tenant's files for its configured number of days", async () => {
  const env = await new TestEnv().fill(4);
  const keys = (await Array.fromAsync(env.remote.list("index/"))).map(({ key }) => key);
  // Replace each day's multi-tenant file with one copy for each of the tenants `a` and `b`.
  const keysForTenant = (tenant: string) =>
    keys.map((key) => key.replace(/[^/]+$/, `${tenant}/1-compactor-2-3.tsdb.gz`));
  for (const tenant of ["a", "b"]) {
    for (const [index, key] of keysForTenant(tenant).entries()) {
      await env.remote.put(key, (await env.remote.get(keys[index]!))!);
    }
  }
  for (const key of keys) await env.remote.delete(key);
  /**
   * Syncs onto an empty disk and returns the tenant of each downloaded file: "aab" means two files
   * of `a` and one of `b`.
   */
  const syncAndListTenants = async (options: BootOptions) => {
    await Promise.all((await env.diskKeys()).map((key) => env.disk.delete(key)));
    const node = env.boot(options);
    env.remote.takeIndexGets();
    await node.sync.sync();
    const tenants = env.remote.takeIndexGets().map((key) => key.split("/")[2]!);
    return tenants.sort().join("");
  };
  assert.equal(await syncAndListTenants({}), "");
  assert.equal(await syncAndListTenants({ readyDays: 1 }), "aabb");
  assert.equal(await syncAndListTenants({ tenants: { a: 1 } }), "aa");
  assert.equal(await syncAndListTenants({ readyDays: 1, tenants: { a: 2, b: 0 } }), "aaa");
});

test("sync() downloads new files of cached tables and evicts deleted ones", async () => {
  const env = await new TestEnv().fill(2);
  const node = env.boot();
  await countChunks(node);
  env.remote.takeIndexGets();
  const keys = (await Array.fromAsync(env.remote.list("index/"))).map(({ key }) => key);
  // Simulate a compaction of yesterday's table, a new upload to today's, and an unrelated old
  // table.
  const tenantKey = keys[0]!.replace(/[^/]+$/, "fake/1-compactor-2-3.tsdb.gz");
  const newer = keys[1]!.replace(/[^/]+$/, "9-new.tsdb.gz");
  await env.remote.put(newer, (await env.remote.get(keys[1]!))!);
  await env.remote.put(tenantKey, (await env.remote.get(keys[0]!))!);
  await env.remote.delete(keys[0]!);
  await env.remote.put("index/index_10000/x.tsdb.gz", new Uint8Array(9));
  env.remote.takeIndexGets();
  await node.sync.sync();
  // The tenant's file and the old table were never queried. The deleted file is probed once.
  assert.deepEqual(env.remote.takeIndexGets(), [keys[0], newer]);
  const disk = await env.diskKeys();
  assert.equal(disk.length, 2);
  assert.ok(disk.some((key) => key.includes("9-new.tsdb.")));
  for (const { key } of await Array.fromAsync(env.remote.list("index/"))) {
    await env.remote.delete(key);
  }
  await node.sync.sync();
  assert.deepEqual(await env.diskKeys(), []);
});

test("unused tables are evicted from disk after the TTL", async () => {
  const env = await new TestEnv().fill(2);
  const node = env.boot();
  const controller = new AbortController();
  const running = node.sync.run(controller.signal);
  await countChunks(node);
  for (let hour = 0; hour < 20; hour++) await env.clock.advance(HOUR_MS);
  assert.equal((await env.diskKeys()).length, 2);
  // Query only today's table, so that only yesterday's passes the 24-hour TTL.
  await countChunks(node, [], START - 1000n);
  for (let hour = 0; hour < 10; hour++) await env.clock.advance(HOUR_MS);
  const left = await env.diskKeys();
  assert.equal(left.length, 1);
  assert.ok(left[0]!.startsWith(`index_${Math.floor(Number(START / 10n ** 9n) / 86_400)}/`));
  controller.abort();
  await running;
});

test("unsafe paths are not written to disk", async () => {
  const { cache } = new TestEnv().boot();
  const bytes = new Uint8Array(3);
  for (const path of [
    "../x.tsdb",
    "index_1/../x.tsdb",
    "index_1/.tsdb",
    "index_1/a\\b.tsdb",
    `t/${"x".repeat(300)}.tsdb`,
  ]) {
    await cache.put(path, bytes);
    assert.equal(await cache.has(path), false, path);
  }
  await cache.put("index_1/tenant!-_.*'()/f.tsdb", bytes);
  assert.deepEqual(await cache.get("index_1/tenant!-_.*'()/f.tsdb"), bytes);
});
