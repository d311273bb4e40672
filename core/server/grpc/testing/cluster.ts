/**
 * A deterministic in-process cluster of ingesters, distributors and queriers with gossip, RPC and
 * WALs. Tests can inject network, disk and clock faults.
 */

import { Envelope } from "../../../cluster/memberlist/envelope.ts";
import { joinOnce, joinWithRetry, rejoinPeriodically } from "../../../cluster/memberlist/join.ts";
import { KeyValueStore } from "../../../cluster/memberlist/key-value-store.ts";
import { GossipMember } from "../../../cluster/memberlist/member.ts";
import { LOKI_GOSSIP_SETTINGS } from "../../../cluster/memberlist/settings.ts";
import { GossipRingStore, ringCodec } from "../../../cluster/ring/gossip-store.ts";
import { DEFAULT_LIFECYCLER, Lifecycler } from "../../../cluster/ring/lifecycler.ts";
import { DEFAULT_RING, StoredRing } from "../../../cluster/ring/ring.ts";
import { handleUnary } from "../../../cluster/rpc/call.ts";
import { HEALTH } from "../../../cluster/rpc/methods.ts";
import { PeerPool, POOL_CHECKS } from "../../../cluster/rpc/peer-pool.ts";
import { remotePusher } from "../../../ingest/distributor/push-client.ts";
import { RingPusher } from "../../../ingest/distributor/ring-pusher.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { IngesterLifecycle } from "../../../ingest/ingester/lifecycle.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { portableSearch } from "../../../lib/bytes/search.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { Unavailable } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { Pusher } from "../../../ports/pusher.ts";
import type { Ring } from "../../../ports/ring.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { IngestersSource } from "../../../query/remote/ingesters-source.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import { SimGossip } from "../../../sim/gossip.ts";
import { MemberClock } from "../../../sim/member-clock.ts";
import { Random } from "../../../sim/random.ts";
import { type LinkState, SimRpc } from "../../../sim/rpc.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { serveIngester } from "../ingester-server/service.ts";
import {
  type InjectedBug,
  requireAllMembers,
  withCodecBug,
  withPusherBug,
  withRingBug,
} from "./injected-bugs.ts";

export type SimRole = "ingester" | "distributor" | "querier";

const GOSSIP_PORT = 7946;
const RPC_PORT = 9095;
/** The first and sixth members, which in cluster-run.ts are an ingester and a distributor. */
const GOSSIP_SEED_ADDRESSES = ["10.0.0.1:7946", "10.0.0.6:7946"];
const RING_KEY = "collectors/ring";
/** The ticks allowed for handling a message. Longer work continues with the next message. */
const TICKS_PER_MESSAGE = 12;
const PUSH_TIMEOUT_MS = 5000;
export const HEARTBEAT_TIMEOUT_MS = 20_000;

const SIM_LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  maxEntriesLimitPerQuery: 0,
  perStreamRateLimit: 0,
};

const limits = { forTenant: () => SIM_LIMITS };

/** A simulated machine, whose disk survives restarts of its process. */
export class SimMember {
  readonly name: string;
  readonly role: SimRole;
  readonly host: string;
  disk: SimDisk;
  /** Whether the member is partitioned from all others. */
  isPartitioned = false;
  delayMs = 0;
  skewMs = 0;
  startCount = 0;
  running: MemberProcess | undefined;

  constructor(name: string, role: SimRole, host: string, disk: SimDisk) {
    this.name = name;
    this.role = role;
    this.host = host;
    this.disk = disk;
  }
}

/** The components of a member's running process. */
export interface MemberProcess {
  readonly clock: MemberClock;
  readonly shutdown: AbortController;
  readonly ring: StoredRing;
  readonly pusher: Pusher;
  readonly querier: Querier;
  /** A querier that waits for every ingester instead of a quorum. */
  readonly allReplicasQuerier: Querier;
}

export class SimCluster {
  readonly clock = new SimClock(undefined, TICKS_PER_MESSAGE);
  readonly random: Random;
  readonly members: readonly SimMember[];
  readonly #bug: InjectedBug | undefined;
  readonly #byAddress = new Map<string, SimMember>();
  readonly #rpc: SimRpc;
  readonly #gossip: SimGossip;

  constructor(seed: number, counts: Readonly<Record<SimRole, number>>, bug?: InjectedBug) {
    this.#bug = bug;
    this.random = new Random(seed);
    const roles = Object.entries(counts) as [SimRole, number][];
    this.members = roles
      .flatMap(([role, count]) =>
        Array.from({ length: count }, (_, ordinal) => ({ role, name: `${role}-${ordinal}` })),
      )
      .map(({ role, name }, index) => {
        const disk = new SimDisk({ seed: seed * 100 + index });
        return new SimMember(name, role, `10.0.0.${index + 1}`, disk);
      });
    for (const member of this.members)
      for (const port of [GOSSIP_PORT, RPC_PORT])
        this.#byAddress.set(`${member.host}:${port}`, member);
    const network = {
      clock: this.clock,
      link: (from: string, to: string) => this.#getLinkState(from, to),
      delayMs: (from: string, to: string) =>
        1 + Math.max(this.#memberAt(from).delayMs, this.#memberAt(to).delayMs),
    };
    this.#rpc = new SimRpc(network);
    this.#gossip = new SimGossip(network);
  }

  membersWithRole(role: SimRole): readonly SimMember[] {
    return this.members.filter((member) => member.role === role);
  }

  #memberAt(address: string): SimMember {
    return this.#byAddress.get(address)!;
  }

