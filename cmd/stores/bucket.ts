/** Opens buckets by an address or a configuration; their schema comes from the latter, or from what is in them. */

import type { MemoryCache } from "../../core/lib/cache/cache.ts";
import type { LimitsProvider } from "../../core/model/limits.ts";
import type { Schema } from "../../core/model/schema.ts";
import type { Journal } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import { Bucket, type SegmentSettings } from "../../core/storage/store/bucket.ts";
import { discoverSchema } from "../../core/storage/store/index/discover.ts";
import type { IndexKeeping } from "../../core/storage/store/index/index-files.ts";
import type { UnreadPeriod } from "../../core/storage/store/index/unread-periods.ts";
import { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { runtime } from "../platform/runtime.ts";
import { UsageError } from "../terminal/flags.ts";
import { assertBucketExists, assertCanBeWritten } from "./bucket-exists.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";
import { commandSegments } from "./segments.ts";
import { openStore } from "./store.ts";
import { type ConfiguredStore, type PeriodStore, storeOfConfig } from "./store-config.ts";

export interface BucketAddress {
  readonly store: string | undefined;
  readonly config: string | undefined;
  /** How the text of the configuration is come by, when not as it lies on disk. */
  readonly readConfig?: ((path: string) => Promise<string>) | undefined;
  readonly journal: Journal;
  /** Whether there must be such a bucket and something in it; otherwise it may be new. */
  readonly mustExist?: boolean;
}

/** The one bucket that is meant. Throws UsageError when it is not known which of several. */
export async function openBucket(address: BucketAddress): Promise<Bucket> {
  const { stores, schema } = await openStores(address);
  if (stores.length > 1) {
    const names = stores.map(({ name }) => name).join(", ");
    throw new UsageError(`the configuration has periods in ${names}: say which with --store`);
  }
  return bucketOf(stores[0]!, schema, address);
}

/** All buckets that are meant. Throws UsageError when neither a store nor a configuration is given. */
export async function openBuckets(address: BucketAddress): Promise<Buckets> {
  const { stores, schema, unread, usesSegments } = await openStores(address);
  return new Buckets(
    stores.map((store) => bucketOf(store, schema, address, usesSegments)),
    unread,
  );
}

/** The same, each with what it is called in messages. */
export async function openNamedBuckets(
  address: BucketAddress,
): Promise<{ readonly name: string; readonly bucket: Bucket }[]> {
  const { stores, schema } = await openStores(address);
  return stores.map((store) => ({ name: store.name, bucket: bucketOf(store, schema, address) }));
}

/** All of them, to be written. */
export async function writableBuckets(
  address: BucketAddress,
): Promise<{ buckets: Buckets; schema: Schema }> {
  const { all, schema } = await openBuckets(address);
  if (schema !== undefined) return { buckets: new Buckets(all), schema };
  const known = await withSchema(all[0]!);
  return { buckets: new Buckets([known.bucket]), schema: known.schema };
}

/** What a server needs beside its stores. */
export interface BucketParts {
  readonly limits: LimitsProvider;
  readonly journal: Journal;
  readonly meter?: Meter;
  readonly uploader: string;
  /** Queries do without what a store does not give while it is away. */
  readonly impatient?: boolean;
  readonly segments?: SegmentSettings;
  readonly memory?: MemoryCache;
  readonly cacheBytes?: number;
  /** How each store's index files are kept, in the order of the stores. */
  readonly keepings?: readonly IndexKeeping[];
}

/** The buckets of a configuration that is loaded. */
export function bucketsOf(
  { stores, schema, unread }: ConfiguredStore,
  { keepings = [], ...parts }: BucketParts,
): Buckets {
  return new Buckets(
    stores.map((store, index) => makeBucket(store, schema, parts, keepings[index])),
    unread,
  );
}

async function withSchema(bucket: Bucket): Promise<{ bucket: Bucket; schema: Schema }> {
  if (bucket.schema !== undefined) return { bucket, schema: bucket.schema };
  const schema = await discoverSchema(bucket);
  return { bucket: bucket.withSchema(schema), schema };
}

interface Stores {
  readonly usesSegments?: boolean;
  readonly stores: readonly PeriodStore[];
  readonly schema?: Schema;
  readonly unread?: readonly UnreadPeriod[];
}

async function openStores(address: BucketAddress): Promise<Stores> {
  const opened = await storesAt(address);
  if (address.mustExist === true) await assertBucketExists(opened.stores);
  else await assertCanBeWritten(opened.stores);
  return opened;
}

/** The stores of an address, whatever they hold. */
export async function storesAt({
  store,
  config,
  readConfig,
}: Pick<BucketAddress, "store" | "config" | "readConfig">): Promise<Stores> {
  if (config !== undefined) return await storeOfConfig(config, store, readConfig);
  if (store === undefined) throw new UsageError("--store or --config.file is wanted");
  return { stores: [{ ...(await openStore(store)), indexPrefix: "index/" }] };
}

function bucketOf(
  store: PeriodStore,
  schema: Schema | undefined,
  { journal }: BucketAddress,
  usesSegments = true,
) {
  const uploader = `lokits-${runtime.clock.now()}`;
  return makeBucket(store, schema, {
    limits: COMMAND_LIMITS,
    journal,
    uploader,
    segments: commandSegments(usesSegments),
  });
}

function makeBucket(
  { objects, form, periods, indexPrefix, indexObjects }: PeriodStore,
  schema: Schema | undefined,
  parts: Omit<BucketParts, "keepings">,
  keeping: IndexKeeping = {},
): Bucket {
  const { clock, codecs } = runtime;
  return new Bucket({
    objects,
    form,
    indexPrefix,
    codecs,
    clock,
    ...(schema !== undefined && { schema }),
    ...(periods !== undefined && { periods }),
    ...(indexObjects !== undefined && { indexObjects }),
    ...parts,
    keeping,
  });
}
