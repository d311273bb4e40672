/** The folder of the write-ahead log, which one process has for itself. */
import { mkdir } from "node:fs/promises";
import { lockFolder } from "../../../adapters/sqlite/folder-lock.ts";
import type { Journal } from "../../../core/ports/logger.ts";
import { withKeysInError } from "../../platform/error-keys.ts";

/** Gives what lets go of it. Throws, naming the key, when it cannot be made or another process has it. */
export async function lockWalFolder(folder: string, journal: Journal): Promise<() => void> {
  const key = `ingester.wal.dir ${folder}`;
  await withKeysInError(key, () => mkdir(folder, { recursive: true }));
  const lock = lockFolder(folder);
  if (lock === "taken") {
    throw new Error(
      `${key} is in use by another lokits: two would take each other's log away; give this one a folder of its own (ingester.wal.dir, or common.path_prefix)`,
    );
  }
  if (lock === "none") {
    journal.log(
      "warn",
      "the folder of the WAL cannot be locked: see to it that no other process uses it",
      {
        folder,
      },
    );
  }
  return lock === "none" ? () => {} : lock.release;
}
