/** Each ring as the configuration has it: where it is kept, how it is looked up, how this process lives in it. */

import { DEFAULT_LIFECYCLER, type LifecyclerSettings } from "../../cluster/ring/lifecycler.ts";
import { DEFAULT_RING, type RingSettings } from "../../cluster/ring/ring.ts";
import type { Config } from "../../config/config.ts";
import { type Role, rolesOf } from "../../config/targets.ts";
import { RING_KEYS, type RingName } from "../../ports/ring.ts";

/** Where a ring's settings stand. The ingester's is older than the others, and its keys are called otherwise. */
const PATHS: Readonly<Record<RingName, string>> = {
  ingester: "ingester.lifecycler",
  distributor: "distributor.ring",
  "query-scheduler": "query_scheduler.scheduler_ring",
  "index-gateway": "index_gateway.ring",
  compactor: "compactor.compactor_ring",
  ruler: "ruler.ring",
  "pattern-ingester": "ingester.lifecycler",
};

/** After how many heartbeat timeouts the others take a silent member out; ingesters are only asked to. */
const FORGET_TIMEOUTS: Readonly<Record<Exclude<RingName, "ingester">, number>> = {
  distributor: 10,
  "query-scheduler": 10,
  "index-gateway": 10,
  compactor: 10,
  ruler: 2,
  "pattern-ingester": 2,
};

export interface RingConfig {
  readonly name: RingName;
  /** `memberlist`, `inmemory`, … */
  readonly store: string;
  /** In the store, prefix and all. */
  readonly key: string;
  readonly lookup: RingSettings;
  readonly life: LifecyclerSettings;
  readonly self: SelfConfig;
  /** "" for none. */
  readonly tokensFile: string;
}

/** What is said of this member; "" and 0 leave it to the machine. */
export interface SelfConfig {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly zone: string;
  readonly interfaces: readonly string[];
}

/** Where other processes see a ring. */
export interface RingHome {
  readonly store: "memberlist" | "consul" | "etcd";
  /** The path of its `kvstore`. */
  readonly block: string;
}

/** Undefined for a process that is alone. A ring that names no place is where the ingesters' is. */
export function ringHome(config: Config, name: RingName): RingHome | undefined {
  const block = kvstoreOf(name);
  const store = config.text(`${block}.store`);
  if (store === "memberlist") return { store, block };
  if (store === "etcd" && config.list(`${block}.etcd.endpoints`).length > 0)
    return { store, block };
  if (store !== "consul") return name === "ingester" ? undefined : ringHome(config, "ingester");
  if (!config.isDefaultBelow(`${block}.consul`)) return { store, block };
  if (name !== "ingester") return ringHome(config, "ingester");
  // Consul on this machine is Loki's default, and stands in the files of many who have none.
  return isWhole(rolesOf(config.text("target").split(","))) ? undefined : { store, block };
}

/** In its store, prefix and all. */
export function ringKey(config: Config, name: RingName): string {
  return config.text(`${kvstoreOf(name)}.prefix`) + RING_KEYS[name];
}

function kvstoreOf(name: RingName): string {
  return `${PATHS[name]}${PATHS[name] === PATHS.ingester ? ".ring" : ""}.kvstore`;
}

/** Whether a process with these roles needs no other. */
export function isWhole(roles: readonly Role[]): boolean {
  return roles.includes("ingester") && roles.includes("querier");
}

export const NO_RING_HOME =
  "rings have no place that other processes see: set memberlist.join_members, or the store of ingester.lifecycler.ring.kvstore to consul with consul.host or to etcd with etcd.endpoints";

/** Why a process with this configuration finds no others; undefined when it can, or is not to. */
export function storeProblem(config: Config): string | undefined {
  const { store } = ringConfig(config, "ingester");
  if (store === "inmemory" || ringHome(config, "ingester") !== undefined) return undefined;
  return `ingester.lifecycler.ring.kvstore.store is ${store}, and ${NO_RING_HOME}`;
}

export function ringConfig(config: Config, name: RingName): RingConfig {
  if (name === "pattern-ingester") return patternRing(config);
  return name === "ingester" ? ingesterRing(config) : plainRing(config, name);
}

