/**
 * Lists the whole index once for the steps of a pass, because stores charge for each request. A
 * table is listed again after the pass has changed it.
 *
 * The listing lacks what ingesters upload meanwhile. Steps opt in with `useSharedListing` if such
 * files can wait for the next pass. Deletes, the sweep and the orphan scan must not.
 */
import { Unavailable } from "../../model/errors.ts";
import type { ObjectInfo } from "../../ports/object-store.ts";
import { overrideStore } from "../store/objects/override.ts";
import type { IndexLocation } from "./compact-table.ts";

/** Returns the options for one pass. */
export function withSharedListings<T extends { readonly locations: readonly IndexLocation[] }>(
  options: T,
): T {
  return { ...options, locations: options.locations.map(addSharedListing) };
}

export function useSharedListing(indexLocation: IndexLocation): IndexLocation {
  return { ...indexLocation, store: indexLocation.sharedListing ?? indexLocation.store };
}

function addSharedListing(indexLocation: IndexLocation): IndexLocation {
  const { store, prefix } = indexLocation;
  // Without a prefix, the listing would include every chunk.
  if (prefix === "") return indexLocation;
  const tableFolder = (key: string) => key.slice(0, key.indexOf("/", prefix.length) + 1);
  const changedFolders = new Set<string>();
  let listing: Promise<Map<string, ObjectInfo[]>> | undefined;

  async function listIndex(): Promise<Map<string, ObjectInfo[]>> {
    const folders = new Map<string, ObjectInfo[]>();
    try {
      for await (const object of store.list(prefix))
        folders.getOrInsertComputed(tableFolder(object.key), () => []).push(object);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      // Each table is then listed by itself, so that one unreadable folder fails only its table.
      folders.clear();
    }
    return folders;
  }

  const tracked = overrideStore(store, {
    put(key, bytes, options) {
      changedFolders.add(tableFolder(key));
      return store.put(key, bytes, options);
    },
    delete(key, options) {
      changedFolders.add(tableFolder(key));
      return store.delete(key, options);
    },
  });
  const sharedListing = overrideStore(tracked, {
    async *list(folder, options) {
      listing ??= listIndex();
      const listed = (await listing).get(folder);
      const isUsable = listed !== undefined && !changedFolders.has(folder) && !options?.startAfter;
      yield* isUsable ? listed : store.list(folder, options);
    },
  });
  return { ...indexLocation, store: tracked, sharedListing };
}
