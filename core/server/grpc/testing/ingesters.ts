/**
 * A test fixture for code that reads from ingesters. It runs real ingesters on a simulated network,
 * registers them in a hash ring, and creates the client through which a querier reads them. Tests
 * can break connections and measure the bytes transferred.
 */

import { MemoryRingStore } from "../../../cluster/ring/memory-store.ts";
import { DEFAULT_RING, StoredRing } from "../../../cluster/ring/ring.ts";
import { handleServerStream, handleUnary } from "../../../cluster/rpc/call.ts";
import { HEALTH, QUERIER } from "../../../cluster/rpc/methods.ts";
import { PeerPool } from "../../../cluster/rpc/peer-pool.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { Ownership } from "../../../ingest/ingester/ownership.ts";
import { DEFAULT_INGESTER, type IngesterSettings } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { MemoryBudget, unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { Limits } from "../../../model/limits.ts";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { RingMembers } from "../../../ports/ring.ts";
import type { RpcPeer } from "../../../ports/rpc.ts";
import { inlineWorkers } from "../../../ports/workers.ts";
import { runTask } from "../../../query/engine/exchange/run-task.ts";
import type { TaskWorkers } from "../../../query/engine/exchange/tasks.ts";
import { PLAN_VERSION } from "../../../query/engine/plan/message.ts";
import { IngestersSource } from "../../../query/remote/ingesters-source.ts";
import { SimClock } from "../../../sim/clock.ts";
import { type LinkState, SimRpc } from "../../../sim/rpc.ts";
import type { UploadedChunks } from "../../../storage/store/index/uploaded-chunks.ts";
import { createQueryMemory } from "../../routes/testing/storage-layouts.ts";
import { serveLogQuery } from "../ingester-server/loki-queries.ts";
import { serveIngester } from "../ingester-server/service.ts";

export const SCHEMA_V13: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "memory",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];

/** The querier's version. Only an ingester of the same version evaluates parts of its queries. */
export const RELEASE = PLAN_VERSION;

export interface TestOptions {
  readonly now?: bigint;
  readonly sliceBytes?: number;
  /** Ingesters are queried only for data this recent. The default of 0 means no limit. */
  readonly withinMs?: number;
  /** Makes the ingesters respond like Loki's, without any lokits extension. */
  readonly asLoki?: boolean;
  /**
   * Gives the querier a boltdb-shipper schema and makes the ingesters report zero statistics, as
   * Loki's ingesters do after a flush.
   */
  readonly flushedToBolt?: boolean;
  /** The codecs of the members' chunks. */
  readonly codecs?: Codecs;
  /** The memory budget of each member. */
  readonly budgetBytes?: number;
  readonly settings?: Partial<IngesterSettings>;
  /** Returns a member's release. The querier's is RELEASE. */
  readonly releaseOf?: (name: string) => string;
  /** Wraps the workers that run a member's pushed-down tasks. */
  readonly wrapWorkers?: (name: string, defaultWorkers: TaskWorkers) => TaskWorkers;
  /** Creates a member's record of the chunks that it has uploaded. */
  readonly stored?: (clock: SimClock) => UploadedChunks;
}

interface Member {
  readonly name: string;
  readonly ingester: Ingester;
  readonly stored: UploadedChunks | undefined;
}

export class TestIngesters {
  readonly clock: SimClock;
  readonly net: SimRpc;
  readonly members: readonly Member[];
  /** The link state by member name. */
  readonly links = new Map<string, LinkState>();
  /** The bytes received and the calls open, for the querier's streaming calls. */
  readonly traffic = { bytes: 0, open: 0 };
  readonly ring: StoredRing;
  /** The querier's client for all the ingesters. */
  readonly source: IngestersSource;
  readonly limits: Limits = {
    ...DEFAULT_LIMITS,
    maxEntriesLimitPerQuery: 0,
    perStreamRateLimit: 0,
    allowStructuredMetadata: true,
  };