  #getLinkState(from: string, to: string): LinkState {
    const ends = [this.#memberAt(from), this.#memberAt(to)];
    return ends.some(({ isPartitioned, running }) => isPartitioned || running?.clock.isPaused)
      ? "silent"
      : "open";
  }

  /**
   * Starts or restarts a member's process. Every member gets gossip, a ring, a pusher and queriers.
   * An ingester also replays its WAL, serves RPCs and joins the ring.
   */
  async start(member: SimMember): Promise<void> {
    const { host, role } = member;
    member.startCount++;
    const clock = new MemberClock(this.clock);
    clock.skewMs = member.skewMs;
    const shutdown = new AbortController();
    const rpcAddress = `${host}:${RPC_PORT}`;

    const bug = this.#bug;

    const rings = this.#startGossip(member, clock, shutdown.signal);
    const settings = { ...DEFAULT_RING, heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS };
    const ring = new StoredRing({ store: rings, key: RING_KEY, clock, settings });
    const lookupRing = withRingBug(ring, bug);
    const peers = new PeerPool({ dialer: this.#rpc.dialer(rpcAddress), clock, ...POOL_CHECKS });
    void peers.run(shutdown.signal);

    const pusher = new RingPusher({
      ring: lookupRing,
      clock,
      meter: NOOP_METER,
      retryMs: PUSH_TIMEOUT_MS,
      getPusher: (instance) => {
        const client = remotePusher(peers.getPeer(instance.address), PUSH_TIMEOUT_MS);
        return withPusherBug(client, bug, this.members.indexOf(this.#memberAt(instance.address)));
      },
    });
    const createQuerier = (sourceRing: Ring) => {
      const sources = [new IngestersSource({ ring: sourceRing, peers, clock })];
      return new Querier({ sources, limits, clock, search: portableSearch });
    };
    member.running = {
      clock,
      shutdown,
      ring,
      pusher,
      querier: createQuerier(lookupRing),
      allReplicasQuerier: createQuerier(requireAllMembers(ring)),
    };
    if (role === "ingester") await this.#startIngester(member, clock, rings);
  }

  /** Joins the gossip cluster in the background, and returns the ring store that it shares. */
  #startGossip(member: SimMember, clock: MemberClock, signal: AbortSignal): GossipRingStore {
    const { host, name } = member;
    const address = `${host}:${GOSSIP_PORT}`;
    const bug = this.#bug;
    const codec = withCodecBug(ringCodec(clock, 300_000), bug);
    const store = new KeyValueStore([codec], NOOP_LOGGER);
    const deps = { clock, random: this.random, logger: NOOP_LOGGER, meter: NOOP_METER };
    const gossip = new GossipMember({
      self: {
        name: `${name}-${member.startCount}`,
        address,
        meta: new Uint8Array(),
        // The minimum, maximum and current versions of the memberlist protocol, and then of its
        // delegate protocol.
        versions: [1, 5, 2, 0, 0, 0] as const,
      },
      settings: { ...LOKI_GOSSIP_SETTINGS, gossipIntervalMs: 1000 },
      envelope: new Envelope({ label: "" }),
      compress: false,
      streamTimeoutMs: 10_000,
      transport: this.#gossip.transport(address),
      application: store,
      ...deps,
    });
    store.setBroadcaster((broadcast) => gossip.broadcast(broadcast));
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
    void joinOnce(joinDeps).then(async (reached) => {
      if (reached === 0) await joinWithRetry(joinDeps, () => {});
    });
    void rejoinPeriodically(joinDeps);
    return new GossipRingStore(store, codec, clock);
  }

  async #startIngester(
    member: SimMember,
    clock: MemberClock,
    rings: GossipRingStore,
  ): Promise<void> {
    const { host, name } = member;
    const rpcAddress = `${host}:${RPC_PORT}`;
    const bug = this.#bug;

    const ingester = new Ingester({
      settings: DEFAULT_INGESTER,
      schema: SIM_SCHEMA,
      limits,
      codecs: portableCodecs,
      clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
    });
    const lifecycle = new IngesterLifecycle(
      ingester,
      FAILING_STORE,
      bug === "the WAL is disabled" ? undefined : member.disk,
    );
    const source = new IngesterSource(ingester);
    this.#rpc.listen(rpcAddress, {
      // Status 1 is SERVING in the gRPC health protocol.
      ...handleUnary(HEALTH.check, async () => ({ status: 1 })),
      ...serveIngester(ingester, { source, limits, search: portableSearch, clock }),
    });
    await lifecycle.start();
    const lifecycler = new Lifecycler({
      store: rings,
      key: RING_KEY,
      clock,
      random: this.random,
      logger: NOOP_LOGGER,
      self: { id: name, address: rpcAddress, zone: "" },
      settings: {
        ...DEFAULT_LIFECYCLER,
        tokenCount: 16,
        heartbeatPeriodMs: bug === "there are no heartbeats" ? 0 : 5000,
      },
    });
    await lifecycler.join();
  }

  /** Ends the process at once. Its disk stays as the crash leaves it, unless it is lost too. */
  kill(member: SimMember, { losesDisk = false } = {}): void {
    const { running, host } = member;
    running?.shutdown.abort();
    running?.clock.terminate();
    this.#rpc.crash(`${host}:${RPC_PORT}`);
    this.#gossip.crash(`${host}:${GOSSIP_PORT}`);
    member.running = undefined;
    if (losesDisk) member.disk = new SimDisk({ seed: this.random.int(0, 2 ** 30) });
    else member.disk.crash("process");
  }
}

/** Flushes always fail, so all lines stay in the ingesters. */
const FAILING_STORE = {
  put: async () => {
    throw new Unavailable("there is no store");
  },
  uploadIndex: async () => {},
};
