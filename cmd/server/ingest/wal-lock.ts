/** Locks the directory of the write-ahead log (WAL), so that two servers cannot use it at once. */
import { mkdir } from "node:fs/promises";
import { lockFolder } from "../../../adapters/sqlite/folder-lock.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { withKeysInError } from "../../platform/error-keys.ts";

/**
 * Creates and locks the directory, and returns the function that unlocks it. Throws if another
 * process holds the lock. On a system that cannot lock directories, it only logs a warning.
 */
export async function lockWalFolder(folder: string, logger: Logger): Promise<() => void> {
  const setting = `ingester.wal.dir ${folder}`;
  await withKeysInError(setting, () => mkdir(folder, { recursive: true }));
  const lock = lockFolder(folder);
  if (lock === "taken") {
    throw new Error(
      `${setting} is in use by another lokits: two processes would delete each other's WAL; give this one its own directory (ingester.wal.dir, or common.path_prefix)`,
    );
  }
  if (lock === "none") {
    logger.log("warn", "cannot lock the WAL directory: make sure that no other process uses it", {
      folder,
    });
    return () => {};
  }
  return lock.release;
}
