/**
 * Starts memberlist, the gossip protocol through which cluster members find each other and share
 * their rings without Consul or etcd. It is configured by the `memberlist` block.
 */

import { hostname, networkInterfaces } from "node:os";
import { openTcpTransport } from "../../../adapters/cluster/memberlist/tcp.ts";
import { Envelope } from "../../../core/cluster/memberlist/envelope.ts";
import {
  type JoinDeps,
  joinOnce,
  joinWithRetry,
  rejoinPeriodically,
} from "../../../core/cluster/memberlist/join.ts";
import { GossipMember } from "../../../core/cluster/memberlist/member.ts";
import { normalizePeerAddress } from "../../../core/cluster/memberlist/peer-address.ts";
import {
  type GossipSettings,
  LOKI_GOSSIP_SETTINGS,
} from "../../../core/cluster/memberlist/settings.ts";
import { GossipRingStore } from "../../../core/cluster/ring/gossip-store.ts";
import type { Config } from "../../../core/config/config.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import type { SeedStatus } from "../../../core/server/roles/peer-history.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth } from "../auth/cluster-auth.ts";
import { readGossipTls } from "./gossip-tls.ts";
import { detectWildcardHost, formatHostPort, sortByAdvertisePreference } from "./member-address.ts";
import { resolveSeeds, trackSeeds } from "./seeds.ts";

export interface Gossip {
  /** This process as a participant in the gossip. */
  readonly member: GossipMember;
  /** The rings that gossip replicates to all members. */
  readonly store: GossipRingStore;
  /** Broadcasts that this member is leaving, then stops. */
  close(): Promise<void>;
}

export interface GossipDeps {
  readonly logger: Logger;
  readonly meter: Meter;
  readonly onSeedStatus?: (status: SeedStatus) => void;
  /** Stops the attempts to join. */
  readonly signal: AbortSignal;
}

/** The memberlist protocol versions that Loki uses, followed by its unused delegate versions. */
const PROTOCOL_VERSIONS = [1, 5, 2, 0, 0, 0] as const;

/** Opens the gossip port and starts joining the members listed in `join_members`. */
export async function openGossip(config: Config, deps: GossipDeps): Promise<Gossip> {
  const { clock, random } = runtime;
  const { logger, meter } = deps;
  const durationMs = (key: string) => config.ms(`memberlist.${key}`);
  const store = new GossipRingStore({
    clock,
    logger,
    leftTimeoutMs: durationMs("left_ingesters_timeout"),
    broadcast: (broadcast) => member.broadcast(broadcast),
  });
  const auth = await getClusterAuth(config);
  const transport = await withKeysInError("memberlist.bind_addr, bind_port", () =>
    openTransport(config),
  );
  const member: GossipMember = new GossipMember({
    self: {
      name: createNodeName(config),
      address: normalizePeerAddress(transport.address),
      meta: new Uint8Array(),
      versions: PROTOCOL_VERSIONS,
    },
    settings: readGossipSettings(config),
    envelope: new Envelope({
      ...auth.gossip,
      label: config.text("memberlist.cluster_label"),
      acceptsAnyLabel: config.bool("memberlist.cluster_label_verification_disabled"),
    }),
    compress: config.bool("memberlist.compression_enabled"),
    streamTimeoutMs: durationMs("stream_timeout"),
    transport,
    application: store,
    clock,
    random,
    logger,
    meter,
  });
  await joinCluster(config, member, {
    ...deps,
    ownAddress: normalizePeerAddress(transport.address),
  });
  return {
    member,
    store,
    close: async () => {
      await member.flushBroadcasts(durationMs("broadcast_timeout_for_local_updates_on_shutdown"));
      await member.leave(durationMs("leave_timeout"));
      await member.stop();
    },
  };
}

function readGossipSettings(config: Config): GossipSettings {
  const durationMs = (key: string) => config.ms(`memberlist.${key}`);
  return {
    ...LOKI_GOSSIP_SETTINGS,
    gossipIntervalMs: durationMs("gossip_interval"),
    gossipNodes: config.number("memberlist.gossip_nodes"),
    gossipToDeadMs: durationMs("gossip_to_dead_nodes_time"),
    deadReclaimMs: durationMs("dead_node_reclaim_time"),
    retransmitFactor: config.number("memberlist.retransmit_factor"),
    syncIntervalMs: durationMs("pull_push_interval"),
  };
}

