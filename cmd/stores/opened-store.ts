import type { ObjectStore } from "../../core/ports/object-store.ts";
import type { KeyForm } from "../../core/storage/store/chunks/chunk-store.ts";

/** An open object store and its location. */
export interface OpenedStore {
  readonly objects: ObjectStore;
  /** How Loki would name chunk objects there. */
  readonly form: KeyForm;
  /** For messages. */
  readonly name: string;
  /** The path of a local store. */
  readonly folder?: string;
  /** The service, bucket and prefix of a remote store, ending in "/" and without credentials. */
  readonly remote?: string;
}
