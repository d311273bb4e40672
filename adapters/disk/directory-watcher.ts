/**
 * Polls directories for added or removed entries. OS notifications miss network disks and container
 * volumes.
 */
import { tryStat } from "./file-identity.ts";

export class DirectoryWatcher {
  #changed = new Map<string, number>();

  /** Replaces the set of watched directories. */
  watch(folders: Iterable<string>): void {
    this.#changed = new Map([...folders].map((folder) => [folder, changedMs(folder)]));
  }

  get count(): number {
    return this.#changed.size;
  }

  /** True once for each change. */
  poll(): boolean {
    let hasChanged = false;
    for (const [folder, before] of this.#changed) {
      const now = changedMs(folder);
      if (now === before) continue;
      this.#changed.set(folder, now);
      hasChanged = true;
    }
    return hasChanged;
  }
}

function changedMs(folder: string): number {
  return tryStat(folder)?.mtimeMs ?? 0;
}
