/** Cold chunks are compressed harder: the lines stay, whenever the compactor is killed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { zstdCompressSync } from "node:zlib";
import {
  bucketOver,
  copyOf,
  linesOf,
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
import { type PackOptions, packCold } from "./pack.ts";
import { PACKED } from "./places.ts";
import { compactAll } from "./run.ts";
import { sweep } from "./sweep.ts";

const codecs: Codecs = {
  ...portableCodecs,
  compress: (encoding, bytes, options) =>
    encoding === ENCODINGS.zstd && bytes.length > 0
      ? new Uint8Array(zstdCompressSync(bytes))
      : portableCodecs.compress(encoding, bytes, options),
};

/** One for all runs: marks are told apart by it. */
const random = new Random(7);

function optionsOf(objects: MemoryObjectStore, schema: Schema): PackOptions {
  return {
    store: objects,
    objects,
    prefix: "index/",
    schema,
    chunks: bucketOver(objects, { schema }).chunks,
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS)),
    random,
    journal: NOOP_LOGGER,
    packing: { afterMs: DAY_MS, codecs },
  };
}

async function given() {
  const { objects, schema } = await smallBucket({ encoding: "none" });
  await compactAll(optionsOf(objects, schema));
  return { objects, schema };
}

async function allLines(objects: MemoryObjectStore, schema: Schema) {
  const bucket = bucketOver(objects, { schema });
  return [await linesOf(bucket, "team-a"), await linesOf(bucket, "team-b")];
}

async function sizeOf(objects: MemoryObjectStore): Promise<number> {
  let sum = 0;
  for await (const { key, size } of objects.list("")) if (key.startsWith("team-")) sum += size;
  return sum;
}

/** Deletes what is marked and named by no index. */
async function swept(objects: MemoryObjectStore, schema: Schema): Promise<void> {
  const options = optionsOf(objects, schema);
  await sweep({ ...options, indexes: [options], meter: NOOP_METER, delayMs: 0, workers: 1 });
}

test("chunks of old days become smaller, keep their lines, and are looked at once", async () => {
  const { objects, schema } = await given();
  const lines = await allLines(objects, schema);
  const size = await sizeOf(objects);
  const would = await packCold({ ...optionsOf(objects, schema), dryRun: true });
  assert.deepEqual([would.chunks, would.packed], [4, 0]);
  const report = await packCold(optionsOf(objects, schema));
  // The fifth crosses midnight.
  assert.deepEqual([report.chunks, report.packed], [4, 4]);
  assert.ok(report.bytesAfter < 0.7 * report.bytesBefore);
  assert.deepEqual(await allLines(objects, schema), lines);
  await swept(objects, schema);
  assert.deepEqual(await allLines(objects, schema), lines);
  assert.equal(await sizeOf(objects), size - report.bytesBefore + report.bytesAfter);
  assert.equal((await packCold(optionsOf(objects, schema))).chunks, 0);
});

test("tables that are not old enough wait, and a chunk that gains nothing stays", async () => {
  const { objects, schema } = await given();
  const options = optionsOf(objects, schema);
  const young = await packCold({ ...options, packing: { afterMs: 9 * DAY_MS, codecs } });
  assert.equal(young.chunks, 0);
  await packCold(options);
  const size = await sizeOf(objects);
  for await (const { key } of objects.list(PACKED)) await objects.delete(key);
  const again = await packCold(optionsOf(objects, schema));
  assert.deepEqual([again.chunks, again.packed, await sizeOf(objects)], [4, 0, size]);
});

test("a damaged chunk stays as it is", async () => {
  const { objects, schema } = await given();
  const [key] = (await Array.fromAsync(objects.list("team-b/"))).map((object) => object.key);
  const bytes = (await objects.get(key!))!;
  const damaged = bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1);
  await objects.put(key!, damaged);
  assert.equal((await packCold(optionsOf(objects, schema))).packed, 3);
  await swept(objects, schema);
  assert.deepEqual(await objects.get(key!), damaged);
});

test("a kill at any call loses no line and leaves nothing behind", async () => {
  const { objects: origin, schema } = await given();
  const lines = await allLines(origin, schema);
  const whole = await copyOf(origin);
  await packCold(optionsOf(whole, schema));
  await swept(whole, schema);
  const size = await sizeOf(whole);
  let kills = 0;
  for (let nth = 1; ; nth++) {
    const objects = await copyOf(origin);
    objects.faults.add({ op: "*", nth, stop: true });
    await packCold(optionsOf(objects, schema)).catch(() => {});
    const wasKilled = await objects.get("any").then(
      () => false,
      () => true,
    );
    objects.faults.clear();
    objects.restart();
    assert.deepEqual(await allLines(objects, schema), lines, `killed at call ${nth}`);
    await compactAll(optionsOf(objects, schema));
    await packCold(optionsOf(objects, schema));
    await swept(objects, schema);
    assert.deepEqual(await allLines(objects, schema), lines, `after a kill at call ${nth}`);
    assert.equal(await sizeOf(objects), size, `after a kill at call ${nth}`);
    if (!wasKilled) break;
    kills++;
  }
  assert.ok(kills > 20, `only ${kills} kills`);
});
