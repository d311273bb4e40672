/**
 * Finds the ports (HTTP, gRPC, gossip) that a configuration leaves open to unauthenticated callers,
 * and refuses a cluster member that would expose its logs on them. "Member ports" are the gRPC and
 * gossip ports that other cluster members connect to.
 */

import type { Config } from "../../../core/config/config.ts";
import { rolesOf, splitTargets } from "../../../core/config/targets.ts";
import { hasAuthentication, hasClusterSecret } from "../../../core/config/validate-auth.ts";
import { isLoopback } from "../../../core/lib/net/addresses.ts";
import { RING_KEYS, type RingName } from "../../../core/ports/ring.ts";
import { findRingBackend, sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { formatHostPort } from "../cluster/member-address.ts";
import { gossipBindHosts, includesPeer, resolveSeeds } from "../cluster/seeds.ts";
import {
  closesPortsWhileAlone,
  hasGossipMtls,
  hasGrpcMtls,
  lacksClusterSecret,
} from "./cluster-auth.ts";
import { isOwnerOnly } from "./owner-only.ts";

export interface OpenPort {
  readonly protocol: "HTTP" | "gRPC" | "gossip";
  /** `host:port` of the listener. */
  readonly address: string;
  /** Whether only this machine can connect. */
  readonly isLoopback: boolean;
  /** Advice for the operator on how to secure the port. */
  readonly fix: string;
}

/**
 * Lists the unauthenticated ports. It omits member ports that are closed because the process runs
 * alone. If that is uncertain, as when `join_members` does not resolve here, they are listed.
 */
export async function unauthenticatedPorts(config: Config): Promise<OpenPort[]> {
  const memberPorts = (await runsAloneWithClosedPorts(config)) ? [] : listOpenMemberPorts(config);
  const clientAuth = config.text("server.http_tls_config.client_auth_type");
  if (
    hasAuthentication(config) ||
    isOwnerOnly(config) ||
    clientAuth === "RequireAndVerifyClientCert"
  )
    return memberPorts;
  const http = describeListener(
    config.text("server.http_listen_address"),
    config.number("server.http_listen_port"),
  );
  return [
    { protocol: "HTTP", ...http, fix: "add an auth block with users, tokens, jwt or certificates" },
    ...memberPorts,
  ];
}

/**
 * Throws if this process restricts its readers, but other processes could read through its member
 * ports. Otherwise returns the warnings for startup and `-verify-config`.
 */
export async function checkMemberPorts(config: Config): Promise<string[]> {
  const ports = listOpenMemberPorts(config);
  if (ports.length === 0) return [];
  const names = ports.map(({ protocol, address }) => `${protocol} ${address}`).join(", ");
  if (hasClusterSecret(config))
    return [`callers without the cluster secret are still served on ${names}; ${ports[0]!.fix}`];
  if (!lacksClusterSecret(config)) return [];
  if (await runsAloneWithClosedPorts(config)) return closedSeedWarnings(config);
  const reason = hasAuthentication(config) ? "auth" : "--collect";
  throw new Error(
    `with ${reason}, a cluster member must authenticate the others, or anyone can read all logs on ${names}: ` +
      "set cluster_auth.secret or cluster_auth.secret_file on every member, use mutual TLS, or set cluster_auth.mode: open if the network protects these ports. " +
      "For a single process, set the ring's kvstore.store to inmemory",
  );
}

/**
 * Warns if a process with closed member ports has a replication factor above 1. It is then probably
 * the first node of a cluster, and the other nodes would be locked out.
 */
function closedSeedWarnings(config: Config): string[] {
  const factor = config.number("ingester.lifecycler.ring.replication_factor");
  if (factor <= 1) return [];
  return [
    `replication_factor is ${factor}, but with no cluster secret and no other member in memberlist.join_members this is a single process: it refuses peers and serves alone. ` +
      "For a cluster, set cluster_auth.secret on every member, or set cluster_auth.mode: open. " +
      "For a single process, set replication_factor: 1",
  ];
}

async function runsAloneWithClosedPorts(config: Config): Promise<boolean> {
  if (!closesPortsWhileAlone(config) || findRingBackend(config, "ingester")?.store !== "memberlist")
    return false;
  const { addresses, failures } = await resolveSeeds(config);
  return failures.length === 0 && !(await includesPeer(config, addresses));
}

function listOpenMemberPorts(config: Config): OpenPort[] {
  const targets = splitTargets(config.text("target"));
  const hasSecret = hasClusterSecret(config);
  if (targets.includes("gateway") || (hasSecret && config.text("cluster_auth.mode") === "enforce"))
    return [];
  const fix = hasSecret
    ? "set cluster_auth.mode to enforce once every member runs with send"
    : "set cluster_auth.secret or cluster_auth.secret_file on every member (see cluster_auth.mode for a rolling restart), or use mutual TLS";
  const ports: OpenPort[] = [];
  const isShared = sharesRings(config);
  // A distributor with in-memory rings is standalone and opens no gRPC port.
  if ((isShared || !rolesOf(targets).includes("distributor")) && !hasGrpcMtls(config)) {
    const grpc = describeListener(
      config.text("server.grpc_listen_address"),
      config.number("server.grpc_listen_port"),
    );
    ports.push({ protocol: "gRPC", ...grpc, fix });
  }
  const rings = Object.keys(RING_KEYS) as RingName[];
  const usesGossip =
    isShared && rings.some((name) => findRingBackend(config, name)?.store === "memberlist");
  if (usesGossip && !hasGossipMtls(config)) {
    const port = config.number("memberlist.bind_port");
    for (const host of gossipBindHosts(config))
      ports.push({ protocol: "gossip", ...describeListener(host, port), fix });
  }
  return ports;
}

function describeListener(host: string, port: number) {
  return {
    address: formatHostPort(host || "0.0.0.0", port),
    isLoopback: host === "localhost" || isLoopback(host),
  };
}
