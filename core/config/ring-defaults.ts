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

/** The keys that rings share, with the names that they have in the ingester's ring. */
const INGESTER_KEY_NAMES: Readonly<Record<string, string>> = {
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
  kvstore: "ring.kvstore",
};

const COMMON_RING = "common.ring";
const INGESTER_RING = "ingester.lifecycler";
const OTHER_RINGS = [
  "distributor.ring",
  "ruler.ring",
  "query_scheduler.scheduler_ring",
  "compactor.compactor_ring",
  "index_gateway.ring",
];
const RINGS = [INGESTER_RING, ...OTHER_RINGS];

/** Returns the path that a key of `common.ring` has in a ring's block. The ring may lack it. */
export function ringKeyPath(block: string, key: string): string {
  return `${block}.${block === INGESTER_RING ? INGESTER_KEY_NAMES[key] : key}`;
}

/**
 * Reads the explicit settings from `config`, and passes each derived value to `set`. Explicit
 * settings take precedence over derived ones.
 */
export function deriveRingSettings(
  config: Config,
  set: (path: string, value: Value) => void,
): void {
  const copyRing = (source: string, target: string): void => {
    const kvstore = ringKeyPath(source, "kvstore");
    for (const { path } of keysBelow(kvstore)) {
      // Do not copy the default KV prefix, because each component has its own default.
      const name = path.slice(kvstore.length);
      if (name !== ".prefix" || !config.isDefault(path))
        copyValueIfKeysExist(ringKeyPath(target, "kvstore") + name, path);
    }
    for (const key of Object.keys(INGESTER_KEY_NAMES))
      copyValueIfKeysExist(ringKeyPath(target, key), ringKeyPath(source, key));
  };
  const copyValueIfKeysExist = (path: string, source: string): void => {
    const value = KEYS.has(path) && KEYS.has(source) ? config.value(source) : undefined;
    if (value !== undefined) set(path, value);
  };

  const hasCommonRing = !config.isDefaultBelow(COMMON_RING);
  if (hasCommonRing) for (const ring of RINGS) copyRing(COMMON_RING, ring);
  const hasSeeds = config.list("memberlist.join_members").length > 0;
  if (hasSeeds && config.isDefaultBelow(`${COMMON_RING}.kvstore`)) {
    for (const ring of RINGS) set(`${ringKeyPath(ring, "kvstore")}.store`, "memberlist");
  } else if (!hasCommonRing) {
    const unconfiguredRings = OTHER_RINGS.filter((ring) => config.isDefaultBelow(ring));
    if (!config.isDefaultBelow(INGESTER_RING))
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
  for (const ring of RINGS) {
    const addressPath = ringKeyPath(ring, "instance_addr");
    if (inheritsAddress && KEYS.has(addressPath)) set(addressPath, address);
    if (inheritsInterfaces) set(ringKeyPath(ring, "instance_interface_names"), interfaces);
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
