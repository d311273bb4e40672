/** Tests the memory limit of open index files and the consistency of listings during compaction. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { Unavailable } from "../../../model/errors.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { IndexWriter } from "../../tsdb/writer.ts";
import { IndexFiles } from "./index-files.ts";
import type { OpenIndex } from "./open-index.ts";

const FILES = ["a", "b", "c"];
const SERIES = 200;
const EVERYTHING = { tenant: SINGLE_TENANT, matchers: [], fromMs: 0, throughMs: 100 };

/** Uploads files of equal size and captures the open-bytes gauge. */
async function setUp(readersBytes: number, memory = new MemoryCache()) {
  const gauge = { bytes: 0 };
  const files = new IndexFiles({
    objects: new MemoryObjectStore(),
    codecs: portableCodecs,
    clock: new SimClock(0n),
    prefix: "index/",
    readersBytes,
    memory,
    meter: { ...NOOP_METER, gauge: (_, bytes) => (gauge.bytes = bytes) },
  });
  for (const name of FILES) {
    const writer = new IndexWriter({ version: 3 });
    for (let series = 0; series < SERIES; series++) {
      const chunk = { fromMs: 1, throughMs: 2, checksum: series, kb: 1, entries: 1 };
      writer.add(createLabels({ app: `${name}-${series}` }), BigInt(series), [chunk]);
    }
    await files.upload("index_1", `${SINGLE_TENANT}/${name}.tsdb`, writer.finish());
  }
  const key = (name: string) => `index/index_1/${SINGLE_TENANT}/${name}.tsdb.gz`;
  const open = async (name: string) => (await files.open(key(name)))!;
  const decode = (name: string, file: OpenIndex) =>
    files.runLookup(key(name), file, () => file.find(EVERYTHING, []));
  return { files, open, decode, gauge };
}

test("decoded series count towards the limit and evict the least recently used files", async () => {
  const unlimited = await setUp(1 << 30);
  const sample = await unlimited.open("a");
  const undecodedBytes = sample.bytes;
  for (let round = 0; round < 2; round++) unlimited.decode("a", sample);
  assert.ok(sample.bytes > undecodedBytes);
  assert.equal(unlimited.gauge.bytes, sample.bytes);

  // The limit fits all three files undecoded, or one decoded and one undecoded.
  const maxBytes = Math.max(4 * undecodedBytes, sample.bytes + undecodedBytes);
  const { open, decode, gauge } = await setUp(maxBytes);
  for (let round = 0; round < 4; round++) {
    for (const name of FILES) {
      const file = await open(name);
      for (let lookup = 0; lookup < 2; lookup++) decode(name, file);
      assert.equal(file.bytes, sample.bytes, `${name} is decoded`);
      assert.ok(gauge.bytes <= maxBytes, `${gauge.bytes} of ${maxBytes} bytes`);
      assert.ok(gauge.bytes >= file.bytes);
    }
  }
});

test("decoding an evicted file does not count towards the limit", async () => {
  const { open, decode, gauge } = await setUp(1);
  const evicted = await open("a");
  const cached = await open("b");
  assert.equal(gauge.bytes, cached.bytes);
  for (let lookup = 0; lookup < 2; lookup++) decode("a", evicted);
  assert.equal(gauge.bytes, cached.bytes);
});

test("a file that fills the cache budget and the listings do not evict each other", async () => {
  const { files, open } = await setUp(1 << 30, new MemoryCache(1000));
  const listing = await files.folder("index_1");
  const file = await open("a");
  assert.ok((await files.folder("index_1")) === listing, "listed again");
  assert.ok((await open("a")) === file, "downloaded again");
});

/**
 * Creates table `d` with one file of tenant `t` and one multi-tenant file. `compact` replaces both
 * with a new file.
 */
async function setUpUncompactedTable() {
  const clock = new SimClock();
  const state = { listings: 0, beforeResponse: async (_folder: string) => {} };
  const objects = new (class extends MemoryObjectStore {
    override async folders(prefix: string) {
      state.listings++;
      const listing = await super.folders(prefix);
      await state.beforeResponse(prefix);
      return listing;
    }
  })();
  for (const key of ["t/old.tsdb", "common.tsdb"])
    await objects.put(`i/d/${key}`, Uint8Array.of(1));
  const files = new IndexFiles({ objects, codecs: portableCodecs, clock, prefix: "i/" });
  const compact = async (tenant = "t") => {
    for await (const { key } of objects.list("")) await objects.delete(key);
    await objects.put(`i/d/${tenant}/new.tsdb`, Uint8Array.of(1));
  };
  return { clock, state, files, compact };
}

test("a new listing of a table is not combined with an older one of the tenant's folder", async () => {
  const { clock, state, files, compact } = await setUpUncompactedTable();
  // Listings are cached for a minute. The table is listed now, and the folder of `t` 30 seconds
  // later.
  await files.list("d", "other");
  await clock.advance(30_000);
  assert.deepEqual(await files.list("d", "t"), ["i/d/t/old.tsdb", "i/d/common.tsdb"]);
  assert.equal(state.listings, 2);
  await compact();
  // Now the table's listing has expired, but the folder's has not.
  await clock.advance(31_000);
  await files.list("d", "other");
  await clock.advance(1);
  assert.deepEqual(await files.list("d", "t"), ["i/d/t/new.tsdb"]);
  await files.folder("d", { fresh: true });
  await files.list("d", "t");
  // The table was listed three times, and the tenant's folder only twice.
  assert.equal(state.listings, 5, "an unchanged table keeps the folder's listing");
});

test("a slow listing of the tenant's folder from before a compaction is not shared", async () => {
  const { clock, state, files, compact } = await setUpUncompactedTable();
  state.beforeResponse = (folder) => clock.sleep(folder === "i/d/t/" ? 1000 : 0);
  const before = files.list("d", "t");
  await clock.advance(1);
  await compact();
  await files.folder("d", { fresh: true });
  const after = files.list("d", "t");
  await clock.advance(5000);
  assert.deepEqual(await before, ["i/d/t/old.tsdb", "i/d/common.tsdb"]);
  assert.deepEqual(await after, ["i/d/t/new.tsdb"]);
});

test("an outdated listing of the tenant's folder is reported when the store fails", async () => {
  const { state, files, compact } = await setUpUncompactedTable();
  await files.list("d", "t");
  await compact();
  await files.folder("d", { fresh: true });
  state.beforeResponse = () => Promise.reject(new Unavailable("no response"));
  const reasons: string[] = [];
  await files.list("d", "t", { onStale: ({ cause }) => reasons.push(cause.message) });
  assert.deepEqual(reasons, ["no response"]);
});

test("a file that is uploaded and replaced during a listing does not vanish from it", async () => {
  const { state, files, compact } = await setUpUncompactedTable();
  state.beforeResponse = async () => {
    await files.upload("d", "upload.tsdb", Uint8Array.of(1));
    await compact("new");
  };
  assert.ok((await files.list("d", "new")).includes("i/d/upload.tsdb.gz"));
});

test("downloads are reserved, and take turns while the budget is full", async () => {
  const budget = new MemoryBudget(1 << 20);
  const cache = new MemoryCache();
  cache.reserveFrom(budget);
  const { open } = await setUp(1 << 30, cache);
  budget.holder("chunks").createReservation().reserve(budget.capacityBytes);
  await Promise.all(FILES.map(open));
  assert.equal(budget.waitCount, FILES.length - 1);
  assert.deepEqual(budget.heldByTasks(), {});
});
