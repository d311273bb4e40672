/** Tests lookups while a compactor replaces index files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, START } from "../../../../fixtures/http/in-memory-server.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { Bucket } from "../bucket.ts";

/** A store that runs a hook before each index file read. */
class ChangingStore extends MemoryObjectStore {
  beforeRead: (key: string) => Promise<void> = async () => {};

  override async get(key: string): Promise<Uint8Array | undefined> {
    if (key.startsWith("index/")) await this.beforeRead(key);
    return await super.get(key);
  }
}

/** Three streams, each in an index file of its own. */
async function setUp(): Promise<{ objects: ChangingStore; keys: string[] }> {
  const server = await new InMemoryServer().start();
  for (const app of ["a", "b", "c"]) {
    await server.push({ app }, [[1, app]]);
    await server.flush();
  }
  const objects = new ChangingStore();
  for await (const { key } of server.objects.list("index/")) {
    await objects.put(key, (await server.objects.get(key))!);
  }
  return { objects, keys: (await Array.fromAsync(objects.list(""))).map(({ key }) => key) };
}

async function lookUp(objects: ChangingStore): Promise<{ chunks: number; warnings: string[] }> {
  const bucket = new Bucket({
    objects,
    codecs: portableCodecs,
    clock: new SimClock(START),
    logger: NOOP_LOGGER,
    limits: { forTenant: () => DEFAULT_LIMITS },
    form: "plain",
    indexPrefix: "index/",
    uploader: "u",
  });
  const stats = newScanStats();
  // The range reaches about 11 days to either side of the lines.
  const times = { from: START - 10n ** 15n, through: START + 10n ** 15n };
  const found = await bucket.source.streams({
    tenant: SINGLE_TENANT,
    matchers: [],
    ...times,
    stats,
  });
  const chunks = found.reduce((sum, { spans }) => sum + spans.length, 0);
  return { chunks, warnings: stats.warnings };
}

/** Writes the new file before deleting the old one, as a compactor does. */
async function rename(objects: ChangingStore, key: string): Promise<void> {
  // Call the base class, so that this read does not run the hook.
  const bytes = await MemoryObjectStore.prototype.get.call(objects, key);
  if (bytes === undefined) return;
  await objects.put(key.replace(/(-x)?\.tsdb/, "-x.tsdb"), bytes);
  await objects.delete(key);
}

test("a file replaced during a lookup is found under its new name", async () => {
  for (let victim = 0; victim < 3; victim++) {
    const { objects, keys } = await setUp();
    let done = false;
    objects.beforeRead = async () => {
      if (!done) await rename(objects, keys[victim]!);
      done = true;
    };
    assert.deepEqual(await lookUp(objects), { chunks: 3, warnings: [] });
  }
});

test("a chunk referenced by two files is returned once", async () => {
  const { objects, keys } = await setUp();
  const copy = keys[0]!.replace(".tsdb", "-x.tsdb");
  await objects.put(copy, (await objects.get(keys[0]!))!);
  assert.deepEqual(await lookUp(objects), { chunks: 3, warnings: [] });
});

test("a table that keeps changing yields a warning and the readable chunks", async () => {
  const { objects, keys } = await setUp();
  // The store is inconsistent: it lists the file but cannot read it.
  objects.get = async (key) =>
    key === keys[1] ? undefined : await MemoryObjectStore.prototype.get.call(objects, key);
  const { chunks, warnings } = await lookUp(objects);
  assert.equal(chunks, 2);
  assert.equal(warnings.length, 1);
  // The lookup gives up after `MAX_LISTING_ATTEMPTS` listings.
  assert.match(warnings[0]!, /^index table index_\d+ kept changing: 4 listings/);
});

test("a permanently deleted file loses only its own chunks", async () => {
  const { objects, keys } = await setUp();
  objects.beforeRead = async (key) => {
    if (key === keys[0]) await objects.delete(keys[2]!);
  };
  const { chunks, warnings } = await lookUp(objects);
  assert.deepEqual([chunks, warnings], [2, []]);
});
