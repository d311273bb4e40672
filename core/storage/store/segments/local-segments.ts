/**
 * Keeps the index segments of buckets that must not be written on a local disk. Within a size limit,
 * the segments of newer days displace those of older ones.
 */
import { Bug, Unavailable } from "../../../model/errors.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { prefixedStore } from "../objects/prefixed.ts";
import { listSegments } from "./files.ts";
import { parseListing, SEGMENTS_PREFIX } from "./keys.ts";

export class LocalSegments {
  /** Segments of earlier days did not fit, so building them again would be in vain. */
  firstFittingDay = -Infinity;
  readonly #disk: ObjectStore;
  readonly #maxBytes: number;
  readonly #folders: ObjectStore[] = [];
  /** An upper bound of the used space, which saves a listing for most writes. */
  #usedBytes = Infinity;

  constructor(disk: ObjectStore, maxBytes: number) {
    this.#disk = disk;
    this.#maxBytes = maxBytes;
  }

  /** Returns a view in which segments are local. No write or deletion can reach the bucket. */
  wrap(bucket: ObjectStore): ObjectStore {
    const folder = prefixedStore(this.#disk, `${this.#folders.length}/`);
    this.#folders.push(folder);
    const choose = (key: string) => (key.startsWith(SEGMENTS_PREFIX) ? folder : bucket);
    const requireLocal = (key: string) => {
      if (choose(key) === bucket) throw new Bug(`a read-only server tried to change ${key}`);
    };
    return {
      get: (key, options) => choose(key).get(key, options),
      list: (prefix, options) => choose(prefix).list(prefix, options),
      folders: (prefix, options) => choose(prefix).folders(prefix, options),
      put: async (key, bytes, options) => {
        requireLocal(key);
        const [segment] = parseListing([{ key, size: bytes.length }]);
        if (segment !== undefined) await this.#makeRoom(segment.size, segment.day);
        return await folder.put(key, bytes, options);
      },
      delete: async (key, options) => {
        requireLocal(key);
        await folder.delete(key, options);
      },
    };
  }

  /** Applies the limit to the segments that an earlier process left. */
  async trim(): Promise<void> {
    await this.#makeRoom(0, Infinity);
  }

  async #makeRoom(bytes: number, day: number): Promise<void> {
    const fits = () => this.#usedBytes + bytes <= this.#maxBytes;
    if (!fits()) {
      const listings = this.#folders.map(async (objects) =>
        (await listSegments(SEGMENTS_PREFIX, { objects })).map((file) => ({ ...file, objects })),
      );
      const files = (await Promise.all(listings)).flat().sort((a, b) => a.day - b.day);
      this.#usedBytes = files.reduce((sum, { size }) => sum + size, 0);
      for (const file of files) {
        if (fits() || file.day >= day) break;
        await file.objects.delete(file.key);
        this.#usedBytes -= file.size;
        this.firstFittingDay = Math.max(this.firstFittingDay, file.day + 1);
      }
    }
    if (!fits()) {
      this.firstFittingDay = Math.max(this.firstFittingDay, day + 1);
      throw new Unavailable(`ENOSPC: local index segments are limited to ${this.#maxBytes} bytes`);
    }
    this.#usedBytes += bytes;
  }
}
