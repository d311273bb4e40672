/**
 * Opens stored logs from a --store address or a configuration file. Without a configuration, the
 * schema is discovered from the contents.
 *
 * A `Bucket` reads and writes Loki's chunks and index in one object store. `Buckets` combines
 * several, because each schema period may use a different store.
 */

import type { Config } from "../../core/config/config.ts";
import type { LimitsProvider } from "../../core/model/limits.ts";
import type { Schema } from "../../core/model/schema.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import { Bucket, type SegmentSettings } from "../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../core/storage/store/index/discover-schema.ts";
import type { UnsupportedPeriod } from "../../core/storage/store/index/unsupported-periods.ts";
import { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { startSegmentBuild } from "../platform/background.ts";
import { runtime } from "../platform/runtime.ts";
import { UsageError } from "../terminal/flags.ts";
import { assertBucketExists, assertCanBeWritten } from "./bucket-exists.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";
import { openCommandStore } from "./data-directory.ts";
import {
  type ConfiguredStore,
  describesServer,
  openServerStores,
  type PeriodStore,
  type ServerFlags,
} from "./store-config.ts";

export interface OpenBucketOptions extends ServerFlags {
  /** The value of `--store`: a path or a bucket URL. */
  readonly store: string | undefined;
  /** Overrides how the configuration file is read. */
  readonly readConfig?: ((path: string) => Promise<string>) | undefined;
  readonly logger: Logger;
  /** Whether the bucket must exist and contain data. */
  readonly mustExist?: boolean;
}

/** Opens a single bucket. Throws UsageError if the configuration has several stores. */
export async function openBucket(options: OpenBucketOptions): Promise<Bucket> {
  const { stores, schema } = await openStores(options);
  if (stores.length > 1) {
    const names = stores.map(({ name }) => name).join(", ");
    throw new UsageError(`the configuration has periods in ${names}: select one with --store`);
  }
  return createCommandBucket(stores[0]!, schema, options);
}

/**
 * Opens one bucket per store. Throws UsageError if neither a store nor a configuration is given.
 */
export async function openBuckets(options: OpenBucketOptions): Promise<Buckets> {
  const { stores, schema, unsupportedPeriods, usesSegments } = await openStores(options);
  return new Buckets(
    stores.map((store) => createCommandBucket(store, schema, options, usesSegments)),
    unsupportedPeriods,
  );
}

/** Opens one bucket per store, each paired with a name to show in messages. */
export async function openNamedBuckets(
  options: OpenBucketOptions,
): Promise<{ readonly name: string; readonly bucket: Bucket }[]> {
  const { stores, schema } = await openStores(options);
  return stores.map((store) => ({
    name: store.name,
    bucket: createCommandBucket(store, schema, options),
  }));
}

/** Opens the buckets for writing, discovering the schema if none is configured. */
export async function openWritableBuckets(
  options: OpenBucketOptions,
): Promise<{ buckets: Buckets; schema: Schema }> {
  const { all, schema } = await openBuckets(options);
  if (schema !== undefined) return { buckets: new Buckets(all), schema };
  const discovered = await discoverSchema(all[0]!);
  return { buckets: new Buckets([all[0]!.withSchema(discovered)]), schema: discovered };
}

export interface ServerBucketDeps {
  readonly limits: LimitsProvider;
  readonly logger: Logger;
  readonly meter?: Meter;
  /** Identifies this process in the names of the index files that it uploads. */
  readonly uploader: string;
  /** If true, queries fail fast on an unreachable store and continue without its data. */
  readonly failFast?: boolean;
  readonly segments?: SegmentSettings;
}

/** Gives a command the buckets of a server's stores, which are already open. */
export function createServerBuckets(
  { stores, schema, unsupportedPeriods }: Omit<ConfiguredStore, "setTelemetry">,
  deps: ServerBucketDeps,
): Buckets {
  return new Buckets(
    stores.map((store) => makeBucket(store, schema, deps)),
    unsupportedPeriods,
  );
}

interface Stores {
  readonly config?: Config;
  /** Whether the configuration enables index segments, which let queries skip chunks. */
  readonly usesSegments?: boolean;
  readonly stores: readonly PeriodStore[];
  readonly schema?: Schema;
  /** The schema periods that lokits cannot read. */
  readonly unsupportedPeriods?: readonly UnsupportedPeriod[];
}

async function openStores(options: OpenBucketOptions): Promise<Stores> {
  const opened = await resolveStores(options);
  if (options.mustExist === true) await assertBucketExists(opened.stores);
  else await assertCanBeWritten(opened.stores);
  return opened;
}

/** Opens the stores without checking their contents. */
export async function resolveStores(options: Omit<OpenBucketOptions, "logger">): Promise<Stores> {
  const { store, readConfig } = options;
  if (describesServer(options)) return await openServerStores(options, store, readConfig);
  if (store === undefined) throw new UsageError("--store or --config.file is required");
  return { stores: [{ ...(await openCommandStore(store)), indexPrefix: "index/" }] };
}

export function createCommandBucket(
  store: PeriodStore,
  schema: Schema | undefined,
  { logger }: OpenBucketOptions,
  usesSegments = true,
) {
  const uploader = `lokits-${runtime.clock.now()}`;
  return makeBucket(store, schema, {
    limits: COMMAND_LIMITS,
    logger,
    uploader,
    segments: { enabled: usesSegments, startBuild: startSegmentBuild },
  });
}

function makeBucket(
  { objects, form, periods, indexPrefix, indexObjects, measureDisk }: PeriodStore,
  schema: Schema | undefined,
  deps: ServerBucketDeps,
): Bucket {
  const { clock, codecs } = runtime;
  return new Bucket({
    objects,
    form,
    measureDisk,
    indexPrefix,
    codecs,
    clock,
    ...(schema !== undefined && { schema }),
    ...(periods !== undefined && { periods }),
    ...(indexObjects !== undefined && { indexObjects }),
    ...deps,
  });
}
