/** A store whose calls keep the request that makes them: others may wait for the same bytes. */
import type { ObjectInfo, ObjectStore } from "../../core/ports/object-store.ts";
import type { InFlight } from "./in-flight.ts";

export class KeptStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #inFlight: InFlight;

  constructor(store: ObjectStore, inFlight: InFlight) {
    this.#store = store;
    this.#inFlight = inFlight;
  }

  get(...asked: Parameters<ObjectStore["get"]>) {
    return this.#inFlight.keep(this.#store.get(...asked));
  }

  put(...asked: Parameters<ObjectStore["put"]>) {
    return this.#inFlight.keep(this.#store.put(...asked));
  }

  async *list(...asked: Parameters<ObjectStore["list"]>): AsyncGenerator<ObjectInfo> {
    const pages = this.#store.list(...asked)[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#inFlight.keep(pages.next());
      if (next.done) return;
      yield next.value;
    }
  }

  folders(...asked: Parameters<ObjectStore["folders"]>) {
    return this.#inFlight.keep(this.#store.folders(...asked));
  }

  delete(...asked: Parameters<ObjectStore["delete"]>) {
    return this.#inFlight.keep(this.#store.delete(...asked));
  }
}
