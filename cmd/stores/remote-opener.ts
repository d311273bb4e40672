/**
 * The interface through which every cloud storage provider (S3, GCS, Azure) is opened, either from
 * a `--store` URL or from its block in the configuration. providers.ts lists the implementations.
 */

import { keysBelow } from "../../core/config/keys.ts";
import type { Value } from "../../core/config/value.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import type { MeasureDisk, ObjectStore } from "../../core/ports/object-store.ts";
import type { KeyForm } from "../../core/storage/store/chunks/chunk-store.ts";

export interface RemoteOpener {
  /** Opens a store from its URL. Throws UsageError if the URL is invalid. */
  openFromUrl(address: string): Promise<OpenedStore>;
  /**
   * Opens from a configuration block. Throws BadRequest with Loki's messages for invalid settings.
   */
  openFromConfig(read: SettingReader, telemetry: StoreTelemetry): Promise<RemoteBucket>;
}

/** Reads one setting from the provider's configuration block. */
export type SettingReader = (key: string) => Value | undefined;

/**
 * Reads the keys of a provider's block in `storage_config` into nested objects, with durations in
 * milliseconds. The `Options` of each provider have the names of those keys. A key without a value
 * becomes an empty string, zero or false.
 */
export function readOptions<Options>(block: string, read: SettingReader): Options {
  const options: Record<string, Record<string, unknown>> = {};
  for (const { path, type } of keysBelow(`storage_config.${block}`)) {
    if (type === "free") continue;
    const names = path.split(".").slice(2);
    const value = read(names.join(".")) ?? "";
    const parent: Record<string, unknown> =
      names.length > 1 ? (options[names[0]!] ??= {}) : options;
    if (type === "bool") parent[names.at(-1)!] = value === true;
    else if (type === "int") parent[names.at(-1)!] = Number(value);
    else parent[names.at(-1)!] = type === "duration" ? Number(value) / 1e6 : String(value);
  }
  return options as Options;
}

/**
 * Where a store client reports request metrics, and warnings about features that the service lacks.
 * It also carries a retry override.
 */
export interface StoreTelemetry {
  readonly meter?: Pick<Meter, "observe">;
  readonly logger?: Logger;
  /** Overrides the configured number of attempts, to fail quickly. */
  readonly maxAttempts?: number;
}

/** A client for a whole bucket, before the configured key prefix is applied. */
export interface RemoteBucket {
  readonly objects: ObjectStore;
  /**
   * The replacement for ":" in chunk keys. The caller applies it, with the key prefix, through
   * `bucketView`.
   */
  readonly chunkDelimiter?: string | undefined;
  /** The service and bucket, in the format of `OpenedStore.remote`. */
  readonly remote: string | undefined;
}

/** An open object store and its location. */
export interface OpenedStore {
  readonly objects: ObjectStore;
  /** The naming scheme that Loki uses for chunk objects in this kind of store. */
  readonly form: KeyForm;
  /** The name to show in messages. */
  readonly name: string;
  /** The path of a local store. */
  readonly folder?: string;
  readonly measureDisk?: MeasureDisk;
  /** The service, bucket and prefix of a remote store, ending in "/" and without credentials. */
  readonly remote?: string;
}
