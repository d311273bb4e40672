/**
 * An on-disk cache of decompressed index files, so that each is downloaded once and survives
 * restarts. Files are named `<table>/[<tenant>/]<file>.tsdb.<crc32c>`. A file that is too large for
 * memory stays gzipped.
 *
 * The checksum is verified on every read, and a corrupt file is downloaded again. Disk errors are
 * logged and treated as cache misses.
 */

import { crc32c } from "../../../lib/bytes/crc32c.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { CacheFolder } from "../objects/disk-cache.ts";
import { isGzip } from "./stored-index.ts";

export interface IndexCacheOptions {
  /** The cache directory. */
  readonly folder: CacheFolder;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Tables not queried for this long are evicted. */
  readonly ttlMs: number;
}

/** Captures the path and the checksum of `<table>/[<tenant>/]<file>.tsdb.<crc32c>`. */
const CACHE_FILE_PATTERN = /^((?:[^/]+\/){1,2}[^/]+\.tsdb)\.([0-9a-f]{8})$/;
/** Matches the cached files of all stores, including the ranges of index segments. */
export const ANY_CACHE_FILE_PATTERN = /^(?:[^/]+\/){1,3}[^/]+\.tsdb\.[0-9a-f]{8}$/;
/** The folder of segments/segment-cache.ts. */
export const SEGMENTS_FOLDER = "segments/";
/** Names from the bucket are untrusted, so a path with an unsafe component is not cached. */
const SAFE_NAME = /^[\w!*'()+=@,-][\w.!*'()+=@,-]{0,180}$/;

export function isSafeCacheName(name: string): boolean {
  return SAFE_NAME.test(name);
}

export class IndexCache {
  readonly #options: IndexCacheOptions;
  /** When each table was last queried. */
  readonly #lastUsedMs = new Map<string, number>();
  /** Includes the files that were evicted for space, so that a sync does not fetch them again. */
  readonly #names = new Map<string, string>();
  #listing: Promise<Map<string, string>> | undefined;

  constructor(options: IndexCacheOptions) {
    this.#options = options;
  }

  /** Undefined when the file is absent or damaged. `path` is `<table>/[<tenant>/]<file>.tsdb`. */
  async get(path: string): Promise<Uint8Array | undefined> {
    const name = (await this.#fileNamesByPath()).get(path);
    if (name === undefined) return undefined;
    const bytes = await this.#options.folder.get(name);
    if (bytes === undefined || fileName(path, bytes) === name) return bytes;
    const fields = { file: name, bytes: bytes.length };
    this.#options.logger.log("warn", "cached index file is damaged, fetching it again", fields);
    await this.remove([path]);
    return undefined;
  }

  /** Keeps a file's table from expiring, also while the file is served from memory. */
  touch(path: string): void {
    this.#lastUsedMs.set(tableFromPath(path), this.#options.clock.ticksMs());
    const name = this.#names.get(path);
    if (name !== undefined) this.#options.folder.touch(name);
  }

  async has(path: string): Promise<boolean> {
    return (await this.#fileNamesByPath()).has(path);
  }

  async put(path: string, bytes: Uint8Array): Promise<void> {
    const names = await this.#fileNamesByPath();
    const name = fileName(path, bytes);
    const { folder } = this.#options;
    if (folder.has(name) || !path.split("/").every(isSafeCacheName)) return;
    if (names.has(path)) await this.remove([path]);
    await folder.put(name, bytes);
    names.set(path, name);
    this.touch(path);
  }

  /** The paths of the cached files, by table. */
  async tables(): Promise<Map<string, string[]>> {
    return Map.groupBy((await this.#fileNamesByPath()).keys(), tableFromPath);
  }

  async remove(paths: readonly string[]): Promise<void> {
    const names = await this.#fileNamesByPath();
    for (const path of paths) {
      const name = names.get(path);
      names.delete(path);
      if (name !== undefined) await this.#options.folder.delete(name);
    }
  }

  /** Removes the tables that have not been queried for `ttlMs`. */
  async expire(): Promise<void> {
    const { clock, logger, ttlMs } = this.#options;
    for (const [table, paths] of await this.tables()) {
      if ((this.#lastUsedMs.get(table) ?? -Infinity) > clock.ticksMs() - ttlMs) continue;
      this.#lastUsedMs.delete(table);
      await this.remove(paths);
      const fields = { "table-name": table, files: paths.length };
      logger.log("info", "cleaned up unused index table", fields);
    }
  }

  /**
   * Maps each path to its name on disk, which adds the checksum. Files left by an earlier process
   * count as just used.
   */
  #fileNamesByPath(): Promise<Map<string, string>> {
    this.#listing ??= this.#options.folder.names().then((names) => {
      for (const name of names) {
        const path = CACHE_FILE_PATTERN.exec(name)?.[1];
        if (path === undefined || name.startsWith(SEGMENTS_FOLDER)) continue;
        this.#lastUsedMs.set(tableFromPath(path), this.#options.clock.ticksMs());
        this.#names.set(path, name);
      }
      return this.#names;
    });
    return this.#listing;
  }
}

function tableFromPath(path: string): string {
  return path.slice(0, path.indexOf("/"));
}

function fileName(path: string, bytes: Uint8Array): string {
  // Another seed makes releases that expect no gzipped file fetch it again.
  const checksum = crc32c(bytes, 0, bytes.length, isGzip(bytes) ? 1 : 0);
  return `${path}.${checksum.toString(16).padStart(8, "0")}`;
}
