/**
 * Derives the settings of each component's hash ring, so that users need to configure only one. The
 * first rule that applies is used:
 *
 * 1. If `common.ring` is set, it is copied to every ring. If it names no store, rule 2 applies too.
 * 2. If `memberlist.join_members` is set, every ring is stored in memberlist.
 * 3. If the ingester's ring is set, it is copied to the rings that have no settings of their own.
 */
import type { Config } from "./config.ts";
import { KEYS, keysBelow } from "./keys.ts";
import type { Value } from "./value.ts";

/** Maps the keys of `common.ring` to a ring's own key names. A ring may lack some of them. */
type RingKeyNames = Readonly<Record<string, string>>;

const STANDARD_KEY_NAMES: RingKeyNames = {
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
const INGESTER_KEY_NAMES: RingKeyNames = {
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

/**
 * Where a ring's settings are: the path of its block, the path of its KV store block, and its key
 * names.
 */
interface RingConfigPaths {
  readonly path: string;
  readonly kvstore: string;
  readonly names: RingKeyNames;
}

const COMMON_RING = standardRing("common.ring");
const INGESTER_RING: RingConfigPaths = {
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

function standardRing(path: string): RingConfigPaths {
  return { path, kvstore: `${path}.kvstore`, names: STANDARD_KEY_NAMES };
}

/**
 * Reads the explicit settings from `config`, and passes each derived value to `set`. Explicit
 * settings take precedence over derived ones.
 */
export function deriveRingSettings(
  config: Config,
  set: (path: string, value: Value) => void,
): void {
  const copyRing = (source: RingConfigPaths, target: RingConfigPaths): void => {
    for (const { path } of keysBelow(source.kvstore)) {
      // Do not copy the default KV prefix, because each component has its own default.
      const name = path.slice(source.kvstore.length);
      if (name !== ".prefix" || !config.isDefault(path))
        copyValueIfKeysExist(target.kvstore + name, path);
    }
    for (const [name, sourceKey] of Object.entries(source.names)) {
      const path = target.names[name];
      if (path !== undefined)
        copyValueIfKeysExist(`${target.path}.${path}`, `${source.path}.${sourceKey}`);
    }
  };
  const copyValueIfKeysExist = (path: string, source: string): void => {
    const value = KEYS.has(path) && KEYS.has(source) ? config.value(source) : undefined;
    if (value !== undefined) set(path, value);
  };

  const hasCommonRing = !config.isDefaultBelow(COMMON_RING.path);
  if (hasCommonRing) for (const ring of RINGS) copyRing(COMMON_RING, ring);
  const hasSeeds = config.list("memberlist.join_members").length > 0;
  if (hasSeeds && config.isDefaultBelow(COMMON_RING.kvstore)) {
    for (const { kvstore } of RINGS) set(`${kvstore}.store`, "memberlist");
  } else if (!hasCommonRing) {
    const unconfiguredRings = OTHER_RINGS.filter(({ path }) => config.isDefaultBelow(path));
    if (!config.isDefaultBelow(INGESTER_RING.path))
      for (const ring of unconfiguredRings) copyRing(INGESTER_RING, ring);
  }
  deriveInstanceAddresses(config, set);
}

/** Applies `common.instance_addr` and `common.instance_interface_names` to every ring. */
function deriveInstanceAddresses(config: Config, set: (path: string, value: Value) => void): void {
  const address = config.text("common.instance_addr");
  const interfaces = config.list("common.instance_interface_names");
  // The values in `common.ring` are more specific, and have already been copied to every ring.
  const inheritsAddress = address !== "" && config.isDefault("common.ring.instance_addr");
  const inheritsInterfaces =
    interfaces.length > 0 && config.isDefault("common.ring.instance_interface_names");
  for (const { path, names } of RINGS) {
    const addressPath = names["instance_addr"];
    const interfacesPath = names["instance_interface_names"];
    if (inheritsAddress && KEYS.has(`${path}.${addressPath}`))
      set(`${path}.${addressPath}`, address);
    if (inheritsInterfaces) set(`${path}.${interfacesPath}`, interfaces);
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
