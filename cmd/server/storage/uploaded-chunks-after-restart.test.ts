/**
 * Tests that an ingester still knows after a restart which chunks it uploaded recently. Queriers
 * ask it for that list, because they notice new index files in the bucket only after a delay.
 *
 * The list (`UploadedChunks`) is kept in memory. After a restart it is rebuilt from the copies of
 * the index files that `LocalIndexFiles` saved on the local disk, and then from the bucket itself.
 */

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadConfig } from "../../../core/config/load.ts";
import { fingerprint } from "../../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../core/model/default-limits.ts";
import { SINGLE_TENANT as tenant } from "../../../core/model/tenant.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { SIM_SCHEMA } from "../../../core/sim/schema.ts";
import { MemoryObjectStore } from "../../../core/sim/store.ts";
import { Bucket } from "../../../core/storage/store/bucket.ts";
import type { LocalIndexFiles } from "../../../core/storage/store/index/local-index-files.ts";
import { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import { openLocalIndexFiles } from "./server-storage.ts";

const ALL_CHUNKS = { tenant, matchers: [], from: 0n, through: 2n ** 62n };
/** Index files are named after their uploader, which starts with the ingester's ID. */
const INGESTER_ID = "ingester";

for (const indexType of ["tsdb", "boltdb-shipper"] as const) {
  test(`a restarted ingester lists a chunk that it uploaded earlier, exactly once (${indexType} index)`, async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "lokits-active-"));
    t.after(() => rm(folder, { recursive: true }));
    const localIndexFiles = await createLocalIndexFiles(folder);
    const schema = [{ ...SIM_SCHEMA[0]!, store: indexType }];
    const bucket = createBucket(schema, localIndexFiles);

    const beforeRestart = new UploadedChunks(bucket, { ...runtime, schema });
    await beforeRestart.put(createChunk());
    await beforeRestart.uploadIndex();

    // A new, empty list stands for the restarted ingester.
    const afterRestart = new UploadedChunks(bucket, { ...runtime, schema });
    await localIndexFiles.loadLocalCopies(afterRestart);
    assert.deepEqual(afterRestart.names(ALL_CHUNKS), beforeRestart.names(ALL_CHUNKS));

    // Reading the ingester's index files in the bucket finds the same chunk again.
    await afterRestart.recall(new Buckets([bucket]), INGESTER_ID);
    assert.equal(afterRestart.names(ALL_CHUNKS).length, 1);
  });
}

async function createLocalIndexFiles(folder: string): Promise<LocalIndexFiles> {
  const args = [
    "-config.file=loki.yaml",
    `-tsdb.shipper.active-index-directory=${join(folder, "tsdb")}`,
    `-boltdb.shipper.active-index-directory=${join(folder, "boltdb")}`,
  ];
  const { config } = await loadConfig({ args, env: {}, readFile: async () => "{}" });
  return openLocalIndexFiles(config, NOOP_LOGGER);
}

/** Creates an in-memory bucket that saves a local copy of every index file uploaded to it. */
function createBucket(schema: typeof SIM_SCHEMA, localIndexFiles: LocalIndexFiles): Bucket {
  return new Bucket({
    ...runtime,
    schema,
    objects: new MemoryObjectStore(),
    limits: { forTenant: () => DEFAULT_LIMITS },
    logger: NOOP_LOGGER,
    form: "plain",
    indexPrefix: "index/",
    uploader: `${INGESTER_ID}-1`,
    keeping: { onUpload: localIndexFiles.saveLocalCopy.bind(localIndexFiles) },
  });
}

/** Creates a chunk dated now. It is never read, so its content and checksum are arbitrary. */
function createChunk() {
  const labels = createLabels({ app: "a" });
  const nowMs = runtime.clock.nowMs();
  const ref = { fromMs: nowMs, throughMs: nowMs, checksum: 7, kb: 1, entries: 1 };
  return { tenant, labels, fingerprint: fingerprint(labels), ref, object: new Uint8Array(1) };
}
