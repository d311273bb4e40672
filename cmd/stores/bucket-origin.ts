/**
 * Finds out who wrote the bucket of a default server, and with which schema. Such a server has no
 * `schema_config`, and someone who tries it on Loki's bucket does not expect that to be rewritten.
 *
 * The answer is recorded in the bucket, because the server's own uploads soon blur it.
 */
import type { DetectedPeriod } from "../../core/config/default-server.ts";
import { decodeVersionedJson, encodeVersionedJson } from "../../core/lib/bytes/versioned-json.ts";
import { VolatileObjectStore } from "../../core/lib/in-memory/object-store.ts";
import { Corrupt } from "../../core/model/errors.ts";
import type { CallOptions, ObjectStore } from "../../core/ports/object-store.ts";
import type { IndexLocation } from "../../core/storage/compactor/compact-table.ts";
import {
  LEASE_PREFIX,
  RETENTION_POLICY_KEY,
  STATE_PREFIX,
} from "../../core/storage/compactor/keys.ts";
import type { PassOptions } from "../../core/storage/compactor/pass.ts";
import {
  recordFirstPolicy,
  requireConfirmation,
} from "../../core/storage/compactor/retention-policy.ts";
import { IDENTITY_PREFIX } from "../../core/storage/store/identity.ts";
import { NEW_SCHEMA } from "../../core/storage/store/index/discover-schema.ts";
import { overrideStore } from "../../core/storage/store/objects/override.ts";
import { listSegments } from "../../core/storage/store/segments/files.ts";
import { SEGMENTS_PREFIX } from "../../core/storage/store/segments/keys.ts";
import {
  DELETE_REQUESTS,
  parseFileName,
  parseIndexKey,
  tableNamed,
  tableNumber,
} from "../../core/storage/tsdb/table.ts";
import {
  discoverIndexSchema,
  findIndexPrefixes,
  isTopLevel,
  listTables,
} from "./index-prefixes.ts";
import type { OpenedStore } from "./remote-opener.ts";

const ORIGIN_KEY = `${STATE_PREFIX}origin.json`;
/** The names under which `lokits ingest` and the edge worker upload index files. */
const OWN_UPLOADER = /^(lokits|worker)-\d+$/;

export interface BucketOrigin {
  /** Whether another program wrote the bucket. */
  readonly isForeign: boolean;
  /** Empty if the default schema applies. */
  readonly periods: readonly DetectedPeriod[];
}

export interface InspectedBucket extends BucketOrigin {
  /** The tables that queries will not read, because they do not fit the schema. */
  readonly unreadTables?: readonly string[];
}

type Store = OpenedStore & { readonly indexPrefix: string };

/** Inspects a bucket without writing to it. */
export async function inspectBucket(
  store: Store,
  recorded: BucketOrigin | undefined,
): Promise<InspectedBucket> {
  const { objects } = store;
  if (recorded?.isForeign === false) return recorded;
  const isCompacted = await isCompactedByLokits(objects);
  if (recorded !== undefined && isCompacted) return { ...recorded, isForeign: false };
  let indexPrefix = store.indexPrefix;
  let tables = await listTables(objects, indexPrefix);
  if (tables.length === 0 && !isCompacted) {
    indexPrefix = (await findIndexPrefix(objects)) ?? indexPrefix;
    tables = await listTables(objects, indexPrefix);
  }
  const isForeign =
    recorded !== undefined ||
    (tables.length > 0 &&
      !isCompacted &&
      !(await isWrittenByLokits({ objects, store: objects, prefix: indexPrefix })));
  // If lokits has written the default tables into this bucket, their lines must stay visible.
  const hasDefaultTables =
    indexPrefix === store.indexPrefix && tables.some((name) => tableNamed(NEW_SCHEMA, name));
  const usesDefault = tables.length === 0 || (!isForeign && hasDefaultTables);
  const schema = usesDefault ? NEW_SCHEMA : await discoverIndexSchema(store, indexPrefix);
  const periods = schema.map(({ objectStore: _, ...period }) => ({
    ...period,
    pathPrefix: indexPrefix,
  }));
  return {
    isForeign,
    periods: usesDefault ? [] : periods,
    unreadTables: tables.filter((name) => tableNamed(schema, name) === undefined),
  };
}

