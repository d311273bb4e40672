/**
 * Migrates a default server of release 0.2.0 or earlier, which kept chunks and rules in ./lokits-data
 * even if its data directory was elsewhere. They are linked instead of moved, because that is atomic,
 * needs no space, and does no harm if they should be another server's.
 */
import { mkdir, rmdir, symlink } from "node:fs/promises";
import { resolve } from "node:path";
import { ignoreErrorCodes } from "../../adapters/disk/files.ts";
import type { Config } from "../../core/config/config.ts";
import { DEFAULT_DATA_DIR } from "../../core/config/default-server.ts";
import { MARKER_FILE } from "./directory-marker.ts";
import { listEntries } from "./unread-chunks.ts";

/** Returns a warning for each link that it creates. */
export async function linkSplitDirectories(
  config: Config,
  oldDir = DEFAULT_DATA_DIR,
): Promise<string[]> {
  const dataDir = config.text("common.path_prefix");
  if (config.items("schema_config.configs")[0]?.["object_store"] !== "filesystem") return [];
  const names = await listEntries(dataDir);
  const lacksItsChunks = hasServerFiles(names) && !names.includes("chunks");
  if (!lacksItsChunks && hasServerFiles(await listEntries(oldDir))) return [];
  const warnings: string[] = [];
  for (const name of ["chunks", "rules"]) {
    const [oldPath, path] = [resolve(oldDir, name), resolve(dataDir, name)];
    if (resolve(config.text(`common.storage.filesystem.${name}_directory`)) !== path) continue;
    if ((await listEntries(oldPath)).length === 0 || (await listEntries(path)).length > 0) continue;
    await mkdir(dataDir, { recursive: true, mode: 0o700 });
    await ignoreErrorCodes(["ENOENT"], rmdir(path));
    await symlink(oldPath, path, "junction");
    warnings.push(
      `${path} is now a link to ${oldPath}, which has this server's ${name}: keep that directory, or stop the server and move it in place of the link`,
    );
  }
  return warnings;
}

function hasServerFiles(names: readonly string[]): boolean {
  return names.includes("wal") || names.includes(MARKER_FILE);
}
