/**
 * Index files of a bucket: what there is, and readers of those in use, within a bound of bytes. A file
 * is fetched once however many ask for it at once; with a cache on disk, once for good.
 */

import { type CacheRegion, MemoryCache } from "../../cache/cache.ts";
import { startedAhead } from "../../concurrency/started-ahead.ts";
import { IndexReader } from "../../index/reader.ts";
import { GZIP_SUFFIX, isBoltKey, TENANT_LABEL } from "../../index/table.ts";
import { Away, Corrupt } from "../../model/errors.ts";
import type { SchemaVersion } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import { type Journal, SILENT } from "../../ports/journal.ts";
import { type Meter, UNMETERED } from "../../ports/meter.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { IndexCache } from "./index-cache.ts";
import type { Listing } from "./listing.ts";
import { Listings, type Look } from "./listings.ts";
import { OpenIndex } from "./open-index.ts";
import { fetchStoredIndex } from "./stored-index.ts";

/** Files and listings that one question waits for at once. */
const FETCHES_AT_ONCE = 8;
/** Default limit of open files: their decompressed bytes and decoded columns. */
const READERS_BYTES = 256 << 20;

export interface IndexPlace {
  readonly key: string;
  /** A file of all tenants together. */
  readonly common: boolean;
}

/** How index files are kept; each has a default. */
export interface IndexKeeping {
  readonly listingMs?: number;
  readonly readersBytes?: number;
  readonly cache?: IndexCache;
  /** Called with the gzipped file once the bucket has it. Must not reject. */
  readonly onUpload?: (table: string, name: string, stored: Uint8Array) => Promise<void>;
}

export interface IndexFilesOptions extends IndexKeeping {
  readonly objects: ObjectStore;
  readonly codecs: Codecs;
  readonly clock: Clock;
  /** Where tables lie: `index/`. */
  readonly prefix: string;
  readonly memory?: MemoryCache;
  readonly journal?: Journal;
  readonly meter?: Meter;
}

/** A file that was asked for, or why it cannot be had; neither when it is gone. */
export interface OpenedIndex {
  readonly file?: OpenIndex | undefined;
  readonly problem?: Corrupt | Away;
}

export class IndexFiles {
  readonly #options: IndexFilesOptions;
  readonly #listings: Listings;
  readonly #readers: CacheRegion<OpenIndex>;

  constructor(options: IndexFilesOptions) {
    this.#options = options;
    this.#listings = new Listings(options);
    const { memory = new MemoryCache(), readersBytes: maxBytes = READERS_BYTES } = options;
    this.#readers = memory.region("index", { maxBytes, keepsOversized: true });
  }

  /** Table names, newest first. */
  async tables(look?: Look): Promise<string[]> {
    const { folders } = await this.#listings.of(this.#options.prefix, look);
    return [...folders].sort().reverse();
  }

  /** The files of a table that can hold series of the tenant. */
  async list(table: string, tenant: Tenant, look?: Look): Promise<IndexPlace[]> {
    const folder = `${this.#options.prefix}${table}/`;
    const { folders, keys } = await this.#listings.of(folder, look);
    const places = keys.map((key) => ({ key, common: true }));
    if (folders.includes(tenant)) {
      const own = await this.#listings.of(`${folder}${tenant}/`, look);
      places.push(...own.keys.map((key) => ({ key, common: false })));
    }
    return places;
  }

  /** The files of several tables, in their order, asked for at once. */
  async *listAll(
    tables: readonly string[],
    tenant: Tenant,
    look?: Look,
  ): AsyncGenerator<readonly [string, readonly IndexPlace[]]> {
    yield* startedAhead(tables, FETCHES_AT_ONCE, (table) => this.list(table, tenant, look));
  }

  /** All folders of a table and the files that are in none. */
  async folders(table: string, look?: Look): Promise<Listing> {
    return await this.#listings.of(`${this.#options.prefix}${table}/`, look);
  }