/** Store, name and address are those that an ingester would have. Members keep nothing over a restart. */
function patternRing(config: Config): RingConfig {
  const name = "pattern-ingester";
  const {
    store,
    self,
    life,
    lookup: { heartbeatTimeoutMs },
  } = ingesterRing(config);
  return {
    name,
    store,
    self,
    key: ringKey(config, name),
    lookup: { ...DEFAULT_RING, replicationFactor: 1, heartbeatTimeoutMs, quorum: "one" },
    life: {
      ...DEFAULT_LIFECYCLER,
      tokenCount: life.tokenCount,
      heartbeatPeriodMs: life.heartbeatPeriodMs,
      forgetAfterMs: heartbeatTimeoutMs * FORGET_TIMEOUTS[name] || undefined,
    },
    tokensFile: "",
  };
}

function ingesterRing(config: Config): RingConfig {
  const at = (key: string) => `ingester.lifecycler.${key}`;
  const timeoutMs = config.ms(at("ring.heartbeat_timeout"));
  return {
    name: "ingester",
    store: config.text(at("ring.kvstore.store")),
    key: config.text(at("ring.kvstore.prefix")) + RING_KEYS.ingester,
    lookup: {
      ...DEFAULT_RING,
      replicationFactor: config.number(at("ring.replication_factor")),
      heartbeatTimeoutMs: timeoutMs,
      zoneAware: config.bool(at("ring.zone_awareness_enabled")),
      excludedZones: zonesOf(config.text(at("ring.excluded_zones"))),
    },
    life: {
      tokenCount: config.number(at("num_tokens")),
      heartbeatPeriodMs: config.ms(at("heartbeat_period")),
      joinAfterMs: config.ms(at("join_after")),
      observePeriodMs: config.ms(at("observe_period")),
      unregisters: config.bool(at("unregister_on_shutdown")),
      // An ingester that comes back has lines that nobody else has: it is only forgotten where that is wanted.
      forgetAfterMs: config.bool("ingester.autoforget_unhealthy") ? timeoutMs : undefined,
    },
    self: {
      id: config.text(at("id")),
      host: config.text(at("address")),
      port: config.number(at("port")),
      zone: config.text(at("availability_zone")),
      interfaces: config.list(at("interface_names")),
    },
    tokensFile: config.text(at("tokens_file_path")),
  };
}

function plainRing(config: Config, name: Exclude<RingName, "ingester">): RingConfig {
  const at = (key: string) => `${PATHS[name]}.${key}`;
  // These know neither zones nor a file of tokens.
  const isShort = name === "distributor" || name === "ruler";
  const timeoutMs = config.ms(at("heartbeat_timeout"));
  const own = (key: string) => (isShort ? "" : config.text(at(key)));
  return {
    name,
    store: config.text(at("kvstore.store")),
    key: config.text(at("kvstore.prefix")) + RING_KEYS[name],
    lookup: {
      ...DEFAULT_RING,
      replicationFactor: replicasOf(config, name),
      heartbeatTimeoutMs: timeoutMs,
      zoneAware: !isShort && config.bool(at("zone_awareness_enabled")),
      quorum: "one",
    },
    life: {
      ...DEFAULT_LIFECYCLER,
      tokenCount: tokensOf(config, name),
      heartbeatPeriodMs: config.ms(at("heartbeat_period")),
      forgetAfterMs: timeoutMs > 0 ? timeoutMs * FORGET_TIMEOUTS[name] : undefined,
    },
    self: {
      id: config.text(at("instance_id")),
      host: config.text(at("instance_addr")),
      port: config.number(at("instance_port")),
      zone: own("instance_availability_zone"),
      interfaces: config.list(at("instance_interface_names")),
    },
    tokensFile: own("tokens_file_path"),
  };
}

function replicasOf(config: Config, name: RingName): number {
  // Each of these works for itself.
  if (name === "distributor" || name === "ruler") return 1;
  return config.number(`${PATHS[name]}.replication_factor`);
}

function tokensOf(config: Config, name: RingName): number {
  if (name === "ruler") return config.number("ruler.ring.num_tokens");
  // The number is no setting of Loki's.
  return name === "index-gateway" ? 128 : 1;
}

function zonesOf(text: string): readonly string[] {
  return text
    .split(",")
    .map((zone) => zone.trim())
    .filter((zone) => zone !== "");
}
