/** Derives the settings of every ring from `common.ring`, `memberlist` or the ingester's ring. */
import type { Config } from "./config.ts";
import { KEYS, keysBelow } from "./keys.ts";
import type { Value } from "./value.ts";

/** Maps the keys of `common.ring` to a ring's own key names. A ring may lack some of them. */
type Names = Readonly<Record<string, string>>;

const STANDARD_KEY_NAMES: Names = {
  heartbeat_period: "heartbeat_period",
  heartbeat_timeout: "heartbeat_timeout",
  tokens_file_path: "tokens_file_path",
  zone_awareness_enabled: "zone_awareness_enabled",
  instance_id: "instance_id",
  instance_interface_names: "instance_interface_names",
  instance_port: "instance_port",
  instance_addr: "instance_addr",
  instance_availability_zone: "instance_availability_zone",
  instance_enable_ipv6: "instance_enable_ipv6",
};

/** The ingester's ring has different key names. */
const INGESTER_KEY_NAMES: Names = {
  heartbeat_period: "heartbeat_period",
  heartbeat_timeout: "ring.heartbeat_timeout",
  tokens_file_path: "tokens_file_path",
  zone_awareness_enabled: "ring.zone_awareness_enabled",
  instance_id: "id",
  instance_interface_names: "interface_names",
  instance_port: "port",
  instance_addr: "address",
  instance_availability_zone: "availability_zone",
  instance_enable_ipv6: "enable_inet6",
};

interface Ring {
  readonly path: string;
  readonly kvstore: string;
  readonly names: Names;
}

const COMMON_RING = standardRing("common.ring");
const INGESTER_RING: Ring = {
  path: "ingester.lifecycler",
  kvstore: "ingester.lifecycler.ring.kvstore",
  names: INGESTER_KEY_NAMES,
};
const OTHER_RINGS = [
  "distributor.ring",
  "ruler.ring",
  "query_scheduler.scheduler_ring",
  "compactor.compactor_ring",
  "index_gateway.ring",
].map(standardRing);
const RINGS = [INGESTER_RING, ...OTHER_RINGS];

function standardRing(path: string): Ring {
  return { path, kvstore: `${path}.kvstore`, names: STANDARD_KEY_NAMES };
}

export function applyRings(config: Config, set: (path: string, value: Value) => void): void {
  const copy = (source: Ring, target: Ring): void => {
    for (const { path } of keysBelow(source.kvstore)) {
      // Do not copy the default KV prefix, because each component has its own default.
      const name = path.slice(source.kvstore.length);
      if (name !== ".prefix" || !config.isDefault(path)) setIfKey(target.kvstore + name, path);
    }
    for (const [name, sourceKey] of Object.entries(source.names)) {
      const path = target.names[name];
      if (path !== undefined) setIfKey(`${target.path}.${path}`, `${source.path}.${sourceKey}`);
    }
  };
  const setIfKey = (path: string, source: string): void => {
    const value = KEYS.has(path) && KEYS.has(source) ? config.value(source) : undefined;
    if (value !== undefined) set(path, value);
  };

  if (!config.isDefaultBelow(COMMON_RING.path)) {
    for (const ring of RINGS) copy(COMMON_RING, ring);
  } else if (config.list("memberlist.join_members").length > 0) {
    for (const { kvstore } of RINGS) set(`${kvstore}.store`, "memberlist");
  } else {
    const untouched = OTHER_RINGS.filter(({ path }) => config.isDefaultBelow(path));
    if (!config.isDefaultBelow(INGESTER_RING.path))
      for (const ring of untouched) copy(INGESTER_RING, ring);
  }
  applyInstance(config, set);
}

/** Applies `common.instance_addr` and `common.instance_interface_names` to every ring. */
function applyInstance(config: Config, set: (path: string, value: Value) => void): void {
  const address = config.text("common.instance_addr");
  const interfaces = config.list("common.instance_interface_names");
  for (const { path, names } of RINGS) {
    const addressPath = names["instance_addr"];
    const interfacesPath = names["instance_interface_names"];
    if (address !== "" && KEYS.has(`${path}.${addressPath}`))
      set(`${path}.${addressPath}`, address);
    if (interfaces.length > 0) set(`${path}.${interfacesPath}`, interfaces);
  }
  if (address !== "") set("memberlist.advertise_addr", address);
  if (interfaces.length > 0) set("frontend.instance_interface_names", interfaces);
}

/**
 * The name of each ring's tokens file under `common.path_prefix`, used when `common.persist_tokens`
 * is on.
 */
export const TOKEN_FILES: Readonly<Record<string, string>> = {
  "ingester.lifecycler.tokens_file_path": "ingester.tokens",
  "compactor.compactor_ring.tokens_file_path": "compactor.tokens",
  "query_scheduler.scheduler_ring.tokens_file_path": "scheduler.tokens",
  "index_gateway.ring.tokens_file_path": "indexgateway.tokens",
};
