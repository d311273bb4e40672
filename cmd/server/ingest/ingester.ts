/**
 * Builds this process's ingester, which holds recent logs until they are flushed to the store, and
 * defines how it starts and stops. It also implements the admin requests to flush and shut down.
 */

import { hostname } from "node:os";
import { LocalWalDisk } from "../../../adapters/disk/log-disk.ts";
import type { PatternStore } from "../../../core/analysis/patterns/pattern-store.ts";
import type { Lifecycler } from "../../../core/cluster/ring/lifecycler.ts";
import { checkRingReady, type RingCheck } from "../../../core/cluster/ring/readiness.ts";
import type { Config } from "../../../core/config/config.ts";
import { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import { IngesterLifecycle, type IngesterPhase } from "../../../core/ingest/ingester/lifecycle.ts";
import { createReadinessCheck } from "../../../core/ingest/ingester/readiness.ts";
import { ReplayedSource } from "../../../core/ingest/ingester/replayed-source.ts";
import { IngesterSource } from "../../../core/ingest/ingester/source.ts";
import type { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type {
  IngesterAdmin,
  ServiceState,
  ShutdownMarker,
} from "../../../core/server/http/services.ts";
import type { Module } from "../../../core/server/lifecycle/module.ts";
import { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Rings, sharesRings } from "../cluster/rings.ts";
import { createIngesterCodecs } from "../compactor/compression-offload.ts";
import { startIngesterFromSettings } from "../compactor/missed-deletes.ts";
import type { AppSettings } from "../config.ts";
import { LocalIndexFiles } from "../storage/local-index-files.ts";
import { isShutdownMarkerSet, openShutdownMarker, stopAndClearMarker } from "./shutdown-marker.ts";

/**
 * The maximum time to wait for a requested flush. It is short because HTTP clients and proxies time
 * out.
 */
const FLUSH_WAIT_MS = 10_000;

/** How long start-up waits to read this ingester's recently uploaded index files. */
const RECENT_UPLOADS_WAIT_MS = 5000;

/** An empty object that all ingesters read and overwrite, to check that the store is available. */
const PROBE_KEY = "lokits/probe";

const MIN_READY_KEY = "ingester.lifecycler.min_ready_duration";
const RING_BLOCK = "ingester.lifecycler.ring";

/**
 * The module state to report in these ingester phases. An admin request can stop the ingester
 * without the module manager's knowledge.
 */
const STATE_BY_PHASE: Readonly<Partial<Record<IngesterPhase["name"], ServiceState["state"]>>> = {
  stopping: "Stopping",
  stopped: "Terminated",
};

/** The ingester that runs in this process, with the components around it. */
export interface LocalIngester {
  /** Accepts pushes and holds their lines in memory. */
  readonly ingester: Ingester;
  /** Replays the write-ahead log (WAL) at startup, and flushes chunks. */
  readonly lifecycle: IngesterLifecycle;
  /** Reads in-memory lines once the WAL is replayed. */
  readonly source: LogSource;
  /** Tracks the recently flushed chunks, which queriers may not yet see in the index. */
  readonly uploaded: UploadedChunks;
  readonly patterns: PatternStore | undefined;
  readonly buckets: Buckets;
  /** The marker file that makes the next shutdown flush, if a path for it is configured. */
  readonly marker: ShutdownMarker | undefined;
  readonly logger: Logger;
  /**
   * Returns what maintains this ingester's entry in the ring. Call it only after the ring is open.
   */
  readonly ringMembership: () => Lifecycler;
}

export interface LocalIngesterDeps {
  readonly ringMembership: () => Lifecycler;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly memory: MemoryBudget;
  readonly patterns: PatternStore | undefined;
  readonly buckets: Buckets;
  /** The current number of ingesters in the ring. */
  readonly ingesters: () => number;
  /**
   * Whether the cluster has dedicated pattern ingesters. If so, distributors send lines to them,
   * and this ingester skips pattern detection.
   */
  readonly hasPatternIngesters: () => boolean;
}

export function openIngester(settings: AppSettings, deps: LocalIngesterDeps): LocalIngester {
  const { schema, limits, loaded, ingester: ingesterSettings } = settings;
  const { clock } = runtime;
  const codecs = createIngesterCodecs(runtime.codecs);
  const { logger, meter, patterns, buckets, ringMembership } = deps;
  const ingesters = cacheForOneSecond(deps.ingesters);
  const replicationFactor = loaded.config.number(`${RING_BLOCK}.replication_factor`);
  const ingester = new Ingester({
    observe:
      patterns &&
      ((...rows) => {
        if (!deps.hasPatternIngesters()) patterns.observe(...rows);
      }),
    settings: ingesterSettings,
    indexMemory: loaded.config.bool("storage_config.index_segments")
      ? deps.memory.holder("live_segments")
      : undefined,
    schema,
    limits,
    codecs,
    clock,
    logger,
    meter,
    memoryBudget: deps.memory,
    probeStore: (kind) => {
      const { objects } = buckets.all.at(-1)!;
      if (kind === "read") return objects.get(PROBE_KEY, { failFast: true });
      return objects.put(PROBE_KEY, new Uint8Array(), { failFast: true });
    },
    ring: () => {
      const count = ingesters();
      // A ring cannot hold more replicas than it has ingesters.
      return { ingesters: count, replicationFactor: Math.min(count, replicationFactor) };
    },
  });
  const disk = ingesterSettings.wal.enabled ? new LocalWalDisk(settings.walDir) : undefined;
  const uploaded = new UploadedChunks(buckets, { clock, schema });
  const lifecycle = new IngesterLifecycle(ingester, uploaded, disk);
  const folder = loaded.config.text("ingester.shutdown_marker_path");
  const marker = openShutdownMarker(folder, meter);
  const source = new ReplayedSource(new IngesterSource(ingester), lifecycle.replayed);
  return {
    ingester,
    lifecycle,
    source,
    uploaded,
    patterns,
    buckets,
    marker,
    logger,
    ringMembership,
  };
}

/**
 * Stops the ingester and leaves the ring. The ring state first changes to LEAVING, so that
 * distributors stop sending pushes while queriers can still read from the ingester.
 */
async function stopAndLeaveRing(
  local: LocalIngester,
  { flush, keepsTokens }: { readonly flush: boolean; readonly keepsTokens: boolean },
): Promise<void> {
  const ringMembership = local.ringMembership();
  // The flush must go ahead even if the ring's store is unavailable.
  const logRingError = (err: unknown) =>
    local.logger.log("warn", "failed to update the ring", { err });
  await ringMembership.changeState("LEAVING").catch(logRingError);
  await stopAndClearMarker(local.lifecycle, { ...local, flush });
  await ringMembership.leave({ keepsTokens }).catch(logRingError);
}

/**
 * Defines how the ingester starts and stops. It joins the ring after the WAL replay, and leaves the
 * ring after stopping.
 */
export function createIngesterModule(
  settings: AppSettings,
  local: LocalIngester,
  { rings, needs }: { readonly rings: () => Rings; readonly needs: readonly string[] },
): Module {
  const { lifecycle } = local;
  const { config, isSet } = settings.loaded;
  // Loki delays readiness so that the ring can propagate. A standalone process waits only if
  // configured to.
  const delaysReadiness = isSet(MIN_READY_KEY) || sharesRings(config);
  const waitMs = delaysReadiness ? config.ms(MIN_READY_KEY) : 0;
  const checkReadiness = createReadinessCheck({
    phase: () => lifecycle.phase,
    clock: runtime.clock,
    waitMs,
    inRing: () => checkRingReady(rings().members("ingester"), createRingCheck(config, rings())),
  });
  let hasNewPeers = false;
  return {
    name: "ingester",
    needs: ["wal", "store", ...needs],
    start: async (signal) => {
      if (sharesRings(config))
        await new LocalIndexFiles(config, local.logger).loadLocalCopies(local.uploaded);
      const uploadsLoaded = sharesRings(config) ? loadRecentUploads(settings, local) : undefined;
      await startIngesterFromSettings(settings, local, signal);
      await waitAtMost({ clock: runtime.clock, ms: RECENT_UPLOADS_WAIT_MS }, uploadsLoaded);
      const { history } = rings();
      history?.firstPeer.then(() => (hasNewPeers = true));
      // Lines accepted while this ingester was alone have only one replica, which a quorum read
      // could miss. Flush them once there is a peer, which may have appeared during the replay.
      history?.firstPeer
        .then(() => lifecycle.flush(FLUSH_WAIT_MS))
        .catch((err) => local.logger.log("warn", "unreplicated lines were not flushed", { err }));
      await local.ringMembership().join();
    },
    stop: async () => {
      const flush = await shouldFlushOnStop(settings, local);
      await stopAndLeaveRing(local, { flush, keepsTokens: true });
    },
    getNotReadyReason: () => {
      const reason = checkReadiness();
      if (reason === undefined && hasNewPeers) {
        // The peers have flushed their unreplicated lines during the readiness delay. Index listings
        // from startup would hide those lines from this process's queries.
        for (const { files } of local.buckets.all) files.clearCaches();
        hasNewPeers = false;
      }
      return reason;
    },
    state: () => STATE_BY_PHASE[lifecycle.phase.name],
  };
}

/**
 * Returns the name that identifies this instance in the names of the index files that it uploads.
 */
export function instanceName({ instanceId }: AppSettings): string {
  return instanceId ?? hostname();
}

/**
 * Reloads the references to chunks that this ingester uploaded shortly before it restarted. Without
 * them, queriers with a cached index listing would miss those lines for some minutes.
 */
async function loadRecentUploads(settings: AppSettings, local: LocalIngester): Promise<void> {
  const { uploaded, buckets, logger } = local;
  const instance = instanceName(settings);
  try {
    await uploaded.recall(buckets, instance);
  } catch (err) {
    logger.log("warn", "failed to read recently uploaded index files", { err });
  }
}

function createRingCheck(config: Config, rings: Rings): RingCheck {
  const { heartbeatTimeoutMs } = rings.config("ingester").lookup;
  return {
    id: rings.lifecycler("ingester").id,
    heartbeatTimeoutMs,
    clock: runtime.clock,
    checksAllInstances: config.bool("ingester.lifecycler.readiness_check_ring_health"),
  };
}

/** Whether shutdown can rely on the WAL for the unflushed lines, so that it needs no flush. */
export async function isCoveredByWal(
  settings: AppSettings,
  local: LocalIngester,
): Promise<boolean> {
  if (!settings.ingester.wal.enabled) return false;
  // A shutdown request that is in progress also expects the lines to reach the store.
  return local.lifecycle.phase.name === "running" && !(await shouldFlushOnStop(settings, local));
}

async function shouldFlushOnStop(
  { ingester }: AppSettings,
  { marker, logger }: LocalIngester,
): Promise<boolean> {
  return ingester.wal.flushOnShutdown || (await isShutdownMarkerSet(marker, logger));
}

/** Implements the admin routes. `requestStop` ends the process. */
export function createIngesterAdmin(local: LocalIngester, requestStop: () => void): IngesterAdmin {
  const { lifecycle, marker } = local;
  return {
    ...(marker === undefined ? {} : { shutdownMarker: marker }),
    flush: () => lifecycle.flush(FLUSH_WAIT_MS),
    shutdown: async ({ flush, deleteRingTokens, terminate }) => {
      if (lifecycle.phase.name === "stopping" || lifecycle.phase.name === "stopped") return false;
      await stopAndLeaveRing(local, { flush, keepsTokens: !deleteRingTokens });
      if (terminate) requestStop();
      return true;
    },
  };
}

/** Caches a count that is read for each new stream but seldom changes. */
function cacheForOneSecond(count: () => number): () => number {
  let cached = 0;
  let untilMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = runtime.clock.ticksMs();
    if (nowMs >= untilMs) {
      cached = count();
      untilMs = nowMs + 1000;
    }
    return cached;
  };
}
