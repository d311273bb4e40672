import type { ObjectStore } from "../../../ports/object-store.ts";

/** For queries: reads do not wait for a store that is unavailable. Writes still do. */
export function failFastStore(store: ObjectStore): ObjectStore {
  return {
    get: (key, options) => store.get(key, { ...options, impatient: true }),
    list: (prefix, options) => store.list(prefix, { ...options, impatient: true }),
    folders: (prefix, options) => store.folders(prefix, { ...options, impatient: true }),
    put: (key, bytes, options) => store.put(key, bytes, options),
    delete: (key, options) => store.delete(key, options),
  };
}
