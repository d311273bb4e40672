/**
 * Keeps stored logs from silently disappearing when the place where they are stored changes. These
 * startup checks apply only to a server that runs without a configuration file.
 *
 * Such a server stores chunks and rules in its data directory (`common.path_prefix`). Earlier
 * releases always stored them in ./lokits-data, even if the data directory was set to another path.
 */
import { readdir, realpath } from "node:fs/promises";
import { resolve } from "node:path";
import { ignoreErrorCodes } from "../../adapters/disk/files.ts";
import type { Config } from "../../core/config/config.ts";
import { DEFAULT_DATA_DIR } from "../../core/config/default-server.ts";
import type { DataLocation, LoadedConfig } from "../../core/config/load.ts";
import { getMigrationKey } from "../stores/data-directory.ts";
import { openConfigured } from "../stores/store-config.ts";

/**
 * Chooses the directory for chunks or for rules. For example, with the data directory /data, chunks
 * belong in /data/chunks. But if that is empty and an earlier release left this server's chunks in
 * ./lokits-data/chunks, the old directory stays in use. Whenever the old directory has files, the
 * result includes a warning that says which of the two is read.
 */
export async function chooseStorageDirectory(
  dataDir: string,
  dataKind: "chunks" | "rules",
  legacyDir = DEFAULT_DATA_DIR,
): Promise<DataLocation> {
  const path = `${dataDir}/${dataKind}`;
  const legacyPath = `${legacyDir}/${dataKind}`;
  if (path === legacyPath || (await isEmpty(legacyPath))) return { path };
  if (await isSameDirectory(legacyPath, path)) return { path };

  if ((await ownsLegacyFiles(dataDir, legacyDir)) && (await isEmpty(path))) {
    return {
      path: legacyPath,
      warning: `${dataKind} are still kept in ${legacyPath}, outside the data directory: stop the server and move that directory to ${path}`,
    };
  }
  return {
    path,
    warning: `${legacyPath} is not read: this server keeps its ${dataKind} in ${path}`,
  };
}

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

/** Whether the files in the old directory are this server's, rather than another server's. */
async function ownsLegacyFiles(dataDir: string, legacyDir: string): Promise<boolean> {
  const dataDirEntries = await listEntries(dataDir);
  const hasStoredChunksElsewhere =
    hasServerFiles(dataDirEntries) && !dataDirEntries.includes("chunks");
  if (hasStoredChunksElsewhere) return true;
  const isUsedByAnotherServer = hasServerFiles(await listEntries(legacyDir));
  return !isUsedByAnotherServer;
}

/** A server creates a write-ahead log or the file `begun.json` in its data directory. */
function hasServerFiles(names: readonly string[]): boolean {
  return names.includes("wal") || names.includes("begun.json");
}

/** Whether both paths lead to one directory, for example through a symbolic link. */
async function isSameDirectory(existingPath: string, otherPath: string): Promise<boolean> {
  return (await realpath(existingPath)) === (await realpath(otherPath).catch(() => ""));
}

async function isEmpty(directory: string): Promise<boolean> {
  return (await listEntries(directory)).length === 0;
}

/** Lists a directory. One that is missing or unreadable counts as empty. */
async function listEntries(directory: string): Promise<string[]> {
  return (await ignoreErrorCodes(["ENOENT", "ENOTDIR", "EACCES"], readdir(directory))) ?? [];
}
