/**
 * Gives access to the hash rings and to this process's lifecyclers. A lifecycler registers the
 * process in one ring and sends its heartbeats.
 */

import type { TokensFile } from "../../cluster/ring/lifecycler.ts";
import { Lifecycler } from "../../cluster/ring/lifecycler.ts";
import { MemoryRingStore } from "../../cluster/ring/memory-store.ts";
import { StoredRing } from "../../cluster/ring/ring.ts";
import { Addressing } from "../../cluster/rpc/addressing.ts";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { Bug } from "../../model/errors.ts";
import type { RingIdentity, RingMembers, RingName, RingStore } from "../../ports/ring.ts";
import type { RpcDialer } from "../../ports/rpc.ts";
import { type RingConfig, ringConfig, type SelfConfig } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import { MemberCalls } from "./member-calls.ts";
import type { PeerHistory } from "./peer-history.ts";

export interface Rings {
  /** Whether other processes can join the rings. */
  readonly isShared: boolean;
  readonly store: RingStore;
  /**
   * Tracks whether this ingester has had peers. Undefined unless the process is an ingester in a
   * shared ring.
   */
  readonly history: PeerHistory | undefined;
  config(name: RingName): RingConfig;
  ring(name: RingName): StoredRing;
  /** Returns all stored members, healthy or not. */
  members(name: RingName): RingMembers;
  /**
   * Returns this process's lifecycler for a ring, creating it on first use. The process enters the
   * ring only when `join()` is called.
   */
  lifecycler(name: RingName): Lifecycler;
  /** Returns the lifecyclers created so far. */
  lifecyclers(): ReadonlyMap<RingName, Lifecycler>;
}

/** How a role finds and calls the other processes. */
export interface ClusterAccess {
  readonly rings: Rings;
  /** The pool of gRPC connections to ingesters, pattern ingesters and queriers. */
  readonly peers: PeerPool;
  readonly calls: MemberCalls;
}

export interface RingPorts {
  /** Without a shared store, the rings are kept in memory and this process is their only member. */
  readonly shared: RingStore | undefined;
  readonly history: PeerHistory | undefined;
  readonly identify: (self: SelfConfig) => RingIdentity;
  readonly openTokensFile: (path: string) => TokensFile | undefined;
}

export function createRings(
  { config, clock, random, logger }: Pick<RoleContext, "config" | "clock" | "random" | "logger">,
  { shared, history, identify, openTokensFile }: RingPorts,
): Rings {
  const store = shared ?? new MemoryRingStore();
  const lifecyclers = new Map<RingName, Lifecycler>();
  const configs = new Map<RingName, RingConfig>();
  const views = new Map<RingName, StoredRing>();
  const rings: Rings = {
    isShared: shared !== undefined,
    store,
    history,
    config: (name) => configs.getOrInsertComputed(name, () => ringConfig(config, name)),
    members: (name) => store.read(rings.config(name).key),
    // A view is kept, because a new one would sort all tokens again.
    ring: (name) =>
      views.getOrInsertComputed(name, () => {
        const { key, lookup: settings } = rings.config(name);
        const ownHistory = name === "ingester" ? history : undefined;
        return new StoredRing({ store, key, clock, settings, history: ownHistory });
      }),
    lifecycler: (name) =>
      lifecyclers.getOrInsertComputed(name, () => {
        const { key, self, lifecycler: settings, tokensFile: file } = ringConfig(config, name);
        return new Lifecycler({
          store,
          key,
          settings,
          clock,
          random,
          logger,
          self: identify(self),
          tokensFile: file === "" ? undefined : openTokensFile(file),
        });
      }),
    lifecyclers: () => lifecyclers,
  };
  history?.watch(
    rings.ring("ingester"),
    rings.lifecycler("ingester").id,
    rings.config("ingester").lookup.replicationFactor,
  );
  return rings;
}

export const INGESTER_CLIENT_BLOCK = "ingester_client.grpc_client_config";

/** `dialer` is made from `INGESTER_CLIENT_BLOCK`. */
export function createClusterAccess(
  context: Pick<RoleContext, "config" | "clock" | "codecs" | "roles">,
  rings: Rings,
  dialer: RpcDialer,
): ClusterAccess {
  const hasIngester = rings.isShared && context.roles.includes("ingester");
  const ownAddress = hasIngester ? rings.lifecycler("ingester").identity.address : undefined;
  const addressing = createAddressing(context, rings);
  const calls = new MemberCalls(context, ownAddress, addressing);
  const peers = createIngesterPool(
    context,
    rings,
    calls.wrapDialer(dialer, INGESTER_CLIENT_BLOCK),
    addressing,
  );
  return { rings, peers, calls };
}

/** Clusters differ in their gossip label, or in their key in a shared Consul or etcd. */
function createAddressing(
  { config, clock }: Pick<RoleContext, "config" | "clock">,
  rings: Rings,
): Addressing {
  const { key, store, lookup } = rings.config("ingester");
  const ring = rings.ring("ingester");
  const usesGossip = store === "memberlist";
  return new Addressing({
    clusterName: usesGossip ? config.text("memberlist.cluster_label") : key,
    acceptsAnyCluster: usesGossip && config.bool("memberlist.cluster_label_verification_disabled"),
    replicationFactor: lookup.replicationFactor,
    listOwnIds: () => Array.from(rings.lifecyclers().values(), ({ id }) => id),
    listIngesters: () => ring.instances(),
    clock,
  });
}

/** Creates the pool of connections to the ingesters, pattern ingesters and queriers in the rings. */
function createIngesterPool(
  { config, clock, roles }: Pick<RoleContext, "config" | "clock" | "roles">,
  rings: Rings,
  dialer: RpcDialer,
  addressing: Addressing,
): PeerPool {
  const peerRings: RingName[] = config.bool("pattern_ingester.enabled")
    ? ["ingester", "pattern-ingester"]
    : ["ingester"];
  if (roles.includes("querier")) peerRings.push("querier");
  const addresses = () =>
    peerRings.flatMap((name) => rings.ring(name).instances()).map(({ address }) => address);
  // Read each ring once now. With Consul or etcd, the first read only starts the watch and returns
  // an empty ring.
  for (const name of peerRings) rings.members(name);
  return new PeerPool({
    addressing,
    dialer,
    clock,
    checkIntervalMs: config.bool("ingester_client.pool_config.health_check_ingesters")
      ? config.ms("ingester_client.pool_config.client_cleanup_period")
      : 0,
    checkTimeoutMs: config.ms("ingester_client.pool_config.remote_timeout"),
    getActiveAddresses: () => new Set(addresses()),
  });
}

export const STANDALONE_DIALER: RpcDialer = {
  connect: (address) => {
    throw new Bug(`a standalone process dialed ${address}`);
  },
};
