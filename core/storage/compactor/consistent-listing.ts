/**
 * Wraps an object store whose listings may lag behind its writes, to give the compactor consistent
 * listings.
 *
 * Index files, deletion marks and delete progress are discovered by listing, so a write of one
 * resolves only once the store lists it. This ensures that no index file is deleted before readers
 * can see its replacement. A store may also omit an object that it listed earlier, so the wrapper
 * adds the objects it wrote to every listing, after checking that they still exist.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectBytes,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import { MAX_LISTING_LAG_MS } from "../store/index/listings.ts";
import { isListed, objectExists } from "../store/objects/visibility.ts";
import { isIndexKey } from "../tsdb/table.ts";
import { DELETE_PROGRESS_PREFIX, MARKS_PREFIX } from "./keys.ts";

const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 2000;

export interface ConsistentListingOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal?: AbortSignal;
}

export class ConsistentListingStore implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #options: ConsistentListingOptions;
  /** Maps each folder to the keys and sizes of the objects written anywhere below it. */
  readonly #written = new Map<string, Map<string, number>>();
  /** Deleted keys, which are filtered out of stale listings. */
  readonly #deleted = new Set<string>();
  /** The keys of failed writes. The store may hold these objects without listing them yet. */
  readonly #failedWrites = new Set<string>();

  constructor(store: ObjectStore, options: ConsistentListingOptions) {
    this.#store = store;
    this.#options = options;
  }

  get(key: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#store.get(key, options);
  }

  async put(key: string, bytes: ObjectBytes, options?: PutOptions): Promise<boolean> {
    if (!isTracked(key)) return await this.#store.put(key, bytes, options);
    // Recorded first, because a request that fails may have stored the object.
    for (const folder of parentFolders(key))
      this.#written.getOrInsertComputed(folder, () => new Map()).set(key, bytes.length);
    this.#deleted.delete(key);
    try {
      const isStored = await this.#store.put(key, bytes, options);
      await this.#waitUntilListed(key);
      return isStored;
    } catch (error) {
      this.#failedWrites.add(key);
      throw error;
    }
  }

  async delete(key: string, options?: CallOptions): Promise<void> {
    if (isIndexKey(key)) await this.#waitForFailedWrites();
    await this.#store.delete(key, options);
    if (!isTracked(key)) return;
    for (const folder of parentFolders(key)) this.#written.get(folder)?.delete(key);
    this.#deleted.add(key);
  }

  async *list(prefix: string, options?: ListOptions): AsyncGenerator<ObjectInfo> {
    // The written objects are merged into the listing in key order. They are sorted in reverse, so
    // that the next one is last.
    const expected = this.#writtenBelow(prefix)
      .filter(({ key }) => compareText(key, options?.startAfter ?? "") > 0)
      .sort((a, b) => compareText(b.key, a.key));
    for await (const object of this.#store.list(prefix, options)) {
      while (expected.length > 0 && compareText(expected.at(-1)!.key, object.key) <= 0) {
        const written = expected.pop()!;
        if (written.key !== object.key && (await this.#exists(written))) yield written;
      }
      if (!this.#deleted.has(object.key)) yield object;
    }
    for (const written of expected.reverse()) if (await this.#exists(written)) yield written;
  }

  async folders(prefix: string, options?: CallOptions): Promise<Folders> {
    const listing = await this.#store.folders(prefix, options);
    const folders = new Set(listing.folders);
    const objects = listing.objects.filter(({ key }) => !this.#deleted.has(key));
    const keys = new Set(objects.map(({ key }) => key));
    for (const written of this.#writtenBelow(prefix)) {
      const slash = written.key.indexOf("/", prefix.length);
      if (slash >= 0) folders.add(written.key.slice(prefix.length, slash));
      else if (!keys.has(written.key) && (await this.#exists(written))) objects.push(written);
    }
    return { folders: [...folders], objects };
  }

  #writtenBelow(folder: string): ObjectInfo[] {
    return Array.from(this.#written.get(folder) ?? [], ([key, size]) => ({ key, size }));
  }

  #exists({ key }: ObjectInfo): Promise<boolean> {
    return objectExists(this.#store, key);
  }

  /**
   * A failed write that stored its object appears in this wrapper's listings, so a later step may
   * use the object as a replacement. Readers must see it before the replaced files are deleted.
   */
  async #waitForFailedWrites(): Promise<void> {
    for (const key of this.#failedWrites) {
      if (await objectExists(this.#store, key)) await this.#waitUntilListed(key);
      this.#failedWrites.delete(key);
    }
  }

  async #waitUntilListed(key: string): Promise<void> {
    const { clock, logger, signal } = this.#options;
    const deadlineMs = clock.ticksMs() + MAX_LISTING_LAG_MS;
    for (let attempt = 1; ; attempt++) {
      if (this.#deleted.has(key) || (await isListed(this.#store, key))) return;
      if (clock.ticksMs() >= deadlineMs) {
        throw new Unavailable(
          `the store does not list ${key} ${MAX_LISTING_LAG_MS / 60_000} minutes after its upload`,
        );
      }
      if (attempt === 1)
        logger.log("warn", "waiting for the store to list an uploaded object", { key });
      await clock.sleep(backoffMs({ minMs: FIRST_RETRY_MS, maxMs: MAX_RETRY_MS }, attempt), signal);
      signal?.throwIfAborted();
    }
  }
}

/** Whether the compactor discovers this kind of object by listing. */
function isTracked(key: string): boolean {
  return key.startsWith(MARKS_PREFIX) || key.startsWith(DELETE_PROGRESS_PREFIX) || isIndexKey(key);
}

/** Returns every enclosing folder: `a/b/c` gives `a/` and `a/b/`. */
function parentFolders(key: string): string[] {
  return Array.from(key.matchAll(/\//g), ({ index }) => key.slice(0, index + 1));
}