/**
 * Returns this member's gossip name. An optional random suffix makes a restarted process a new
 * member, because its peers may still consider the old name alive.
 */
function createNodeName(config: Config): string {
  const name = config.text("memberlist.node_name") || hostname();
  if (!config.bool("memberlist.randomize_node_name")) return name;
  const randomSuffix = runtime.random
    .int(0, 2 ** 32)
    .toString(16)
    .padStart(8, "0");
  return `${name}-${randomSuffix}`;
}

async function openTransport(config: Config) {
  const hosts = config.list("memberlist.bind_addr");
  const advertised = config.text("memberlist.advertise_addr");
  const transport = await openTcpTransport({
    hosts: hosts.length > 0 ? hosts : [await detectWildcardHost()],
    port: config.number("memberlist.bind_port"),
    dialTimeoutMs: config.ms("memberlist.packet_dial_timeout"),
    writeTimeoutMs: config.ms("memberlist.packet_write_timeout"),
    tls: await readGossipTls(config),
  });
  const boundPort = Number(transport.address.slice(transport.address.lastIndexOf(":") + 1));
  // The advertised address is often shared by all listeners, so the port defaults to the bound one.
  const isPortGiven = !config.isDefault("memberlist.advertise_port");
  const port = isPortGiven ? config.number("memberlist.advertise_port") : boundPort;
  // Without an advertised address, a wildcard address is replaced by one that peers can dial.
  if (advertised !== "") transport.address = formatHostPort(advertised, port);
  else if (/^(0\.0\.0\.0|\[::\]):/.test(transport.address))
    transport.address = formatHostPort(findPrivateAddress(), boundPort);
  return transport;
}

/** Returns the first private address, else any external address, else the loopback address. */
function findPrivateAddress(): string {
  const all = sortByAdvertisePreference(
    Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .filter(({ internal, address }) => !internal && !address.startsWith("fe80:")),
  );
  return all.find((address) => PRIVATE_IPV4.test(address)) ?? all[0] ?? "127.0.0.1";
}

/** Matches 10.0.0.0/8, 192.168.0.0/16, 172.16.0.0/12 and 100.64.0.0/10. */
const PRIVATE_IPV4 =
  /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.)/;

async function joinCluster(
  config: Config,
  member: GossipMember,
  { logger, signal, onSeedStatus, ownAddress }: GossipDeps & { readonly ownAddress: string },
): Promise<void> {
  const seeds = config.list("memberlist.join_members");
  if (seeds.length === 0) return;
  const joinDeps: JoinDeps = {
    resolveSeeds: async () => {
      const { addresses, failures } = await resolveSeeds(config);
      if (addresses.length === 0 && failures.length > 0) throw failures[0];
      return addresses.filter((address) => address !== ownAddress);
    },
    join: trackSeeds(config, member, onSeedStatus),
    isMember: (address) => member.hasAliveMember(address),
    settings: {
      minBackoffMs: config.ms("memberlist.min_join_backoff"),
      maxBackoffMs: config.ms("memberlist.max_join_backoff"),
      maxAttempts: config.number("memberlist.max_join_retries"),
      rejoinMs: config.ms("memberlist.rejoin_interval"),
    },
    clock: runtime.clock,
    logger,
    signal,
  };
  const isRequired = config.bool("memberlist.abort_if_cluster_join_fails");
  void rejoinPeriodically(joinDeps);
  // `joinOnce` returns the number of seeds that it reached.
  if ((await joinOnce(joinDeps)) > 0) return;
  // `joinFailure` rejects after `max_join_retries` attempts, but the retries continue.
  const { promise: joinFailure, reject } = Promise.withResolvers<void>();
  const joined = joinWithRetry(joinDeps, reject);
  // Start-up waits for the join only if it is required.
  if (isRequired) await Promise.race([joined, joinFailure]);
  else joinFailure.catch(() => {});
}
