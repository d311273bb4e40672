/** Builds a wrapper of an object store that changes only some operations. */
import type { ObjectStore } from "../../../ports/object-store.ts";

export function overrideStore(store: ObjectStore, overrides: Partial<ObjectStore>): ObjectStore {
  return {
    get: (key, options) => store.get(key, options),
    put: (key, bytes, options) => store.put(key, bytes, options),
    list: (prefix, options) => store.list(prefix, options),
    folders: (prefix, options) => store.folders(prefix, options),
    delete: (key, options) => store.delete(key, options),
    ...overrides,
  };
}
