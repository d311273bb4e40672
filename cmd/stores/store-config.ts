/** The buckets that a configuration names, with their schema. */
import type { Config } from "../../core/config/config.ts";
import { loadConfig } from "../../core/config/load.ts";
import type { Item } from "../../core/config/value.ts";
import { BadRequest } from "../../core/model/errors.ts";
import type { Schema, SchemaPeriod } from "../../core/model/schema.ts";
import { type Journal, NOOP_LOGGER } from "../../core/ports/logger.ts";
import { type Meter, NOOP_METER } from "../../core/ports/meter.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import {
  findSchemaWriteProblem,
  findUnreadablePeriods,
  readSchemaConfig,
  splitTablePrefix,
} from "../../core/server/settings/schema-config.ts";
import type { UnreadPeriod } from "../../core/storage/store/index/unread-periods.ts";
import type { StoreCalls } from "../../core/storage/store/objects/calls.ts";
import { runtime } from "../platform/runtime.ts";
import { readTextFile } from "../platform/text-file.ts";
import { namedProblem, openNamed } from "./named-store.ts";
import type { OpenedStore } from "./opened-store.ts";
import type { Told } from "./remote-opener.ts";
import { REMOTE_TYPES } from "./remote-types.ts";
import { openStore } from "./store.ts";

/** One of the stores of a schema. */
export interface PeriodStore extends OpenedStore {
  /** The periods of the schema that lie here; all of them when left out. */
  readonly periods?: ReadonlySet<SchemaPeriod>;
  /** Where index tables lie. */
  readonly indexPrefix: string;
  /** The store of the index, when it is another one. */
  readonly indexObjects?: ObjectStore;
}

export interface ConfiguredStore {
  readonly schema: Schema;
  /** What of the schema's time cannot be read. */
  readonly unread: readonly UnreadPeriod[];
  /** At least one; that of the oldest period first. */
  readonly stores: readonly PeriodStore[];
  /** From now on the meter counts every request to a remote store, and the journal says what it does not take. */
  readonly tellTo: (told: { readonly meter: Meter; readonly journal: Journal }) => void;
}

/** The same stores, their calls among those that a stop may end. */
export function throughCalls(
  storage: ConfiguredStore,
  calls: Pick<StoreCalls, "through">,
): ConfiguredStore {
  // The compactor recognizes periods that share a store by its identity.
  const wrapped = new Map<ObjectStore, ObjectStore>();
  const wrap = (store: ObjectStore) => {
    if (!wrapped.has(store)) wrapped.set(store, calls.through(store));
    return wrapped.get(store)!;
  };
  const stores = storage.stores.map(({ objects, indexObjects, ...rest }) => ({
    ...rest,
    objects: wrap(objects),
    ...(indexObjects && { indexObjects: wrap(indexObjects) }),
  }));
  return { ...storage, stores };
}

/** The buckets of a configuration file; with `store` another bucket that has this configuration's schema. */
export async function storeOfConfig(
  configFile: string,
  store: string | undefined,
  read = readTextFile,
): Promise<ConfiguredStore & { readonly usesSegments: boolean }> {
  const { config } = await loadConfig({
    // The name is one file's: commas in it are no list.
    args: ["-config.file", configFile],
    readFile: read,
    env: process.env,
  });
  const usesSegments = config.bool("storage_config.skip_files");
  if (store === undefined) return { ...(await openConfigured(config)), usesSegments };
  const schema = readSchemaConfig(config);
  const indexPrefix = indexPrefixOf(config, config.items("schema_config.configs").at(-1));
  const unread = findUnreadablePeriods(config);
  return {
    schema,
    unread,
    stores: [{ ...(await openStore(store)), indexPrefix }],
    tellTo: () => {},
    usesSegments,
  };
}

/** What of a schema this release has no store for, found without opening one. */
export function storesProblem(config: Config): string | undefined {
  const problem = findSchemaWriteProblem(config, runtime.clock.nowMs());
  if (problem !== undefined) return problem;
  const names = readSchemaConfig(config).map(({ objectStore }) =>
    namedProblem(config, objectStore),
  );
  return names.find((problem) => problem !== undefined);
}

/** Throws BadRequest for a store that cannot be opened. */
export async function openConfigured(
  config: Config,
  patience: Pick<Told, "triesMax"> = {},
): Promise<ConfiguredStore> {
  const schema = readSchemaConfig(config);
  const problem = storesProblem(config);
  if (problem !== undefined) throw new BadRequest(problem);
  // Stores are open before there is a meter: what nobody counts yet goes nowhere.
  let meter = NOOP_METER;
  let journal = NOOP_LOGGER;
  const told: Told = {
    ...patience,
    meter: { observe: (...observation) => meter.observe(...observation) },
    journal: { log: (...line: Parameters<Journal["log"]>) => journal.log(...line) },
  };
  const opened = new Map<string, OpenedStore>();
  const open = async (name: string) => {
    const known = opened.get(oneName(name)) ?? (await openNamed(config, name, told));
    opened.set(oneName(name), known);
    return known;
  };
  const stores = new Map<string, PeriodStore & { readonly periods: Set<SchemaPeriod> }>();
  for (const [number, item] of config.items("schema_config.configs").entries()) {
    const period = schema[number]!;
    const name = oneName(period.objectStore);
    const shared = config.text(`${shipperOf(item)}.shared_store`);
    const index = shared === "" ? name : oneName(shared);
    const indexPrefix = indexPrefixOf(config, item);
    // Periods of one store may keep their tables in different folders.
    const key = `${name} ${indexPrefix}`;
    const store = stores.get(key) ?? {
      ...(await open(period.objectStore)),
      indexPrefix,
      periods: new Set(),
      ...(index !== name && { indexObjects: (await open(shared)).objects }),
    };
    store.periods.add(period);
    stores.set(key, store);
  }
  const tellTo: ConfiguredStore["tellTo"] = (own) => {
    ({ meter, journal } = own);
  };
  return { schema, unread: findUnreadablePeriods(config), stores: [...stores.values()], tellTo };
}

/** Loki has two names for Amazon's store. */
function oneName(name: string): string {
  return REMOTE_TYPES.find(({ names }) => names.includes(name))?.names[0] ?? name;
}

const INDEX_PREFIX = "index/";

/** Where a configuration says how the period's index is kept. */
function shipperOf(period: Item | undefined): string {
  const name = period?.["store"] === "boltdb-shipper" ? "boltdb_shipper" : "tsdb_shipper";
  return `storage_config.${name}`;
}

/** 3.x says it in the period, 2.9.1 in the shipper; folders that the tables' prefix begins with come below. */
function indexPrefixOf(config: Config, period: Item | undefined): string {
  const own = period?.["index.path_prefix"];
  const isOwn = typeof own === "string" && own !== INDEX_PREFIX && own !== "";
  const place = isOwn ? own : config.text(`${shipperOf(period)}.shared_store_key_prefix`);
  return place + (period === undefined ? "" : splitTablePrefix(period).folders);
}
