/**
 * Reads the settings of the hash rings, through which the processes of a cluster find each other
 * and divide their work. A ring lists the processes that run one role, and is shared through a
 * key-value store. Each member owns tokens: its positions on the ring.
 */

import { DEFAULT_LIFECYCLER, type LifecyclerSettings } from "../../cluster/ring/lifecycler.ts";
import { DEFAULT_RING, type RingSettings } from "../../cluster/ring/ring.ts";
import type { Config } from "../../config/config.ts";
import { ringKeyPath } from "../../config/ring-defaults.ts";
import { type Role, rolesOf } from "../../config/targets.ts";
import { splitList } from "../../lib/text/split-list.ts";
import { RING_KEYS, type RingName } from "../../ports/ring.ts";

/**
 * The configuration block of each ring. The ingester's block has different key names from the
 * others. The rings of pattern ingesters and queriers reuse that block.
 */
const CONFIG_BLOCKS: Readonly<Record<RingName, string>> = {
  ingester: "ingester.lifecycler",
  distributor: "distributor.ring",
  "query-scheduler": "query_scheduler.scheduler_ring",
  "index-gateway": "index_gateway.ring",
  compactor: "compactor.compactor_ring",
  ruler: "ruler.ring",
  "pattern-ingester": "ingester.lifecycler",
  querier: "ingester.lifecycler",
};

export interface RingConfig {
  readonly name: RingName;
  /** The type of key-value store, such as `memberlist` or `inmemory`. */
  readonly store: string;
  /** The key in the store, including the prefix. */
  readonly key: string;
  /** How replicas are chosen from the ring. */
  readonly lookup: RingSettings;
  /** How this process joins the ring and sends heartbeats. */
  readonly lifecycler: LifecyclerSettings;
  readonly self: SelfConfig;
  /** The file in which the ring tokens are persisted, or "" if there is none. */
  readonly tokensFile: string;
}

/** This member's configured identity. "" and 0 mean automatic. */
export interface SelfConfig {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly zone: string;
  readonly interfaces: readonly string[];
}

/** The key-value store through which processes share a ring. */
export interface RingBackend {
  readonly store: "memberlist" | "consul" | "etcd";
  /** The configuration path of the store's `kvstore` block. */
  readonly block: string;
}

/**
 * Returns the store through which a ring is shared, or undefined for a standalone process. A ring
 * without a store of its own uses that of the ingester ring.
 */
export function findRingBackend(config: Config, name: RingName): RingBackend | undefined {
  const block = kvstorePath(name);
  const store = config.text(`${block}.store`);
  if (store === "memberlist") return { store, block };
  if (store === "etcd" && config.list(`${block}.etcd.endpoints`).length > 0)
    return { store, block };
  if (store !== "consul")
    return name === "ingester" ? undefined : findRingBackend(config, "ingester");
  // Consul is the default store, so it counts as chosen only if one of its settings was changed.
  if (!config.isDefaultBelow(`${block}.consul`)) return { store, block };
  if (name !== "ingester") return findRingBackend(config, "ingester");
  // Consul on localhost is Loki's default, so many configurations name it without running it. Use
  // it only if this process cannot work alone.
  return isSelfContained(rolesOf(splitList(config.text("target")))) ? undefined : { store, block };
}

/** Returns the ring's key in its store, including the prefix. */
export function ringKey(config: Config, name: RingName): string {
  return config.text(`${kvstorePath(name)}.prefix`) + RING_KEYS[name];
}

function kvstorePath(name: RingName): string {
  return ringKeyPath(CONFIG_BLOCKS[name], "kvstore");
}

/** Whether a process with these roles can work alone, because it both ingests and queries. */
export function isSelfContained(roles: readonly Role[]): boolean {
  return roles.includes("ingester") && roles.includes("querier");
}

export const NO_RING_BACKEND =
  "no shared ring store is configured: set memberlist.join_members, or the store of ingester.lifecycler.ring.kvstore to consul with consul.host or to etcd with etcd.endpoints";

/**
 * Explains why this process cannot find its peers. Returns undefined if it can, or if its ring is
 * in memory.
 */
export function findRingStoreProblem(config: Config): string | undefined {
  const { store } = ringConfig(config, "ingester");
  if (store === "inmemory" || findRingBackend(config, "ingester") !== undefined) return undefined;
  return `ingester.lifecycler.ring.kvstore.store is ${store}, and ${NO_RING_BACKEND}`;
}

