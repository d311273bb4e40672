/**
 * The `lokits doctor` checks of object storage. They verify that each store can be listed and that
 * its index tables match the schema. If a store seems empty, they look for an index under another
 * prefix.
 */

import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { hasRules } from "../../../core/server/roles/ruler.ts";
import {
  findUnreadTables,
  type UnreadTable,
} from "../../../core/storage/compactor/unread-tables.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { tableNamed, tableNumber } from "../../../core/storage/tsdb/table.ts";
import type { CheckedSettings } from "../../server/config.ts";
import { ruleStorageOpener } from "../../server/ruler/rule-storage.ts";
import { openNamedStore } from "../../stores/named-store.ts";
import { createServerBuckets } from "../../stores/open-buckets.ts";
import { openConfigured, type PeriodStore } from "../../stores/store-config.ts";
import { chunkProbe } from "./chunks.ts";
import { deletesProbe } from "./deletes.ts";
import { failure, ok, type Probe, type ProbeResult, warning } from "./probe.ts";

const FEW_RETRIES = { maxAttempts: 3 };
/** The maximum number of top-level folders to search for a misplaced index. */
const MAX_SEARCHED_FOLDERS = 50;

export async function storageProbes(settings: CheckedSettings): Promise<Probe[]> {
  const { config } = settings.loaded;
  // An error in opening the stores is ignored here, because the configuration check reports it.
  const storage = await openConfigured(config, FEW_RETRIES).catch(() => undefined);
  if (storage === undefined) return [];
  const opened = createServerBuckets(storage, {
    limits: settings.limits,
    logger: NOOP_LOGGER,
    uploader: "doctor",
  });
  const buckets = opened.all;
  const locations = listIndexLocations(opened);
  const layout = {
    locations,
    schema: storage.schema,
    ignoresOrphans: !config.bool("compactor.recover_orphans"),
  };
  const listings = buckets.map((bucket) => bucket.files.tables());
  const probes = storage.stores.flatMap((store, index): Probe[] => [
    {
      check: "storage",
      subject: store.remote ?? store.folder ?? store.name,
      fix: "check the endpoint, region, proxy and permissions of the store",
      run: async () =>
        await checkTables(settings, store, buckets[index]!, await listings[index]!, () =>
          findUnreadTables(layout, [locations[index]!]),
        ),
    },
    ...[...(store.periods ?? [])].map((period) =>
      skipIfListingFails(listings[index]!, chunkProbe(buckets[index]!, period)),
    ),
  ]);
  probes.push(
    skipIfListingFails(
      Promise.all(listings),
      deletesProbe({ ...settings, storage, verifyOnly: false }),
    ),
  );
  const openRules = ruleStorageOpener(config);
  if (openRules === undefined) return probes;
  const run = async (signal: AbortSignal) => [
    ok((await hasRules(await openRules(FEW_RETRIES), signal)) ? "has rules" : "has no rules"),
  ];
  return [
    ...probes,
    { check: "storage", subject: "ruler.storage", fix: "correct the ruler's store", run },
  ];
}

/**
 * Wraps a probe so that it is skipped if the store cannot be listed. That failure is then reported
 * only once.
 */
function skipIfListingFails(listing: Promise<unknown>, probe: Probe): Probe {
  const isListed = listing.then(
    () => true,
    () => false,
  );
  return { ...probe, run: async (signal) => ((await isListed) ? await probe.run(signal) : []) };
}

async function checkTables(
  settings: CheckedSettings,
  store: PeriodStore,
  bucket: Bucket,
  folders: readonly string[],
  findUnread: () => Promise<UnreadTable[]>,
): Promise<ProbeResult[]> {
  const tables = folders.filter((name) => tableNumber(name) !== undefined);
  if (tables.length === 0) return [await explainEmpty(settings, store, bucket)];
  const unread = await findUnread();
  const isUnderPrefix = (name: string) =>
    unread.some(({ folder }) => folder === `${store.indexPrefix}${name}/`);
  const unmatched = tables.filter(
    (name) => tableNamed(settings.schema, name) === undefined && isUnderPrefix(name),
  );
  if (unread.length === 0) return [ok(`listed; index tables: ${tables.length}`)];
  if (unmatched.length === 0) {
    const { folder, problem } = unread[0]!;
    return [
      warning(`index tables that are not read: ${unread.length}, such as ${folder}`, problem),
    ];
  }
  const createResult = unmatched.length === tables.length ? failure : warning;
  return [
    createResult(
      `${unmatched.length} of ${tables.length} index tables belong to no schema period and are not read, such as ${unmatched[0]}`,
      "copy schema_config from the installation that wrote them: every period, with its from and index.prefix; if this file is right, run lokits compact rebuild with it",
    ),
  ];
}

async function explainEmpty(
  { loaded, schema }: CheckedSettings,
  store: PeriodStore,
  bucket: Bucket,
): Promise<ProbeResult> {
  const message = `no index tables below ${store.indexPrefix}`;
  const fix =
    "unless this store is new, correct its bucket or directory, object_prefix (storage_prefix) or index.path_prefix";
  // Search for a misplaced index only if this store serves every schema period. Otherwise an index
  // in another folder may simply belong to another period.
  if (store.periods?.size !== schema.length) return warning(message, fix);
  const unprefixedConfig = loaded.withOverrides(new Map([["storage_config.object_prefix", ""]]));
  const root =
    store.remote === undefined
      ? bucket.indexObjects
      : (await openNamedStore(unprefixedConfig, store.name, FEW_RETRIES)).objects;
  // A policy may forbid listing outside the prefix.
  const found = await findIndex(root, store.indexPrefix).catch(() => undefined);
  return found === undefined
    ? warning(message, fix)
    : failure(`${message}, but the bucket has some at ${found}`, fix);
}

async function findIndex(root: ObjectStore, indexPrefix: string): Promise<string | undefined> {
  const { folders } = await root.folders("");
  const nested = folders.slice(0, MAX_SEARCHED_FOLDERS).map((name) => `${name}/${indexPrefix}`);
  for (const prefix of new Set([indexPrefix, "index/", ...nested])) {
    if ((await root.folders(prefix)).folders.some((name) => tableNumber(name) !== undefined))
      return prefix;
  }
  return undefined;
}
