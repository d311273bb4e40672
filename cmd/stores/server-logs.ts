/**
 * Opens all the logs of a server for reading: its stores, and the lines that it has not flushed to
 * them. Those are turned into chunks and index files in memory, which readers see as part of the
 * store. Lines move from the write-ahead log (WAL) to the store, so the WAL is read first.
 */
import { join } from "node:path";
import { LocalWalDisk } from "../../adapters/disk/log-disk.ts";
import { describeWal } from "../../adapters/disk/wal-snapshot.ts";
import type { Config } from "../../core/config/config.ts";
import { VolatileObjectStore } from "../../core/lib/in-memory/object-store.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { sharesRings } from "../../core/server/settings/ring-settings.ts";
import { isObjectRefused } from "../../core/storage/objstore/failure.ts";
import { StoreIdentity } from "../../core/storage/store/identity.ts";
import { discoverSchema } from "../../core/storage/store/index/discover-schema.ts";
import { Buckets } from "../../core/storage/store/objects/buckets.ts";
import { overlayStore } from "../../core/storage/store/objects/overlay.ts";
import { type DiskIdentity, IdentityFile } from "../../core/storage/wal/identity-file.ts";
import type { Damage } from "../../core/storage/wal/segment-reader.ts";
import { runtime } from "../platform/runtime.ts";
import { assertBucketExists } from "./bucket-exists.ts";
import { createCommandBucket, type OpenBucketOptions, resolveStores } from "./open-buckets.ts";
import type { PeriodStore } from "./store-config.ts";

export interface ServerLogs {
  readonly buckets: Buckets;
  /** The name of each bucket. */
  readonly names: readonly string[];
  /** The objects of the first bucket, without the unflushed lines. */
  readonly stored: ObjectStore;
  /** What is put here appears in the last bucket. */
  readonly extra: ObjectStore;
  /** The server's data directory, if it is on this machine. */
  readonly dataDir: string | undefined;
  /** The server's configuration, if the command has it. */
  readonly config: Config | undefined;
  /** False if a server whose WAL was not read may have further lines. */
  readonly hasAllLines: boolean;
  /** The places in the WAL where lines are lost. */
  readonly damage: readonly Damage[];
  /** Whether the WAL has changed since it was read. */
  isOutdated(): Promise<boolean>;
}

export async function openServerLogs(options: OpenBucketOptions): Promise<ServerLogs> {
  const opened = await resolveStores(options);
  // With --store, a file only supplies the schema: the store may be a copy of the server's.
  const config =
    options.store === undefined || options.dataDir !== undefined ? opened.config : undefined;
  const server = await findServer(opened.stores, config, options);
  const state = server && (await describeWal(server.walDir));
  const extras = new Map<ObjectStore, ObjectStore>();
  const getExtra = ({ objects }: PeriodStore) =>
    extras.getOrInsertComputed(objects, () => new VolatileObjectStore(() => runtime.clock.nowMs()));
  let damage: Damage[] = [];
  if (server !== undefined) {
    const first = createCommandBucket(opened.stores[0]!, opened.schema, options);
    const { replayUnflushedLines } = await import("./unflushed-lines.ts");
    damage = await replayUnflushedLines(server, {
      schema: opened.schema ?? (await discoverSchema(first)),
      sources: opened.stores,
      targets: opened.stores.map((store) => {
        const { indexObjects: _, ...rest } = store;
        return { ...rest, objects: getExtra(store) };
      }),
    });
  }
  // Each store is wrapped once, because periods that share one are recognized by its identity.
  const overlays = new Map<ObjectStore, ObjectStore>();
  const stores = opened.stores.map((store) => {
    const wrap = (objects: ObjectStore) =>
      overlays.getOrInsertComputed(objects, () => overlayStore(objects, getExtra(store)));
    const { objects, indexObjects } = store;
    return {
      ...store,
      objects: wrap(objects),
      ...(indexObjects && { indexObjects: overlayStore(indexObjects, getExtra(store)) }),
    };
  });
  await assertBucketExists(stores);
  const { schema, usesSegments, unsupportedPeriods } = opened;
  const isMember =
    server?.identity.startCount !== undefined || (config !== undefined && sharesRings(config));
  return {
    buckets: new Buckets(
      stores.map((store) => createCommandBucket(store, schema, options, usesSegments)),
      unsupportedPeriods,
    ),
    names: stores.map(({ name }) => name),
    stored: opened.stores[0]!.objects,
    extra: getExtra(opened.stores.at(-1)!),
    dataDir: server?.dataDir,
    config,
    hasAllLines: server !== undefined && !isMember,
    damage,
    isOutdated: async () => server !== undefined && (await describeWal(server.walDir)) !== state,
  };
}

export interface LocalServer {
  readonly dataDir: string;
  readonly walDir: string;
  readonly identity: DiskIdentity;
}

/** Finds the WAL on this machine whose lines belong in the stores. */
async function findServer(
  stores: readonly PeriodStore[],
  config: Config | undefined,
  options: OpenBucketOptions,
): Promise<LocalServer | undefined> {
  const dataDir = config ? config.text("common.path_prefix") : stores[0]!.dataDir;
  if (dataDir === undefined) return undefined;
  const walDir = config ? config.text("ingester.wal.dir") : join(dataDir, "wal");
  const isNamed = options.dataDir !== undefined || stores[0]!.isDataDirNamed;
  const disk = new LocalWalDisk(walDir);
  const names = await disk.list("").catch((cause: Error) => {
    throw new Error(
      `the server's unflushed lines cannot be read, so run the command as the server's user: ${cause.message}`,
      { cause },
    );
  });
  if (names.length === 0) {
    if (options.dataDir === undefined) return undefined;
    throw new Error(`--data-dir ${dataDir} is not a server's data directory: ${walDir} is missing`);
  }
  const identity = await new IdentityFile(disk, options.logger).load();
  if (await isRecorded(stores, identity)) return { dataDir, walDir, identity };
  if (!isNamed) return undefined;
  throw new Error(
    `the server of ${dataDir} uses another store than ${stores[0]!.name}: name that store with --store or --config.file`,
  );
}

/** A WAL that records no store, such as Loki's, is taken as found. */
async function isRecorded(
  stores: readonly PeriodStore[],
  { stores: recorded = [] }: DiskIdentity,
): Promise<boolean> {
  for (const { objects } of stores) {
    const identity = new StoreIdentity(objects, runtime.random);
    for (const id of new Set(recorded.map((record) => record.id))) {
      const isFound = await identity.has(id).catch((error) => {
        if (isObjectRefused(error)) return true;
        throw error;
      });
      if (isFound) return true;
    }
  }
  return recorded.length === 0;
}
