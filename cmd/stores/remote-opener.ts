/** The interface that each kind of remote object store implements. */
import type { Value } from "../../core/config/value.ts";
import type { Journal } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import type { OpenedStore } from "./opened-store.ts";

export interface RemoteOpener {
  /** Throws UsageError for an address that is none. */
  byAddress(address: string): Promise<OpenedStore>;
  /** By the keys of its block. Throws BadRequest in Loki's words for settings that cannot be. */
  bySettings(read: ReadKey, told: Told): Promise<RemoteBucket>;
}

export type ReadKey = (key: string) => Value | undefined;

/** Who hears of each request, and of what the service does not take. */
export interface Told {
  readonly meter?: Pick<Meter, "observe">;
  readonly journal?: Journal;
  /** Tries of one request, for a caller that wants a quick error and not the configured patience. */
  readonly triesMax?: number;
}

export interface RemoteBucket {
  readonly objects: ObjectStore;
  /** To be applied together with the prefix, by `bucketView`. */
  readonly chunkDelimiter?: string | undefined;
  /** As `OpenedStore.remote`. */
  readonly remote: string | undefined;
}
