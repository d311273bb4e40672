/**
 * A deterministic in-process cluster of ingesters, distributors and queriers with gossip, RPC and
 * WALs. Tests can inject network, disk and clock faults.
 */

import { Envelope } from "../../../cluster/memberlist/envelope.ts";
import { joinOnce, joinWithRetry, rejoinPeriodically } from "../../../cluster/memberlist/join.ts";
import { GossipMember } from "../../../cluster/memberlist/member.ts";
import { LOKI_GOSSIP_SETTINGS } from "../../../cluster/memberlist/settings.ts";
import type { Role } from "../../../config/targets.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { StoreUnreachable, Unavailable } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import { msToNs } from "../../../model/time.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { SimGossip } from "../../../sim/gossip.ts";
import { MemberClock } from "../../../sim/member-clock.ts";
import type { Random } from "../../../sim/random.ts";
import { type LinkState, SimRpc } from "../../../sim/rpc.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { FeatureUsage } from "./feature-usage.ts";
import type { InjectedBug } from "./injected-bugs.ts";
import { createGossipStore, INJECTED_BUGS } from "./injected-bugs.ts";
import { CODECS } from "./padding-codecs.ts";
import { createRuleSettings, type RuleCheck } from "./rule-check.ts";
import { openQueryRoles, type QueryRoles } from "./sim-query-roles.ts";
import type { SimServerOptions } from "./sim-server.ts";
import { AMPLE_BUDGET_BYTES, SimServer } from "./sim-server.ts";

/**
 * "roles" has a process for each role, and Loki's defaults. "chart" has three pods with all roles
 * and the Helm chart's settings, and two more to scale up to.
 */
export type Layout = "roles" | "chart";

const MEMBER_ROLES: Record<Layout, readonly (readonly Role[])[]> = {
  roles: [
    ...new Array(5).fill(["ingester"]),
    ["distributor", "querier"],
    ["distributor", "querier", "compactor"],
  ],
  chart: new Array(5).fill(["distributor", "ingester", "querier", "compactor"]),
};

/** Every runtime that runs the tests has it. It waits until no microtask is left. */
declare function setImmediate(callback: () => void): void;

const GOSSIP_PORT = 7946;
const RPC_PORT = 9095;
const GOSSIP_SEED_ADDRESSES = ["10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"];
const FRONTEND_ADDRESSES = "10.0.0.6:9095,10.0.0.7:9095";
export const HEARTBEAT_TIMEOUT_MS = 20_000;

const SIM_LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  maxEntriesLimitPerQuery: 0,
  maxQuerySeries: 10_000,
  perStreamRateLimit: 0,
};

const limits = { forTenant: () => SIM_LIMITS };

const SETTINGS = {
  "ingester.lifecycler.num_tokens": 16,
  "ingester.lifecycler.ring.heartbeat_timeout": msToNs(HEARTBEAT_TIMEOUT_MS),
  "ingester.lifecycler.min_ready_duration": msToNs(1000),
  "ingester.accept_late_lines": true,
  "ingester_client.remote_timeout": msToNs(2000),
  "distributor.rate_store.stream_rate_update_interval": msToNs(60_000),
  "compactor.compaction_interval": msToNs(15_000),
};

const CHART_SETTINGS = {
  "ingester.lifecycler.membership": "cluster",
  "ingester.lifecycler.readiness_check_ring_health": false,
  "ingester.shutdown_flush_timeout": msToNs(60_000),
};

/** A simulated machine, whose disk survives restarts of its process. */
export interface SimMember {
  readonly name: string;
  readonly roles: readonly Role[];
  host: string;
  /** Settings in which its next process differs from the others. */
  config?: SimServerOptions["config"] | undefined;
  indexPrefix?: string | undefined;
  /** By default, each start draws a small or an ample one. */
  budgetBytes?: number;
  disk: SimDisk;
  indexFolder: MemoryObjectStore;
  /** Replaces the cluster's store, as if each member had its own file system. */
  ownStore?: MemoryObjectStore | undefined;
  /** Whether the member is partitioned from all others. */
  isPartitioned: boolean;
  /** Whether it is cut off from gossip only, as when it cannot look up its peers. */
  failsDiscovery: boolean;
  /** Whether its uploads to the store fail. */
  failsUploads: boolean;
  /** What it cannot read from the store. With "chunks", listings and the index still work. */
  unreadable?: "chunks" | "everything" | undefined;
  /** Whether clients are sent to it: from its readiness until it is told to stop. */
  isServing: boolean;
  delayMs: number;
  startCount: number;
  running: MemberProcess | undefined;
}

