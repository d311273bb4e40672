/**
 * An object store wrapper for the serverless worker that keeps the calling request alive until each
 * store operation finishes. Cloudflare would otherwise cancel the operation when that request ends,
 * even if other requests are waiting for its result.
 */
import type { ObjectInfo, ObjectStore } from "../../core/ports/object-store.ts";
import type { InFlightOperations } from "./in-flight.ts";

export class KeepAliveStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #inFlight: InFlightOperations;

  constructor(store: ObjectStore, inFlight: InFlightOperations) {
    this.#store = store;
    this.#inFlight = inFlight;
  }

  get(...args: Parameters<ObjectStore["get"]>) {
    return this.#inFlight.keepAlive(this.#store.get(...args));
  }

  put(...args: Parameters<ObjectStore["put"]>) {
    return this.#inFlight.keepAlive(this.#store.put(...args));
  }

  async *list(...args: Parameters<ObjectStore["list"]>): AsyncGenerator<ObjectInfo> {
    const pages = this.#store.list(...args)[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#inFlight.keepAlive(pages.next());
      if (next.done) return;
      yield next.value;
    }
  }

  folders(...args: Parameters<ObjectStore["folders"]>) {
    return this.#inFlight.keepAlive(this.#store.folders(...args));
  }

  delete(...args: Parameters<ObjectStore["delete"]>) {
    return this.#inFlight.keepAlive(this.#store.delete(...args));
  }
}
