/** One server process on simulated ports, built by the role factories that production uses. */

import type { PatternStore } from "../../../analysis/patterns/pattern-store.ts";
import { handleUnary } from "../../../cluster/rpc/call.ts";
import { HEALTH } from "../../../cluster/rpc/methods.ts";
import { Config } from "../../../config/config.ts";
import type { Role } from "../../../config/targets.ts";
import type { Layer, Value } from "../../../config/value.ts";
import type { Distributor } from "../../../ingest/distributor/distributor.ts";
import type { IngesterSettings } from "../../../ingest/ingester/settings.ts";
import { MemoryCache } from "../../../lib/cache/cache.ts";
import type { LimitsProvider } from "../../../model/limits.ts";
import type { Schema } from "../../../model/schema.ts";
import type { Clock, Random } from "../../../ports/clock.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import type { RingStore } from "../../../ports/ring.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";
import type { ScratchDisk } from "../../../ports/scratch-disk.ts";
import type { WalDisk } from "../../../ports/wal-disk.ts";
import { inlineWorkers } from "../../../ports/workers.ts";
import { runTask } from "../../../query/engine/exchange/run-task.ts";
import type { Querier } from "../../../query/engine/querier.ts";
import type { SimRpc } from "../../../sim/rpc.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { SimScratchDisk } from "../../../sim/scratch-disk.ts";
import type { Compactor } from "../../../storage/compactor/service.ts";
import { ActiveDeletes } from "../../../storage/deletes/active-deletes.ts";
import {
  appliedRequests,
  BucketDeleteRequests,
} from "../../../storage/deletes/bucket-request-store.ts";
import { hideDeletedLines } from "../../../storage/deletes/filtered-source.ts";
import type { BucketOptions } from "../../../storage/store/bucket.ts";
import { LocalIndexFiles } from "../../../storage/store/index/local-index-files.ts";
import type { Buckets } from "../../../storage/store/objects/buckets.ts";
import { startInlineBuild } from "../../../storage/store/segments/build.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../http/services.ts";
import { readIngesterSettings } from "../../settings/ingester-settings.ts";
import { createCompactorRole } from "../compactor.ts";
import type { RoleContext } from "../context.ts";
import { createRoleContext } from "../context.ts";
import { DiskCaches } from "../disk-caches.ts";
import { createDistributorRole } from "../distributor.ts";
import { IngesterRole } from "../ingester.ts";
import { PeerHistory } from "../peer-history.ts";
import { createQuerierRole, createShareService } from "../querier.ts";
import type { ClusterAccess } from "../rings.ts";
import { createClusterAccess, createRings, STANDALONE_DIALER } from "../rings.ts";
import { createRoleBuckets } from "../store.ts";

export const AMPLE_BUDGET_BYTES = 1 << 30;

export interface SimServerOptions {
  readonly name: string;
  readonly roles: readonly Role[];
  /** Configuration keys and their values, with durations in nanoseconds. */
  readonly config: Readonly<Record<string, Value>>;
  /** Overrides the ingester's settings, some of which have no configuration key. */
  readonly ingester?: Partial<IngesterSettings>;
  readonly limits: LimitsProvider;
  readonly budgetBytes: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly objects: ObjectStore;
  readonly schema?: Schema | undefined;
  readonly indexPrefix?: string | undefined;
  readonly measureDisk?: BucketOptions["measureDisk"];
  readonly scratchDisk?: ScratchDisk;
  readonly walDisk: WalDisk;
  /** When the previous process last wrote to the WAL. */
  readonly walWrittenMs: number;
  /** Stands in for `active_index_directory`. */
  readonly indexFolder: ObjectStore;
  /** Stands in for `cache_location`, if the configuration sets one. */
  readonly cacheFolder?: ObjectStore | undefined;
  /** Undefined for a standalone process. */
  readonly network: SimNetwork | undefined;
  readonly patterns?: PatternStore | undefined;
}

interface SimNetwork {
  readonly rpc: SimRpc;
  readonly address: string;
  readonly ringStore: RingStore;
}

/** The marker of `PeerHistory` lasts as long as the machine's other local files. */
const FOLDERS_WITH_PEER_MARKER = new WeakSet<ObjectStore>();

export class SimServer {
  readonly context: RoleContext;
  readonly cluster: ClusterAccess;
  readonly buckets: Buckets;
  readonly requests: BucketDeleteRequests;
  readonly ingester: IngesterRole | undefined;
  readonly distributor: Distributor | undefined;
  readonly querier: Querier | undefined;
  readonly compactor: Compactor | undefined;
  readonly #network: SimNetwork | undefined;
  readonly #shares: ReturnType<typeof createShareService>;
  readonly #cacheTasks: readonly { run(signal: AbortSignal): Promise<void> }[];
  readonly #shutdown = new AbortController();

