/**
 * Presents the objects under a key prefix as a separate object store. The prefix is added to
 * requests and stripped from listings.
 */
import { assert } from "../../../model/errors.ts";
import type { ObjectInfo, ObjectStore } from "../../../ports/object-store.ts";

/** `prefix` is "" or ends in "/". */
export function prefixedStore(store: ObjectStore, prefix: string): ObjectStore {
  if (prefix === "") return store;
  assert(prefix.endsWith("/") && !prefix.startsWith("/"), `prefix ${prefix} does not end in /`);
  const strip = (info: ObjectInfo) => ({ ...info, key: info.key.slice(prefix.length) });
  return {
    get: (key, options) => store.get(prefix + key, options),
    put: (key, bytes, options) => store.put(prefix + key, bytes, options),
    delete: (key, options) => store.delete(prefix + key, options),

    async *list(start, { startAfter, ...rest } = {}) {
      const options = startAfter ? { ...rest, startAfter: prefix + startAfter } : rest;
      for await (const info of store.list(prefix + start, options)) yield strip(info);
    },

    async folders(folder, options) {
      const { folders, objects } = await store.folders(prefix + folder, options);
      return { folders, objects: objects.map(strip) };
    },
  };
}
