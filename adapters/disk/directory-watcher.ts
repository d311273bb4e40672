/**
 * Polls directories for added or removed entries. OS notifications miss network disks and container
 * volumes.
 */
import { tryStat } from "./file-identity.ts";

export class DirectoryWatcher {
  #mtimeByFolder = new Map<string, number>();

  /** Replaces the set of watched directories. */
  watch(folders: Iterable<string>): void {
    this.#mtimeByFolder = new Map([...folders].map((folder) => [folder, readMtimeMs(folder)]));
  }

  get count(): number {
    return this.#mtimeByFolder.size;
  }

  /** Returns true if any watched directory has changed since the previous poll. */
  poll(): boolean {
    let hasChanged = false;
    for (const [folder, before] of this.#mtimeByFolder) {
      const now = readMtimeMs(folder);
      if (now === before) continue;
      this.#mtimeByFolder.set(folder, now);
      hasChanged = true;
    }
    return hasChanged;
  }
}

function readMtimeMs(folder: string): number {
  return tryStat(folder)?.mtimeMs ?? 0;
}
