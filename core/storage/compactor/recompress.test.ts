/**
 * Tests that recompressing old chunks saves space and preserves their lines, also across crashes
 * and corruption. In a report, `chunks` counts the chunks examined and `packed` those replaced.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { zstdCompressSync } from "node:zlib";
import {
  cloneStore,
  openTestBucket,
  queryAllLines,
  smallBucket,
  WRITTEN_MS,
} from "../../../fixtures/repair/small-bucket.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { MemoryObjectStore } from "../../sim/store.ts";
import { compactAll } from "./compact-table.ts";
import { RECOMPRESSED_PREFIX } from "./keys.ts";
import { type RecompressOptions, recompressColdChunks } from "./recompress.ts";
import { sweep } from "./sweep.ts";

/** Adds zstd compression, which the portable codecs lack. */
const codecs: Codecs = {
  ...portableCodecs,
  compress: (encoding, bytes, options) =>
    encoding === ENCODINGS.zstd && bytes.length > 0
      ? new Uint8Array(zstdCompressSync(bytes))
      : portableCodecs.compress(encoding, bytes, options),
};

/** All runs share one generator so that their marks get distinct keys. */
const random = new Random(7);

function createOptions(objects: MemoryObjectStore, schema: Schema): RecompressOptions {
  return {
    store: objects,
    objects,
    prefix: "index/",
    schema,
    chunks: openTestBucket(objects, { schema }).chunks,
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS)),
    random,
    logger: NOOP_LOGGER,
    recompression: { afterMs: DAY_MS, codecs },
  };
}

async function setUp() {
  const { objects, schema } = await smallBucket({ encoding: "none" });
  await compactAll(createOptions(objects, schema));
  return { objects, schema };
}

async function allLines(objects: MemoryObjectStore, schema: Schema) {
  const bucket = openTestBucket(objects, { schema });
  return [await queryAllLines(bucket, "team-a"), await queryAllLines(bucket, "team-b")];
}

async function totalChunkBytes(objects: MemoryObjectStore): Promise<number> {
  let sum = 0;
  for await (const { key, size } of objects.list("")) if (key.startsWith("team-")) sum += size;
  return sum;
}

/** Deletes the marked chunks that no index references. */
async function sweepNow(objects: MemoryObjectStore, schema: Schema): Promise<void> {
  const options = createOptions(objects, schema);
  await sweep({ ...options, indexes: [options], meter: NOOP_METER, delayMs: 0, workers: 1 });
}

test("old chunks are recompressed once and keep their lines", async () => {
  const { objects, schema } = await setUp();
  const lines = await allLines(objects, schema);
  const size = await totalChunkBytes(objects);
  const preview = await recompressColdChunks({ ...createOptions(objects, schema), dryRun: true });
  assert.deepEqual([preview.chunks, preview.packed], [4, 0]);
  const report = await recompressColdChunks(createOptions(objects, schema));
  // The bucket's fifth chunk is skipped because it crosses midnight.
  assert.deepEqual([report.chunks, report.packed], [4, 4]);
  assert.ok(report.bytesAfter < 0.7 * report.bytesBefore);
  assert.deepEqual(await allLines(objects, schema), lines);
  await sweepNow(objects, schema);
  assert.deepEqual(await allLines(objects, schema), lines);
  assert.equal(await totalChunkBytes(objects), size - report.bytesBefore + report.bytesAfter);
  assert.equal((await recompressColdChunks(createOptions(objects, schema))).chunks, 0);
});

test("recent tables and chunks that would not shrink are skipped", async () => {
  const { objects, schema } = await setUp();
  const options = createOptions(objects, schema);
  const young = await recompressColdChunks({
    ...options,
    recompression: { afterMs: 9 * DAY_MS, codecs },
  });
  assert.equal(young.chunks, 0);
  await recompressColdChunks(options);
  const size = await totalChunkBytes(objects);
  // Without the completion records, the chunks are examined again.
  for await (const { key } of objects.list(RECOMPRESSED_PREFIX)) await objects.delete(key);
  const again = await recompressColdChunks(createOptions(objects, schema));
  assert.deepEqual([again.chunks, again.packed, await totalChunkBytes(objects)], [4, 0, size]);
});

test("recompression stops when the spare disk space is used, and continues later", async () => {
  const { objects, schema } = await setUp();
  const options = createOptions(objects, schema);
  const measureDisk = async () => ({ total: 1_000_000, free: 200_100 });
  assert.equal((await recompressColdChunks({ ...options, measureDisk })).packed, 0);
  assert.equal((await recompressColdChunks(options)).packed, 4);
});

