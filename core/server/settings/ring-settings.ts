/**
 * Reads the settings of the hash rings, through which the processes of a cluster find each other
 * and divide their work. A ring lists the processes that run one role, and is shared through a
 * key-value store. Each member owns tokens: its positions on the ring.
 */

import { DEFAULT_LIFECYCLER, type LifecyclerSettings } from "../../cluster/ring/lifecycler.ts";
import { DEFAULT_RING, type RingSettings } from "../../cluster/ring/ring.ts";
import type { Config } from "../../config/config.ts";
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

/** The number of heartbeat timeouts after which an unhealthy member is removed from each ring. */
const TIMEOUTS_UNTIL_FORGOTTEN: Readonly<Record<Exclude<RingName, "ingester">, number>> = {
  distributor: 10,
  "query-scheduler": 10,
  "index-gateway": 10,
  compactor: 10,
  ruler: 2,
  "pattern-ingester": 2,
  querier: 2,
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
  const block = CONFIG_BLOCKS[name];
  return block === CONFIG_BLOCKS.ingester ? `${block}.ring.kvstore` : `${block}.kvstore`;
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
  if (name === "pattern-ingester") return readPatternRing(config);
  if (name === "querier") return readQuerierRing(config);
  return name === "ingester" ? readIngesterRing(config) : readStandardRing(config, name);
}

/**
 * The pattern ingester ring reuses the ingester ring's store and member identity. Its tokens are
 * not persisted across restarts.
 */
function readPatternRing(config: Config): RingConfig {
  const name = "pattern-ingester";
  const {
    store,
    self,
    lifecycler,
    lookup: { heartbeatTimeoutMs },
  } = readIngesterRing(config);
  return {
    name,
    store,
    self,
    key: ringKey(config, name),
    lookup: { ...DEFAULT_RING, replicationFactor: 1, heartbeatTimeoutMs, quorum: "one" },
    lifecycler: {
      ...DEFAULT_LIFECYCLER,
      tokenCount: lifecycler.tokenCount,
      heartbeatPeriodMs: lifecycler.heartbeatPeriodMs,
      // With a heartbeat timeout of 0, members are never forgotten.
      forgetAfterMs: heartbeatTimeoutMs * TIMEOUTS_UNTIL_FORGOTTEN[name] || undefined,
    },
    tokensFile: "",
  };
}

/** A failed call shows that a querier is gone, so rare heartbeats suffice. Its token is not used. */
function readQuerierRing(config: Config): RingConfig {
  const name = "querier";
  const heartbeatTimeoutMs = 120_000;
  const forgetAfterMs = heartbeatTimeoutMs * TIMEOUTS_UNTIL_FORGOTTEN[name];
  return {
    ...readIngesterRing(config),
    name,
    key: ringKey(config, name),
    lookup: { ...DEFAULT_RING, replicationFactor: 1, heartbeatTimeoutMs, quorum: "one" },
    lifecycler: { ...DEFAULT_LIFECYCLER, heartbeatPeriodMs: 30_000, forgetAfterMs },
    tokensFile: "",
  };
}

function readIngesterRing(config: Config): RingConfig {
  const keyPath = (key: string) => `ingester.lifecycler.${key}`;
  const timeoutMs = config.ms(keyPath("ring.heartbeat_timeout"));
  return {
    name: "ingester",
    store: config.text(keyPath("ring.kvstore.store")),
    key: config.text(keyPath("ring.kvstore.prefix")) + RING_KEYS.ingester,
    lookup: {
      ...DEFAULT_RING,
      replicationFactor: config.number(keyPath("ring.replication_factor")),
      heartbeatTimeoutMs: timeoutMs,
      zoneAware: config.bool(keyPath("ring.zone_awareness_enabled")),
      excludedZones: splitList(config.text(keyPath("ring.excluded_zones"))),
    },
    lifecycler: {
      tokenCount: config.number(keyPath("num_tokens")),
      heartbeatPeriodMs: config.ms(keyPath("heartbeat_period")),
      joinAfterMs: config.ms(keyPath("join_after")),
      observePeriodMs: config.ms(keyPath("observe_period")),
      unregisters: config.bool(keyPath("unregister_on_shutdown")),
      // A returning ingester may hold the only copy of some lines, so forgetting it is opt-in.
      forgetAfterMs: config.bool("ingester.autoforget_unhealthy") ? timeoutMs : undefined,
    },
    self: {
      id: config.text(keyPath("id")),
      host: config.text(keyPath("address")),
      port: config.number(keyPath("port")),
      zone: config.text(keyPath("availability_zone")),
      interfaces: config.list(keyPath("interface_names")),
    },
    tokensFile: config.text(keyPath("tokens_file_path")),
  };
}

function readStandardRing(config: Config, name: Exclude<RingName, "ingester">): RingConfig {
  const keyPath = (key: string) => `${CONFIG_BLOCKS[name]}.${key}`;
  // These rings have no zone or tokens file settings.
  const isBasicRing = name === "distributor" || name === "ruler";
  const timeoutMs = config.ms(keyPath("heartbeat_timeout"));
  const optionalText = (key: string) => (isBasicRing ? "" : config.text(keyPath(key)));
  return {
    name,
    store: config.text(keyPath("kvstore.store")),
    key: config.text(keyPath("kvstore.prefix")) + RING_KEYS[name],
    lookup: {
      ...DEFAULT_RING,
      replicationFactor: readReplicationFactor(config, name),
      heartbeatTimeoutMs: timeoutMs,
      zoneAware: !isBasicRing && config.bool(keyPath("zone_awareness_enabled")),
      quorum: "one",
    },
    lifecycler: {
      ...DEFAULT_LIFECYCLER,
      tokenCount: readTokenCount(config, name),
      heartbeatPeriodMs: config.ms(keyPath("heartbeat_period")),
      forgetAfterMs: timeoutMs > 0 ? timeoutMs * TIMEOUTS_UNTIL_FORGOTTEN[name] : undefined,
    },
    self: {
      id: config.text(keyPath("instance_id")),
      host: config.text(keyPath("instance_addr")),
      port: config.number(keyPath("instance_port")),
      zone: optionalText("instance_availability_zone"),
      interfaces: config.list(keyPath("instance_interface_names")),
    },
    tokensFile: optionalText("tokens_file_path"),
  };
}

function readReplicationFactor(config: Config, name: RingName): number {
  // These rings do not replicate.
  if (name === "distributor" || name === "ruler") return 1;
  return config.number(`${CONFIG_BLOCKS[name]}.replication_factor`);
}

function readTokenCount(config: Config, name: RingName): number {
  if (name === "ruler") return config.number("ruler.ring.num_tokens");
  // Loki has no setting for these token counts.
  return name === "index-gateway" ? 128 : 1;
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
