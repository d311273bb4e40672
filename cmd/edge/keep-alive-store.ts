/**
 * An object store wrapper for the serverless worker that keeps the calling request alive until each
 * store operation finishes. Cloudflare would otherwise cancel the operation when that request ends,
 * even if other requests are waiting for its result.
 */
import type { ObjectStore } from "../../core/ports/object-store.ts";
import type { InFlightOperations } from "./in-flight.ts";

export function keepAliveStore(store: ObjectStore, inFlight: InFlightOperations): ObjectStore {
  return {
    get: (key, options) => inFlight.keepAlive(store.get(key, options)),
    put: (key, bytes, options) => inFlight.keepAlive(store.put(key, bytes, options)),
    folders: (prefix, options) => inFlight.keepAlive(store.folders(prefix, options)),
    delete: (key, options) => inFlight.keepAlive(store.delete(key, options)),
    async *list(prefix, options) {
      const pages = store.list(prefix, options)[Symbol.asyncIterator]();
      for (;;) {
        const next = await inFlight.keepAlive(pages.next());
        if (next.done) return;
        yield next.value;
      }
    },
  };
}
