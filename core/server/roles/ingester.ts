/**
 * The ingester role, which holds recent logs until they are flushed to the store: how it is built,
 * started and stopped, and what it serves to other processes and to operators.
 */

import type { PatternStore } from "../../analysis/patterns/pattern-store.ts";
import { checkRingReady } from "../../cluster/ring/readiness.ts";
import { hashesSampleLabels } from "../../config/compatibility.ts";
import type { Config } from "../../config/config.ts";
import { splitTargets } from "../../config/targets.ts";
import { Ingester } from "../../ingest/ingester/ingester.ts";
import type { IngesterPhase } from "../../ingest/ingester/lifecycle.ts";
import { IngesterLifecycle } from "../../ingest/ingester/lifecycle.ts";
import { Ownership } from "../../ingest/ingester/ownership.ts";
import { createReadinessCheck } from "../../ingest/ingester/readiness.ts";
import { afterReplay } from "../../ingest/ingester/replayed-source.ts";
import { SharedFlush, serveSharedFlush } from "../../ingest/ingester/shared-flush.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { StoreBinding } from "../../ingest/ingester/store-binding.ts";
import { createStoreProbe } from "../../ingest/ingester/store-probe.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { Logger } from "../../ports/logger.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { PLAN_VERSION } from "../../query/engine/plan/message.ts";
import { filtersByTenant } from "../../storage/deletes/filter.ts";
import type { OffloadIndexing } from "../../storage/part/part-index.ts";
import { listIndexPeriods } from "../../storage/store/index/index-periods.ts";
import type { LocalIndexFiles } from "../../storage/store/index/local-index-files.ts";
import { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import { IdentityFile } from "../../storage/wal/identity-file.ts";
import type { FlushForDeletes } from "../grpc/compactor/flush-barrier.ts";
import { serveFlush } from "../grpc/compactor/flush-barrier.ts";
import { serveIngester } from "../grpc/ingester-server/service.ts";
import type { IngesterAdmin, ServiceState, ShutdownMarker } from "../http/services.ts";
import { readMembership, sharesRings } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import { MissedDeletes } from "./missed-deletes.ts";
import { QuorumGuard } from "./quorum-guard.ts";
import { Replica } from "./replica.ts";
import type { ClusterAccess } from "./rings.ts";

/**
 * The maximum time to wait for a requested flush. It is short because HTTP clients and proxies time
 * out.
 */
const FLUSH_WAIT_MS = 10_000;

/** How long start-up waits to read this ingester's recently uploaded index files. */
const RECENT_UPLOADS_WAIT_MS = 5000;

const LINGER_GOSSIP_ROUNDS = 5;

/** The part of `shutdown_flush_timeout` for which a shutdown may wait. The rest is for the flush. */
const QUORUM_WAIT_SHARE = 2 / 3;

const FLUSH_TIMEOUT_KEY = "ingester.shutdown_flush_timeout";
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

export interface IngesterPorts {
  readonly buckets: Buckets;
  /** Set if a store is in memory, and so is a new one at each start. */
  readonly hasVolatileStore: boolean;
  /** Not called before `start`, because the role exists before the process joins its cluster. */
  readonly cluster: () => ClusterAccess;
  /** Unused if the WAL is disabled. */
  readonly walDisk: WalDisk;
  /** Returns when the previous process last wrote to the WAL. */
  readonly readLastWalWriteMs: () => Promise<number>;
  readonly localIndexFiles: LocalIndexFiles;
  /** The marker file that makes the next shutdown flush, if a path for it is configured. */
  readonly marker: ShutdownMarker | undefined;
  /** The codecs that compress the blocks of chunks. */
  readonly blockCodecs: Codecs;
  readonly offloadIndexing?: OffloadIndexing | undefined;
  readonly openDeleteRequests: () => Promise<DeleteRequests>;
  /** Undefined unless `pattern_ingester.enabled` is set. */
  readonly patterns: PatternStore | undefined;
  /** If the cluster has dedicated pattern ingesters, this ingester skips pattern detection. */
  readonly hasPatternIngesters: () => boolean;
}

export class IngesterRole {
  /** Accepts pushes and holds their lines in memory. */
  readonly ingester: Ingester;
  /** Replays the write-ahead log (WAL) at startup, and flushes chunks. */
  readonly lifecycle: IngesterLifecycle;
  /** Reads in-memory lines once the WAL is replayed. */
  readonly source: LogSource;
  readonly storeBinding: StoreBinding;
  readonly #identity: IdentityFile;
  readonly #context: RoleContext;
  readonly #ports: IngesterPorts;
  /** Tracks the recently flushed chunks, which queriers may not yet see in the index. */
  readonly #uploaded: UploadedChunks;
  readonly #checkReadiness: () => string | undefined;
  readonly #quorumGuard: QuorumGuard;
  readonly #missedDeletes: MissedDeletes | undefined;
  #replica: Replica | undefined;

  constructor(context: RoleContext, ports: IngesterPorts) {
    const { config, isSet, clock, ingesterSettings } = context;
    this.#context = context;
    this.#ports = ports;
    const disk = ingesterSettings.wal.enabled ? ports.walDisk : undefined;
    this.#identity = new IdentityFile(disk, context.logger);
    this.storeBinding = new StoreBinding({
      ...context,
      buckets: ports.buckets,
      file: this.#identity,
    });
    this.ingester = createIngester(context, ports, this.storeBinding);
    if (config.bool("compactor.retention_enabled"))
      this.#missedDeletes = new MissedDeletes(context, {
        ingester: this.ingester,
        disk,
        getRings: () => ports.cluster().rings,
        openRequests: ports.openDeleteRequests,
        flush: this.flushForDeletes,
        readStoreOutageMs: () => this.lifecycle.storeOutageMs,
        verifyStore: () => this.storeBinding.verifyIfCheap(),
      });
    this.#quorumGuard = new QuorumGuard(context, ports.cluster);
    this.#uploaded = new UploadedChunks(this.storeBinding, {
      ...context,
      holder: this.ingester.memory.holder,
    });
    this.lifecycle = new IngesterLifecycle(this.ingester, this.#uploaded, disk, this.#identity);
    this.source = afterReplay(new IngesterSource(this.ingester), this.lifecycle.replayed);
    // Loki delays readiness so that the ring can propagate. A standalone process waits only if
    // configured to.
    const delaysReadiness =
      isSet(MIN_READY_KEY) || (sharesRings(config) && readMembership(config) !== "single");
    this.#checkReadiness = createReadinessCheck({
      phase: () => this.lifecycle.phase,
      clock,
      waitMs: delaysReadiness ? config.ms(MIN_READY_KEY) : 0,
      inRing: () => this.#findRingProblem(),
    });
  }

  /** Replays the WAL, and then joins the ring. */
  async start(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#context;
    const { rings } = this.#ports.cluster();
    if (await this.#isMarkerSet())
      logger.log("info", "prepared for shutdown: the next stop flushes");
    await this.#identity.load();
    if (this.#ports.hasVolatileStore) await this.#identity.update({ stores: [] });
    await this.storeBinding.start();
    if (rings.isShared) await this.#ports.localIndexFiles.loadLocalCopies(this.#uploaded);
    const uploadsLoaded = rings.isShared ? this.#loadRecentUploads() : undefined;
    const replica = this.#getReplica();
    await replica?.inspectDisk();
    await this.#replay(signal);
    await waitAtMost({ clock, ms: RECENT_UPLOADS_WAIT_MS }, uploadsLoaded);
    // The replay may flush too, but the ring is not known yet.
    this.#shareWork();
    await replica?.join();
    await rings.lifecycler("ingester").join();
    void replica?.run(signal);
  }

  async stop(): Promise<void> {
    const flush = await this.#shouldFlushOnStop();
    // Without a flush, the shutdown has a hard deadline.
    const mayWait = flush && !this.#hasBegunToStop();
    const maxWaitMs = mayWait ? QUORUM_WAIT_SHARE * this.#context.config.ms(FLUSH_TIMEOUT_KEY) : 0;
    const waitedMs = await this.#quorumGuard.waitUntilSpare(maxWaitMs);
    await this.#stopAndLeaveRing({ flush, keepsTokens: true, waitedMs });
  }

  getNotReadyReason(): string | undefined {
    return this.#checkReadiness();
  }

  get state(): ServiceState["state"] | undefined {
    return STATE_BY_PHASE[this.lifecycle.phase.name];
  }

  /** Whether shutdown can rely on the WAL for the unflushed lines, so that it needs no flush. */
  async isCoveredByWal(): Promise<boolean> {
    if (!this.#context.ingesterSettings.wal.enabled) return false;
    // A shutdown request that is in progress also expects the lines to reach the store.
    return this.lifecycle.phase.name === "running" && !(await this.#shouldFlushOnStop());
  }

  /** Flushes the chunks that match the given delete requests. */
  readonly flushForDeletes: FlushForDeletes = async (requests) => {
    const filters = filtersByTenant(requests);
    for (const [tenant, filter] of filters) {
      this.#ports.patterns?.forget(tenant, filter);
      this.lifecycle.flusher.sharing?.log.forget(tenant);
    }
    try {
      // The compactor may see the same wrong store, and would find nothing to delete.
      const { mismatch } = this.storeBinding;
      if (mismatch !== undefined) throw new Unavailable(mismatch);
      // `forStream` returns undefined unless a request covers the chunk's stream and time range.
      await this.lifecycle.flushSelected(
        ({ stream, minTime, maxTime }) =>
          filters.get(stream.tenant)?.forStream(stream.labels, minTime, maxTime) !== undefined,
      );
      await this.lifecycle.purgeStoredLines(filters.keys());
      await this.#missedDeletes?.noteFlushed(requests);
      return true;
    } catch (err) {
      this.#context.logger.log("error", "failed to flush for delete requests", { err });
      return false;
    }
  };

  /** Returns the gRPC handlers through which other processes call this ingester. */
  createHandlers(): RpcHandlers {
    const { config, schema, limits, clock, logger } = this.#context;
    const { workers, queryMemory: memory, partialResults } = this.#context;
    const readsStore =
      splitTargets(config.text("target")).includes("all") ||
      config.ms("ingester.query_store_max_look_back_period") !== 0;
    const replica = this.#getReplica();
    const queryDeps = {
      ...(replica && { getStatus: () => replica.getStatus() }),
      schema,
      limits,
      clock,
      source: this.source,
      uploaded: this.#uploaded,
      store: readsStore ? this.#ports.buckets.source : undefined,
      includesLabelsInHash: createSampleHashPolicy(config, logger),
    };
    const snapshots = { release: PLAN_VERSION, workers, memory, partialResults };
    const served = serveIngester(this.ingester, queryDeps, snapshots);
    return {
      ...served,
      ...serveFlush(this.flushForDeletes),
      ...replica?.createHandlers(served),
      ...this.#quorumGuard.createHandlers(),
      ...serveSharedFlush(() => this.lifecycle.flusher.sharing),
    };
  }

  /** Implements the admin routes. `requestStop` ends the process. */
  createAdmin(requestStop: () => void): IngesterAdmin {
    const { marker } = this.#ports;
    return {
      ...(marker === undefined ? {} : { shutdownMarker: marker }),
      flush: () => this.lifecycle.flush(FLUSH_WAIT_MS),
      confirmStore: () => this.storeBinding.confirm(),
      verifyStore: () => this.storeBinding.verifyIfCheap(),
      acceptLoss: () => this.lifecycle.acceptLoss(),
      shutdown: async ({ flush, deleteRingTokens, terminate }) => {
        if (this.#hasBegunToStop()) return false;
        await this.#stopAndLeaveRing({ flush, keepsTokens: !deleteRingTokens });
        if (terminate) requestStop();
        return true;
      },
    };
  }

  /** From now on, the replicas of a stream leave indexing and uploading to its owner. */
  #shareWork(): void {
    const { config, clock, ingesterSettings } = this.#context;
    if (!ingesterSettings.isReplicated) return;
    const { rings, peers } = this.#ports.cluster();
    const { ingester, lifecycle } = this;
    const selfId = rings.lifecycler("ingester").id;
    const replicationFactor = config.number("ingester.lifecycler.ring.replication_factor");
    const ring = rings.ring("ingester");
    const ownership = new Ownership({ ring, selfId, replicationFactor, clock });
    ingester.ownership = ownership;
    // The other replicas have counted the lines that this one has restored.
    for (const { stream, bytes } of ingester.lines.chunks.values())
      ownership.notePush(ingester.instance(stream.tenant), bytes);
    lifecycle.flusher.sharing = new SharedFlush({
      ...ingester.deps,
      holder: ingester.memory.holder,
      findInstance: (tenant) => ingester.find(tenant),
      ownership,
      settle: () => ingester.lines.settle(),
      peers,
      clock,
      buckets: this.#ports.buckets,
      uploaded: this.#uploaded,
      storeBinding: this.storeBinding,
      canUpload: () => lifecycle.canUpload,
      startFlush: () => lifecycle.requestUpload(),
    });
  }

  /** Returns undefined unless other processes can join the ring. */
  #getReplica(): Replica | undefined {
    const { rings, peers } = this.#ports.cluster();
    if (!rings.isShared) return undefined;
    const disk = this.#context.ingesterSettings.wal.enabled ? this.#ports.walDisk : undefined;
    this.#replica ??= new Replica(this.#context, {
      rings,
      peers,
      disk,
      lifecycle: this.lifecycle,
      identity: this.#identity,
      storeBinding: this.storeBinding,
      indexes: listIndexPeriods(this.#ports.buckets),
    });
    return this.#replica;
  }

  /** With retention enabled, this also resubmits the delete requests that the ingester missed. */
  async #replay(signal: AbortSignal): Promise<void> {
    const missedDeletes = this.#missedDeletes;
    if (missedDeletes === undefined) return await this.lifecycle.start();
    await missedDeletes.load(await this.#ports.readLastWalWriteMs());
    this.lifecycle.flusher.beforeIndexing = () => missedDeletes.checkBeforeIndexing();
    await this.lifecycle.start();
    await missedDeletes.start(signal);
  }

  /**
   * Reloads the references to chunks that this ingester, or another replica in its place, uploaded
   * shortly before it restarted.
   * Without them, queriers with a cached index listing would miss those lines for some minutes.
   */
  async #loadRecentUploads(): Promise<void> {
    const { instanceName, logger, ingesterSettings } = this.#context;
    const uploader = ingesterSettings.isReplicated ? undefined : instanceName;
    try {
      await this.#uploaded.recall(this.#ports.buckets, uploader);
    } catch (err) {
      logger.log("warn", "failed to read recently uploaded index files", { err });
    }
  }

  /**
   * The ring state first changes to LEAVING, so that distributors stop sending pushes while
   * queriers can still read from the ingester.
   */
  async #stopAndLeaveRing({
    flush,
    keepsTokens,
    waitedMs = 0,
  }: {
    flush: boolean;
    keepsTokens: boolean;
    waitedMs?: number;
  }): Promise<void> {
    const { config, clock, logger } = this.#context;
    const { rings } = this.#ports.cluster();
    const membership = rings.lifecycler("ingester");
    // The flush must go ahead even if the ring's store is unavailable.
    const logRingError = (err: unknown) => logger.log("warn", "failed to update the ring", { err });
    await membership.changeState("LEAVING").catch(logRingError);
    // Only the first call decides whether the ingester flushes.
    const clearsMarker = flush && !this.#hasBegunToStop();
    const retryMs = Math.max(0, config.ms(FLUSH_TIMEOUT_KEY) - waitedMs);
    await this.lifecycle.stop({ flush, retryMs });
    if (clearsMarker) {
      await this.#ports.marker
        ?.clear()
        .catch((err) => logger.log("error", "failed to remove the shutdown marker", { err }));
    }
    const hasStoredAll = this.ingester.listUnindexedChunks().length === 0;
    if (hasStoredAll) await this.#replica?.retireSelf();
    const ringSize = rings.ring("ingester").instances().length;
    await membership.leave({ keepsTokens }).catch(logRingError);
    // Several members of a large ring may leave together. Queries need them until that is known.
    if (ringSize > config.number(`${RING_BLOCK}.replication_factor`))
      await clock.sleep(LINGER_GOSSIP_ROUNDS * config.ms("memberlist.gossip_interval"));
  }

  #hasBegunToStop(): boolean {
    return ["stopping", "stopped"].includes(this.lifecycle.phase.name);
  }

  async #shouldFlushOnStop(): Promise<boolean> {
    // A store in memory ends with the process, so only the WAL can keep the lines.
    if (this.#ports.hasVolatileStore) return false;
    return this.#context.ingesterSettings.wal.flushOnShutdown || (await this.#isMarkerSet());
  }

  /** An unreadable marker counts as unset, since the WAL keeps the unflushed lines. */
  async #isMarkerSet(): Promise<boolean> {
    try {
      return (await this.#ports.marker?.isSet()) ?? false;
    } catch (err) {
      this.#context.logger.log("error", "failed to read the shutdown marker", { err });
      return false;
    }
  }

  #findRingProblem(): string | undefined {
    const { config, clock } = this.#context;
    const { rings } = this.#ports.cluster();
    if (readMembership(config) === "cluster" && !this.#replica?.hasReachedQuorum)
      return "too few other ingesters respond for a quorum; check memberlist.join_members, DNS and the gRPC port";
    const ringProblem = checkRingReady(rings.members("ingester"), {
      id: rings.lifecycler("ingester").id,
      heartbeatTimeoutMs: rings.config("ingester").lookup.heartbeatTimeoutMs,
      clock,
      checksAllInstances: config.bool("ingester.lifecycler.readiness_check_ring_health"),
    });
    return ringProblem ?? rings.history?.getNotReadyReason() ?? this.#replica?.getNotReadyReason();
  }
}

