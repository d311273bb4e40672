/**
 * Builds the servers and the `compact` command for the storage simulation, by wiring production
 * components together as cmd/server does.
 */
import { listIndexLocations } from "../../../cmd/server/compactor/compactor.ts";
import {
  createLocalFlusher,
  findRequestsMatchingWal,
  flushDelayMs,
} from "../../../cmd/server/compactor/flush-barrier.ts";
import { startAndResubmitDeletes } from "../../../cmd/server/compactor/missed-deletes.ts";
import { MemoryRingStore } from "../../../core/cluster/ring/memory-store.ts";
import { DEFAULT_RING, StoredRing } from "../../../core/cluster/ring/ring.ts";
import { PeerPool } from "../../../core/cluster/rpc/peer-pool.ts";
import { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import { IngesterLifecycle } from "../../../core/ingest/ingester/lifecycle.ts";
import { ReplayedSource } from "../../../core/ingest/ingester/replayed-source.ts";
import { DEFAULT_INGESTER, type IngesterSettings } from "../../../core/ingest/ingester/settings.ts";
import { IngesterSource } from "../../../core/ingest/ingester/source.ts";
import { portableSearch as search } from "../../../core/lib/bytes/search.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import { DEFAULT_LIMITS } from "../../../core/model/default-limits.ts";
import type { Limits } from "../../../core/model/limits.ts";
import { ENCODINGS } from "../../../core/ports/codecs.ts";
import type { LogSource } from "../../../core/ports/log-source.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import type { RingMembers } from "../../../core/ports/ring.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import { IngestersSource } from "../../../core/query/remote/ingesters-source.ts";
import {
  createFlushBarrier,
  createRemoteFlusher,
  type FlushForDeletes,
  serveFlush,
} from "../../../core/server/grpc/compactor/flush-barrier.ts";
import { serveIngester } from "../../../core/server/grpc/ingester-server/service.ts";
import { SCHEMA_V13 } from "../../../core/server/grpc/testing/ingesters.ts";
import { SimDisk } from "../../../core/sim/disk.ts";
import { SimRpc } from "../../../core/sim/rpc.ts";
import { MemoryObjectStore } from "../../../core/sim/store.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import { type PassOptions, runPass } from "../../../core/storage/compactor/pass.ts";
import {
  Compactor,
  endLeaseReservations,
  withLease,
} from "../../../core/storage/compactor/service.ts";
import { ActiveDeletes } from "../../../core/storage/deletes/active-deletes.ts";
import { BucketDeleteRequests } from "../../../core/storage/deletes/bucket-request-store.ts";
import { FilteredSource } from "../../../core/storage/deletes/filtered-source.ts";
import { Bucket } from "../../../core/storage/store/bucket.ts";
import { withIngesterChunks } from "../../../core/storage/store/chunks/ingester-chunks.ts";
import { LISTING_MS } from "../../../core/storage/store/index/listings.ts";
import {
  keepCopy,
  restoreChunksFromCopies,
} from "../../../core/storage/store/index/local-copies.ts";
import { UploadedChunks } from "../../../core/storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { startInlineBuild } from "../../../core/storage/store/segments/build.ts";
import {
  CODECS,
  HOUR_MS,
  INDEX_PREFIX,
  MINUTE_MS,
  type SimEnvironment,
  SimProcess,
} from "./environment.ts";

export const RETENTION_MS = 72 * HOUR_MS;
export const PASS_INTERVAL_MS = 8 * MINUTE_MS;
const CANCEL_PERIOD_MS = MINUTE_MS;
const MAX_DOWNTIME_MS = 90_000;
const LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  retentionPeriodMs: RETENTION_MS,
  deletionMode: "filter-and-delete",
};

type Role = "ingester" | "querier" | "compactor";

/**
 * For each topology, the roles of each server. `lokits compact` also runs in every topology. In
 * "cron" it is the only compactor.
 */
export const TOPOLOGIES = {
  single: { server: ["ingester", "querier", "compactor"] },
  cron: { server: ["ingester", "querier"] },
  cluster: {
    "write-a": ["ingester"],
    "write-b": ["ingester"],
    "read-a": ["querier", "compactor"],
    "read-b": ["querier", "compactor"],
  },
} satisfies Record<string, Record<string, Role[]>>;

