/** Keeps the logs of a server without a configuration file from silently disappearing when it gets another store. */
import { readdir } from "node:fs/promises";
import { resolve } from "node:path";
import { ignoreErrorCodes } from "../../adapters/disk/files.ts";
import type { Config } from "../../core/config/config.ts";
import type { LoadedConfig } from "../../core/config/load.ts";
import { getMigrationKey } from "../stores/data-directory.ts";
import { openConfigured } from "../stores/store-config.ts";

/**
 * Returns a warning if the data directory contains chunks that are no longer read because another
 * store is configured.
 */
export async function unreadLocalChunkWarnings({
  config,
  isDefaultServer,
  verify,
  healthUrl,
}: LoadedConfig): Promise<string[]> {
  if (!isDefaultServer) return [];
  const path = `${config.text("common.path_prefix")}/chunks`;
  const isInUse =
    config.items("schema_config.configs")[0]?.["object_store"] === "filesystem" &&
    resolve(config.text("storage_config.filesystem.directory")) === resolve(path);
  if (isInUse) return [];
  const hasStoredLogs = (await listEntries(path)).includes("index");
  if (!hasStoredLogs) return [];
  // Only a real start may call the store.
  if (!verify && healthUrl === undefined && (await wasMigrated(config).catch(() => false)))
    return [];
  return [
    `the logs in ${path} are not read, because another store is configured: lokits compact migrate copies them`,
  ];
}

async function wasMigrated(config: Config): Promise<boolean> {
  const key = await getMigrationKey(config.text("common.path_prefix"));
  const { objects } = (await openConfigured(config, { maxAttempts: 2 })).stores[0]!;
  return (await objects.get(key, { signal: AbortSignal.timeout(5000) })) !== undefined;
}

/** Lists a directory. One that is missing or unreadable counts as empty. */
export async function listEntries(directory: string): Promise<string[]> {
  return (await ignoreErrorCodes(["ENOENT", "ENOTDIR", "EACCES"], readdir(directory))) ?? [];
}
