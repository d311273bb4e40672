/** The servers and the `compact` command of the storage simulation. */

import { findRequestsMatchingWal } from "../../../cmd/server/compactor/flush-barrier.ts";
import { MemoryRingStore } from "../../../core/cluster/ring/memory-store.ts";
import { Config } from "../../../core/config/config.ts";
import type { Value } from "../../../core/config/value.ts";
import type { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import type { IngesterLifecycle } from "../../../core/ingest/ingester/lifecycle.ts";
import { DEFAULT_LIMITS } from "../../../core/model/default-limits.ts";
import type { Limits, LimitsProvider } from "../../../core/model/limits.ts";
import type { Schema } from "../../../core/model/schema.ts";
import type { Tenant } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import type { Codecs } from "../../../core/ports/codecs.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { inlineWorkers } from "../../../core/ports/workers.ts";
import { runTask } from "../../../core/query/engine/exchange/run-task.ts";
import type { TaskWorkers } from "../../../core/query/engine/exchange/tasks.ts";
import { Querier } from "../../../core/query/engine/querier.ts";
import { createFlushBarrier } from "../../../core/server/grpc/compactor/flush-barrier.ts";
import { flushDelayMs, listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { FeatureUsage } from "../../../core/server/roles/testing/feature-usage.ts";
import { CODECS } from "../../../core/server/roles/testing/padding-codecs.ts";
import { SimServer } from "../../../core/server/roles/testing/sim-server.ts";
import {
  compactorSettings,
  readRewriteSettings,
} from "../../../core/server/settings/compactor-settings.ts";
import { readIngesterSettings } from "../../../core/server/settings/ingester-settings.ts";
import { SimDisk } from "../../../core/sim/disk.ts";
import { SimRpc } from "../../../core/sim/rpc.ts";
import { SIM_SCHEMA } from "../../../core/sim/schema.ts";
import { MemoryObjectStore } from "../../../core/sim/store.ts";
import type { FlushBarrier } from "../../../core/storage/compactor/delete-run.ts";
import { runPass } from "../../../core/storage/compactor/pass.ts";
import { endLeaseReservations, withLease } from "../../../core/storage/compactor/service.ts";
import {
  appliedRequests,
  BucketDeleteRequests,
} from "../../../core/storage/deletes/bucket-request-store.ts";
import { Bucket, type BucketOptions } from "../../../core/storage/store/bucket.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { startInlineBuild } from "../../../core/storage/store/segments/build.ts";
import {
  type FaultRates,
  HOUR_MS,
  INDEX_PREFIX,
  type LaggingBucket,
  MINUTE_MS,
  NO_FAULTS,
  type SimEnvironment,
  SimProcess,
} from "./environment.ts";

export const RETENTION_MS = 72 * HOUR_MS;
export const PASS_INTERVAL_MS = 8 * MINUTE_MS;
const INGESTER_OVERRIDES = { indexUploadPeriodMs: 4 * MINUTE_MS };
const MAX_DOWNTIME_MS = 90_000;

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
  replicated: {
    "write-a": ["ingester"],
    "write-b": ["ingester"],
    "write-c": ["ingester"],
    read: ["querier", "compactor"],
  },
} satisfies Record<string, Record<string, Role[]>>;

export interface Setup {
  readonly topology: keyof typeof TOPOLOGIES;
  readonly mergesChunks: boolean;
  readonly mergesOverlaps: boolean;
  readonly recompressesChunks: boolean;
  /** How long a server takes to pack a block. If that is long, the compactors share the work. */
  readonly packingMs: number;
  /** Whether index segments are enabled. */
  readonly segments: boolean;
  /** The size of each server's cache on its local disk, or 0 for none. */
  readonly diskCacheBytes: number;
  /** The capacity of each server's memory budget. */
  readonly budgetBytes: number;
  /** Whether a kill also loses what was not synced to the disk. */
  readonly losesPower: boolean;
}

/** Undefined turns retention and deletes off. */
type Retention = { readonly periodMs: number; readonly confirmed: boolean } | undefined;

/** Where a configuration keeps its index. */
export interface IndexConfig {
  readonly indexPrefix: string;
  readonly schema: Schema;
}

export const RIGHT_INDEX: IndexConfig = { indexPrefix: INDEX_PREFIX, schema: SIM_SCHEMA };

export type CommandContext = ReturnType<typeof openCommandContext>;

export interface Server {
  readonly name: string;
  readonly roles: readonly Role[];
  disk: SimDisk;
  /** Local copies of uploaded index files, standing in for `active_index_directory`. */
  indexCopies: MemoryObjectStore;
  /** Stands in for `cache_location`. */
  cacheFolder: MemoryObjectStore;
  /** The time of the last WAL write, standing in for the files' modification time. */
  walWrittenMs: number;
  /** Read when it starts. */
  index: IndexConfig;
  /** Set while it cannot start. */
  isDisabled?: boolean;
  /** The server's components, or undefined while it is down or starting. */
  running?: RunningComponents | undefined;
}

interface RunningComponents {
  readonly process: SimProcess;
  readonly requests: BucketDeleteRequests;
  readonly ingester: Ingester | undefined;
  readonly lifecycle: IngesterLifecycle | undefined;
  readonly querier: Querier | undefined;
  readonly server: SimServer;
}

function createLimits(
  retention: Retention,
  overrides: ReadonlyMap<Tenant, number>,
): LimitsProvider {
  const byPeriod = new Map<number, Limits>();
  return {
    forTenant(tenant) {
      const retentionPeriodMs = overrides.get(tenant) ?? retention?.periodMs ?? 0;
      return byPeriod.getOrInsertComputed(
        retentionPeriodMs,
        (): Limits => ({ ...DEFAULT_LIMITS, retentionPeriodMs, deletionMode: "filter-and-delete" }),
      );
    },
    overridden: () => overrides.keys(),
  };
}

/** The delete delay is just above the documented minimum. */
function deleteDelayMs(setup: Setup): number {
  return (isClustered(setup) ? 21 : 3) * MINUTE_MS;
}

function isClustered({ topology }: Setup): boolean {
  return topology === "cluster" || topology === "replicated";
}

/** A single copy shows every lost line. Three show those that replicas leave to each other. */
export function getReplicationFactor({ topology }: Setup): number {
  return topology === "replicated" ? 3 : 1;
}

function createConfig(setup: Setup, retention: Retention): Record<string, Value> {
  const minutes = (count: number) => msToNs(count * MINUTE_MS);
  return {
    "storage_config.index_segments": setup.segments,
    "storage_config.disk_cache_bytes": setup.diskCacheBytes,
    "storage_config.tsdb_shipper.cache_location": setup.diskCacheBytes > 0 ? "cache" : "",
    "ingester.chunk_idle_period": minutes(3),
    "ingester.max_chunk_age": minutes(10),
    "ingester.flush_check_period": minutes(1),
    "ingester.chunk_block_size": 512,
    "ingester.chunk_target_size": 4096,
    "ingester.wal.checkpoint_duration": minutes(15),
    "ingester.lifecycler.ring.replication_factor": getReplicationFactor(setup),
    // Heartbeats and health checks would take most of a run's time.
    "ingester.lifecycler.heartbeat_period": 0n,
    "ingester.lifecycler.ring.heartbeat_timeout": 0n,
    "ingester_client.pool_config.health_check_ingesters": false,
    "compactor.compaction_interval": msToNs(PASS_INTERVAL_MS),
    "compactor.retention_enabled": retention !== undefined,
    "compactor.retention_confirm": retention?.confirmed ?? false,
    "compactor.retention_delete_delay": msToNs(deleteDelayMs(setup)),
    "compactor.retention_delete_worker_count": 4,
    "compactor.join_after": minutes(setup.mergesChunks ? 1 : 0),
    "compactor.merge_overlaps": setup.mergesOverlaps,
    "compactor.pack_after": minutes(setup.recompressesChunks ? 1 : 0),
    "compactor.delete_request_cancel_period": minutes(1),
    "compactor.delete_batch_size": 2,
  };
}

/** Opens the bucket as a command does, without a server's caches and background work. */
function openCommandContext(
  process: SimProcess,
  setup: Setup,
  {
    objects,
    limits,
    schema,
    ...location
  }: IndexConfig & Pick<BucketOptions, "objects" | "limits" | "measureDisk">,
) {
  const { clock, logger, name } = process;
  const id = `${name}-${clock.now()}`;
  const deps = {
    clock,
    logger,
    objects,
    codecs: CODECS,
    schema,
    limits,
    meter: NOOP_METER,
    random: process.random,
  };
  const bucket = new Bucket({
    ...deps,
    form: "plain",
    ...location,
    uploader: id,
    segments: { enabled: setup.segments, startBuild: () => startInlineBuild(CODECS) },
  });
  return { ...deps, id, buckets: new Buckets([bucket]), requests: new BucketDeleteRequests(deps) };
}

/** The simulated servers. They restart by themselves after a kill. */
export class Deployment {
  readonly servers: readonly Server[];
  /** The chunks that were joined or packed, the duplicate lines that overlaps lost, and the reads of segments from a disk cache. */
  readonly counts = {
    joinedByCommand: 0,
    packedByCommand: 0,
    overlapsByCommand: 0,
    overlapsByServer: 0,
    diskCacheHits: 0,
    packedAtOnce: 0,
  };
  #isPackingSlow = true;
  readonly #packing = new Set<SimProcess>();
  readonly usage = new FeatureUsage();
  // Called whenever a server has started or restarted.
  onReady: () => void = () => {};
  /** Read by each process when it starts. */
  retention: Retention = { periodMs: RETENTION_MS, confirmed: false };
  /** The retention periods of the overrides file, which running processes see at once. */
  readonly overrides = new Map<Tenant, number>();
  /** The error of the wall clock, by process name. */
  #getSkewMs: (name: string) => number = () => 0;
  readonly deleteDelayMs: number;
  /** The processes since the last `start`, or undefined while the deployment is stopped. */
  #processes: SimProcess[] | undefined;
  readonly #env: SimEnvironment;
  readonly #setup: Setup;
  readonly #isClustered: boolean;
  readonly #network: SimRpc;
  readonly #ringStore = new MemoryRingStore();
  readonly #onError: (error: unknown) => void;

  /** `onError` is called when a server cannot start. */
  constructor(env: SimEnvironment, setup: Setup, onError: (error: unknown) => void) {
    const { clock, random } = env;
    this.#env = env;
    this.#setup = setup;
    this.#onError = onError;
    this.deleteDelayMs = deleteDelayMs(setup);
    this.#isClustered = isClustered(setup);
    this.#network = new SimRpc({ clock });
    this.servers = Object.entries<Role[]>(TOPOLOGIES[setup.topology]).map(([name, roles]) => {
      return {
        name,
        roles,
        disk: new SimDisk({ seed: random.int(0, 2 ** 31) }),
        indexCopies: new MemoryObjectStore(),
        cacheFolder: new MemoryObjectStore(),
        walWrittenMs: 0,
        index: RIGHT_INDEX,
      };
    });
  }

  start(): void {
    this.#processes = [];
    for (const server of this.servers) this.#start(server).catch(this.#onError);
  }

  /** Kills the servers and the scheduled commands. None runs until `start`. */
  stop(): void {
    const processes = this.#processes ?? [];
    this.#processes = undefined;
    for (const process of processes) process.kill();
  }

  setClocks(getSkewMs: (name: string) => number): void {
    this.#getSkewMs = getSkewMs;
    for (const { clock, name } of this.#processes ?? []) clock.skewMs = getSkewMs(name);
  }

  #createProcess(name: string, onKill?: () => void): SimProcess {
    const process = new SimProcess(this.#env, name, onKill);
    process.clock.skewMs = this.#getSkewMs(name);
    return process;
  }

  eraseDisks(servers = this.servers): void {
    for (const server of servers) {
      server.disk = new SimDisk({ seed: this.#env.random.int(0, 2 ** 31) });
      server.indexCopies = new MemoryObjectStore();
      server.cacheFolder = new MemoryObjectStore();
      server.walWrittenMs = 0;
    }
  }

  /** Opens the bucket for a command that has only the given faults. */
  openCommand(
    name: string,
    faults: Partial<FaultRates> = {},
    bucket?: LaggingBucket,
  ): CommandContext {
    const process = new SimProcess(this.#env, name);
    process.faults = { ...NO_FAULTS, ...faults };
    return this.#openContext(process, INDEX_PREFIX, bucket);
  }

  #openContext(process: SimProcess, indexPrefix: string, bucket?: LaggingBucket): CommandContext {
    const { measureDisk } = this.#env.bucket;
    return openCommandContext(process, this.#setup, {
      ...RIGHT_INDEX,
      indexPrefix,
      measureDisk,
      objects: process.store(bucket),
      limits: createLimits(this.retention, this.overrides),
    });
  }

  withRole(role: Role): Server[] {
    return this.servers.filter(({ roles }) => roles.includes(role));
  }

  /** Simulates one run of `lokits compact`. The promise never resolves if the process is killed. */
  async compact(): Promise<void> {
    if (this.#processes === undefined) return;
    const process = this.#createProcess("compact");
    this.#processes.push(process);
    await this.#runPass(process);
  }

  /** Repeats `lokits compact`, without failed requests or kills, until a pass has finished. */
  async compactReliably(indexPrefix = INDEX_PREFIX): Promise<void> {
    // A server whose passes follow each other without a pause would leave the command no turn.
    this.#isPackingSlow = false;
    for (let attempt = 0; attempt < 60; attempt++) {
      const process = new SimProcess(this.#env, "compact");
      process.faults = NO_FAULTS;
      if (await this.#runPass(process, indexPrefix)) return;
      await this.#env.clock.sleep(MINUTE_MS / 2);
    }
    throw new Error("no pass finished");
  }

  async #runPass(process: SimProcess, indexPrefix = INDEX_PREFIX): Promise<boolean> {
    const context = this.#openContext(process, indexPrefix);
    // With a single server, a delete request waits while the WAL has lines that match it.
    const walBarrier: FlushBarrier = async (requests) => {
      const waiting = await findRequestsMatchingWal(requests, this.servers[0]!.disk, CODECS);
      return requests.filter((request) => !waiting.has(request));
    };
    const config = new Config(
      [new Map(Object.entries(createConfig(this.#setup, this.retention)))],
      { isDefaultServer: true },
    );
    // In a cluster, the command has no ingesters to ask, so requests wait for the flush delay.
    const delayBarrier = createFlushBarrier({
      ...context,
      ingesters: () => new Map(),
      flushDelayMs: flushDelayMs({ ...readIngesterSettings(config), ...INGESTER_OVERRIDES }),
    });
    const barrier = this.#isClustered ? delayBarrier : walBarrier;
    const { deletes, ...settings } = compactorSettings(config);
    const { clock, logger, meter, codecs, schema, requests } = context;
    const options = {
      ...settings,
      ...readRewriteSettings(config, CODECS),
      clock,
      logger,
      meter,
      codecs,
      schema,
      holder: context.id,
      scratchDisk: process.scratchDisk(),
      random: this.#env.random,
      locations: listIndexLocations(context.buckets),
      tenantLimits: context.limits,
      ...(this.retention && { deletes: { requests, barrier, settings: deletes } }),
      appliedDeletes: () => appliedRequests(requests),
      verifyAllIndexes: true,
      buildsSegments: true,
    };
    let hasFinished = false;
    await withLease(options, async (guarded) => {
      const { joined, overlaps, packed } = await runPass(guarded);
      this.counts.joinedByCommand += joined?.chunksBefore ?? 0;
      this.counts.packedByCommand += packed?.packed ?? 0;
      this.counts.overlapsByCommand += overlaps?.duplicates ?? 0;
      hasFinished = true;
    }).catch(logTo(context.logger));
    await endLeaseReservations(options);
    process.exit();
    return hasFinished;
  }

  /**
   * Returns a querier in a new process that reads only the bucket. It does not filter by delete
   * requests, so it shows what is really stored.
   */
  createAuditor(): Querier {
    const context = this.openCommand("auditor");
    const workers: TaskWorkers = inlineWorkers((task, signal) => runTask(task, context, signal));
    return new Querier({ ...context, workers, sources: [context.buckets.source] });
  }

  async #start(server: Server): Promise<void> {
    const { name, roles } = server;
    if (server.isDisabled) return;
    const process = this.#createProcess(name, () => this.#restart(server));
    this.#processes?.push(process);
    server.disk.crash(this.#setup.losesPower ? "power" : "process");
    await this.#damageCache(server);
    const { clock, logger } = process;
    const started = new SimServer({
      name,
      roles,
      clock,
      logger,
      config: createConfig(this.#setup, this.retention),
      ingester: INGESTER_OVERRIDES,
      ...server.index,
      limits: createLimits(this.retention, this.overrides),
      measureDisk: this.#env.bucket.measureDisk,
      scratchDisk: process.scratchDisk(),
      budgetBytes: this.#setup.budgetBytes,
      random: this.#env.random,
      codecs: this.#createSlowCodecs(process),
      meter: {
        ...NOOP_METER,
        gauge: (name, value) => this.usage.gauge(name, value),
        count: (name, add, labels) => {
          this.usage.count(name, add);
          if (name === "lokits_compactor_duplicate_lines_total")
            this.counts.overlapsByServer += add;
          if (name === "lokits_disk_cache_segment_reads_total" && labels?.["result"] === "hit")
            this.counts.diskCacheHits += add;
        },
      },
      objects: process.store(),
      walDisk: process.disk(server.disk, () => {
        server.walWrittenMs = clock.nowMs();
      }),
      walWrittenMs: server.walWrittenMs,
      indexFolder: server.indexCopies,
      cacheFolder: server.cacheFolder,
      network: this.#isClustered
        ? { rpc: this.#network, address: name, ringStore: this.#ringStore }
        : undefined,
    });
    this.usage.track(started.context);
    await started.start();
    if (!process.isAlive) return;
    const { requests, querier, ingester } = started;
    server.running = {
      process,
      requests,
      querier,
      server: started,
      ingester: ingester?.ingester,
      lifecycle: ingester?.lifecycle,
    };
    this.onReady();
  }

  #createSlowCodecs(process: SimProcess): Codecs {
    const { packingMs } = this.#setup;
    const compress: Codecs["compress"] = (encoding, bytes, options) => {
      const compressed = CODECS.compress(encoding, bytes, options);
      if (!options?.hard || packingMs === 0 || !this.#isPackingSlow) return compressed;
      if ([...this.#packing].some((other) => other !== process && other.isAlive))
        this.counts.packedAtOnce++;
      this.#packing.add(process);
      return process.clock.sleep(packingMs).then(() => {
        this.#packing.delete(process);
        return compressed;
      });
    };
    return { ...CODECS, compress };
  }

  /** Nothing syncs the cache's files, so a crash may leave them short or with stale bytes. */
  async #damageCache({ cacheFolder }: Server): Promise<void> {
    const { random } = this.#env;
    for (const { key, size } of await Array.fromAsync(cacheFolder.list(""))) {
      if (!random.chance(0.1)) continue;
      const bytes = (await cacheFolder.get(key))!;
      const from = random.int(0, size + 1);
      await cacheFolder.put(key, random.chance(0.5) ? bytes.slice(0, from) : bytes.fill(0, from));
    }
  }

  #restart(server: Server): void {
    const { clock, random } = this.#env;
    server.running = undefined;
    this.#network.crash(server.name);
    const processes = this.#processes;
    if (processes === undefined) return;
    // About half of the restarts take under two seconds.
    clock.after(random.int(500, random.pick([2000, MAX_DOWNTIME_MS])), () => {
      if (this.#processes === processes) this.#start(server).catch(this.#onError);
    });
  }
}

function logTo(logger: Logger): (err: unknown) => void {
  return (err) => logger.log("error", "failed", { err });
}
