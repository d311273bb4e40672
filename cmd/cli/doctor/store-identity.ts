/** The `lokits doctor` check that the stores are those that the WAL directory has recorded. */

import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import { STORE_MISMATCH, StoreBinding } from "../../../core/ingest/ingester/store-binding.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { IdentityFile } from "../../../core/storage/wal/identity-file.ts";
import { runtime } from "../../platform/runtime.ts";
import type { CheckedSettings } from "../../server/config.ts";
import { createServerBuckets } from "../../stores/open-buckets.ts";
import { hasVolatileStore, openConfigured } from "../../stores/store-config.ts";
import { failure, type Probe } from "./probe.ts";

export function storeIdentityProbe({ walDir, loaded, limits, ingester }: CheckedSettings): Probe {
  const deps = { ...runtime, logger: NOOP_LOGGER, meter: NOOP_METER };
  return {
    check: "storage",
    subject: walDir,
    fix: "check the endpoint, region, proxy and permissions of the store",
    async run() {
      const file = new IdentityFile(new LocalWalDisk(walDir), NOOP_LOGGER);
      if (!ingester.wal.enabled || !(await file.load()).stores?.length) return [];
      const storage = await openConfigured(loaded.config, { maxAttempts: 3 });
      if (hasVolatileStore(storage)) return [];
      const buckets = createServerBuckets(storage, { ...deps, limits, uploader: "doctor" });
      const binding = new StoreBinding({ ...deps, schema: storage.schema, buckets, file });
      return (await binding.hasRecordedStores())
        ? []
        : [failure(STORE_MISMATCH.message, STORE_MISMATCH.fix)];
    },
  };
}
