/**
 * Closes the server's existing directories to other accounts. New files need no such step, because
 * cmd/lokits.ts sets the umask.
 *
 * Only a directory that every account can enter is changed, so one that an operator has shared with
 * a group stays shared. Closing a directory protects all files below it, whatever their modes.
 */

import { chmod, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Logger } from "../../core/ports/logger.ts";
import type { AppSettings } from "./config.ts";

const OTHERS = 0o007;
const GROUP_AND_OTHERS = 0o077;
/** Marks a directory that accounts share, such as /tmp. */
const STICKY = 0o1000;

const WORKING_FOLDER_KEYS = [
  "ingester.wal.dir",
  "compactor.working_directory",
  "ruler.wal.dir",
  "storage_config.tsdb_shipper.active_index_directory",
  "storage_config.tsdb_shipper.cache_location",
  "storage_config.boltdb_shipper.active_index_directory",
  "storage_config.boltdb_shipper.cache_location",
];

export async function closeOpenFolders(settings: AppSettings, logger: Logger): Promise<void> {
  for (const folder of await listOwnFolders(settings)) {
    const mode = await readMode(folder);
    if ((mode & OTHERS) === 0 || (mode & STICKY) !== 0) continue;
    await chmod(folder, mode & ~GROUP_AND_OTHERS).catch((err) =>
      logger.log("warn", "other accounts can enter this directory; run chmod o= on it", {
        folder,
        err,
      }),
    );
  }
}

async function listOwnFolders({ loaded, dataDir, storage }: AppSettings): Promise<string[]> {
  // The other directories of a read-only server belong to Loki.
  if (loaded.readOnlyFolder !== undefined) return [loaded.readOnlyFolder];
  // A default such as `wal` is relative to the current directory, and may be another program's.
  const folders = WORKING_FOLDER_KEYS.filter((key) => !loaded.config.isDefault(key)).map((key) =>
    loaded.config.text(key),
  );
  if (loaded.config.bool("ingester.wal.enabled"))
    folders.push(loaded.config.text("ingester.wal.dir"));
  if (dataDir !== "") {
    folders.push(...["rules", "ruler-wal", "collect"].map((name) => join(dataDir, name)));
    // This file is written only into an empty directory, which therefore has no other purpose.
    if (await hasOpenEntry(dataDir, ["begun.json"])) folders.push(dataDir);
  }
  // A store may be a directory with other uses, so it is closed only if it exposes logs.
  for (const { folder } of storage.stores) {
    if (folder !== undefined && (await hasOpenEntry(folder, ["index", "lokits"])))
      folders.push(folder);
  }
  return [...new Set(folders.filter((folder) => folder !== "").map((folder) => resolve(folder)))];
}

async function hasOpenEntry(folder: string, names: readonly string[]): Promise<boolean> {
  const modes = await Promise.all(names.map((name) => readMode(join(folder, name))));
  return modes.some((mode) => (mode & OTHERS) !== 0);
}

/** Returns 0 for a path that cannot be examined. The component that needs it reports the error. */
async function readMode(path: string): Promise<number> {
  return ((await stat(path).catch(() => undefined))?.mode ?? 0) & 0o7777;
}
