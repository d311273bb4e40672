/** What the server's compactor and `lokits compact` take from the process: threads and a name. */

import { hostname } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import { DEFAULT_INGESTER } from "../../../core/ingest/ingester/settings.ts";
import type { RewriteSettings } from "../../../core/server/settings/compactor-settings.ts";
import {
  type CompactorSettings,
  compactorSettings,
  readRewriteSettings,
} from "../../../core/server/settings/compactor-settings.ts";
import type { ChunkMergeSettings } from "../../../core/storage/compactor/merge-chunks.ts";
import type { RecompressSettings } from "../../../core/storage/compactor/recompress.ts";
import { runtime } from "../../platform/runtime.ts";
import { createCompactorCodecs } from "./compression-offload.ts";

export const DEFAULT_CHUNK_MERGE: ChunkMergeSettings = {
  // Zero disables joining.
  afterMs: 0,
  mergesOverlaps: true,
  blockSize: DEFAULT_INGESTER.chunkBlockSize,
  targetSize: DEFAULT_INGESTER.chunkTargetSize,
};

/** Returns the settings for recompressing data at a higher level once it is `afterMs` old. */
export function createRecompressSettings(afterMs: number): RecompressSettings {
  return { afterMs, codecs: createCompactorCodecs(runtime.codecs) };
}

/**
 * Returns a unique name for this process in the lease that lets only one compactor run at a time.
 */
export function createLeaseHolderId(instance = hostname()): string {
  return `${instance}-${process.pid}-${runtime.clock.nowMs()}`;
}

export function readCompactorSettings(config: Config): CompactorSettings & RewriteSettings {
  return {
    ...compactorSettings(config),
    ...readRewriteSettings(config, createCompactorCodecs(runtime.codecs)),
  };
}
