/**
 * Index files that were written a moment ago, here or by others. A store whose copies lag may leave them out of a
 * listing that comes later. So such a file stays known until it has been looked for by its own name; one that is
 * older and missing was removed.
 */
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { folderOf, type Listing } from "./listing.ts";

/** So long after its writing a file may be missing in a listing. */
const YOUNG_MS = 600_000;

export interface YoungFilesOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
}

export class YoungFiles {
  readonly #options: YoungFilesOptions;
  /** When each was written, by folder and name. A name that ends in "/" is a folder that has one. */
  readonly #folders = new Map<string, Map<string, number>>();

  constructor(options: YoungFilesOptions) {
    this.#options = options;
  }

  add(key: string, writtenMs: number): void {
    const oldestMs = this.#options.clock.nowMs() - YOUNG_MS;
    if (writtenMs <= oldestMs) return;
    for (let path = key; path !== ""; path = folderOf(path)) {
      const folder = folderOf(path);
      const names = this.#folders.get(folder) ?? new Map<string, number>();
      this.#folders.set(folder, names);
      const name = path.slice(folder.length);
      const latestMs = Math.max(writtenMs, names.get(name) ?? 0);
      // Those that were added longest ago come first.
      names.delete(name);
      names.set(name, latestMs);
      for (const [other, ms] of names) {
        if (ms > oldestMs) break;
        names.delete(other);
      }
    }
  }

  delete(key: string): void {
    const folder = folderOf(key);
    const names = this.#folders.get(folder);
    names?.delete(key.slice(folder.length));
    if (names?.size !== 0) return;
    this.#folders.delete(folder);
    if (folder !== "") this.delete(folder);
  }

  /** Looks for the files that should be in a listing and are not, each by its name. */
  async check(folder: string, { keys }: Listing): Promise<void> {
    const listed = new Set(keys);
    const { objects } = this.#options;
    const missing = this.#filesOf(folder).filter((key) => !listed.has(key));
    await Promise.all(
      missing.map(async (key) => {
        try {
          const found = await objects.get(key, { range: { offset: 0, size: 0 } });
          if (found === undefined) this.delete(key);
        } catch (error) {
          // Nobody has said that it is gone.
          if (!(error instanceof Unavailable)) throw error;
        }
      }),
    );
  }

  /** A listing with the young files that it lacks. */
  joined(folder: string, listing: Listing): Listing {
    const keys = new Set(listing.keys);
    const folders = new Set(listing.folders);
    const sizes = keys.size + folders.size;
    for (const key of this.#filesOf(folder)) keys.add(key);
    for (const name of this.#namesIn(folder))
      if (name.endsWith("/")) folders.add(name.slice(0, -1));
    if (keys.size + folders.size === sizes) return listing;
    return { folders: [...folders].sort(), keys: [...keys].sort() };
  }

  #filesOf(folder: string): string[] {
    const names = this.#namesIn(folder).filter((name) => !name.endsWith("/"));
    return names.map((name) => folder + name);
  }

  #namesIn(folder: string): string[] {
    const oldestMs = this.#options.clock.nowMs() - YOUNG_MS;
    const names = [...(this.#folders.get(folder) ?? [])];
    return names.filter(([, ms]) => ms > oldestMs).map(([name]) => name);
  }
}
