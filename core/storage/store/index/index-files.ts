/**
 * Lists, downloads and uploads a bucket's index files. A table is the folder for one period of
 * time, usually a day; it holds multi-tenant files and a subfolder per tenant. Open readers are
 * cached within a byte limit. Concurrent requests for a file share one download, and the disk cache
 * avoids later ones.
 */

import { release } from "../../../lib/bytes/release.ts";
import { type CacheRegion, MemoryCache, type Sized } from "../../../lib/cache/cache.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Scratch } from "../../../lib/spill/scratch.ts";
import type { SchemaVersion } from "../../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import type { Logger } from "../../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../../ports/meter.ts";
import type { ScratchDisk } from "../../../ports/scratch-disk.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { GZIP_SUFFIX, isBoltKey, parseIndexKey, TENANT_LABEL } from "../../tsdb/table.ts";
import { countOutcome } from "../metered.ts";
import { isListed, objectExists } from "../objects/visibility.ts";
import { asUnreadableError } from "../unreadable.ts";
import type { IndexCache } from "./index-cache.ts";
import {
  type Freshness,
  type Lag,
  type Listing,
  Listings,
  type ListingsOptions,
} from "./listings.ts";
import { OpenIndex } from "./open-index.ts";
import { fetchStoredIndex, isGzip } from "./stored-index.ts";

/** Files that one query or sync requests at once. */
export const CONCURRENT_FETCHES = 16;
/** Listings that are requested together share requests (see listing-batcher.ts). */
export const CONCURRENT_LISTINGS = 64;
/** Default limit of open files: their decompressed bytes and decoded series. */
const DEFAULT_READERS_BYTES = 256 << 20;
/**
 * A file stays on disk if it exceeds one of these shares: of the limit of open files, or of the
 * process's budget. In memory, its decoded tables would add more than half as much again.
 */
const MAX_SHARE_OF_READERS = 1 / 2;
const MAX_SHARE_OF_BUDGET = 1 / 6;
const SPILL_BUFFER_BYTES = 1 << 20;
/** The memory for the series that a file on disk keeps decoded. */
const DECODED_BYTES_ON_DISK = 16 << 20;
/** The timeout, poll interval and consecutive failure limit of `waitUntilListed`. */
const LISTING_TIMEOUT_MS = 60_000;
const LISTING_POLL_MS = 1000;
const MAX_LISTING_FAILURES = 4;

export interface IndexCacheSettings extends Pick<ListingsOptions, "flushCoverageMs"> {
  /** How long a cached listing stays valid. */
  readonly listingMs?: number;
  /** The memory limit for open index files. */
  readonly readersBytes?: number;
  readonly cache?: IndexCache;
  /** Holds the open files that are too large for memory. */
  readonly scratchDisk?: ScratchDisk;
  /** Called with the gzipped file once the bucket has it. Must not reject. */
  readonly onUpload?: (table: string, name: string, stored: Uint8Array) => Promise<void>;
}

export interface IndexFilesOptions extends IndexCacheSettings, ListingsOptions {
  readonly codecs: Codecs;
  /** The key prefix of the tables, such as `index/`. */
  readonly prefix: string;
  readonly memory?: MemoryCache;
  readonly logger?: Logger;
  readonly meter?: Meter;
}

export class IndexFiles {
  readonly #options: IndexFilesOptions;
  readonly #listings: Listings;
  readonly #memory: MemoryCache;
  readonly #readers: CacheRegion<OpenIndex>;
  #unpackingFiles = 0;

  constructor(options: IndexFilesOptions) {
    this.#options = options;
    this.#listings = new Listings(options);
    const { memory = new MemoryCache(), readersBytes: maxBytes = DEFAULT_READERS_BYTES } = options;
    this.#memory = memory;
    this.#readers = memory.region("index", { maxBytes, keepsOversized: true });
  }