export function ringConfig(config: Config, name: RingName): RingConfig {
  const path = (key: string): string => ringKeyPath(CONFIG_BLOCKS[name], key);
  const own = readOwnSettings(config, name);
  const heartbeatTimeoutMs = own.lookup?.heartbeatTimeoutMs ?? config.ms(path("heartbeat_timeout"));
  const hasZones = name !== "distributor" && name !== "ruler";
  return {
    name,
    store: config.text(`${kvstorePath(name)}.store`),
    key: ringKey(config, name),
    lookup: {
      ...DEFAULT_RING,
      replicationFactor: 1,
      heartbeatTimeoutMs,
      quorum: "one",
      ...own.lookup,
    },
    lifecycler: {
      ...DEFAULT_LIFECYCLER,
      heartbeatPeriodMs: config.ms(path("heartbeat_period")),
      // With a heartbeat timeout of 0, members are never forgotten.
      forgetAfterMs: heartbeatTimeoutMs * own.timeoutsUntilForgotten || undefined,
      ...own.lifecycler,
    },
    self: {
      id: config.text(path("instance_id")),
      host: config.text(path("instance_addr")),
      port: config.number(path("instance_port")),
      zone: hasZones ? config.text(path("instance_availability_zone")) : "",
      interfaces: config.list(path("instance_interface_names")),
    },
    tokensFile: own.savesTokens ? config.text(path("tokens_file_path")) : "",
  };
}

/** What sets one ring apart from the others. */
interface OwnSettings {
  /** The heartbeat timeouts after which an unhealthy member is removed; 0 for never. */
  readonly timeoutsUntilForgotten: number;
  readonly lookup?: Partial<RingSettings>;
  readonly lifecycler: Partial<LifecyclerSettings>;
  readonly savesTokens?: boolean;
}

function readOwnSettings(config: Config, name: RingName): OwnSettings {
  const path = (key: string): string => `${CONFIG_BLOCKS[name]}.${key}`;
  switch (name) {
    case "ingester":
      return {
        // A returning ingester may hold the only copy of some lines, so forgetting it is opt-in.
        timeoutsUntilForgotten: config.bool("ingester.autoforget_unhealthy") ? 1 : 0,
        lookup: {
          replicationFactor: config.number(path("ring.replication_factor")),
          zoneAware: config.bool(path("ring.zone_awareness_enabled")),
          excludedZones: splitList(config.text(path("ring.excluded_zones"))),
          quorum: DEFAULT_RING.quorum,
        },
        lifecycler: {
          tokenCount: config.number(path("num_tokens")),
          joinAfterMs: config.ms(path("join_after")),
          observePeriodMs: config.ms(path("observe_period")),
          unregisters: config.bool(path("unregister_on_shutdown")),
        },
        savesTokens: true,
      };
    case "querier":
      // A failed call shows that a querier is gone, so rare heartbeats suffice.
      return {
        timeoutsUntilForgotten: 2,
        lookup: { heartbeatTimeoutMs: 120_000 },
        lifecycler: { heartbeatPeriodMs: 30_000 },
      };
    case "pattern-ingester":
    case "ruler":
      return {
        timeoutsUntilForgotten: 2,
        lifecycler: { tokenCount: config.number(path("num_tokens")) },
      };
    case "distributor":
      return { timeoutsUntilForgotten: 10, lifecycler: { tokenCount: 1 } };
    default:
      return {
        timeoutsUntilForgotten: 10,
        lookup: {
          replicationFactor: config.number(path("replication_factor")),
          zoneAware: config.bool(path("zone_awareness_enabled")),
        },
        // Loki has no setting for these token counts.
        lifecycler: { tokenCount: name === "index-gateway" ? 128 : 1 },
        savesTokens: true,
      };
  }
}

/**
 * Whether the ingester ring is stored in memberlist, Consul or etcd, so that other processes can
 * join it.
 */
export function sharesRings(config: Config): boolean {
  return findRingBackend(config, "ingester") !== undefined;
}

/** Whether an ingester serves alone: until it has had a peer, whenever it has none, or never. */
export type Membership = "auto" | "single" | "cluster";

export function readMembership(config: Config): Membership {
  return config.text("ingester.lifecycler.membership") as Membership;
}
