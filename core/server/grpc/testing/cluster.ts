/**
 * A cluster in one process: ingesters, distributors and queriers that gossip, call each other and keep logs of writes, on
 * a network, disks and clocks that a test can break. The same seed gives the same run.
 */

import { Envelope } from "../../../cluster/memberlist/envelope.ts";
import { joinOnce, joinWithRetry, rejoinPeriodically } from "../../../cluster/memberlist/join.ts";
import { KeyValueStore } from "../../../cluster/memberlist/key-value-store.ts";
import { GossipMember } from "../../../cluster/memberlist/member.ts";
import { DSKIT_GOSSIP } from "../../../cluster/memberlist/settings.ts";
import { GossipRingStore, ringCodec } from "../../../cluster/ring/gossip-store.ts";
import { DEFAULT_LIFECYCLER, Lifecycler } from "../../../cluster/ring/lifecycler.ts";
import { DEFAULT_RING, StoredRing } from "../../../cluster/ring/ring.ts";
import { handleUnary } from "../../../cluster/rpc/call.ts";
import { HEALTH } from "../../../cluster/rpc/methods.ts";
import { PeerPool, POOL_CHECKS } from "../../../cluster/rpc/peer-pool.ts";
import { remotePusher } from "../../../ingest/distributor/push-client.ts";
import { RingPusher } from "../../../ingest/distributor/ring-pusher.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { IngesterLife } from "../../../ingest/ingester/lifecycle.ts";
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
import { Querier } from "../../../query/engine/service.ts";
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
  type Mistake,
  mistakenCodec,
  mistakenPusher,
  mistakenRing,
  wholeRing,
} from "./mistakes.ts";

export type SimRole = "ingester" | "distributor" | "querier";

const SEEDS = ["10.0.0.1:7946", "10.0.0.6:7946"];
const KEY = "collectors/ring";
/** What a message sets off ends within so many turns; longer work goes on with the next message. */
const TURNS = 12;
const PUSH_TIMEOUT_MS = 5000;
export const HEARTBEAT_TIMEOUT_MS = 20_000;

const SIM_LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  maxEntriesLimitPerQuery: 0,
  perStreamRateLimit: 0,
};

/** One process at a time on a machine that outlives it. */
export class SimMember {
  readonly name: string;
  readonly role: SimRole;
  readonly host: string;
  disk: SimDisk;
  /** Nothing passes between it and the others. */
  isCut = false;
  delayMs = 0;
  skewMs = 0;
  boots = 0;
  running: Running | undefined;

  constructor(name: string, role: SimRole, host: string, disk: SimDisk) {
    [this.name, this.role, this.host, this.disk] = [name, role, host, disk];
  }
}

export interface Running {
  readonly clock: MemberClock;
  readonly ending: AbortController;
  readonly ring: StoredRing;
  readonly pusher: Pusher;
  readonly querier: Querier;
  /** Waits for every ingester, not for a quorum. */
  readonly auditor: Querier;
}

export class SimCluster {
  readonly clock = new SimClock(undefined, TURNS);
  readonly random: Random;
  readonly members: readonly SimMember[];
  readonly #mistake: Mistake | undefined;
  readonly #byAddress = new Map<string, SimMember>();
  readonly #rpc: SimRpc;
  readonly #gossip: SimGossip;

  constructor(seed: number, counts: Readonly<Record<SimRole, number>>, mistake?: Mistake) {
    this.#mistake = mistake;
    this.random = new Random(seed);
    const roles = Object.entries(counts) as [SimRole, number][];
    this.members = roles
      .flatMap(([role, count]) =>
        Array.from({ length: count }, (_, at) => ({ role, name: `${role}-${at}` })),
      )
      .map(({ role, name }, index) => {
        const disk = new SimDisk({ seed: seed * 100 + index });
        return new SimMember(name, role, `10.0.0.${index + 1}`, disk);
      });
    for (const member of this.members)
      for (const port of [7946, 9095]) this.#byAddress.set(`${member.host}:${port}`, member);
    const ways = {
      clock: this.clock,
      link: (from: string, to: string) => this.#link(from, to),
      delayMs: (from: string, to: string) =>
        1 + Math.max(this.#at(from).delayMs, this.#at(to).delayMs),
    };
    this.#rpc = new SimRpc(ways);
    this.#gossip = new SimGossip(ways);
  }

  of(role: SimRole): readonly SimMember[] {
    return this.members.filter((member) => member.role === role);
  }

  #at(address: string): SimMember {
    return this.#byAddress.get(address)!;
  }

  #link(from: string, to: string): LinkState {
    const ends = [this.#at(from), this.#at(to)];
    return ends.some(({ isCut, running }) => isCut || running?.clock.isPaused) ? "silent" : "open";
  }