  /** Table names, newest first. */
  async tables(freshness?: Freshness): Promise<string[]> {
    return (await this.#listings.get(this.#options.prefix, freshness)).folders.toReversed();
  }

  /** Lists `<table>` or `<table>/<tenant>`. */
  folder(path: string, freshness?: Freshness): Promise<Listing> {
    return this.#listings.get(`${this.#options.prefix}${path}/`, freshness);
  }

  /** The keys of a table's files that can hold series of the tenant. */
  list(table: string, tenant: string, freshness?: Freshness): Promise<readonly string[]> {
    return this.#listings.withSubfolder(`${this.#options.prefix}${table}/`, tenant, freshness);
  }

  /** Returns the tenants that have a folder in the table or series in its multi-tenant files. */
  async tenants(table: string): Promise<string[]> {
    const { folders, keys } = await this.folder(table);
    const tenants = new Set(folders);
    for await (const [, { reader }] of this.openReadable(keys)) {
      for (const tenant of reader.labelValues(TENANT_LABEL)) tenants.add(tenant);
    }
    return [...tenants];
  }

  /** Opens each file in turn, silently skipping those that are deleted or unreadable. */
  async *openReadable(keys: readonly string[]): AsyncGenerator<[string, OpenIndex]> {
    for (const key of keys) {
      const file = await this.open(key).catch(asUnreadableError);
      if (file instanceof OpenIndex) yield [key, file];
    }
  }

  /**
   * Opens a file through the caches. Returns undefined if it was deleted, in which case a new
   * listing shows its replacement.
   */
  async open(key: string): Promise<OpenIndex | undefined> {
    const { cache, meter } = this.#options;
    cache?.touch(this.cachePath(key));
    const file = this.#readers.get(key) ?? (await this.#readers.load(key, () => this.#read(key)));
    meter?.gauge("lokits_index_open_bytes", this.#readers.bytes);
    return file;
  }

  /**
   * Runs a lookup and accounts for the memory it decoded. Returns the error if the file is
   * unreadable.
   */
  runLookup(key: string, file: OpenIndex, lookup: (file: OpenIndex, key: string) => void) {
    const before = file.bytes;
    try {
      return void lookup(file, key);
    } catch (error) {
      return asUnreadableError(error);
    } finally {
      // Storing the file again updates its size in the cache. An evicted file is not put back.
      if (file.bytes !== before && this.#readers.peek(key) === file) {
        this.#readers.set(key, file, file.bytes);
        this.#options.meter?.gauge("lokits_index_open_bytes", this.#readers.bytes);
      }
    }
  }

  /** The schema of a boltdb-shipper file's entries; undefined when it is gone or a tsdb file. */
  async readBoltSchema(key: string): Promise<SchemaVersion | undefined> {
    return isBoltKey(key) ? (await fetchStoredIndex({ key }, this.#options))?.schema : undefined;
  }

  /**
   * Uploads an index file and returns its key. `compressed` overrides the stored bytes, which
   * default to `bytes` gzipped.
   */
  async upload(
    table: string,
    name: string,
    bytes: Uint8Array,
    compressed?: Uint8Array,
  ): Promise<string> {
    const { codecs, prefix, objects, meter = NOOP_METER, cache } = this.#options;
    const stored = compressed ?? (await codecs.compress(ENCODINGS.gzip, bytes));
    const key = `${prefix}${table}/${name}${GZIP_SUFFIX}`;
    const put = () => objects.put(key, stored);
    await countOutcome(meter, "loki_tsdb_shipper_tables_upload_operation_total", put);
    this.#listings.add(key);
    await this.#options.onUpload?.(table, name, stored);
    await cache?.put(this.cachePath(key), bytes);
    return key;
  }

  /**
   * Waits until other processes can find uploaded files. It gives up with a warning rather than an error:
   * the files are stored, and a writer may lack the permission to list.
   */
  async waitUntilListed(keys: readonly string[]): Promise<void> {
    const { clock, logger } = this.#options;
    const deadlineMs = clock.ticksMs() + LISTING_TIMEOUT_MS;
    const pending = [...keys];
    let errors: unknown[] = [];
    while (pending.length > 0 && errors.length < MAX_LISTING_FAILURES) {
      try {
        if (await this.#isListedOrReplaced(pending.at(-1)!)) pending.pop();
        else if (clock.ticksMs() >= deadlineMs) break;
        else await clock.sleep(LISTING_POLL_MS);
        errors = [];
      } catch (error) {
        errors.push(error);
      }
    }
    if (pending.length === 0) return;
    logger?.log("warn", "an uploaded index file is not listed yet; other processes may miss it", {
      file: pending.at(-1),
      err: errors.at(-1) ?? "the store's listing lags by more than a minute",
    });
  }

  async #isListedOrReplaced(key: string): Promise<boolean> {
    const { objects } = this.#options;
    const options = { failFast: true };
    return (await isListed(objects, key, options)) || !(await objectExists(objects, key, options));
  }

  get coveredAfterMs(): number {
    return this.#listings.coveredAfterMs;
  }

  isCovered(fromMs: number, lag?: Lag): boolean {
    return this.#listings.isCovered(fromMs, lag);
  }

  expireListings(): void {
    this.#listings.expire();
  }

  /** Clears the cached listings and readers. */
  clearCaches(): void {
    this.#listings.clear();
    this.#readers.clear();
  }

  /**
   * Returns a file's path in the disk cache. It always ends in `.tsdb`, because files are
   * decompressed and converted to TSDB before caching.
   */
  cachePath(key: string): string {
    const path = key.slice(this.#options.prefix.length).replace(/\.gz$/, "");
    return path.endsWith(".tsdb") ? path : `${path}.tsdb`;
  }

  /**
   * Fetches a file from the bucket and puts it into the disk cache. `cached` is the stored object,
   * if that cache already has it.
   */
  download(key: string, cached?: Uint8Array): Promise<IndexReader | undefined> {
    return this.#memory
      .createReservation("index_downloads")
      .use((memory) => this.#download(key, cached, memory));
  }

  async #download(
    key: string,
    cached: Uint8Array | undefined,
    memory: MemoryReservation,
  ): Promise<IndexReader | undefined> {
    const { codecs, cache, clock, prefix, logger, scratchDisk: disk } = this.#options;
    const objects = cached === undefined ? this.#options.objects : { get: async () => cached };
    const startMs = clock.ticksMs();
    const { table, tenant } = parseIndexKey(prefix, key) ?? {};
    // Queries share a download, so it must not fail. Without room, files are unpacked one at a time.
    let isUnpacking = false;
    const beforeDecompress = async (bytes: number) => {
      const { holder } = memory;
      const isReady = () => bytes <= holder.availableBytes || this.#unpackingFiles === 0;
      const onReady = () => {
        isUnpacking = true;
        this.#unpackingFiles++;
        memory.forceReserve(bytes);
      };
      await holder.waitQueue.wait({ isReady, onReady, lane: holder.name }, { clock, ms: Infinity });
    };
    const onFetched = (bytes: number) => memory.forceReserve(bytes);
    const spill = disk && {
      maxBytes: Math.min(
        MAX_SHARE_OF_READERS * this.#readers.maxBytes,
        MAX_SHARE_OF_BUDGET * memory.holder.maxBytes,
      ),
      // Queries may use the file after its eviction, so the garbage collector closes it.
      createBuffer: () =>
        new Scratch({ disk, memory, bufferBytes: SPILL_BUFFER_BYTES }).createBuffer(),
    };
    const deps = { objects, codecs, onFetched, beforeDecompress, spill };
    const found = await fetchStoredIndex({ key, tenant }, deps).finally(() => {
      if (isUnpacking) this.#unpackingFiles--;
    });
    if (found === undefined) {
      this.#listings.markDeleted(key, `${prefix}${table}/`);
      return undefined;
    }
    const { bytes, stored } = found;
    const isInMemory = bytes instanceof Uint8Array;
    memory.resize(stored.length + (isInMemory ? bytes.length : bytes.heldBytes));
    logger?.log(cache === undefined || cached !== undefined ? "debug" : "info", "downloaded file", {
      "table-name": table,
      file: key,
      bytes: stored.length,
      duration: `${Math.round(clock.ticksMs() - startMs)}ms`,
    });
    // Open the file before caching it, so that a corrupt download is never cached.
    const reader = IndexReader.open(bytes);
    await cache?.put(this.cachePath(key), isInMemory ? bytes : stored);
    if (!isInMemory) release(stored);
    return reader;
  }

  async #read(key: string): Promise<Sized<OpenIndex> | undefined> {
    const { cache, prefix } = this.#options;
    const cached = await cache?.get(this.cachePath(key));
    const reader =
      cached && !isGzip(cached) ? IndexReader.open(cached) : await this.download(key, cached);
    if (reader === undefined) return undefined;
    const isMultiTenant = parseIndexKey(prefix, key)?.tenant === undefined;
    const value = new OpenIndex(reader, {
      isMultiTenant,
      maxBytes: Math.min(
        this.#readers.maxBytes,
        reader.isOnDisk ? reader.heldBytes + DECODED_BYTES_ON_DISK : Infinity,
      ),
    });
    return { value, bytes: value.bytes };
  }
}