export interface Setup {
  readonly topology: keyof typeof TOPOLOGIES;
  readonly mergesChunks: boolean;
  readonly recompressesChunks: boolean;
  /** Whether index segments are enabled. */
  readonly segments: boolean;
}

export interface Server {
  readonly name: string;
  readonly roles: readonly Role[];
  readonly disk: SimDisk;
  /** Local copies of uploaded index files, standing in for `active_index_directory`. */
  readonly indexCopies: MemoryObjectStore;
  /** The time of the last WAL write, standing in for the files' modification time. */
  walWrittenMs: number;
  /** The server's components, or undefined while it is down or starting. */
  running?: RunningComponents | undefined;
}

interface RunningComponents {
  readonly process: SimProcess;
  readonly requests: BucketDeleteRequests;
  readonly ingester: Ingester | undefined;
  readonly lifecycle: IngesterLifecycle | undefined;
  readonly querier: Querier;
}

type Context = ReturnType<typeof openContext>;

/** Creates the dependencies that every simulated process needs. */
function openContext(process: SimProcess, setup: Setup, server?: Server) {
  const { clock, logger, name } = process;
  const id = `${name}-${clock.now()}`;
  const sharedDeps = {
    clock,
    logger,
    search,
    objects: process.store(),
    codecs: CODECS,
    schema: SCHEMA_V13,
    limits: { forTenant: () => LIMITS },
    meter: NOOP_METER,
  };
  const onUpload = async (table: string, file: string, stored: Uint8Array) => {
    if (server === undefined || setup.topology !== "cluster") return;
    const bytes = await CODECS.decompress(ENCODINGS.gzip, stored, { maxBytes: stored.length });
    await keepCopy(server.indexCopies, `multitenant/${table}/${file}`, bytes, clock);
  };
  const bucket = new Bucket({
    ...sharedDeps,
    form: "plain",
    indexPrefix: INDEX_PREFIX,
    uploader: id,
    keeping: { onUpload },
    segments: {
      enabled: setup.segments,
      startBuild: () => startInlineBuild(CODECS),
      inBackground: server !== undefined,
    },
  });
  return {
    ...sharedDeps,
    id,
    buckets: new Buckets([bucket]),
    requests: new BucketDeleteRequests(sharedDeps),
  };
}

/** The simulated servers. They start on construction, and restart by themselves after a kill. */
export class Deployment {
  readonly servers: readonly Server[];
  /** The numbers of chunks that `lokits compact` has merged (joined) and recompressed (packed). */
  readonly counts = { joinedByCommand: 0, packedByCommand: 0 };
  // Called whenever a server has started or restarted.
  onReady: () => void = () => {};
  readonly #env: SimEnvironment;
  readonly #setup: Setup;
  readonly #isClustered: boolean;
  readonly #network: SimRpc;
  readonly #ring: StoredRing;
  readonly #settings: IngesterSettings;
  readonly #onError: (error: unknown) => void;

