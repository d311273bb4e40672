/**
 * Finds index tables that queries do not read, because a process with another `schema_config` wrote
 * them. Their lines are invisible now and return with that configuration, so they fail `verify` and
 * hold back delete requests.
 *
 * Either configuration may be the wrong one, so only `rebuild` indexes their chunks. It leaves the
 * tables in place and records them as adopted. A pass that reads the new entries moves them away.
 */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { Schema } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { readChunkName } from "../repair/chunk-name.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { objectExists } from "../store/objects/visibility.ts";
import {
  inferTableRange,
  isIndexKey,
  parseIndexKey,
  tableNumber,
  tablesFor,
} from "../tsdb/table.ts";
import type { IndexLocation } from "./compact-table.ts";
import { listForeignIndexes } from "./foreign-index.ts";
import { ADOPTED_PREFIX, RETIRED_PREFIX } from "./keys.ts";

export interface IndexLayout {
  readonly locations: readonly IndexLocation[];
  readonly schema: Schema;
  /** Set if installations share the store. An index under another prefix is then another's. */
  readonly ignoresOrphans?: boolean;
}

export interface UnreadTable {
  /** Such as `index/loki_index_19658/`. */
  readonly folder: string;
  readonly store: ObjectStore;
  readonly keys: readonly string[];
  readonly range: { readonly fromMs: number; readonly throughMs: number };
  /** The folders that queries read instead, or "" if those have their chunks in another store. */
  readonly replacement: string;
  /** Says what is wrong, and what mends it. */
  readonly problem: string;
}

/** Captures the folder of an index file's table. A tenant's folder may follow it. */
const TABLE_OF_KEY = /^(.*?\d{4}\/)(?:[^/]+\/)?[^/]+$/;

/** Searches the stores of `searched`. Adopted files are left out. */
export async function findUnreadTables(
  layout: IndexLayout,
  searched = layout.locations,
): Promise<UnreadTable[]> {
  const unread: UnreadTable[] = [];
  for (const store of listStores(searched)) {
    for (const table of await listTables(store, layout)) {
      const keys: string[] = [];
      // A listing may still show a file that has been moved away.
      for (const key of table.keys)
        if (
          !(await isAdopted(key, table)) &&
          !(await isReadElsewhere(key, layout)) &&
          (await objectExists(store, key))
        )
          keys.push(key);
      if (keys.length > 0) unread.push({ ...table, keys });
    }
  }
  return unread;
}

/** Call it after a complete `rebuild`, with the tables that were found before it. */
export async function adoptTables(tables: readonly UnreadTable[]): Promise<void> {
  for (const { store, keys, replacement } of tables)
    for (const key of replacement === "" ? [] : keys)
      await store.put(ADOPTED_PREFIX + key, utf8(replacement));
}

/** Moves adopted files away, before the pass replaces the chunks that they reference. */
export async function retireAdoptedTables(
  options: IndexLayout & { readonly logger: Logger },
): Promise<void> {
  for (const store of listStores(options.locations)) {
    const records = await listKeys(store, ADOPTED_PREFIX);
    if (records.length === 0) continue;
    for (const table of await listTables(store, options)) {
      for (const key of table.keys) {
        const bytes = (await isAdopted(key, table)) && (await store.get(key));
        if (!bytes) continue;
        await store.put(RETIRED_PREFIX + key, bytes);
        await store.delete(key);
        options.logger.log("info", "moved an unread index file whose chunks rebuild has indexed", {
          key,
          to: RETIRED_PREFIX,
        });
      }
    }
    // The records of a rebuild with another configuration go too, since this pass outdates them.
    for (const record of records) await store.delete(record);
  }
}

function listStores(locations: readonly IndexLocation[]): Set<ObjectStore> {
  return new Set(locations.map(({ store }) => store));
}

/** Whether the file is a copy of one that queries read in the store of its period. */
async function isReadElsewhere(key: string, { locations }: IndexLayout): Promise<boolean> {
  const owner = locations.find(({ prefix, ownsTable }) =>
    ownsTable?.(parseIndexKey(prefix, key)?.table ?? ""),
  );
  return owner !== undefined && (await objectExists(owner.store, key));
}

async function isAdopted(key: string, { store, replacement }: UnreadTable): Promise<boolean> {
  const record = await store.get(ADOPTED_PREFIX + key);
  return record !== undefined && fromUtf8(record) === replacement;
}

async function listTables(store: ObjectStore, layout: IndexLayout): Promise<UnreadTable[]> {
  const indexes = layout.locations.filter((location) => location.store === store);
  const keysByFolder = new Map<string, string[]>();
  // A folder such as `index/v2/` has the name of a table, but may be a prefix.
  const addTables = async (root: string, fallback?: string) => {
    const byFolder = Map.groupBy(
      await listUnlessStore(store, root),
      (key) => TABLE_OF_KEY.exec(key)?.[1] ?? fallback,
    );
    for (const [folder, keys] of byFolder) if (folder !== undefined) keysByFolder.set(folder, keys);
  };
  for (const { prefix, readsTable } of indexes) {
    for (const name of (await store.folders(prefix)).folders) {
      if (tableNumber(name) === undefined || readsTable?.(name) !== false) continue;
      const folder = `${prefix}${name}/`;
      if (indexes.some((other) => other.prefix.startsWith(folder))) continue;
      await addTables(folder, folder);
    }
  }
  if (!layout.ignoresOrphans)
    for await (const root of listForeignIndexes({ objects: store, indexes })) await addTables(root);
  return Array.from(keysByFolder, ([folder, keys]) =>
    describeTable({ folder, store, keys }, layout),
  );
}

/** Lists the index files below a folder, or none if it has chunks and so is a store of its own. */
async function listUnlessStore(store: ObjectStore, folder: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(folder)) {
    if (isIndexKey(key)) keys.push(key);
    else if ([1, 2, 3].some((depth) => readChunkName(key.split("/").slice(-depth).join("/"))))
      return [];
  }
  return keys;
}

function describeTable(
  table: Pick<UnreadTable, "folder" | "store" | "keys">,
  { locations, schema }: IndexLayout,
): UnreadTable {
  const { folder, store, keys } = table;
  const range = inferTableRange(keys[0]!, tableNumber(folder.slice(0, -1))!);
  const replacement = tablesFor(schema, range.fromMs, range.throughMs)
    .flatMap(({ name }) =>
      locations
        .filter((location) => location.store === store && (location.ownsTable?.(name) ?? true))
        .map(({ prefix }) => `${prefix}${name}/`),
    )
    .join();
  const isUnderOurPrefix = locations.some(({ prefix }) => folder.startsWith(prefix));
  const problem = [
    "queries do not read this table: correct schema_config, or ",
    replacement === ""
      ? "copy its days to their period's store with lokits compact migrate and remove it"
      : "index its chunks with lokits compact rebuild --config.file FILE",
    isUnderOurPrefix
      ? ""
      : "; if another installation owns it, set compactor.recover_orphans: false instead",
  ].join("");
  return { ...table, range, replacement, problem };
}