  constructor(options: SimServerOptions) {
    const { name, roles, network, objects, codecs, clock } = options;
    const context = createSimContext(options);
    const cluster = joinSimCluster(context, options);
    const localIndexFiles = new LocalIndexFiles({
      ...context,
      tsdbFolder: options.indexFolder,
      boltFolder: undefined,
    });
    const { cacheFolder, measureDisk, indexPrefix = "index/" } = options;
    const store = { objects, form: "plain", indexPrefix, measureDisk } as const;
    const diskCaches = new DiskCaches(context, {
      stores: [store],
      openFolder: () => ({ folder: cacheFolder!, measureDisk: async () => undefined }),
    });
    const buckets = createRoleBuckets(context, {
      stores: [{ ...store, ...diskCaches.byStore[0]! }],
      schema: context.schema,
      unsupportedPeriods: [],
      localIndexFiles,
      startBuild: () => startInlineBuild(codecs),
    });
    const requests = new BucketDeleteRequests({ ...context, objects });
    const deletes = context.config.bool("compactor.retention_enabled")
      ? new ActiveDeletes({
          ...context,
          requests,
          retainMs: context.ingesterSettings.chunkRetainPeriodMs,
        })
      : undefined;
    this.context = context;
    this.cluster = cluster;
    this.buckets = buckets;
    this.requests = requests;
    this.#network = network;
    const syncs = diskCaches.createSyncs(buckets.all, { forTenant: () => 0, max: () => 0 });
    this.#cacheTasks = [diskCaches, ...syncs];

    if (roles.includes("ingester")) {
      this.ingester = new IngesterRole(context, {
        buckets,
        localIndexFiles,
        hasVolatileStore: false,
        cluster: () => cluster,
        walDisk: options.walDisk,
        readLastWalWriteMs: async () => options.walWrittenMs,
        marker: undefined,
        blockCodecs: codecs,
        openDeleteRequests: async () => requests,
        patterns: options.patterns,
        hasPatternIngesters: () => false,
      });
    }
    const ports = { ...cluster, buckets, ingester: this.ingester };
    if (roles.includes("distributor")) {
      this.distributor = createDistributorRole(context, {
        ...cluster,
        ingester: this.ingester?.ingester,
        maxDecompressedBytes: DEFAULT_HTTP_SETTINGS.maxDecompressedPushBytes,
        signal: this.#shutdown.signal,
      });
    }
    if (roles.includes("querier")) {
      this.#shares = createShareService(context, ports);
      this.querier = createQuerierRole(context, {
        ...ports,
        index: buckets.source,
        withoutDeletedLines: (source) => (deletes ? hideDeletedLines(source, deletes) : source),
      });
    }
    if (roles.includes("compactor")) {
      this.compactor = createCompactorRole(context, {
        ...ports,
        requests: deletes && requests,
        appliedDeletes: () => appliedRequests(requests),
        invalidateFilters: () => deletes?.changed(),
        recompressionCodecs: codecs,
        holder: `${name}-${clock.now()}`,
      });
    }
  }

  /** Starts the roles in the order of the server's modules. */
  async start(otherHandlers?: RpcHandlers): Promise<void> {
    const { signal } = this.#shutdown;
    if (this.#network !== undefined) void this.cluster.peers.run(signal);
    this.#network?.rpc.listen(
      this.#network.address,
      this.cluster.calls.serve({
        // Status 1 is SERVING in the gRPC health protocol.
        ...handleUnary(HEALTH.check, async () => ({ status: 1 })),
        ...this.ingester?.createHandlers(),
        ...this.#shares?.handlers,
        ...otherHandlers,
      }),
    );
    this.#shares?.join();
    for (const task of this.#cacheTasks) void task.run(signal);
    await this.ingester?.start(signal);
    this.compactor?.start();
  }

  async stop(): Promise<void> {
    await this.#shares?.leave();
    await this.compactor?.stop();
    await this.ingester?.stop();
    this.#shutdown.abort();
  }

  /** Takes all memory that is not guaranteed for a while, as a process near its limit does. */
  async squeezeMemory(durationMs: number): Promise<void> {
    const { memory, clock } = this.context;
    const untracked = memory.holder("untracked").createReservation();
    untracked.resize(memory.capacityBytes);
    await clock.sleep(durationMs);
    untracked.close();
  }
}

type SimContextOptions = Omit<
  SimServerOptions,
  "objects" | "walDisk" | "walWrittenMs" | "indexFolder"
>;

export function createSimContext(options: SimContextOptions): RoleContext {
  const { roles, budgetBytes, clock, random, codecs, logger, meter } = options;
  const layer: Layer = new Map(
    Object.entries({
      target: roles.join(),
      "ingester.lifecycler.ring.kvstore.store": options.network ? "memberlist" : "inmemory",
      // Every runtime can write gzip.
      "ingester.chunk_encoding": "gzip",
      ...options.config,
    }),
  );
  const config = new Config([layer]);
  const tools = { clock, codecs };
  return createRoleContext(
    {
      config,
      roles,
      budgetBytes,
      isSet: (path) => layer.has(path),
      instanceName: options.name,
      schema: options.schema ?? SIM_SCHEMA,
      limits: {
        forTenant: (tenant) => options.limits.forTenant(tenant),
        overridden: () => options.limits.overridden?.() ?? [],
        anyTenantShardsStreams: false,
      },
      ingesterSettings: { ...readIngesterSettings(config), ...options.ingester },
    },
    {
      ...tools,
      random,
      logger,
      meter,
      workers: inlineWorkers((task, signal) => runTask(task, tools, signal), 2),
      processMemory: { limit: 2 * budgetBytes, used: () => 0, collect: () => {} },
      cache: new MemoryCache(budgetBytes / 2),
      scratchDisk: options.scratchDisk ?? new SimScratchDisk(),
    },
  );
}

function joinSimCluster(
  context: RoleContext,
  { network, indexFolder }: SimServerOptions,
): ClusterAccess {
  const peerMarker = {
    path: "had-peers",
    exists: () => FOLDERS_WITH_PEER_MARKER.has(indexFolder),
    write: () => void FOLDERS_WITH_PEER_MARKER.add(indexFolder),
  };
  const id = context.instanceName;
  const rings = createRings(context, {
    shared: network?.ringStore,
    history:
      network && context.roles.includes("ingester")
        ? new PeerHistory(context.config, peerMarker, context.logger)
        : undefined,
    identify: ({ zone }) => ({ id, zone, address: network?.address ?? id }),
    openTokensFile: () => undefined,
  });
  const dialer = network?.rpc.dialer(network.address) ?? STANDALONE_DIALER;
  return createClusterAccess(context, rings, dialer);
}
