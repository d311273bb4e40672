/**
 * Tests `ChunkWriter.salvage`, which tries to index the chunks that a failed import has already
 * uploaded.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bunCodecs } from "../../../adapters/runtime/bun/codecs.ts";
import { fingerprint } from "../../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import { MemoryObjectStore } from "../../../core/sim/store.ts";
import { NEW_SCHEMA } from "../../../core/storage/store/index/discover-schema.ts";
import { openTestBucket, queryAllLines } from "../../../fixtures/repair/small-bucket.ts";
import { entriesToBlock } from "./blocks.ts";
import { ChunkWriter } from "./chunk-writer.ts";

/** Writes one stream, injects faults so that writing a second fails, and then calls `salvage`. */
async function failAndSalvage(injectFaults: (objects: MemoryObjectStore) => void) {
  const objects = new MemoryObjectStore();
  const sink = openTestBucket(objects, { schema: NEW_SCHEMA });
  const writer = new ChunkWriter({
    sink,
    schema: NEW_SCHEMA,
    codecs: bunCodecs,
    tenant: SINGLE_TENANT,
  });
  const write = async (app: string) => {
    const labels = createLabels({ app });
    const rows = entriesToBlock([{ time: msToNs(1_698_462_000_000), line: app, metadata: [] }]);
    await writer.write({ labels, fingerprint: fingerprint(labels) }, rows);
    await writer.flush();
  };
  await write("a");
  injectFaults(objects);
  await assert.rejects(write("b"));
  const salvaged = await writer.salvage();
  objects.faults.clear();
  return { salvaged, ...(await queryAllLines(openTestBucket(objects), SINGLE_TENANT)) };
}

test("salvage() indexes what is stored", async () => {
  const { salvaged, lines } = await failAndSalvage((objects) =>
    objects.faults.add({ op: "put", nth: 1 }),
  );
  assert.deepEqual(salvaged, { chunks: 1, isIndexed: true });
  assert.equal(lines.length, 1);
});

test("salvage() reports a failed index upload", async () => {
  const { salvaged, lines } = await failAndSalvage((objects) => {
    // The first failing put is the chunk of "b". The remaining faults are for the index upload.
    for (let nth = 1; nth <= 4; nth++) objects.faults.add({ op: "put", nth });
  });
  assert.deepEqual(salvaged, { chunks: 1, isIndexed: false });
  assert.deepEqual(lines, []);
});