function createIngester(
  context: RoleContext,
  ports: IngesterPorts,
  storeBinding: StoreBinding,
): Ingester {
  const { config, schema, limits, clock, logger, meter, memory } = context;
  const { patterns, buckets } = ports;
  const ingesters = cacheForOneSecond(
    clock,
    () => ports.cluster().rings.ring("ingester").instances().length,
  );
  const replicationFactor = config.number(`${RING_BLOCK}.replication_factor`);
  const probeStore = createStoreProbe(buckets.all.at(-1)!.objects, clock);
  return new Ingester({
    observe:
      patterns &&
      ((...rows) => {
        if (!ports.hasPatternIngesters()) patterns.observe(...rows);
      }),
    settings: context.ingesterSettings,
    indexMemory: config.bool("storage_config.index_segments")
      ? memory.holder("live_segments")
      : undefined,
    schema,
    limits,
    codecs: ports.blockCodecs,
    offloadIndexing: ports.offloadIndexing,
    clock,
    logger,
    meter,
    memoryBudget: memory,
    cache: context.cache,
    probeStore: async (kind) => {
      // The store of an earlier period may hang, which is no outage of the current one.
      void storeBinding.check();
      const { mismatch } = storeBinding;
      if (mismatch !== undefined) throw new Unavailable(mismatch);
      await probeStore(kind);
    },
    ring: () => {
      const count = ingesters();
      // A ring cannot hold more replicas than it has ingesters.
      return { ingesters: count, replicationFactor: Math.min(count, replicationFactor) };
    },
  });
}

/**
 * Returns a function that decides whether sample hashes include the labels, as they do since Loki
 * 3.6. Queriers deduplicate replicas by these hashes, so all ingesters must compute them alike.
 * Unless the configuration names a Loki release, the function guesses: a request with a query plan
 * comes from Loki 3, which is assumed to be 3.6 or later.
 */
function createSampleHashPolicy(config: Config, logger: Logger): (hasPlan: boolean) => boolean {
  const configured = hashesSampleLabels(config);
  if (configured !== undefined) return () => configured;
  let hasWarned = false;
  return (hasPlan) => {
    if (hasPlan && !hasWarned) {
      hasWarned = true;
      logger.log(
        "warn",
        "a Loki 3 querier is assumed to be 3.6 or later; 3.0 to 3.5 would count lines twice",
        {
          hint: "name the release, for example -compatibility=3.5",
        },
      );
    }
    return hasPlan;
  };
}

/** Caches a count that is read for each new stream but seldom changes. */
function cacheForOneSecond(clock: Clock, count: () => number): () => number {
  let cached = 0;
  let untilMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.ticksMs();
    if (nowMs >= untilMs) {
      cached = count();
      untilMs = nowMs + 1000;
    }
    return cached;
  };
}