interface MemberProcess {
  readonly clock: MemberClock;
  readonly shutdown: AbortController;
  readonly gossip: GossipMember;
  readonly server: SimServer;
  queryRoles?: QueryRoles;
}

interface ClusterOptions {
  readonly layout: Layout;
  readonly gossipIntervalMs: number;
  readonly syncIntervalMs?: number | undefined;
  readonly bug?: InjectedBug | undefined;
  readonly config?: SimServerOptions["config"];
  /** With this, each querier also runs a ruler, and a frontend unless it is an ingester. */
  readonly rules?: RuleCheck;
}

export class SimCluster {
  readonly clock = new SimClock(undefined, () => new Promise((done) => setImmediate(done)));
  readonly random: Random;
  readonly members: readonly SimMember[];
  readonly usage = new FeatureUsage();
  /** What has been done to the cluster, for the report. */
  readonly events: string[] = [];
  readonly rules: RuleCheck | undefined;
  readonly #bug: InjectedBug | undefined;
  readonly #gossipSettings: typeof LOKI_GOSSIP_SETTINGS;
  readonly #config: SimServerOptions["config"];
  readonly #objects = new MemoryObjectStore();
  readonly #rpc: SimRpc;
  readonly #gossip: SimGossip;

  constructor(random: Random, options: ClusterOptions) {
    const { layout, gossipIntervalMs, bug, config, rules } = options;
    const { syncIntervalMs = LOKI_GOSSIP_SETTINGS.syncIntervalMs } = options;
    this.rules = rules;
    this.#gossipSettings = { ...LOKI_GOSSIP_SETTINGS, gossipIntervalMs, syncIntervalMs };
    this.#bug = bug;
    this.random = random;
    this.#config = {
      ...SETTINGS,
      ...(layout === "chart" && CHART_SETTINGS),
      "storage_config.index_segments": random.chance(0.3),
      ...(rules &&
        createRuleSettings(FRONTEND_ADDRESSES, layout === "roles" && random.chance(0.5))),
      ...(bug && INJECTED_BUGS[bug].settings),
      ...config,
    };
    this.members = MEMBER_ROLES[layout].map((roles, index) => ({
      name: `member-${index}`,
      roles,
      host: `10.0.0.${index + 1}`,
      ...this.#createDisk(),
      isPartitioned: false,
      failsDiscovery: false,
      failsUploads: false,
      isServing: false,
      delayMs: 0,
      startCount: 0,
      running: undefined,
    }));
    const network = {
      clock: this.clock,
      link: (from: string, to: string) => this.#getLinkState(from, to),
      // The jitter varies which members form a quorum.
      delayMs: (from: string, to: string) =>
        random.int(1, 10) + Math.max(this.#memberAt(from).delayMs, this.#memberAt(to).delayMs),
    };
    this.#rpc = new SimRpc(network);
    this.#gossip = new SimGossip(network);
  }

  listServing(role: Role): SimMember[] {
    return this.members.filter(({ roles, isServing }) => isServing && roles.includes(role));
  }

  note({ name }: SimMember, event: string): void {
    this.events.push(`${Math.round(this.clock.ticksMs() / 100) / 10} s ${name} ${event}`);
  }

