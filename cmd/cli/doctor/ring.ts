/**
 * The `lokits doctor` checks of the hash rings. They read ring state from memberlist, Consul or
 * etcd without joining the cluster, and verify that a quorum of ingesters is healthy.
 */
import { openTcpTransport } from "../../../adapters/cluster/memberlist/tcp.ts";
import { Envelope } from "../../../core/cluster/memberlist/envelope.ts";
import { fetchMemberState } from "../../../core/cluster/memberlist/stream-exchange.ts";
import { decodeRing, toMembers } from "../../../core/cluster/ring/codec.ts";
import { GossipRingStore } from "../../../core/cluster/ring/gossip-store.ts";
import type { Config } from "../../../core/config/config.ts";
import { RING_KEYS, type RingMembers, type RingName } from "../../../core/ports/ring.ts";
import {
  findRingBackend,
  ringConfig,
  ringKey,
} from "../../../core/server/settings/ring-settings.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth } from "../../server/auth/cluster-auth.ts";
import { readGossipTls } from "../../server/cluster/gossip-tls.ts";
import { servesAlone } from "../../server/cluster/peer-marker.ts";
import { openConsulOrEtcd } from "../../server/cluster/ring-stores.ts";
import { includesPeer, resolveSeeds } from "../../server/cluster/seeds.ts";
import { diagnoseError, failure, ok, type Probe, type ProbeResult, warning } from "./probe.ts";

const DIAL_TIMEOUT_MS = 5000;
const GOSSIP_FIX =
  "check memberlist.join_members, cluster_label, TLS and cluster_auth, and that a member is running";

export function ringProbes(config: Config): Probe[] {
  // A standalone process has no shared rings.
  if (findRingBackend(config, "ingester") === undefined) return [];
  // Several rings may share a key-value store, which is probed only once. The ingester ring goes
  // first so that it is the one checked.
  const probes = new Map<string, Probe>();
  for (const name of new Set(["ingester", ...Object.keys(RING_KEYS)] as RingName[])) {
    const { store, block: settingsPrefix } = findRingBackend(config, name)!;
    if (store === "memberlist") {
      probes.set(store, {
        check: "ring",
        subject: store,
        fix: GOSSIP_FIX,
        run: () => checkGossip(config),
      });
      continue;
    }
    const addressSetting = `${settingsPrefix}.${store}.${store === "etcd" ? "endpoints" : "host"}`;
    const subject = `${store} ${config.value(addressSetting)}`;
    const run = async (signal: AbortSignal) => {
      const server = await openConsulOrEtcd(config, settingsPrefix, signal, store);
      const members = toMembers(decodeRing((await server.get(ringKey(config, name))).bytes));
      return name === "ingester" ? checkIngesters(config, members) : [ok("answers")];
    };
    const fix = `check the address and the credentials in ${settingsPrefix}.${store}`;
    if (!probes.has(subject)) probes.set(subject, { check: "ring", subject, fix, run });
  }
  return [...probes.values()];
}

async function checkGossip(config: Config): Promise<ProbeResult[]> {
  const { addresses, failures } = await resolveSeeds(config);
  const unresolved = failures.map((error) =>
    diagnoseError(error, "correct memberlist.join_members"),
  );
  const tls = await readGossipTls(config);
  const transport = await openTcpTransport({
    // Without bind addresses, the transport is only a client.
    hosts: [],
    port: 0,
    dialTimeoutMs: DIAL_TIMEOUT_MS,
    writeTimeoutMs: DIAL_TIMEOUT_MS,
    ...(tls && { tls }),
  });
  const envelope = new Envelope({
    ...(await getClusterAuth(config)).gossip,
    label: config.text("memberlist.cluster_label"),
    acceptsAnyLabel: config.bool("memberlist.cluster_label_verification_disabled"),
  });
  let lastError: unknown;
  for (const address of addresses) {
    try {
      const { userState } = await fetchMemberState(transport, address, {
        envelope,
        compress: true,
        clock: runtime.clock,
      });
      return [...unresolved, ...checkGossipState(config, userState)];
    } catch (error) {
      lastError = error;
    }
  }
  // No seed answered. That is an error only if one of them is another process.
  if (await includesPeer(config, addresses))
    return [...unresolved, diagnoseError(lastError, GOSSIP_FIX)];
  return unresolved.length > 0 ? unresolved : [ok("join_members names no other process")];
}

/** Checks the ingester ring in the gossip state that a memberlist member sent. */
function checkGossipState(config: Config, state: Uint8Array): ProbeResult[] {
  if (findRingBackend(config, "ingester")?.store !== "memberlist") return [ok("answers")];
  const store = GossipRingStore.fromState(state, runtime.clock);
  const key = ringKey(config, "ingester");
  const existingRingKey = store.keys().find((name) => name.endsWith(`/${RING_KEYS.ingester}`));
  if (existingRingKey !== undefined && !store.keys().includes(key))
    return [
      failure(
        `the cluster has the ring ${existingRingKey}, not ${key}`,
        "set kvstore.prefix as on the other members",
      ),
    ];
  return checkIngesters(config, store.read(key));
}

function checkIngesters(config: Config, members: RingMembers): ProbeResult[] {
  const { replicationFactor, heartbeatTimeoutMs } = ringConfig(config, "ingester").lookup;
  if (members.size === 0)
    return [
      warning(
        "the ring has no ingesters",
        "unless the cluster is new, set kvstore.prefix as on the other members",
      ),
    ];
  // A timeout of 0 disables the heartbeat check.
  const heartbeatCutoffMs = heartbeatTimeoutMs > 0 ? runtime.clock.nowMs() - heartbeatTimeoutMs : 0;
  const unhealthy = [...members.values()].filter(
    ({ state, heartbeatSeconds }) =>
      state !== "ACTIVE" || 1000 * heartbeatSeconds < heartbeatCutoffMs,
  );
  const healthy = members.size - unhealthy.length;
  const text = `${healthy} of ${members.size} ingesters are healthy`;
  const quorum = Math.floor(replicationFactor / 2) + 1;
  const isSingleProcess = members.size === 1 && config.text("target") === "all";
  // A process that has never had a peer serves without a quorum.
  if (healthy === 1 && quorum > 1 && isSingleProcess && servesAlone(config))
    return [
      warning(
        `${text}; it serves alone and keeps one copy of each line`,
        "unless a single process is intended, start more ingesters",
      ),
    ];
  if (healthy < quorum)
    return [
      failure(
        `${text}; replication factor ${replicationFactor} needs ${quorum}`,
        "start more ingesters, or lower replication_factor",
      ),
    ];
  if (unhealthy.length === 0) return [ok(text)];
  return [
    warning(
      `${text}, not ${unhealthy.map(({ id }) => id).join(", ")}`,
      "bring them back, or forget them on the /ring page, before replacing another",
    ),
  ];
}
