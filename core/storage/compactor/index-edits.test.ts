import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { portableCodecs as codecs } from "../../lib/compress/codecs.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Unavailable } from "../../model/errors.ts";
import { getIndexVersion } from "../../model/schema.ts";
import { SINGLE_TENANT as tenant } from "../../model/tenant.ts";
import { NOOP_LOGGER as logger } from "../../ports/logger.ts";
import { readWhole } from "../../ports/object-store.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA as schema } from "../../sim/schema.ts";
import { createSimScratch, toScratchBuffer } from "../../sim/scratch-disk.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { tablesFor } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { IndexEdits } from "./index-edits.ts";

const clock = new SimClock();
const DEPS = { store: new MemoryObjectStore(), prefix: "index/", clock, codecs, logger };
const table = tablesFor(schema, clock.nowMs(), clock.nowMs())[0]!;
const version = getIndexVersion(table.period);

/** Returns random edits of a random index, and the file that IndexWriter makes of the result. */
function drawEdits(random: Random, scratch = createSimScratch(random.pick([16, 500, 1 << 20]))) {
  const drawChunks = (max: number) =>
    Array.from({ length: random.int(0, max) }, (): ChunkRef => {
      const fromMs = table.fromMs + random.int(0, 1000);
      return { fromMs, throughMs: fromMs + 5, checksum: random.int(0, 1e9), kb: 1, entries: 2 };
    });
  const before = new IndexWriter({ version });
  for (let series = 0; series < 30; series++) {
    const labels = createLabels({ app: random.pick(["a", "é"]), pod: `pod-${series}` });
    before.add(labels, BigInt(random.int(0, 20)), drawChunks(40));
  }
  const reader = IndexReader.open(toScratchBuffer(before.finish()));
  const after = new IndexWriter({ version });
  const edits = new IndexEdits(reader, scratch);
  const later: Parameters<IndexEdits["add"]>[0][] = [];
  for (const { reference, labels, fingerprint, chunks } of reader.storedSeries()) {
    const chance = random.pick([0, 0.5, 1]);
    const removed = chunks.filter(() => random.chance(chance));
    const added = drawChunks(3);
    if (chance > 0) edits.add({ reference, removed, added: [] });
    if (added.length > 0) later.unshift({ reference, removed: [], added });
    const kept = chunks.filter((ref) => !removed.includes(ref)).concat(added);
    if (kept.length > 0) after.add(labels, fingerprint, kept);
  }
  for (const edit of later) edits.add(edit);
  return { edits, expected: after.finish() };
}

test("edits give the same bytes as writing the result, without the labels of emptied series", async () => {
  for (let seed = 0; seed < 30; seed++) {
    const { edits, expected } = drawEdits(new Random(seed));
    const { stored } = await edits.apply({ table, schema, tenant }, DEPS);
    assert.deepEqual(new Uint8Array(gunzipSync(readWhole(stored))), expected, `seed ${seed}`);
  }
});

test("a flipped bit in a temporary file never reaches the new index", async () => {
  let failures = 0;
  for (let seed = 0; seed < 30; seed++) {
    const random = new Random(seed);
    const scratch = createSimScratch(500);
    const createFile = scratch.disk!.createFile.bind(scratch.disk);
    let readsUntilDamage = Infinity;
    scratch.disk!.createFile = () => {
      const file = createFile();
      const read = (target: Uint8Array, offset: number) => {
        file.read(target, offset);
        if (readsUntilDamage-- === 0) target[random.int(0, target.length)]! ^= 1;
      };
      return { ...file, read };
    };
    const { edits, expected } = drawEdits(random, scratch);
    readsUntilDamage = random.int(0, 15);
    try {
      const { stored } = await edits.apply({ table, schema, tenant }, DEPS);
      assert.deepEqual(new Uint8Array(gunzipSync(readWhole(stored))), expected, `seed ${seed}`);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      failures++;
    }
  }
  assert.ok(failures > 10);
});
