/** Keeps the logs of a server without a configuration file from silently disappearing when it gets another store. */
import { readdir } from "node:fs/promises";
import { resolve } from "node:path";
import { ignoreErrorCodes } from "../../adapters/disk/files.ts";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import type { LoadedConfig } from "../../core/config/load.ts";
import {
  describeSource,
  readMigrationRecord,
} from "../../core/storage/compactor/migration-record.ts";
import { openConfigured } from "../stores/store-config.ts";

/**
 * Returns a warning if the data directory contains chunks that are no longer read because another
 * store is configured. Throws if that store has only some of them, because it would pass for complete.
 */
export async function unreadLocalChunkWarnings({
  config,
  isDefaultServer,
}: LoadedConfig): Promise<string[]> {
  if (!isDefaultServer) return [];
  const dataDir = config.text("common.path_prefix");
  const path = `${dataDir}/chunks`;
  const isInUse =
    config.items("schema_config.configs")[0]?.["object_store"] === "filesystem" &&
    resolve(config.text("storage_config.filesystem.directory")) === resolve(path);
  if (isInUse) return [];
  const hasStoredLogs = (await listEntries(path)).includes("index");
  if (!hasStoredLogs) return [];
  const command = `lokits compact migrate --data-dir ${dataDir} --to STORE`;
  const advice = `the logs in ${path} are not read, because another store is configured: ${command} copies them`;
  const name = `file://${resolve(path)}`;
  const source = await describeSource(new DiskObjectStore(path), { name, indexPrefix: "index/" });
  const { objects } = (await openConfigured(config, { maxAttempts: 2 })).stores[0]!;
  // A server must start during an outage.
  const signal = AbortSignal.timeout(5000);
  const record = await readMigrationRecord(objects, source, { signal }).catch(() => undefined);
  if (record === undefined) return [advice];
  if (record.copiedVersion === source.version) return [];
  throw new Error(
    `the store lacks some of the logs in ${path}, because their migration is unfinished or they have changed since: repeat ${command}, or move that folder away to do without them`,
  );
}

/** Lists a directory. One that is missing or unreadable counts as empty. */
export async function listEntries(directory: string): Promise<string[]> {
  return (await ignoreErrorCodes(["ENOENT", "ENOTDIR", "EACCES"], readdir(directory))) ?? [];
}