  /** The files in a folder of a table. */
  async ownOf(table: string, folder: string, look?: Look): Promise<readonly string[]> {
    return (await this.#listings.of(`${this.#options.prefix}${table}/${folder}/`, look)).keys;
  }

  /** The tenants that a table has files of, or lines of in its common files. */
  async tenants(table: string): Promise<string[]> {
    const { folders, keys } = await this.folders(table);
    const tenants = new Set(folders);
    for (const key of keys) {
      const file = await this.openSound({ key, common: true });
      for (const tenant of file?.reader.labelValues(TENANT_LABEL) ?? []) tenants.add(tenant);
    }
    return [...tenants];
  }

  /** As `open`, and undefined too when the file is damaged: for those who look around. A query names it. */
  async openSound(place: IndexPlace): Promise<OpenIndex | undefined> {
    return (await this.#opened(place)).file;
  }

  /** Files in the order given, fetched some at once. */
  async *openAll(
    places: readonly IndexPlace[],
  ): AsyncGenerator<readonly [IndexPlace, OpenedIndex]> {
    yield* startedAhead(places, FETCHES_AT_ONCE, (place) => this.#opened(place));
  }

  /** Undefined when the file is gone: a compactor has replaced it, the next listing will say by what. */
  async open({ key, common }: IndexPlace): Promise<OpenIndex | undefined> {
    const known = this.#readers.get(key);
    if (known !== undefined) {
      this.#resize(key, known);
      this.#options.cache?.use(this.#placeOf(key));
      return known;
    }
    const file = await this.#readers.load(key, async () => {
      const value = await this.#read({ key, common });
      return value && { value, bytes: value.bytes };
    });
    if (file !== undefined) this.#resize(key, file);
    return file;
  }

  /** What the entries of a file of the older index look like; undefined when it is gone or of another kind. */
  async boltSchemaOf(key: string): Promise<SchemaVersion | undefined> {
    if (!isBoltKey(key)) return undefined;
    return (await fetchStoredIndex({ key }, this.#options))?.schema;
  }

  /** Puts a file into the cache that is not there yet. */
  async download(key: string): Promise<void> {
    const { cache } = this.#options;
    if (cache === undefined || (await cache.has(this.#placeOf(key)))) return;
    await this.#fetch(key);
  }

  /** Writes an index file and makes it known. `packed` is what the bucket gets of it, when that is not the same compressed. */
  async upload(table: string, name: string, bytes: Uint8Array, packed?: Uint8Array): Promise<void> {
    const { codecs, prefix, objects, meter = UNMETERED, cache } = this.#options;
    const stored = packed ?? (await codecs.compress(ENCODINGS.gzip, bytes));
    const key = `${prefix}${table}/${name}${GZIP_SUFFIX}`;
    const count = (status: string) =>
      meter.count("loki_tsdb_shipper_tables_upload_operation_total", 1, { status });
    try {
      await objects.put(key, stored);
    } catch (error) {
      count("failure");
      throw error;
    }
    count("success");
    this.#listings.add(key);
    await this.#options.onUpload?.(table, name, stored);
    await cache?.put(this.#placeOf(key), bytes);
  }

  /** Forgets listings and readers, so that the next look asks the store. */
  forget(): void {
    this.#listings.forget();
    this.#readers.clear();
  }

  /** Where the cache has a file: its key without prefix and compression. */
  placesOf(keys: Iterable<string>): Set<string> {
    return new Set([...keys].map((key) => this.#placeOf(key)));
  }

  async #opened(place: IndexPlace): Promise<OpenedIndex> {
    try {
      return { file: await this.open(place) };
    } catch (error) {
      if (error instanceof Corrupt || error instanceof Away) return { problem: error };
      throw error;
    }
  }

  async #read({ key, common }: IndexPlace): Promise<OpenIndex | undefined> {
    const cached = await this.#options.cache?.get(this.#placeOf(key));
    const bytes = cached ?? (await this.#fetch(key));
    if (bytes === undefined) return undefined;
    const file: OpenIndex = new OpenIndex(IndexReader.open(bytes), {
      common,
      isSized: !isBoltKey(key),
      bytesMax: this.#readers.maxBytes,
      grown: () => this.#resize(key, file),
    });
    return file;
  }

  /** An open file grows as queries decode parts of it. */
  #resize(key: string, file: OpenIndex): void {
    if (this.#readers.peek(key) === file) this.#readers.set(key, file, file.bytes);
    this.#options.meter?.gauge("lokits_index_open_bytes", this.#readers.bytes);
  }

  async #fetch(key: string): Promise<Uint8Array | undefined> {
    const { objects, codecs, cache, clock, prefix, journal = SILENT } = this.#options;
    const started = clock.ticksMs();
    const place = this.#placeOf(key);
    const [table, ...rest] = place.split("/");
    const tenant = rest.length > 1 ? rest[0] : undefined;
    const found = await fetchStoredIndex({ key, tenant }, { objects, codecs });
    if (found === undefined) {
      this.#listings.gone(key, `${prefix}${table}/`);
      return undefined;
    }
    const { bytes, stored } = found;
    const ms = clock.ticksMs() - started;
    journal.log(cache === undefined ? "debug" : "info", "downloaded file", {
      "table-name": table,
      file: key,
      bytes: stored.length,
      duration: `${Math.round(ms)}ms`,
    });
    if (cache !== undefined) {
      // What is no index is not kept: it will be fetched again, and may be whole by then.
      IndexReader.open(bytes);
      await cache.put(place, bytes);
    }
    return bytes;
  }

  /** What the cache keeps is our own index, whatever the bucket has. */
  #placeOf(key: string): string {
    const place = key.slice(this.#options.prefix.length).replace(/\.gz$/, "");
    return isBoltKey(key) ? `${place}.tsdb` : place;
  }
}
