/**
 * Bounds a folder of cached files. It evicts the least recently used ones to stay within its size,
 * and also when the disk fills up, since the WAL usually shares it.
 *
 * Any file may vanish, and the folder is not synced, so its users must verify what they read.
 */
import { Corrupt, Unavailable } from "../../../model/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { GetOptions, MeasureDisk, ObjectStore } from "../../../ports/object-store.ts";

export interface DiskCacheOptions {
  readonly folder: ObjectStore;
  readonly measureDisk: MeasureDisk;
  /** 0 chooses a share of the disk. */
  readonly maxBytes: number;
  /** Matches the names of the cache's files. Others are left alone. */
  readonly pattern: RegExp;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** What a user of the cache needs. A failure of the disk is logged and reads as a miss. */
export interface CacheFolder {
  /** The names of the files, starting with those that an earlier process left. */
  names(): Promise<string[]>;
  has(name: string): boolean;
  get(name: string, range?: GetOptions["range"]): Promise<Uint8Array | undefined>;
  /** Returns whether the file was stored. */
  put(name: string, bytes: Uint8Array): Promise<boolean>;
  delete(name: string): Promise<void>;
  /** Marks a file as used. */
  touch(name: string): void;
}

const DEFAULT_DISK_SHARE = 1 / 4;
const MAX_DEFAULT_BYTES = 10 * 2 ** 30;
/** The cache is empty before the free space falls below the smaller of these. */
const RESERVED_DISK_SHARE = 1 / 5;
const MAX_RESERVED_BYTES = 4 * 2 ** 30;
/** Of the space above that reserve, the cache takes at most this much. */
const SPARE_SHARE = 1 / 2;
const CHECK_MS = 2000;
const BLOCK_BYTES = 4096;
/** Bounds the memory of the names, and the time that a start takes to list them. */
const MAX_FILES = 32_768;
const WARNING_INTERVAL_MS = 60_000;

export class DiskCache implements CacheFolder {
  readonly #options: DiskCacheOptions;
  /** The space of each file, least recently used first. */
  readonly #files = new Map<string, number>();
  /** Files that could not be deleted. They may hold deleted text, so each check tries again. */
  readonly #undeleted = new Set<string>();
  /** Includes the files that are being written. */
  #bytes = 0;
  #limitBytes = 0;
  #measuredMs = -Infinity;
  #warnedMs = -Infinity;
  #loaded: Promise<void> | undefined;

  constructor(options: DiskCacheOptions) {
    this.#options = options;
  }

  /** Returns a view of the files whose names start with `prefix`. */
  subfolder(prefix: string): CacheFolder {
    return {
      names: async () =>
        (await this.names())
          .filter((name) => name.startsWith(prefix))
          .map((name) => name.slice(prefix.length)),
      has: (name) => this.has(prefix + name),
      get: (name, range) => this.get(prefix + name, range),
      put: (name, bytes) => this.put(prefix + name, bytes),
      delete: (name) => this.delete(prefix + name),
      touch: (name) => this.touch(prefix + name),
    };
  }

  /** Gives space back as the disk fills up, until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#load();
    while (!signal.aborted) {
      for (const name of [...this.#undeleted]) await this.#deleteFile(name);
      if (this.#bytes > 0) await this.#makeRoom(0);
      await this.#options.clock.sleep(CHECK_MS, signal);
    }
  }

  async names(): Promise<string[]> {
    await this.#load();
    return [...this.#files.keys()];
  }

  has(name: string): boolean {
    return this.#files.has(name);
  }

  touch(name: string): void {
    const size = this.#files.get(name);
    if (size !== undefined && this.#files.delete(name)) this.#files.set(name, size);
  }

  async get(name: string, range?: GetOptions["range"]): Promise<Uint8Array | undefined> {
    if (!this.#files.has(name)) return undefined;
    this.touch(name);
    const bytes = await this.#tolerate(() => this.#options.folder.get(name, range && { range }));
    if (bytes === undefined) await this.delete(name);
    return bytes;
  }

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    await this.#load();
    const size = toDiskBytes(bytes.length);
    if (!(await this.#makeRoom(size))) return false;
    const isStored = await this.#tolerate(() => this.#options.folder.put(name, bytes));
    this.#account(-size);
    if (!isStored) return false;
    this.#undeleted.delete(name);
    this.#account(size - (this.#files.get(name) ?? 0));
    this.#files.set(name, size);
    return true;
  }

  async delete(name: string): Promise<void> {
    if (this.#forget(name)) await this.#deleteFile(name);
  }

  #forget(name: string): boolean {
    this.#account(-(this.#files.get(name) ?? 0));
    return this.#files.delete(name);
  }

  async #deleteFile(name: string): Promise<void> {
    const remove = () => this.#options.folder.delete(name).then(() => true);
    if (await this.#tolerate(remove)) this.#undeleted.delete(name);
    else this.#undeleted.add(name);
  }

  /** Evicts files until `size` more bytes fit, and takes those bytes. Returns false if they cannot. */
  async #makeRoom(size: number): Promise<boolean> {
    await this.#updateLimit();
    if (size > this.#limitBytes) return false;
    const evicted: string[] = [];
    for (const name of this.#files.keys()) {
      if (this.#bytes + size <= this.#limitBytes && this.#files.size < MAX_FILES) break;
      this.#forget(name);
      evicted.push(name);
    }
    const fits = this.#bytes + size <= this.#limitBytes;
    if (fits) this.#account(size);
    if (evicted.length > 0)
      this.#options.meter.count("lokits_disk_cache_evictions_total", evicted.length);
    for (const name of evicted) if (!this.#files.has(name)) await this.#deleteFile(name);
    return fits;
  }

  async #updateLimit(): Promise<void> {
    const { measureDisk, maxBytes, clock } = this.#options;
    if (clock.ticksMs() - this.#measuredMs < CHECK_MS / 2) return;
    const { total, free } = (await measureDisk()) ?? { total: Infinity, free: Infinity };
    const reservedBytes = Math.min(MAX_RESERVED_BYTES, RESERVED_DISK_SHARE * total);
    this.#measuredMs = clock.ticksMs();
    this.#limitBytes = Math.min(
      maxBytes || Math.min(MAX_DEFAULT_BYTES, DEFAULT_DISK_SHARE * total),
      SPARE_SHARE * Math.max(0, free + this.#bytes - reservedBytes),
    );
  }

  #load(): Promise<void> {
    const { folder, pattern } = this.#options;
    this.#loaded ??= this.#tolerate(async () => {
      const files = [];
      for await (const info of folder.list("")) if (pattern.test(info.key)) files.push(info);
      for (const { key, size } of files.sort((a, b) => (a.modifiedMs ?? 0) - (b.modifiedMs ?? 0))) {
        this.#files.set(key, toDiskBytes(size));
        this.#account(toDiskBytes(size));
      }
    });
    return this.#loaded;
  }

  #account(bytes: number): void {
    this.#bytes += bytes;
    this.#options.meter.gauge("lokits_disk_cache_bytes", this.#bytes);
  }

  /** A full or broken disk must not fail a query. */
  async #tolerate<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof Unavailable) && !(error instanceof Corrupt)) throw error;
      const { clock, logger } = this.#options;
      if (clock.ticksMs() - this.#warnedMs < WARNING_INTERVAL_MS) return undefined;
      this.#warnedMs = clock.ticksMs();
      logger.log("warn", "index cache", { err: error.message });
      return undefined;
    }
  }
}

function toDiskBytes(size: number): number {
  return Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
}