  #createDisk() {
    return {
      disk: new SimDisk({ seed: this.random.int(0, 2 ** 30) }),
      indexFolder: new MemoryObjectStore(),
    };
  }

  #memberAt(address: string): SimMember {
    return this.members.find(({ host }) => address.startsWith(`${host}:`))!;
  }

  #getLinkState(from: string, to: string): LinkState {
    const ends = [this.#memberAt(from), this.#memberAt(to)];
    if (to.endsWith(`:${GOSSIP_PORT}`) && ends.some(({ failsDiscovery }) => failsDiscovery))
      return "refused";
    return ends.some(({ isPartitioned, running }) => isPartitioned || running?.clock.isPaused)
      ? "silent"
      : "open";
  }

  /** Starts or restarts a member's process, and resolves when it is ready. */
  async start(member: SimMember): Promise<void> {
    const { name, host, roles } = member;
    if (member.startCount++ > 0) this.note(member, "starts");
    const clock = new MemberClock(this.clock);
    const shutdown = new AbortController();
    const { gossip, ringStore, joined } = this.#startGossip(member, clock, shutdown.signal);
    const server = new SimServer({
      name,
      roles,
      clock,
      limits,
      config: { ...this.#config, ...member.config },
      indexPrefix: member.indexPrefix,
      budgetBytes: member.budgetBytes ?? this.random.pick([8 << 20, AMPLE_BUDGET_BYTES]),
      random: this.random,
      codecs: CODECS,
      logger: NOOP_LOGGER,
      meter: this.usage,
      objects: this.#openStore(member, clock),
      walDisk: member.disk,
      walWrittenMs: 0,
      indexFolder: member.indexFolder,
      network: { rpc: this.#rpc, address: `${host}:${RPC_PORT}`, ringStore },
    });
    this.usage.track(server.context);
    const running: MemberProcess = { clock, shutdown, gossip, server };
    member.running = running;
    if (this.rules && server.querier)
      running.queryRoles = await openQueryRoles(server, {
        ...this.rules.connect(name, clock, this.random.int(0, 5000)),
        dialer: this.#rpc.dialer(`${host}:${RPC_PORT}`),
        signal: shutdown.signal,
      });
    await joined;
    await server.start(running.queryRoles?.handlers);
    await running.queryRoles?.start();
    while (server.ingester?.getNotReadyReason() !== undefined) await clock.sleep(250);
    member.isServing = true;
  }

  /** Stops a member as a supervisor does: it first gets time to finish its requests. */
  async stop(member: SimMember): Promise<void> {
    const { server, gossip, queryRoles } = member.running!;
    member.isServing = false;
    await this.clock.sleep(1000);
    this.note(member, "stops");
    await queryRoles?.stop();
    await server.stop();
    this.#rpc.crash(`${member.host}:${RPC_PORT}`);
    await gossip.flushBroadcasts(10_000);
    await gossip.leave(5000);
    this.kill(member);
  }

  /** A write takes time, so that of a killed process never arrives. */
  #openStore(member: SimMember, clock: MemberClock): ObjectStore {
    const objects = member.ownStore ?? this.#objects;
    const reach = (key = "") => {
      if (member.unreadable === "everything" || (member.unreadable && /^fake\/|segments/.test(key)))
        throw new StoreUnreachable("simulated outage of the store");
      return objects;
    };
    return {
      get: async (...request) => reach(request[0]).get(...request),
      async *list(...request) {
        yield* reach().list(...request);
      },
      folders: async (...request) => reach().folders(...request),
      delete: (...request) => clock.sleep(1).then(() => objects.delete(...request)),
      put: async (...request) => {
        await clock.sleep(this.random.int(1, 100));
        if (member.failsUploads) throw new Unavailable("simulated failure of the store");
        return await objects.put(...request);
      },
    };
  }

  #startGossip(member: SimMember, clock: MemberClock, signal: AbortSignal) {
    const { host, name } = member;
    const address = `${host}:${GOSSIP_PORT}`;
    const bug = this.#bug;
    const store = createGossipStore(
      {
        clock,
        logger: NOOP_LOGGER,
        leftTimeoutMs: 300_000,
        broadcast: (broadcast) => gossip.broadcast(broadcast),
      },
      bug,
    );
    const deps = { clock, random: this.random, logger: NOOP_LOGGER, meter: NOOP_METER };
    const gossip: GossipMember = new GossipMember({
      self: {
        name: `${name}-${member.startCount}`,
        address,
        meta: new Uint8Array(),
        // The minimum, maximum and current versions of the memberlist protocol, and then of its
        // delegate protocol.
        versions: [1, 5, 2, 0, 0, 0] as const,
      },
      settings: this.#gossipSettings,
      envelope: new Envelope({ label: String(member.config?.["memberlist.cluster_label"] ?? "") }),
      compress: false,
      streamTimeoutMs: 10_000,
      transport: this.#gossip.transport(address),
      application: store,
      ...deps,
    });
    const joinDeps = {
      resolveSeeds: async () => GOSSIP_SEED_ADDRESSES.filter((to) => to !== address),
      join: (addresses: readonly string[]) => gossip.join(addresses),
      isMember: (to: string) =>
        bug === "lost members are never rejoined" || gossip.hasAliveMember(to),
      settings: { minBackoffMs: 1000, maxBackoffMs: 60_000, maxAttempts: 10, rejoinMs: 0 },
      clock,
      logger: NOOP_LOGGER,
      signal,
    };
    const joined = joinOnce(joinDeps).then((reached) => {
      if (reached === 0) void joinWithRetry(joinDeps, () => {});
    });
    void rejoinPeriodically(joinDeps);
    return { gossip, joined, ringStore: store };
  }

  /** Ends the process at once. Its disk stays as the crash leaves it, unless it is lost too. */
  kill(member: SimMember, { losesDisk = false } = {}): void {
    const { running, host } = member;
    running?.shutdown.abort();
    running?.clock.terminate();
    this.#rpc.crash(`${host}:${RPC_PORT}`);
    this.#gossip.crash(`${host}:${GOSSIP_PORT}`);
    member.running = undefined;
    member.isServing = false;
    member.disk.crash("process");
    if (losesDisk) Object.assign(member, this.#createDisk());
  }
}
