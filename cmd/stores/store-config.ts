/**
 * Opens the object stores that a configuration refers to. Loki's schema is a list of periods, each
 * with a start date, an object store and an index prefix. Periods with the same store and prefix
 * share one `PeriodStore`.
 */

import type { Config } from "../../core/config/config.ts";
import { type LoadOptions, loadConfig } from "../../core/config/load.ts";
import type { Item } from "../../core/config/value.ts";
import { BadRequest } from "../../core/model/errors.ts";
import type { Schema, SchemaPeriod } from "../../core/model/schema.ts";
import { type Logger, NOOP_LOGGER } from "../../core/ports/logger.ts";
import { type Meter, NOOP_METER } from "../../core/ports/meter.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import {
  findSchemaWriteProblem,
  findUnreadablePeriods,
  readSchemaConfig,
  splitTablePrefix,
} from "../../core/server/settings/schema-config.ts";
import type { UnsupportedPeriod } from "../../core/storage/store/index/unsupported-periods.ts";
import type { StoreCallTracker } from "../../core/storage/store/objects/shutdown-timeout.ts";
import { runtime } from "../platform/runtime.ts";
import { readTextFile } from "../platform/text-file.ts";
import { readOrigin } from "./bucket-origin.ts";
import { type CommandStore, openCommandStore } from "./data-directory.ts";
import { checkStoreName, openNamedStore } from "./named-store.ts";
import { STORE_PROVIDERS } from "./providers.ts";
import type { OpenedStore, StoreTelemetry } from "./remote-opener.ts";

/** One of the stores of a schema. */
export interface PeriodStore extends CommandStore {
  /** The schema periods in this store; defaults to all. */
  readonly periods?: ReadonlySet<SchemaPeriod>;
  /** The key prefix of index tables. */
  readonly indexPrefix: string;
  /** Set if the index is in a different store than the chunks. */
  readonly indexObjects?: ObjectStore;
}

export interface ConfiguredStore {
  readonly schema: Schema;
  /** Schema periods that cannot be read. */
  readonly unsupportedPeriods: readonly UnsupportedPeriod[];
  /** The stores, starting with that of the oldest period. The list is never empty. */
  readonly stores: readonly PeriodStore[];
  /** Starts reporting remote requests to the meter, and unsupported features to the logger. */
  readonly setTelemetry: (telemetry: { readonly meter: Meter; readonly logger: Logger }) => void;
}

/** Whether one of the stores is in memory. */
export function hasVolatileStore({ stores }: ConfiguredStore): boolean {
  return stores.some(({ folder, remote }) => folder === undefined && remote === undefined);
}

/** Wraps every object store with `calls.wrap`, for example to cancel its calls at shutdown. */
export function wrapStores(
  storage: ConfiguredStore,
  calls: Pick<StoreCallTracker, "wrap">,
): ConfiguredStore {
  // Wrap each store only once, because the compactor compares stores by identity to find periods
  // that share one.
  const wrapped = new Map<ObjectStore, ObjectStore>();
  const wrap = (store: ObjectStore) => {
    if (!wrapped.has(store)) wrapped.set(store, calls.wrap(store));
    return wrapped.get(store)!;
  };
  const stores = storage.stores.map(({ objects, indexObjects, ...rest }) => ({
    ...rest,
    objects: wrap(objects),
    ...(indexObjects && { indexObjects: wrap(indexObjects) }),
  }));
  return { ...storage, stores };
}

/** The flags with which a command describes a server, as `serve` takes them. */
export interface ServerFlags {
  /** The path of the configuration file. */
  readonly config: string | undefined;
  readonly dataDir?: string | undefined;
  readonly retention?: string | undefined;
}

export function describesServer({ config, dataDir, retention }: ServerFlags): boolean {
  return (config ?? dataDir ?? retention) !== undefined;
}

export function toLoadOptions(
  { config, dataDir, retention }: ServerFlags,
  readFile: LoadOptions["readFile"] = readTextFile,
): LoadOptions {
  const flags = Object.entries({ "config.file": config, "data-dir": dataDir, retention });
  const args = flags.flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, value]));
  return { args, readFile, env: process.env };
}