  async start(member: SimMember): Promise<void> {
    const { host, role, name } = member;
    member.boots++;
    const clock = new MemberClock(this.clock);
    clock.skewMs = member.skewMs;
    const ending = new AbortController();
    const calls = `${host}:9095`;
    const address = `${host}:7946`;
    const mistake = this.#mistake;
    const codec = mistakenCodec(ringCodec(clock, 300_000), mistake);
    const store = new KeyValueStore([codec], NOOP_LOGGER);
    const told = { clock, random: this.random, journal: NOOP_LOGGER, meter: NOOP_METER };
    const gossip = new GossipMember({
      self: {
        name: `${name}-${member.boots}`,
        address,
        meta: new Uint8Array(),
        versions: [1, 5, 2, 0, 0, 0] as const,
      },
      settings: { ...DSKIT_GOSSIP, gossipIntervalMs: 1000 },
      envelope: new Envelope({ label: "" }),
      compress: false,
      streamTimeoutMs: 10_000,
      transport: this.#gossip.transport(address),
      application: store,
      ...told,
    });
    store.setBroadcaster((broadcast) => gossip.broadcast(broadcast));
    const joining = {
      find: async () => SEEDS.filter((to) => to !== address),
      join: (addresses: readonly string[]) => gossip.join(addresses),
      isMember: (to: string) =>
        mistake === "nobody looks for lost members" || gossip.hasAliveMember(to),
      settings: { pauseMinMs: 1000, pauseMaxMs: 60_000, triesMax: 10, rejoinMs: 0 },
      clock,
      journal: NOOP_LOGGER,
      signal: ending.signal,
    };
    void joinOnce(joining).then(async (reached) => {
      if (reached === 0) await joinWithRetry(joining, () => {});
    });
    void rejoinPeriodically(joining);

    const rings = new GossipRingStore(store, codec, clock);
    const settings = { ...DEFAULT_RING, heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS };
    const ring = new StoredRing({ store: rings, key: KEY, clock, settings });
    const asked = mistakenRing(ring, mistake);
    const peers = new PeerPool({ dialer: this.#rpc.dialer(calls), clock, ...POOL_CHECKS });
    void peers.run(ending.signal);
    const limits = { of: () => SIM_LIMITS };
    const pusher = new RingPusher({
      ring: asked,
      clock,
      meter: NOOP_METER,
      retryMs: PUSH_TIMEOUT_MS,
      pusherAt: (instance) => {
        const way = remotePusher(peers.at(instance.address), PUSH_TIMEOUT_MS);
        return mistakenPusher(way, mistake, this.members.indexOf(this.#at(instance.address)));
      },
    });
    const querierOf = (over: Ring) => {
      const sources = [new IngestersSource({ ring: over, peers, clock })];
      return new Querier({ sources, limits, clock, search: portableSearch });
    };
    member.running = {
      clock,
      ending,
      ring,
      pusher,
      querier: querierOf(asked),
      auditor: querierOf(wholeRing(ring)),
    };
    if (role !== "ingester") return;

    const ingester = new Ingester({
      settings: DEFAULT_INGESTER,
      schema: SIM_SCHEMA,
      limits,
      codecs: portableCodecs,
      clock,
      journal: NOOP_LOGGER,
      meter: NOOP_METER,
    });
    const life = new IngesterLife(
      ...([ingester, NO_STORE] as const),
      mistake === "nothing is logged" ? undefined : member.disk,
    );
    const source = new IngesterSource(ingester);
    this.#rpc.listen(calls, {
      ...handleUnary(HEALTH.check, async () => ({ status: 1 })),
      ...serveIngester(ingester, { source, limits, search: portableSearch, clock }),
    });
    await life.start();
    const place = new Lifecycler({
      store: rings,
      key: KEY,
      clock,
      random: this.random,
      journal: NOOP_LOGGER,
      self: { id: name, address: calls, zone: "" },
      settings: {
        ...DEFAULT_LIFECYCLER,
        tokenCount: 16,
        heartbeatPeriodMs: mistake === "there are no heartbeats" ? 0 : 5000,
      },
    });
    await place.join();
  }

  /** Ends the process at once. Its disk stays as the crash leaves it, unless it is lost too. */
  kill(member: SimMember, { losesDisk = false } = {}): void {
    const { running, host } = member;
    running?.ending.abort();
    running?.clock.end();
    this.#rpc.crash(`${host}:9095`);
    this.#gossip.crash(`${host}:7946`);
    member.running = undefined;
    if (losesDisk) member.disk = new SimDisk({ seed: this.random.int(0, 2 ** 30) });
    else member.disk.crash("process");
  }
}

/** What is found is in the ingesters: nothing leaves them. */
const NO_STORE = {
  put: async () => {
    throw new Unavailable("there is no store");
  },
  uploadIndex: async () => {},
};
