/** Detects an index in the bucket that the configuration does not name. */
import type { ObjectStore } from "../../ports/object-store.ts";
import { isIndexKey, tableNumber } from "../tsdb/table.ts";
import type { IndexLookupOptions } from "./index-lookup.ts";
import { STATE_PREFIX } from "./keys.ts";

/** Several keys of a folder are examined, because Loki's delete requests sort before its tables. */
const SAMPLED_KEYS = 4;
/** The name of a table's folder ends in its number, as in `index_19658/`. */
const TABLE_FOLDER = /\d{4}\//;

/**
 * Returns a folder that holds another installation's index, if any. That installation's chunks
 * would all look like orphans.
 */
export async function findForeignIndex(options: IndexLookupOptions): Promise<string | undefined> {
  for await (const folder of listForeignIndexes(options)) return folder;
  return undefined;
}

export async function* listForeignIndexes(
  options: Pick<IndexLookupOptions, "objects" | "indexes">,
  parent = "",
): AsyncGenerator<string> {
  const { objects, indexes } = options;
  const prefixes = indexes.map(({ prefix }) => prefix);
  for (const name of (await objects.folders(parent)).folders) {
    const folder = `${parent}${name}/`;
    // Only root may read this folder of a freshly formatted volume.
    if (folder === "lost+found/") continue;
    // Skips this installation's own state and tables.
    if (folder === STATE_PREFIX || (prefixes.includes(parent) && tableNumber(name) !== undefined))
      continue;
    // The folder is one of our index prefixes or leads to one, so its subfolders are examined.
    if (prefixes.some((prefix) => prefix.startsWith(folder))) {
      yield* listForeignIndexes(options, folder);
    } else {
      const keys = await firstKeys(objects, folder, SAMPLED_KEYS);
      if (keys.some((key) => isIndexKey(key) && TABLE_FOLDER.test(key))) yield folder;
    }
  }
}

export async function firstKeys(
  store: ObjectStore,
  prefix: string,
  count: number,
): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(prefix)) if (keys.push(key) === count) break;
  return keys;
}

export async function hasTables(store: ObjectStore, prefix: string): Promise<boolean> {
  return (await store.folders(prefix)).folders.some((name) => tableNumber(name) !== undefined);
}

/** Returns the folder of another index if the configured ones are empty, as with a wrong prefix. */
export async function findMissedIndex(options: IndexLookupOptions): Promise<string | undefined> {
  for (const { store, prefix } of options.indexes)
    if (await hasTables(store, prefix)) return undefined;
  return await findForeignIndex(options);
}
