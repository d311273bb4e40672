/**
 * Lists the folders of many days with few requests. Their names end in the day's number, so ten
 * consecutive days share a key prefix, and one recursive listing of it serves them all.
 *
 * A shared listing is requested after all the calls that it answers, so it is as fresh as their
 * own would have been.
 */
import type { Folders, ObjectInfo, ObjectStore } from "../../../ports/object-store.ts";

/** Callers of one lookup arrive after different numbers of awaits. */
const BATCH_MICROTASKS = 24;
const MIN_FOLDERS = 3;
/** One page of a listing. Further pages would be fetched one after another. */
const MAX_KEYS = 999;
const MAX_LARGE_PREFIXES = 4096;

interface Batch {
  folders: number;
  readonly listing: Promise<ObjectInfo[] | undefined>;
}

export class ListingBatcher {
  readonly #objects: ObjectStore;
  readonly #batches = new Map<string, Batch>();
  /** The prefixes that had too many keys. */
  readonly #largePrefixes = new Set<string>();

  constructor(objects: ObjectStore) {
    this.#objects = objects;
  }

  /**
   * Returns all objects below `folder`, which is `dayFolder` or lies in it. Returns undefined if
   * the caller must list it itself.
   */
  async list(folder: string, dayFolder = folder): Promise<ObjectInfo[] | undefined> {
    // This removes the last digit and the slash.
    const prefix = dayFolder.slice(0, -2);
    if (!/\d\d\/$/.test(dayFolder) || this.#largePrefixes.has(prefix)) return undefined;
    const batch = this.#batches.getOrInsertComputed(prefix, () => ({
      folders: 0,
      listing: this.#send(prefix),
    }));
    batch.folders++;
    return (await batch.listing)?.filter(({ key }) => key.startsWith(folder));
  }

  /** Like `ObjectStore.folders`. */
  async folders(folder: string, dayFolder: string): Promise<Folders> {
    const listed = await this.list(folder, dayFolder);
    if (listed === undefined) return await this.#objects.folders(folder);
    const folders = new Set<string>();
    const objects: ObjectInfo[] = [];
    for (const info of listed) {
      const slash = info.key.indexOf("/", folder.length);
      if (slash < 0) objects.push(info);
      else folders.add(info.key.slice(folder.length, slash));
    }
    return { folders: [...folders], objects };
  }

  async #send(prefix: string): Promise<ObjectInfo[] | undefined> {
    for (let tick = 0; tick < BATCH_MICROTASKS; tick++) await undefined;
    const { folders } = this.#batches.get(prefix)!;
    this.#batches.delete(prefix);
    if (folders < MIN_FOLDERS) return undefined;
    const listed: ObjectInfo[] = [];
    for await (const info of this.#objects.list(prefix)) {
      if (listed.push(info) <= MAX_KEYS) continue;
      if (this.#largePrefixes.size === MAX_LARGE_PREFIXES) this.#largePrefixes.clear();
      this.#largePrefixes.add(prefix);
      return undefined;
    }
    return listed;
  }
}
