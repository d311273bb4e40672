/** Builds the buckets that the roles of a server share, with their caches and segment builds. */

import type { Schema } from "../../model/schema.ts";
import { isBolt } from "../../model/schema.ts";
import type { BucketOptions, SegmentSettings } from "../../storage/store/bucket.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import type { IndexCache } from "../../storage/store/index/index-cache.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import type { LocalIndexFiles } from "../../storage/store/index/local-index-files.ts";
import type { UnsupportedPeriod } from "../../storage/store/index/unsupported-periods.ts";
import { INDEX_PROPAGATION_MS } from "../../storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { withMemoryBudget } from "../../storage/store/segments/budgeted-build.ts";
import type { StartBuild } from "../../storage/store/segments/build.ts";
import type { SegmentCache } from "../../storage/store/segments/segment-cache.ts";
import { sharesRings } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";

/** The caches of one store on the local disk, which a local store does not need. */
export interface StoreCaches {
  readonly indexCache: IndexCache | undefined;
  readonly segmentCache?: SegmentCache | undefined;
  readonly hasLocalSegments?: boolean;
}

/** One object store of the schema. */
interface StorePort
  extends Pick<
      BucketOptions,
      "objects" | "indexObjects" | "form" | "periods" | "indexPrefix" | "measureDisk"
    >,
    StoreCaches {}

export interface StorePorts {
  /** The stores, starting with that of the oldest period. */
  readonly stores: readonly StorePort[];
  /** The schema whose period objects the stores refer to. */
  readonly schema: Schema;
  readonly unsupportedPeriods: readonly UnsupportedPeriod[];
  readonly localIndexFiles: LocalIndexFiles;
  readonly startBuild: StartBuild;
}

export function createRoleBuckets(context: RoleContext, ports: StorePorts): Buckets {
  const { config, roles, limits, clock, codecs, logger, meter } = context;
  const { stores, schema, localIndexFiles } = ports;
  // The time makes the names of uploaded index files differ after a restart.
  const uploader = `${context.instanceName}-${clock.now()}`;
  // A clustered ingester keeps local copies of its index uploads, so that it still knows its
  // recently flushed chunks after a restart.
  const keepsCopies = roles.includes("ingester") && sharesRings(config);
  const resyncMs = config.ms(`${getIndexConfigBlock(stores.at(-1)!)}.resync_interval`);
  const indexSettings = {
    ...(keepsCopies && { onUpload: localIndexFiles.saveLocalCopy.bind(localIndexFiles) }),
    listingMs: Math.min(LISTING_MS, resyncMs),
    scratchDisk: context.scratchDisk,
    flushCoverageMs: getFlushCoverageMs(context),
    readersBytes: config.bytes("storage_config.tsdb_shipper.open_files_bytes") / stores.length,
  };
  const buckets = stores.map(
    ({ indexCache, segmentCache, hasLocalSegments = false, ...store }) =>
      new Bucket({
        ...store,
        schema,
        limits,
        clock,
        codecs,
        logger,
        meter,
        uploader,
        keeping: { ...indexSettings, ...(indexCache && { cache: indexCache }) },
        segments: {
          ...createSegmentSettings(context, ports),
          diskCache: segmentCache,
          areLocal: hasLocalSegments,
        },
        memory: context.cache,
        cacheBytes: chunkCacheBytes(context, stores) / stores.length,
        failFast: true,
      }),
  );
  return new Buckets(buckets, ports.unsupportedPeriods);
}

/**
 * A cluster's ingesters name their flushed chunks for a while, less a margin for slow requests. A
 * single server adds its uploads to its own listings.
 */
function getFlushCoverageMs({ config, roles }: RoleContext): number {
  if (config.bool("querier.query_store_only")) return 0;
  if (sharesRings(config)) return INDEX_PROPAGATION_MS - 2 * LISTING_MS;
  return roles.includes("ingester") ? Number.POSITIVE_INFINITY : 0;
}

function createSegmentSettings(
  { config, clock, memory, processMemory }: RoleContext,
  { stores, startBuild }: StorePorts,
): SegmentSettings {
  const buildMemory = memory.holder("segment_builds");
  const cacheBytes =
    config.bytes("storage_config.index_segment_cache_bytes") || processMemory.limit / 12;
  return {
    enabled: config.bool("storage_config.index_segments"),
    cacheBytes: cacheBytes / stores.length,
    startBuild: withMemoryBudget(startBuild, buildMemory, clock),
    buildMemory,
    inBackground: true,
    marksDamage: true,
  };
}

/**
 * Returns the chunk cache size. The default follows the memory limit, but is small if chunks are on
 * local disk, where the OS page cache already holds them.
 */
function chunkCacheBytes(
  { config, processMemory }: RoleContext,
  stores: readonly StorePort[],
): number {
  const key = "storage_config.chunk_cache_bytes";
  const bytes = config.bytes(key);
  if (!config.isDefault(key)) return bytes;
  const isLocal = stores.every(({ form }) => form === "filesystem");
  const maxBytes = isLocal ? bytes / 4 : Math.max(bytes, processMemory.limit / 32);
  return Math.min(maxBytes, processMemory.limit / 16);
}

/** Returns the path of the configuration block for the index type of a store. */
export function getIndexConfigBlock(store: Pick<StorePort, "periods">): string {
  const periods = [...(store.periods ?? [])];
  const isBoltOnly = periods.length > 0 && periods.every(isBolt);
  return `storage_config.${isBoltOnly ? "boltdb_shipper" : "tsdb_shipper"}`;
}
