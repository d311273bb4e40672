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
import { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import { ActiveIndex } from "./active-index.ts";

for (const store of ["tsdb", "boltdb-shipper"] as const) {
  test(`a restarted ingester names its ${store} uploads without the bucket, and each once`, async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "lokits-active-"));
    t.after(() => rm(folder, { recursive: true }));
    const args = [
      "-config.file=loki.yaml",
      ...["tsdb", "boltdb"].map(
        (name) => `-${name}.shipper.active-index-directory=${join(folder, name)}`,
      ),
    ];
    const { config } = await loadConfig({ args, env: {}, readFile: async () => "{}" });
    const active = new ActiveIndex(config, NOOP_LOGGER);
    const parts = { ...runtime, schema: [{ ...SIM_SCHEMA[0]!, store }] };
    const bucket = new Bucket({
      ...parts,
      objects: new MemoryObjectStore(),
      limits: { of: () => DEFAULT_LIMITS },
      logger: NOOP_LOGGER,
      form: "plain",
      indexPrefix: "index/",
      uploader: "ingester-1",
      keeping: { onUpload: active.keep.bind(active) },
    });
    const labels = createLabels({ app: "a" });
    const fromMs = runtime.clock.nowMs();
    const ref = { fromMs, throughMs: fromMs, checksum: 7, kb: 1, entries: 1 };
    const before = new UploadedChunks(bucket, parts);
    await before.put({
      tenant,
      labels,
      fingerprint: fingerprint(labels),
      ref,
      object: new Uint8Array(1),
    });
    await before.uploadIndex();

    const select = { tenant, matchers: [], from: 0n, through: 2n ** 62n };
    const after = new UploadedChunks(bucket, parts);
    await active.recall(after);
    assert.deepEqual(after.names(select), before.names(select));
    await after.recall(new Buckets([bucket]), "ingester");
    assert.equal(after.names(select).length, 1);
  });
}
