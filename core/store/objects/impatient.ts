/** A store whose readers do not wait for it when it is away: for what answers queries. Writes stay patient. */
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";

export class ImpatientStore implements ObjectStore {
  readonly #store: ObjectStore;

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#store.get(key, { ...options, impatient: true });
  }

  put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<boolean> {
    return this.#store.put(key, bytes, options);
  }

  list(prefix: string, options?: ListOptions): AsyncIterable<ObjectInfo> {
    return this.#store.list(prefix, { ...options, impatient: true });
  }

  folders(prefix: string, options?: CallOptions): Promise<Folders> {
    return this.#store.folders(prefix, { ...options, impatient: true });
  }

  delete(key: string, options?: CallOptions): Promise<void> {
    return this.#store.delete(key, options);
  }
}
