/**
 * Reads, writes and deletes chunks. Writes use the "native" object name, which is the one that Loki
 * would use in this store. Reads try every naming scheme, because a bucket copied between a disk
 * and S3 keeps its names.
 */

import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { type CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import { Corrupt, StoreUnreachable } from "../../../model/errors.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { periodAt, type Schema, type SchemaVersion } from "../../../model/schema.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { IndexAccess } from "../../../ports/chunk-index.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { GetOptions, ObjectStore } from "../../../ports/object-store.ts";
import { readTable } from "../../chunk/decode.ts";
import { chunkKey, filesystemKey, hasStreamFolders } from "../../chunk/keys.ts";
import { type ChunkObject, chunkInObject, openObject } from "../../chunk/object.ts";
import type { BlockRanges } from "../../segment/block-ranges.ts";
import { objectExists } from "../objects/visibility.ts";
import type { ChunkLocation, StoredChunk } from "../sink.ts";
import { asUnreadableError } from "../unreadable.ts";
import { assembleChunk, planBlockReads } from "./read-blocks.ts";

/** How keys map to object names: base64-encoded, as by Loki's filesystem client, or unchanged. */
export type KeyForm = "filesystem" | "plain";

interface Naming {
  readonly schema: SchemaVersion;
  readonly form: KeyForm;
}

/**
 * Every naming scheme. "v12" stands for all schemas with a folder per stream, including v13, and
 * "v11" for those without.
 */
const NAMINGS: readonly Naming[] = [
  { schema: "v12", form: "filesystem" },
  { schema: "v12", form: "plain" },
  { schema: "v11", form: "filesystem" },
  { schema: "v11", form: "plain" },
];

export interface ChunkStoreOptions {
  readonly objects: ObjectStore;
  /** The bucket's schema, if known. It determines each chunk's native name. */
  readonly schema?: Schema | undefined;
  readonly form: KeyForm;
  readonly meter?: Meter;
  readonly memory?: MemoryCache;
  /** The size of the in-memory chunk cache; disabled by default. */
  readonly cacheBytes?: number | undefined;
}

/**
 * A missing chunk is normally requested again. After this many retries in a row have failed, only
 * every 16th miss is retried.
 */
const MISS_RETRY_INTERVAL = 16;
/** The number of initial deletions that probe every naming scheme. */
const PROBED_DELETIONS = 16;
/**
 * Chunks of at least this many uncompressed KiB are put in shared memory. For smaller ones, copying
 * to a worker thread is faster.
 */
const MIN_SHARED_KB = 512;
/** A chunk with at most this many uncompressed KiB is read in less time than caching it takes. */
const MAX_SMALL_KB = 64;
/** The estimated memory of a cached chunk's key, labels and object headers. */
const ENTRY_OVERHEAD_BYTES = 1024;
const SIZE_CACHE_BYTES = 1 << 20;
const SIZE_ENTRY_BYTES = 128;

export class ChunkStore {
  readonly #options: ChunkStoreOptions;
  readonly #sizes: CacheRegion<number>;
  readonly #cache: CacheRegion<ChunkObject | Uint8Array>;
  /**
   * For each schema version, the naming schemes to try, starting with the last one that succeeded.
   */
  readonly #namingOrders = new Map<SchemaVersion, readonly Naming[]>();
  /** The number of deletions, and whether any chunk had a non-native name. */
  #deletions = 0;
  #hasNonNativeNames = false;
  /** The number of misses since a retry last found a chunk. */
  #misses = 0;

  constructor(options: ChunkStoreOptions) {
    this.#options = options;
    const { memory = new MemoryCache() } = options;
    this.#sizes = memory.region("chunk_sizes", { maxBytes: SIZE_CACHE_BYTES });
    this.#cache = memory.region("chunks", { maxBytes: options.cacheBytes ?? 0 });
  }

  /** Returns an uncached view through a wrapper of the same store, such as a lease guard. */
  withStore(objects: ObjectStore): ChunkStore {
    return new ChunkStore({ ...this.#options, objects, cacheBytes: 0 });
  }

  async put(chunk: StoredChunk): Promise<void> {
    const { tenant, object } = chunk;
    const { objects, meter } = this.#options;
    await objects.put(objectName(chunk, this.#nativeNaming(chunk)), object);
    meter?.count("loki_chunk_store_stored_chunks_total", 1, { user: tenant });
    meter?.count("loki_chunk_store_stored_chunk_bytes_total", object.length, { user: tenant });
  }

  /**
   * Returns the chunk's key for use in messages. Without a schema, it uses the format under which
   * other chunks were found.
   */
  formatKey(location: ChunkLocation): string {
    const { schema } = this.#options.schema
      ? this.#nativeNaming(location)
      : this.#namingsToTry(location)[0]!;
    return chunkKey(schema, location.tenant, location.fingerprint, location.ref);
  }

  /**
   * Returns undefined if the chunk is missing. Throws Corrupt if it does not match its key. Blocks
   * are verified when they are read.
   */
  async get(
    location: ChunkLocation,
    signal?: AbortSignal,
    stats?: ScanStats,
  ): Promise<ChunkObject | undefined> {
    signal?.throwIfAborted();
    if (this.#cache.maxBytes === 0) return await this.#fetch(location, signal, stats);
    const key = chunkCacheKey(location);
    const cached = this.#cache.get(key) as ChunkObject | undefined;
    if (cached !== undefined) {
      if (stats !== undefined) stats.chunkCacheHits++;
      return cached;
    }
    const loader = async () => {
      const value = await this.#fetch(location, signal, stats);
      return value && { value, bytes: value.chunk.length + ENTRY_OVERHEAD_BYTES };
    };
    return (await this.#cache.load(key, loader, signal)) as ChunkObject | undefined;
  }

  /**
   * Like `get`, but returns only the chunk. A small one on a local disk is not worth caching, and
   * its checksum is a cheaper proof of its identity than its header.
   */
  async getForQuery(location: ChunkLocation, signal?: AbortSignal, stats?: ScanStats) {
    const { kb, entries, checksum } = location.ref;
    if (this.#options.form !== "filesystem" || kb > MAX_SMALL_KB || entries === 0)
      return (await this.get(location, signal, stats))?.chunk;
    let bytes: Uint8Array | undefined;
    let chunk: Uint8Array | undefined;
    try {
      bytes = await this.#read(location, signal ? { signal } : {}, stats);
      if (bytes === undefined) return undefined;
      const isIntact = crc32c(bytes) === checksum;
      chunk = isIntact ? chunkInObject(bytes) : openAndCheck(location, bytes).chunk;
      return chunk;
    } finally {
      this.#countDownload(bytes, chunk !== undefined, signal, stats);
    }
  }

  /**
   * Returns a chunk that has only the `wanted` blocks. Returns undefined if the caller should `get`
   * the whole chunk: it is cached, little would be saved, or a piece is missing or damaged.
   */
  async getBlocks(
    location: ChunkLocation,
    table: BlockRanges,
    wanted: readonly number[],
    { stats, signal }: IndexAccess,
  ): Promise<Uint8Array | undefined> {
    const { form, meter } = this.#options;
    const ranges = planBlockReads(table, wanted, form === "filesystem");
    if (ranges === undefined || this.#cache.peek(chunkCacheKey(location))) return undefined;
    const key = `${chunkCacheKey(location)} ${wanted}`;
    const cached = this.#cache.get(key) as Uint8Array | undefined;
    if (cached !== undefined) {
      stats.chunkCacheHits++;
      return cached;
    }
    const fetched = await Promise.all(
      ranges.map((range) => this.#read(location, { range, ...(signal && { signal }) }, stats)),
    );
    if (!fetched.every((bytes) => bytes !== undefined)) return undefined;
    const size = fetched.reduce((sum, { length }) => sum + length, 0);
    stats.chunkRequestBytes += size;
    const chunk = assembleChunk(table, wanted, ranges, fetched);
    if (chunk === undefined) return undefined;
    FAST_PATHS.blockReads.uses++;
    meter?.observe("loki_chunk_fetcher_fetched_size_bytes", size, { source: "store" });
    meter?.count("loki_store_chunks_downloaded_total", 1, { status: "success" });
    this.#cache.set(key, chunk, chunk.buffer.byteLength + ENTRY_OVERHEAD_BYTES);
    return chunk;
  }

  /**
   * Reads the chunk and returns its uncompressed size in KiB, unrounded. If the chunk is
   * unreadable, it silently returns the rounded size from the index.
   */
  async exactKb(location: ChunkLocation, signal?: AbortSignal): Promise<number> {
    const key = chunkCacheKey(location);
    let kb = this.#sizes.get(key);
    if (kb !== undefined) return kb;
    try {
      const object = await this.get(location, signal);
      const blocks = object && readTable(object.chunk).blocks;
      kb = blocks?.reduce((sum, block) => sum + block.uncompressedSize / 1024, 0);
    } catch (error) {
      // Do not cache the fallback during an outage, which is temporary.
      if (asUnreadableError(error) instanceof StoreUnreachable) return location.ref.kb;
    }
    kb ??= location.ref.kb;
    this.#sizes.set(key, kb, SIZE_ENTRY_BYTES);
    return kb;
  }

  /**
   * Reads a chunk object or a range of it, bypassing the chunk cache. Returns undefined if it is
   * missing.
   */
  readRange(location: ChunkLocation, range: GetOptions["range"], signal?: AbortSignal) {
    return this.#read(location, { ...(range && { range }), ...(signal && { signal }) });
  }

  async #fetch(location: ChunkLocation, signal?: AbortSignal, stats?: ScanStats) {
    const isShared = location.ref.kb >= MIN_SHARED_KB;
    let bytes: Uint8Array | undefined;
    let chunk: ChunkObject | undefined;
    try {
      bytes = await this.#read(location, { shared: isShared, ...(signal && { signal }) }, stats);
      if (bytes === undefined) return undefined;
      // A cached chunk is copied to shared memory once, not for each task that reads it.
      chunk = openAndCheck(
        location,
        isShared && this.#cache.maxBytes > 0 ? toSharedMemory(bytes) : bytes,
      );
      return chunk;
    } finally {
      this.#countDownload(bytes, chunk !== undefined, signal, stats);
    }
  }

  #countDownload(
    bytes: Uint8Array | undefined,
    isUsable: boolean,
    signal?: AbortSignal,
    stats?: ScanStats,
  ) {
    const { meter } = this.#options;
    if (bytes !== undefined) {
      if (stats !== undefined) stats.chunkRequestBytes += bytes.length;
      meter?.observe("loki_chunk_fetcher_fetched_size_bytes", bytes.length, { source: "store" });
    }
    // A download that the caller aborted is not counted as a failure.
    if (!isUsable && signal?.aborted) return;
    meter?.count("loki_store_chunks_downloaded_total", 1, {
      status: isUsable ? "success" : "failure",
    });
  }

  /**
   * Deletes a chunk. The first deletions probe every naming scheme. If all of them had the native
   * name, later ones send a single request.
   */
  async remove(location: ChunkLocation): Promise<void> {
    const { objects } = this.#options;
    this.#cache.delete(chunkCacheKey(location));
    const native = objectName(location, this.#nativeNaming(location));
    if (this.#deletions++ >= PROBED_DELETIONS && !this.#hasNonNativeNames)
      return await objects.delete(native);
    for (const naming of this.#namingsToTry(location)) {
      const name = objectName(location, naming);
      if (!(await objectExists(objects, name))) continue;
      if (name !== native) this.#hasNonNativeNames = true;
      await objects.delete(name);
    }
  }

  /** Returns the schema version under whose key the chunk exists, or undefined if it is missing. */
  async detectSchema(location: ChunkLocation): Promise<SchemaVersion | undefined> {
    for (const naming of this.#namingsToTry(location)) {
      if (await objectExists(this.#options.objects, objectName(location, naming)))
        return naming.schema;
    }
    return undefined;
  }

  /**
   * Returns the naming scheme that Loki would use for this chunk. Without a schema, v13 is assumed.
   */
  #nativeNaming({ ref }: ChunkLocation): Naming {
    const { schema = [], form } = this.#options;
    return { schema: periodAt(schema, ref.fromMs)?.schema ?? "v13", form };
  }

  #namingsToTry(location: ChunkLocation): readonly Naming[] {
    const native = this.#nativeNaming(location);
    return this.#namingOrders.getOrInsertComputed(native.schema, () =>
      moveToFront(native, NAMINGS),
    );
  }

  async #read(location: ChunkLocation, options: GetOptions, stats?: ScanStats) {
    const namings = this.#namingsToTry(location);
    for (const naming of namings) {
      if (stats !== undefined) stats.chunkRequests++;
      const bytes = await this.#options.objects.get(objectName(location, naming), options);
      if (bytes === undefined) continue;
      if (naming !== namings[0])
        this.#namingOrders.set(this.#nativeNaming(location).schema, moveToFront(naming, namings));
      return bytes;
    }
    // The index references the chunk, so an eventually consistent store may return it on a retry.
    if (this.#misses++ >= MISS_RETRY_INTERVAL && this.#misses % MISS_RETRY_INTERVAL !== 0)
      return undefined;
    const name = objectName(location, namings[0]!);
    if (stats !== undefined) stats.chunkRequests++;
    // `named` tells the store that the object should exist, so that a remote store retries.
    const bytes = await this.#options.objects.get(name, { ...options, named: true });
    if (bytes !== undefined) this.#misses = 0;
    return bytes;
  }
}

function moveToFront(first: Naming, namings: readonly Naming[]): Naming[] {
  const differs = ({ schema, form }: Naming) =>
    form !== first.form || hasStreamFolders(schema) !== hasStreamFolders(first.schema);
  return [first, ...namings.filter(differs)];
}

function objectName({ tenant, fingerprint, ref }: ChunkLocation, { schema, form }: Naming): string {
  const key = chunkKey(schema, tenant, fingerprint, ref);
  return form === "filesystem" ? filesystemKey(key) : key;
}

function chunkCacheKey({ tenant, fingerprint, ref }: ChunkLocation): string {
  return `${tenant} ${fingerprint} ${ref.fromMs} ${ref.throughMs} ${ref.checksum}`;
}

function openAndCheck({ tenant, fingerprint, ref }: ChunkLocation, bytes: Uint8Array): ChunkObject {
  const chunk = openObject(bytes);
  const matchesKey =
    chunk.tenant === tenant &&
    chunk.fingerprint === fingerprint &&
    chunk.fromMs === ref.fromMs &&
    chunk.throughMs === ref.throughMs;
  if (matchesKey) return chunk;
  throw new Corrupt(
    `object belongs to tenant ${chunk.tenant}, stream ${chunk.fingerprint}, ${chunk.fromMs} to ${chunk.throughMs}`,
  );
}