/** Whether a compactor of lokits has ever worked on the bucket. */
export async function isCompactedByLokits(objects: ObjectStore): Promise<boolean> {
  for await (const _ of objects.list(LEASE_PREFIX)) return true;
  // A backup has no lease.
  return (await objects.get(RETENTION_POLICY_KEY)) !== undefined;
}

/** Returns undefined if nothing is recorded. A damaged record counts as that, and is replaced. */
export async function readOrigin(
  objects: ObjectStore,
  options?: CallOptions,
): Promise<BucketOrigin | undefined> {
  const bytes = await objects.get(ORIGIN_KEY, options);
  if (bytes === undefined) return undefined;
  try {
    const { isForeign, periods } = decodeVersionedJson(bytes);
    return Array.isArray(periods) ? { isForeign: isForeign !== false, periods } : undefined;
  } catch (error) {
    if (error instanceof Corrupt) return undefined;
    throw error;
  }
}

/** Writes the record unless it is unchanged. */
export async function recordOrigin(
  objects: ObjectStore,
  { isForeign, periods }: BucketOrigin,
  options?: CallOptions,
): Promise<void> {
  const origin = { isForeign, periods };
  if (JSON.stringify(origin) !== JSON.stringify(await readOrigin(objects, options)))
    await objects.put(ORIGIN_KEY, encodeVersionedJson(origin), options);
}

async function findIndexPrefix(objects: ObjectStore): Promise<string | undefined> {
  for await (const prefix of findIndexPrefixes(objects)) if (isTopLevel(prefix)) return prefix;
  return undefined;
}

/**
 * Makes the first retention period wait for confirmation if the stores already have lines. Call it
 * before a compactor's first work.
 */
export async function protectExistingData(options: PassOptions): Promise<void> {
  const { locations, retention, tenantLimits } = options;
  for (const objects of new Set(locations.map(({ objects }) => objects))) {
    if ((await objects.get(RETENTION_POLICY_KEY)) !== undefined) continue;
    const tables = await Promise.all(
      locations.map(({ store, prefix }) => listTables(store, prefix)),
    );
    if (tables.flat().length > 0) await requireConfirmation(objects);
    else await recordFirstPolicy(objects, retention, tenantLimits);
  }
}

/** Does the same for a dry run, in the returned options. Their stores keep the record in memory. */
export async function protectForDryRun(options: PassOptions): Promise<PassOptions> {
  const views = new Map<ObjectStore, ObjectStore>();
  const createView = (store: ObjectStore) => {
    const draft = new VolatileObjectStore();
    return overrideStore(store, {
      get: async (key, range) => (await draft.get(key, range)) ?? (await store.get(key, range)),
      put: (key, bytes) => draft.put(key, bytes),
    });
  };
  const view = (store: ObjectStore) => views.getOrInsertComputed(store, () => createView(store));
  const locations = options.locations.map((location) => ({
    ...location,
    store: view(location.store),
    objects: view(location.objects),
  }));
  await protectExistingData({ ...options, locations });
  return { ...options, locations };
}

type IndexPlace = Pick<IndexLocation, "objects" | "store" | "prefix">;

/**
 * Recognizes a bucket that lokits has written but never compacted. A server names its index files as
 * Loki does, but gives the store an identity before it uploads any, and stores index segments for
 * their days.
 */
export async function isWrittenByLokits({ objects, store, prefix }: IndexPlace): Promise<boolean> {
  const days = new Set((await listSegments(SEGMENTS_PREFIX, { objects })).map(({ day }) => day));
  let firstUseMs = Infinity;
  for await (const { modifiedMs = Infinity } of store.list(IDENTITY_PREFIX))
    firstUseMs = Math.min(firstUseMs, modifiedMs);
  for await (const { key, modifiedMs = 0 } of store.list(prefix)) {
    const { table = "", file = "" } = parseIndexKey(prefix, key) ?? {};
    if (table === DELETE_REQUESTS) return false;
    const name = parseFileName(file);
    if (name === undefined) continue;
    if (name.kind !== "ingester") return false;
    if (modifiedMs > firstUseMs) continue;
    if (!OWN_UPLOADER.test(name.node) && !days.has(tableNumber(table) ?? Number.NaN)) return false;
  }
  return true;
}
