/** The compactor role, which compacts stored data and applies retention and delete requests. */

import type { IngesterSettings } from "../../ingest/ingester/settings.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { IndexLocation } from "../../storage/compactor/compact-table.ts";
import type { FlushBarrier } from "../../storage/compactor/delete-run.ts";
import type { PassOptions } from "../../storage/compactor/pass.ts";
import { Compactor, type CompactorOptions } from "../../storage/compactor/service.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { FlushForDeletes } from "../grpc/compactor/flush-barrier.ts";
import { createFlushBarrier, createRemoteFlusher } from "../grpc/compactor/flush-barrier.ts";
import { compactorSettings, readRewriteSettings } from "../settings/compactor-settings.ts";
import type { RoleContext } from "./context.ts";
import type { IngesterRole } from "./ingester.ts";
import type { ClusterAccess, Rings } from "./rings.ts";

/** A pass is skipped if the store has not confirmed its identity within this time. */
const STORE_CHECK_WAIT_MS = 20_000;

export interface CompactorPorts extends ClusterAccess {
  /** The local ingester, if any. It must outlive the compactor, which asks it to flush. */
  readonly ingester: IngesterRole | undefined;
  readonly buckets: Buckets;
  /** Undefined when deletes are off. */
  readonly requests: DeleteRequests | undefined;
  readonly appliedDeletes: NonNullable<PassOptions["appliedDeletes"]>;
  /** Makes the next query of this process reload the delete requests. */
  readonly invalidateFilters: () => void;
  readonly mayChangeBucket?: CompactorOptions["mayChangeBucket"];
  readonly recompressionCodecs: Codecs;
  /** Identifies this process in the lease. */
  readonly holder: string;
}

export function createCompactorRole(context: RoleContext, ports: CompactorPorts): Compactor {
  const { config, schema, clock, random, codecs, logger, meter } = context;
  const { requests, appliedDeletes, holder } = ports;
  const { deletes, ...settings } = compactorSettings(config);
  const flushIngesters = createRingFlushBarrier(context, ports);
  const barrier: FlushBarrier = (...args) => {
    // The ingester keeps serving flushed chunks for a while, so queries must know of a request
    // before it counts as processed.
    ports.invalidateFilters();
    return flushIngesters(...args);
  };
  return new Compactor({
    ...settings,
    ...readRewriteSettings(config, ports.recompressionCodecs),
    schema,
    clock,
    random,
    codecs,
    logger,
    meter,
    appliedDeletes,
    holder,
    memory: context.memory.holder("compactor"),
    scratchDisk: context.scratchDisk,
    locations: listIndexLocations(ports.buckets),
    tenantLimits: context.limits,
    ...(requests && { deletes: { requests, settings: deletes, barrier } }),
    mayChangeBucket: async (pass, isPass) => {
      const binding = ports.ingester?.storeBinding;
      if ((await binding?.checkIfCheap(STORE_CHECK_WAIT_MS, pass.signal)) === false) return false;
      if (binding?.isUnchecked || binding?.mismatch !== undefined) return false;
      return (await ports.mayChangeBucket?.(pass, isPass)) ?? true;
    },
    isLeader: () => isLeader(ports.rings),
    compactionIntervalMs: config.ms("compactor.compaction_interval"),
    retentionIntervalMs: config.ms("compactor.apply_retention_interval"),
  });
}

/**
 * Returns, for each bucket, the stores and key prefix through which the compactor accesses its
 * index and chunks.
 */
export function listIndexLocations({ all }: Buckets): IndexLocation[] {
  return all.map((bucket) => {
    const { indexObjects: store, indexPrefix: prefix } = bucket;
    const sharing = all.filter(
      (other) => other.indexObjects === store && other.indexPrefix === prefix,
    );
    return {
      store,
      prefix,
      objects: bucket.objects,
      chunks: bucket.chunks,
      segments: bucket.segments,
      segmentWriter: bucket.segmentWriter,
      measureDisk: bucket.measureDisk,
      ownsTable: (name: string) => bucket.ownsTable(name),
      readsTable: (name: string) => sharing.some((other) => other.ownsTable(name)),
    };
  });
}

/** Returns a barrier that asks every ingester in the ring to flush. */
function createRingFlushBarrier(
  { config, ingesterSettings, clock, logger }: RoleContext,
  { rings, peers, ingester }: CompactorPorts,
): FlushBarrier {
  const ingesters = () => {
    const flushers = new Map<string, FlushForDeletes>();
    if (ingester !== undefined)
      flushers.set(rings.lifecycler("ingester").id, ingester.flushForDeletes);
    for (const { id, address } of rings.ring("ingester").instances()) {
      if (!flushers.has(id)) flushers.set(id, createRemoteFlusher(peers.getPeer(address, id)));
    }
    // Pattern ingesters must drop the lines too. They are asked only along with ingesters, because
    // their acknowledgements alone would be mistaken for a confirmed flush.
    if (flushers.size > 0 && config.bool("pattern_ingester.enabled")) {
      for (const { id, address } of rings.ring("pattern-ingester").instances())
        flushers.set(`pattern ingester ${id}`, createRemoteFlusher(peers.getPeer(address, id)));
    }
    return flushers;
  };
  return createFlushBarrier({
    ingesters,
    flushDelayMs: flushDelayMs(ingesterSettings),
    clock,
    logger,
  });
}

/** Returns the time within which an ingester flushes and indexes a line without being asked. */
export function flushDelayMs(ingester: IngesterSettings): number {
  const { maxChunkAgeMs, chunkIdlePeriodMs, flushCheckPeriodMs, indexUploadPeriodMs } = ingester;
  return maxChunkAgeMs + chunkIdlePeriodMs + flushCheckPeriodMs + 2 * indexUploadPeriodMs;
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
