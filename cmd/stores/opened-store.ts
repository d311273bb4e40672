import type { ObjectStore } from "../../core/ports/object-store.ts";
import type { KeyForm } from "../../core/storage/store/chunks/chunks.ts";

/** A bucket that was opened, and what is known of where it lies. */
export interface OpenedStore {
  readonly objects: ObjectStore;
  /** How Loki would name chunk objects there. */
  readonly form: KeyForm;
  /** For messages. */
  readonly name: string;
  /** Where it lies on this machine's disk, when it does. */
  readonly folder?: string;
  /** Where it lies elsewhere: service, bucket and prefix, ending in "/"; never with keys. */
  readonly remote?: string;
}
