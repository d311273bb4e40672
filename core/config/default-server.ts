/**
 * The configuration of `lokits serve` without a file: one process on loopback with one data folder.
 * It overrides those Loki 2.9.1 defaults that would reject a new user's first pushes or queries. It
 * is written as values so that start-up needs no YAML parser.
 */
import type { SchemaPeriod } from "../model/schema.ts";
import { PERIOD } from "./blocks/schema.ts";
import type { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { buildKeyTree, KEYS, keysIn } from "./keys.ts";
import type { Item, Layer, Value } from "./value.ts";

const SECOND_NS = 1_000_000_000n;
const HOUR_NS = 3600n * SECOND_NS;

/** Creates a schema period, with defaults for the omitted keys. */
function createPeriod(values: Item): Item {
  const item: Record<string, Value> = {};
  for (const { path, defaultValue } of keysIn(buildKeyTree(PERIOD))) {
    const value = values[path] ?? defaultValue;
    if (value !== undefined) item[path] = value;
  }
  return item;
}

/** A schema period that was found in a bucket. */
export interface DetectedPeriod extends Omit<SchemaPeriod, "objectStore"> {
  readonly pathPrefix: string;
}

/** Returns the defaults that differ on a bucket with these periods. */
export function createDetectedLayer(periods: readonly DetectedPeriod[]): Layer {
  const items = periods.map(({ fromMs, store, schema, pathPrefix, indexPrefix, tableMs }) =>
    createPeriod({
      from: new Date(fromMs).toISOString().slice(0, 10),
      store,
      object_store: "filesystem",
      schema,
      "index.path_prefix": pathPrefix,
      "index.prefix": indexPrefix,
      "index.period": BigInt(tableMs / 1000) * SECOND_NS,
    }),
  );
  if (items.length === 0) return new Map();
  return new Map<string, Value>([
    ["schema_config.configs", items],
    // Chunks of earlier schemas cannot hold metadata.
    ["limits_config.allow_structured_metadata", periods.at(-1)!.schema === "v13"],
  ]);
}

export const DEFAULT_DATA_DIR = "./lokits-data";

export const DEFAULT_SERVER_LAYER: Layer = new Map<string, Value>([
  ["auth_enabled", false],
  ["server.http_listen_address", "127.0.0.1"],
  ["server.http_listen_port", 3100],
  ["common.path_prefix", DEFAULT_DATA_DIR],
  ["common.replication_factor", 1],
  ["common.instance_addr", "127.0.0.1"],
  // load.ts adjusts these two directories if `common.path_prefix` is changed.
  ["common.storage.filesystem.chunks_directory", `${DEFAULT_DATA_DIR}/chunks`],
  ["common.storage.filesystem.rules_directory", `${DEFAULT_DATA_DIR}/rules`],
  ["ruler.storage.local.writable", true],
  ["ruler.enable_alertmanager_v2", true],
  [
    "schema_config.configs",
    [
      createPeriod({
        from: "1970-01-01",
        store: "tsdb",
        object_store: "filesystem",
        schema: "v13",
        "index.prefix": "index_",
        "index.period": 86_400n * SECOND_NS,
      }),
    ],
  ],
  ["limits_config.allow_structured_metadata", true],
  ["limits_config.discover_log_formats", true],
  ["limits_config.reject_old_samples", false],
  ["ingester.accept_late_lines", true],
  ["limits_config.max_query_length", 0n],
  ["limits_config.volume_enabled", true],
  ["limits_config.query_timeout", 300n * SECOND_NS],
  ["compactor.join_after", 6n * HOUR_NS],
  ["compactor.pack_after", 24n * HOUR_NS],
]);

/** Maps each object store's name to its block in `storage_config`. */
const BLOCKS = {
  s3: "aws",
  gcs: "gcs",
  azure: "azure",
  bos: "bos",
  cos: "cos",
  alibabacloud: "alibabacloud",
  swift: "swift",
};

export interface DefaultStore {
  /** The store's name, as used in a schema period's `object_store`. */
  readonly name: string;
  /** Whether the store is configured in `common.storage`, in which case it also holds the rules. */
  readonly isCommon: boolean;
}

/**
 * Finds the object store to use when there is no `schema_config` to name one. Returns undefined for
 * the local disk, and throws ConfigError if the choice is ambiguous.
 */
export function configuredStore(config: Config): DefaultStore | undefined {
  // A path is itself a key if its block is free-form, as for a provider without a client.
  const isConfigured = (path: string) =>
    KEYS.has(path) ? !config.isDefault(path) : !config.isDefaultBelow(path);
  const stores = Object.entries(BLOCKS).flatMap(([name, block]) => {
    const isCommon = isConfigured(`common.storage.${name}`);
    return isCommon || isConfigured(`storage_config.${block}`) ? [{ name, isCommon }] : [];
  });
  const isAmbiguous =
    stores.length + Number(isConfigured("storage_config.filesystem")) > 1 ||
    isConfigured("storage_config.named_stores") ||
    config.bool("storage_config.use_thanos_objstore");
  if (!isAmbiguous) return stores[0];
  const text =
    "invalid schema config: must specify at least one schema configuration to use several stores, named_stores or use_thanos_objstore";
  throw new ConfigError("values", text);
}