  constructor(count: number, options: TestOptions = {}) {
    const { now, sliceBytes } = options;
    this.clock = new SimClock(now);
    const { clock } = this;
    this.net = new SimRpc({
      clock,
      link: (from, to) => this.links.get(to) ?? this.links.get(from) ?? "open",
    });
    this.members = Array.from({ length: count }, (_, index) =>
      this.#createMember(`ingester-${index}`, options),
    );
    const store = new MemoryRingStore();
    const heartbeatSeconds = Math.floor(clock.nowMs() / 1000);
    const instances: RingMembers = new Map(
      this.members.map(({ name }, index) => [
        name,
        {
          id: name,
          address: name,
          zone: "",
          state: "ACTIVE",
          tokens: [Math.floor((index * 2 ** 32) / count)],
          heartbeatSeconds,
          registeredSeconds: heartbeatSeconds,
        },
      ]),
    );
    void store.update("ring", () => instances);
    const settings = { ...DEFAULT_RING, heartbeatTimeoutMs: 0 };
    this.ring = new StoredRing({ store, key: "ring", clock, settings });
    // The factor keeps the streams of these small tenants spread over all owners.
    for (const { name: selfId, ingester } of this.members)
      ingester.ownership = new Ownership({ ring: this.ring, selfId, replicationFactor: 0, clock });
    const dialer = {
      connect: (to: string) => this.#withTrafficCount(this.net.dialer("querier").connect(to)),
    };
    const peers = new PeerPool({ dialer, clock, checkIntervalMs: 0, checkTimeoutMs: 0 });
    this.source = new IngestersSource({
      ring: this.ring,
      peers,
      clock,
      replication: settings,
      expireListings: () => {},
      withinMs: options.withinMs ?? 0,
      ...(options.flushedToBolt && { schema: [{ ...SCHEMA_V13[0]!, store: "boltdb-shipper" }] }),
      ...(sliceBytes !== undefined && { sliceBytes }),
    });
  }

  #withTrafficCount(peer: RpcPeer): RpcPeer {
    const { traffic } = this;
    return {
      unary: (...call) => peer.unary(...call),
      close: () => peer.close(),
      async *stream(...call) {
        traffic.open++;
        try {
          for await (const message of peer.stream(...call)) {
            traffic.bytes += message.length;
            yield message;
          }
        } finally {
          traffic.open--;
        }
      },
    };
  }

  #createMember(name: string, options: TestOptions): Member {
    const { settings = {}, stored: createUploadedChunks, asLoki, releaseOf, wrapWorkers } = options;
    const { clock } = this;
    const limits = { forTenant: () => this.limits };
    const ingester = new Ingester({
      settings: { ...DEFAULT_INGESTER, isReplicated: true, ...settings },
      schema: SCHEMA_V13,
      limits,
      codecs: options.codecs ?? portableCodecs,
      memoryBudget: new MemoryBudget(options.budgetBytes),
      indexMemory: new MemoryBudget().holder("live_segments"),
      clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
    });
    const source = new IngesterSource(ingester);
    const stored = createUploadedChunks?.(clock);
    const uploaded = stored === undefined ? {} : { uploaded: stored };
    const deps = { source, limits, clock, ...uploaded };
    const tools = { codecs: portableCodecs, clock };
    const defaultWorkers: TaskWorkers = inlineWorkers(
      (task, signal) => runTask(task, tools, signal),
      2,
    );
    const workers = wrapWorkers?.(name, defaultWorkers) ?? defaultWorkers;
    const memory = options.budgetBytes ? createQueryMemory(ingester.budget, clock) : undefined;
    const snapshots = { release: releaseOf?.(name) ?? RELEASE, workers, memory };
    this.net.listen(name, {
      // Status 1 is SERVING in the gRPC health protocol.
      ...handleUnary(HEALTH.check, async () => ({ status: 1 })),
      ...serveIngester(ingester, deps, asLoki ? undefined : snapshots),
      ...(options.flushedToBolt && handleUnary(QUERIER.stats, async () => ({}))),
      ...(asLoki &&
        handleServerStream(QUERIER.query, (request, call) =>
          serveLogQuery(request, call, { ...deps, memory: unlimitedMemory() }),
        )),
    });
    return { name, ingester, stored };
  }
}