test("a corrupt chunk is not recompressed", async () => {
  const { objects, schema } = await setUp();
  const [key] = (await Array.fromAsync(objects.list("team-b/"))).map((object) => object.key);
  const bytes = (await objects.get(key!))!;
  const damaged = bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1);
  await objects.put(key!, damaged);
  assert.equal((await recompressColdChunks(createOptions(objects, schema))).packed, 3);
  await sweepNow(objects, schema);
  assert.deepEqual(await objects.get(key!), damaged);
});

test("a crash at any store call loses no lines and leaks no chunks", async () => {
  const { objects: origin, schema } = await setUp();
  const lines = await allLines(origin, schema);
  const reference = await cloneStore(origin);
  await recompressColdChunks(createOptions(reference, schema));
  await sweepNow(reference, schema);
  const size = await totalChunkBytes(reference);
  let kills = 0;
  for (let nth = 1; ; nth++) {
    const objects = await cloneStore(origin);
    objects.faults.add({ op: "*", nth, stop: true });
    await recompressColdChunks(createOptions(objects, schema)).catch(() => {});
    // A stopped store fails every call, so this probe shows whether the fault was reached.
    const wasKilled = await objects.get("any").then(
      () => false,
      () => true,
    );
    objects.faults.clear();
    objects.restart();
    assert.deepEqual(await allLines(objects, schema), lines, `killed at call ${nth}`);
    await compactAll(createOptions(objects, schema));
    await recompressColdChunks(createOptions(objects, schema));
    await sweepNow(objects, schema);
    assert.deepEqual(await allLines(objects, schema), lines, `after a kill at call ${nth}`);
    assert.equal(await totalChunkBytes(objects), size, `after a kill at call ${nth}`);
    if (!wasKilled) break;
    kills++;
  }
  assert.ok(kills > 20, `only ${kills} kills`);
});

test("recompression reports a table whose index is damaged", async () => {
  const { objects, schema } = await setUp();
  const [file] = await Array.fromAsync(objects.list("index/"));
  await objects.put(file!.key, Uint8Array.of(1));
  const { failures } = await recompressColdChunks(createOptions(objects, schema));
  assert.deepEqual(
    failures.map(({ table }) => table),
    [file!.key.split("/")[1]],
  );
});

test("chunks do not count as replaced if their index file cannot be uploaded", async () => {
  const { objects, schema } = await setUp();
  const size = await totalChunkBytes(objects);
  objects.faults.add({ op: "put", path: "index/*/team-b/*", nth: 1 });
  const report = await recompressColdChunks(createOptions(objects, schema));
  assert.equal(report.failures.length, 1);
  objects.faults.clear();
  await sweepNow(objects, schema);
  assert.equal(await totalChunkBytes(objects), size - report.bytesBefore + report.bytesAfter);
  const retry = await recompressColdChunks(createOptions(objects, schema));
  assert.deepEqual([report.packed, retry.packed], [3, 1]);
});

test("recompression postpones tenants with unfinished deletes", async () => {
  const { objects, schema } = await setUp();
  const options = createOptions(objects, schema);
  assert.equal(
    (await recompressColdChunks({ ...options, hasUnfinishedDelete: () => true })).packed,
    0,
  );
  assert.ok((await recompressColdChunks(options)).packed > 0);
});

/**
 * Returns options in which ordinary compression saves nothing. Once strong compression has begun,
 * each reading of the clock is a day later.
 */
function createSlowOptions(objects: MemoryObjectStore, schema: Schema) {
  const options = createOptions(objects, schema);
  const counts = { strongCompressions: 0 };
  const { clock } = options;
  let days = 0;
  clock.ticksMs = () => (counts.strongCompressions === 0 ? 0 : ++days * DAY_MS);
  clock.sleep = async () => {};
  const compress: Codecs["compress"] = (encoding, bytes, { hard = false } = {}) => {
    if (!hard) return bytes;
    counts.strongCompressions++;
    return codecs.compress(encoding, bytes);
  };
  const recompression = { afterMs: DAY_MS, codecs: { ...codecs, compress } };
  return { counts, options: { ...options, recompression } };
}

test("packed chunks are not compressed again when their day is revisited", async () => {
  const { objects, schema } = await setUp();
  await recompressColdChunks(createOptions(objects, schema));
  for await (const { key } of objects.list(RECOMPRESSED_PREFIX)) await objects.delete(key);
  const { counts, options } = createSlowOptions(objects, schema);
  assert.equal((await recompressColdChunks(options)).chunks, 4);
  assert.equal(counts.strongCompressions, 0);
});

test("a pass that runs out of time keeps its work, and the next one completes the day", async () => {
  const { objects, schema } = await setUp();
  const lines = await allLines(objects, schema);
  const { options } = createSlowOptions(objects, schema);
  assert.equal((await recompressColdChunks({ ...options, untilMs: 1 })).packed, 1);
  await sweepNow(objects, schema);
  assert.deepEqual(await allLines(objects, schema), lines);
  assert.equal((await recompressColdChunks(createOptions(objects, schema))).packed, 3);
});
