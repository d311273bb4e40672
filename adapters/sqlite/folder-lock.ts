/**
 * An exclusive directory lock, implemented as an SQLite lock on an empty file. The kernel releases
 * it however the process exits, it works across containers on one host, and it needs no cleanup.
 */
import { join } from "node:path";
import { openSqlite, type SqliteFile } from "./driver.ts";

const FILE = "lokits.lock";

/**
 * "taken" means that another process holds the lock; "none" that locking is unsupported, as on some
 * network mounts.
 */
export type FolderLock = { readonly release: () => void } | "taken" | "none";

/** Tries to lock an existing directory, without waiting. */
export function lockFolder(folder: string): FolderLock {
  let file: SqliteFile | undefined;
  try {
    file = openSqlite(join(folder, FILE));
    file.exec("PRAGMA busy_timeout = 0");
    // Locking must work on a full disk, and SQLite would create a journal file even though nothing
    // is written.
    file.exec("PRAGMA journal_mode = MEMORY");
    file.exec("BEGIN EXCLUSIVE");
    const lockedFile = file;
    return { release: () => lockedFile.close() };
  } catch (error) {
    file?.close();
    return isBusy(error) ? "taken" : "none";
  }
}

function isBusy(error: unknown): boolean {
  return (error as { code?: unknown }).code === "SQLITE_BUSY";
}
