/** Locks the WAL directory for this process. */
import { mkdir } from "node:fs/promises";
import { lockFolder } from "../../../adapters/sqlite/folder-lock.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { withKeysInError } from "../../platform/error-keys.ts";

/**
 * Returns the unlock function. Throws, naming the setting, if the directory cannot be created or
 * another process has locked it ("taken"). If locking is unavailable ("none"), it only warns.
 */
export async function lockWalFolder(folder: string, logger: Logger): Promise<() => void> {
  const key = `ingester.wal.dir ${folder}`;
  await withKeysInError(key, () => mkdir(folder, { recursive: true }));
  const lock = lockFolder(folder);
  if (lock === "taken") {
    throw new Error(
      `${key} is in use by another lokits: two processes would delete each other's WAL; give this one its own directory (ingester.wal.dir, or common.path_prefix)`,
    );
  }
  if (lock === "none") {
    logger.log("warn", "cannot lock the WAL directory: make sure that no other process uses it", {
      folder,
    });
  }
  return lock === "none" ? () => {} : lock.release;
}
