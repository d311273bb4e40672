/** Defines the module that only a server with `--read-only` runs. */

import { mkdir } from "node:fs/promises";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { runLocalIndexing } from "../../../core/storage/compactor/local-indexing.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { assertBucketExists } from "../../stores/bucket-exists.ts";
import type { ModuleContext } from "./context.ts";

export function readOnlyModule({ settings, shared, store, localSegments }: ModuleContext): Module {
  const { config, schema, clock, codecs, logger, meter } = shared;
  const folder = settings.loaded.readOnlyFolder;
  const stopping = new AbortController();
  let indexing: Promise<void> | undefined;
  return {
    name: "read-only",
    needs: ["store"],
    start: async () => {
      if (folder === undefined || localSegments === undefined) return;
      await assertBucketExists(settings.storage.stores);
      await withKeysInError(`--data-dir ${folder}`, () => mkdir(folder, { recursive: true }));
      logger.log(
        "warn",
        "read-only: lines that Loki has not flushed are not visible, usually those of the last two to three hours; the target, rings, rules, retention and shared caches of the configuration are not used",
        { folder },
      );
      if (!config.bool("storage_config.index_segments")) return;
      const { measureDisk } = new DiskObjectStore(folder);
      indexing = runLocalIndexing({
        schema,
        clock,
        codecs,
        logger,
        meter,
        localSegments,
        locations: listIndexLocations(store.buckets).map((location) => ({
          ...location,
          measureDisk,
        })),
        memory: shared.memory.holder("compactor"),
        days: config.number("storage_config.local_segments_days"),
        signal: stopping.signal,
      });
    },
    stop: async () => {
      stopping.abort();
      await indexing;
    },
  };
}