  /** `onError` is called when a server cannot start. */
  constructor(env: SimEnvironment, setup: Setup, onError: (error: unknown) => void) {
    const { clock, random } = env;
    this.#env = env;
    this.#setup = setup;
    this.#onError = onError;
    this.#isClustered = setup.topology === "cluster";
    this.#network = new SimRpc({ clock });
    this.servers = Object.entries<Role[]>(TOPOLOGIES[setup.topology]).map(([name, roles]) => {
      return {
        name,
        roles,
        disk: new SimDisk({ seed: random.int(0, 2 ** 31) }),
        indexCopies: new MemoryObjectStore(),
        walWrittenMs: 0,
      };
    });
    this.#ring = this.#staticRing();
    this.#settings = {
      ...DEFAULT_INGESTER,
      chunkIdlePeriodMs: 3 * MINUTE_MS,
      maxChunkAgeMs: 10 * MINUTE_MS,
      flushCheckPeriodMs: MINUTE_MS,
      indexUploadPeriodMs: 4 * MINUTE_MS,
      // In a cluster, flushed chunks stay in memory until the other servers' cached listings have
      // expired.
      indexVisibilityDelayMs: this.#isClustered ? 2 * LISTING_MS + 10_000 : 0,
      wal: { ...DEFAULT_INGESTER.wal, checkpointDurationMs: 15 * MINUTE_MS },
    };
    for (const server of this.servers) this.#start(server).catch(onError);
  }

  withRole(role: Role): Server[] {
    return this.servers.filter(({ roles }) => roles.includes(role));
  }

  /** Simulates one run of `lokits compact`. The promise never resolves if the process is killed. */
  async compact(): Promise<void> {
    const process = new SimProcess(this.#env, "compact");
    const context = openContext(process, this.#setup);
    // With a single server, a delete request waits while the WAL has lines that match it.
    const walBarrier: FlushBarrier = async (requests) => {
      const waiting = await findRequestsMatchingWal(requests, this.servers[0]!.disk, CODECS);
      return requests.filter((request) => !waiting.has(request));
    };
    // In a cluster, the command has no ingesters to ask, so requests wait for the flush delay.
    const barrier = this.#isClustered ? this.#createFlushBarrier(context, []) : walBarrier;
    const options = {
      ...this.#passOptions(context, barrier),
      verifyAllIndexes: true,
      buildsSegments: true,
    };
    await withLease(options, async (guarded) => {
      const { joined, packed } = await runPass(guarded);
      this.counts.joinedByCommand += joined?.chunksBefore ?? 0;
      this.counts.packedByCommand += packed?.packed ?? 0;
    }).catch(logTo(context.logger));
    await endLeaseReservations(options);
    process.exit();
  }

  /**
   * Returns a querier in a new process that reads only the bucket. It does not filter by delete
   * requests, so it shows what is really stored.
   */
  createAuditor(): Querier {
    const context = openContext(new SimProcess(this.#env, "auditor"), this.#setup);
    return new Querier({ ...context, sources: [context.buckets.source] });
  }

  async #start(server: Server): Promise<void> {
    const { name, roles } = server;
    const process = new SimProcess(this.#env, name, () => this.#restart(server));
    const context = openContext(process, this.#setup, server);
    const { clock, buckets, requests } = context;
    const localIngester = roles.includes("ingester")
      ? await this.#startIngester(server, process, context)
      : undefined;
    if (!process.isAlive) return;
    const dialer = this.#network.dialer(name);
    // An interval of 0 turns health checks off.
    const peers = new PeerPool({ dialer, clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
    if (roles.includes("compactor")) {
      const flushes = this.withRole("ingester").map(({ name: peer }): [string, FlushForDeletes] => {
        const flushRemotely: FlushForDeletes = (...args) =>
          createRemoteFlusher(peers.getPeer(peer))(...args);
        return [peer, localIngester?.flush ?? flushRemotely];
      });
      new Compactor({
        ...this.#passOptions(context, this.#createFlushBarrier(context, flushes)),
        compactionIntervalMs: PASS_INTERVAL_MS,
        retentionIntervalMs: 0,
      }).start();
    }
    const active = new ActiveDeletes(context);
    const sources = localIngester
      ? [localIngester.source, buckets.source]
      : this.#remoteSources(context, peers);
    const querier = new Querier({
      ...context,
      sources: sources.map((source) => new FilteredSource(source, active)),
    });
    server.running = {
      process,
      requests,
      querier,
      ingester: localIngester?.ingester,
      lifecycle: localIngester?.lifecycle,
    };
    this.onReady();
  }

  #restart(server: Server): void {
    const { clock, random } = this.#env;
    server.running = undefined;
    this.#network.crash(server.name);
    // About half of the restarts take under two seconds.
    clock.after(random.int(500, random.pick([2000, MAX_DOWNTIME_MS])), () => {
      server.disk.crash("process");
      this.#start(server).catch(this.#onError);
    });
  }

  async #startIngester(server: Server, process: SimProcess, context: Context) {
    const { clock, logger, buckets, requests } = context;
    const disk = process.disk(server.disk, () => {
      server.walWrittenMs = clock.nowMs();
    });
    const ingester = new Ingester({ ...context, settings: this.#settings });
    const uploaded = new UploadedChunks(buckets, context);
    const lifecycle = new IngesterLifecycle(ingester, uploaded, disk);
    const source = new ReplayedSource(new IngesterSource(ingester), lifecycle.replayed);
    const flush = createLocalFlusher({ lifecycle, logger, patterns: undefined });
    // After a restart, reload the list of recently uploaded chunks: from the local index copies
    // and, in a cluster, from the bucket.
    await restoreChunksFromCopies(server.indexCopies, uploaded, CODECS);
    const recalled =
      this.#isClustered && uploaded.recall(buckets, server.name).catch(logTo(logger));
    await startAndResubmitDeletes({
      lifecycle,
      ingester,
      openRequests: async () => requests,
      writtenMs: server.walWrittenMs,
      cancelPeriodMs: CANCEL_PERIOD_MS,
      isClustered: this.#isClustered,
      signal: new AbortController().signal,
    });
    if (recalled !== false) await waitAtMost({ clock, ms: 5000 }, recalled);
    if (process.isAlive) {
      this.#network.listen(server.name, {
        ...serveIngester(ingester, { ...context, source, uploaded }, undefined),
        ...serveFlush(flush),
      });
    }
    return { ingester, lifecycle, source, flush };
  }

  #remoteSources({ clock, schema, buckets }: Context, peers: PeerPool): LogSource[] {
    const ingesters = new IngestersSource({ ring: this.#ring, peers, clock, schema });
    const names = ingesters.chunkNames.bind(ingesters);
    return [ingesters, withIngesterChunks({ buckets, index: buckets.source, names })];
  }

  #createFlushBarrier(
    { clock, logger }: Context,
    flushes: [string, FlushForDeletes][],
  ): FlushBarrier {
    const delayMs = flushDelayMs({ ingester: this.#settings });
    return createFlushBarrier({
      ingesters: () => new Map(flushes),
      flushDelayMs: delayMs,
      clock,
      logger,
    });
  }

  #passOptions(context: Context, barrier: FlushBarrier): PassOptions & { holder: string } {
    const { clock, logger, meter, codecs, schema, requests } = context;
    const { mergesChunks, recompressesChunks } = this.#setup;
    return {
      clock,
      logger,
      meter,
      codecs,
      schema,
      search,
      holder: context.id,
      random: this.#env.random,
      locations: listIndexLocations(context.buckets),
      tenantLimits: context.limits,
      tableSelection: { skipLatestTables: 0, maxTables: 0, parallelism: 1 },
      retention: { enabled: true, sizeBytes: 0, confirmed: false, tableTimeoutMs: 0 },
      // The delete delay is just above the documented minimum.
      sweepSettings: { delayMs: (this.#isClustered ? 21 : 3) * MINUTE_MS, workers: 4 },
      chunkMerge: { afterMs: mergesChunks ? MINUTE_MS : 0, blockSize: 512, targetSize: 4096 },
      recompression: { afterMs: recompressesChunks ? MINUTE_MS : 0, codecs },
      deletes: { requests, barrier, settings: { cancelPeriodMs: CANCEL_PERIOD_MS, batchSize: 2 } },
    };
  }

  /**
   * Builds a fixed ring of the ingesters. The replication factor is 1, so that no replica can mask
   * a lost line.
   */
  #staticRing(): StoredRing {
    const members: RingMembers = new Map(
      this.withRole("ingester").map(({ name }, token) => [
        name,
        {
          id: name,
          address: name,
          zone: "",
          state: "ACTIVE",
          tokens: [token],
          heartbeatSeconds: 1,
          registeredSeconds: 1,
        },
      ]),
    );
    const store = new MemoryRingStore();
    void store.update("ring", () => members);
    // A timeout of 0 keeps the members healthy without heartbeats.
    const settings = { ...DEFAULT_RING, replicationFactor: 1, heartbeatTimeoutMs: 0 };
    return new StoredRing({ store, key: "ring", clock: this.#env.clock, settings });
  }
}

function logTo(logger: Logger): (err: unknown) => void {
  return (err) => logger.log("error", "failed", { err });
}
