/**
 * Configures and starts the compactor, the background job that compacts stored data and applies
 * retention and delete requests. `lokits compact` uses the same helpers to run it without a server.
 */

import { hostname } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import { DEFAULT_INGESTER } from "../../../core/ingest/ingester/settings.ts";
import type { MemoryHolder } from "../../../core/lib/concurrency/memory-budget.ts";
import type { DeleteRequests } from "../../../core/ports/delete-requests.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import {
  type CompactorSettings,
  compactorSettings as settingsOf,
} from "../../../core/server/settings/compactor-settings.ts";
import type { IndexLocation } from "../../../core/storage/compactor/compact-table.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import type { ChunkMergeSettings } from "../../../core/storage/compactor/merge-chunks.ts";
import type { RecompressSettings } from "../../../core/storage/compactor/recompress.ts";
import { Compactor } from "../../../core/storage/compactor/service.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Rings } from "../cluster/rings.ts";
import type { AppSettings } from "../config.ts";
import { createCompactorCodecs } from "./compression-offload.ts";
import { listAppliedDeletes } from "./deletes.ts";

export const DEFAULT_CHUNK_MERGE: ChunkMergeSettings = {
  // Zero disables merging.
  afterMs: 0,
  blockSize: DEFAULT_INGESTER.chunkBlockSize,
  targetSize: DEFAULT_INGESTER.chunkTargetSize,
};

/**
 * Reads the compactor's settings, including those for merging small chunks and for recompressing
 * old chunks on background threads.
 */
export function readCompactorSettings(config: Config): CompactorSettings & {
  readonly chunkMerge: ChunkMergeSettings;
  readonly recompression: RecompressSettings;
} {
  const recompression = createRecompressSettings(config.ms("compactor.pack_after"));
  const chunkMerge = {
    afterMs: config.ms("compactor.join_after"),
    blockSize: config.number("ingester.chunk_block_size"),
    targetSize: config.number("ingester.chunk_target_size") || DEFAULT_CHUNK_MERGE.targetSize,
  };
  return { ...settingsOf(config), chunkMerge, recompression };
}

/** Returns the settings for recompressing data at a higher level once it is `afterMs` old. */
export function createRecompressSettings(afterMs: number): RecompressSettings {
  return { afterMs, codecs: createCompactorCodecs(runtime.codecs) };
}

/**
 * Returns, for each bucket, the stores and key prefix through which the compactor accesses its
 * index and chunks.
 */
export function listIndexLocations({ all }: Buckets): IndexLocation[] {
  return all.map((bucket) => {
    const {
      indexObjects: store,
      indexPrefix: prefix,
      objects,
      chunks,
      segments,
      segmentWriter,
      measureDisk,
    } = bucket;
    const ownsTable = (name: string) => bucket.ownsTable(name);
    return { store, prefix, objects, chunks, segments, segmentWriter, measureDisk, ownsTable };
  });
}

/**
 * Returns a unique name for this process in the lease that lets only one compactor run at a time.
 */
export function createLeaseHolderId(instance = hostname()): string {
  return `${instance}-${process.pid}-${runtime.clock.nowMs()}`;
}

export interface StartCompactorDeps {
  readonly rings: Rings;
  readonly buckets: Buckets;
  /** Undefined when deletes are off. */
  readonly requests: DeleteRequests | undefined;
  /** Holds back each delete request until the ingesters have flushed the lines that it matches. */
  readonly barrier: FlushBarrier;
  readonly logger: Logger;
  readonly memory: MemoryHolder;
  readonly meter: Meter;
}

/**
 * Creates and starts the compactor. The caller must stop it before the ingester, because the
 * compactor asks the ingester to flush.
 */
export function startCompactor(settings: AppSettings, deps: StartCompactorDeps): Compactor {
  const { config } = settings.loaded;
  const { buckets, requests, barrier, logger, meter } = deps;
  const { deletes, ...rest } = readCompactorSettings(config);
  const compactor = new Compactor({
    ...runtime,
    ...rest,
    logger,
    meter,
    memory: deps.memory,
    locations: listIndexLocations(buckets),
    schema: settings.schema,
    tenantLimits: settings.limits,
    ...(requests && { deletes: { requests, settings: deletes, barrier } }),
    appliedDeletes: () => listAppliedDeletes(settings, logger),
    holder: createLeaseHolderId(settings.instanceId),
    isLeader: () => isLeader(deps.rings),
    compactionIntervalMs: config.ms("compactor.compaction_interval"),
    retentionIntervalMs: config.ms("compactor.apply_retention_interval"),
  });
  compactor.start();
  return compactor;
}

/**
 * Whether this process leads. The leader is the healthy compactor with the lowest token, or this
 * process if none is healthy.
 */
function isLeader(rings: Rings): boolean {
  const healthy = rings.ring("compactor").healthy("write");
  const firstTokens = healthy.map(({ tokens }) => tokens[0] ?? Number.POSITIVE_INFINITY);
  const leader = healthy[firstTokens.indexOf(Math.min(...firstTokens))];
  return leader === undefined || leader.id === rings.lifecycler("compactor").id;
}
