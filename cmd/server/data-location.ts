/**
 * Where a server without a configuration file keeps chunks and rules: in its data directory.
 *
 * Earlier releases moved only the WAL with `common.path_prefix` and left chunks and rules in ./lokits-data.
 * Such an installation goes on using them there until its operator moves them.
 */
import { readdir, realpath } from "node:fs/promises";
import { resolve } from "node:path";
import { undefinedOn } from "../../adapters/disk/files.ts";
import { DEFAULT_DATA_DIR } from "../../core/config/default-server.ts";
import type { DataLocation, LoadedConfig } from "../../core/config/load.ts";

export async function locateData(
  dataDir: string,
  name: "chunks" | "rules",
  defaultDir = DEFAULT_DATA_DIR,
): Promise<DataLocation> {
  const path = `${dataDir}/${name}`;
  const oldPath = `${defaultDir}/${name}`;
  if (path === oldPath || (await entries(oldPath)).length === 0) return { path };
  if ((await realpath(oldPath)) === (await realpath(path).catch(() => ""))) return { path };

  const present = await entries(dataDir);
  const hasRunWithoutChunks = isServerDirectory(present) && !present.includes("chunks");
  const isSplit = hasRunWithoutChunks || !isServerDirectory(await entries(defaultDir));
  if (isSplit && (await entries(path)).length === 0) {
    return {
      path: oldPath,
      warning: `${name} are still kept in ${oldPath}, outside the data directory: stop the server and move that directory to ${path}`,
    };
  }
  return { path, warning: `${oldPath} is not read: this server keeps its ${name} in ${path}` };
}

/** A warning if the default server was given another store while its data directory has chunks. */
export async function abandonedChunks({
  config,
  isDefaultServer,
}: LoadedConfig): Promise<string[]> {
  const path = `${config.text("common.path_prefix")}/chunks`;
  const isInUse =
    config.items("schema_config.configs")[0]?.["object_store"] === "filesystem" &&
    resolve(config.text("storage_config.filesystem.directory")) === resolve(path);
  if (!isDefaultServer || isInUse || !(await entries(path)).includes("index")) return [];
  return [
    `the logs in ${path} are not read, because another store is configured: lokits compact migrate copies them`,
  ];
}

function isServerDirectory(names: readonly string[]): boolean {
  return names.includes("wal") || names.includes("begun.json");
}

async function entries(directory: string): Promise<string[]> {
  return (await undefinedOn(["ENOENT", "ENOTDIR", "EACCES"], readdir(directory))) ?? [];
}