/** Opens a server's buckets. `store` overrides the location and keeps the schema. */
export async function openServerStores(
  flags: ServerFlags,
  store: string | undefined,
  read = readTextFile,
): Promise<ConfiguredStore & { readonly usesSegments: boolean; readonly config: Config }> {
  const options = toLoadOptions(flags, read);
  let { config, isDefaultServer } = await loadConfig(options);
  if (isDefaultServer) {
    // The server may have adopted the schema that it found in the bucket.
    const { objects } =
      store === undefined
        ? (await openConfigured(config)).stores[0]!
        : await openCommandStore(store);
    const detectedPeriods = (await readOrigin(objects))?.periods ?? [];
    if (detectedPeriods.length > 0)
      ({ config } = await loadConfig({ ...options, detectedPeriods }));
  }
  const usesSegments = config.bool("storage_config.index_segments");
  if (store === undefined) return { ...(await openConfigured(config)), usesSegments, config };
  const schema = readSchemaConfig(config);
  const indexPrefix = resolveIndexPrefix(config, config.items("schema_config.configs").at(-1));
  const unsupportedPeriods = findUnreadablePeriods(config);
  return {
    schema,
    unsupportedPeriods,
    stores: [{ ...(await openCommandStore(store)), indexPrefix }],
    setTelemetry: () => {},
    usesSegments,
    config,
  };
}

/** Returns an error message if the schema needs an unsupported store, without opening any. */
function checkStores(config: Config): string | undefined {
  const problem = findSchemaWriteProblem(config, runtime.clock.nowMs());
  if (problem !== undefined) return problem;
  const names = readSchemaConfig(config).map(({ objectStore }) =>
    checkStoreName(config, objectStore),
  );
  return names.find((problem) => problem !== undefined);
}

/**
 * Opens the stores of all schema periods. Throws BadRequest if one is unsupported or misconfigured.
 */
export async function openConfigured(
  config: Config,
  retryOptions: Pick<StoreTelemetry, "maxAttempts"> = {},
): Promise<ConfiguredStore> {
  const schema = readSchemaConfig(config);
  const problem = checkStores(config);
  if (problem !== undefined) throw new BadRequest(problem);
  // Stores open before the meter exists, so early observations are discarded.
  let meter = NOOP_METER;
  let logger = NOOP_LOGGER;
  const telemetry: StoreTelemetry = {
    ...retryOptions,
    meter: { observe: (...observation) => meter.observe(...observation) },
    logger: { log: (...line: Parameters<Logger["log"]>) => logger.log(...line) },
  };
  const opened = new Map<string, OpenedStore>();
  const open = async (name: string) => {
    const openedStore =
      opened.get(canonicalName(name)) ?? (await openNamedStore(config, name, telemetry));
    opened.set(canonicalName(name), openedStore);
    return openedStore;
  };
  const stores = new Map<string, PeriodStore & { readonly periods: Set<SchemaPeriod> }>();
  for (const [periodIndex, item] of config.items("schema_config.configs").entries()) {
    const period = schema[periodIndex]!;
    const name = canonicalName(period.objectStore);
    // Loki 2.9's `shared_store` names the store that holds the index, which may differ from that of
    // the chunks.
    const sharedStore = config.text(`${getShipperKey(item)}.shared_store`);
    const indexStoreName = sharedStore === "" ? name : canonicalName(sharedStore);
    const indexPrefix = resolveIndexPrefix(config, item);
    // Periods of one store may keep their tables in different folders.
    const key = `${name} ${indexPrefix}`;
    const store = stores.get(key) ?? {
      ...(await open(period.objectStore)),
      indexPrefix,
      periods: new Set(),
      ...(indexStoreName !== name && { indexObjects: (await open(sharedStore)).objects }),
    };
    store.periods.add(period);
    stores.set(key, store);
  }
  const setTelemetry: ConfiguredStore["setTelemetry"] = (target) => {
    meter = target.meter;
    logger = target.logger;
  };
  return {
    schema,
    unsupportedPeriods: findUnreadablePeriods(config),
    stores: [...stores.values()],
    setTelemetry,
  };
}

/** Resolves aliases, such as `aws` for `s3`. */
function canonicalName(name: string): string {
  return STORE_PROVIDERS.find(({ names }) => names.includes(name))?.names[0] ?? name;
}

const INDEX_PREFIX = "index/";

/**
 * Returns the configuration key of the period's shipper, which is Loki's name for the component
 * that uploads index files.
 */
function getShipperKey(period: Item | undefined): string {
  const name = period?.["store"] === "boltdb-shipper" ? "boltdb_shipper" : "tsdb_shipper";
  return `storage_config.${name}`;
}

/**
 * Returns the key prefix of a period's index tables. Loki 3.x configures it in the period, and Loki
 * 2.9 in the shipper block. If the table prefix contains folders, like `loki/` in `loki/index_`,
 * they are appended.
 */
function resolveIndexPrefix(config: Config, period: Item | undefined): string {
  const configured = period?.["index.path_prefix"];
  // A period prefix that equals the default counts as unset.
  const hasPeriodPrefix =
    typeof configured === "string" && configured !== INDEX_PREFIX && configured !== "";
  const prefix = hasPeriodPrefix
    ? configured
    : config.text(`${getShipperKey(period)}.shared_store_key_prefix`);
  return prefix + (period === undefined ? "" : splitTablePrefix(period).folders);
}
