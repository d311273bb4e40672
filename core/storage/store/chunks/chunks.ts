/**
 * Stored chunks by key. They are written under the name that Loki would use here, and read under every
 * name: a bucket that was copied between a disk and S3 keeps the names that it had.
 */

import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import { type CacheRegion, MemoryCache } from "../../../lib/cache/cache.ts";
import { Corrupt, StoreUnreachable } from "../../../model/errors.ts";
import { getOrInsert } from "../../../model/maps.ts";
import { periodAt, type Schema, type SchemaVersion } from "../../../model/schema.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { Meter } from "../../../ports/meter.ts";
import type { GetOptions, ObjectStore } from "../../../ports/object-store.ts";
import { readTable } from "../../chunk/decode.ts";
import { chunkKey, filesystemKey, hasFolders } from "../../chunk/keys.ts";
import { type ChunkObject, openObject } from "../../chunk/object.ts";
import { hasLegacySkipFiles, legacySkipKey } from "../segments/legacy-skip-files.ts";
import type { ChunkPlace, StoredChunk } from "../sink.ts";
import { unreadable } from "../unreadable.ts";

/** How keys become object names: as Loki's filesystem client does it, or as they are. */
export type KeyForm = "filesystem" | "plain";

interface Naming {
  readonly schema: SchemaVersion;
  readonly form: KeyForm;
}

const NAMINGS: readonly Naming[] = [
  { schema: "v12", form: "filesystem" },
  { schema: "v12", form: "plain" },
  { schema: "v11", form: "filesystem" },
  { schema: "v11", form: "plain" },
];

export interface ChunkStoreOptions {
  readonly objects: ObjectStore;
  /** Undefined when the schema is not known: then both forms of the key are tried. */
  readonly schema?: Schema | undefined;
  readonly form: KeyForm;
  readonly meter?: Meter;
  readonly memory?: MemoryCache;
  /** Bytes of chunks that stay in memory for the next query; none when left out. */
  readonly cacheBytes?: number | undefined;
}

/** So many chunks that stay missing one after the other are gone: then one in so many is looked for again. */
const MISSES = 16;
/** Deleted chunks whose names are looked for. */
const PROBES = 16;
const PROBE: GetOptions = { range: { offset: 0, size: 4 } };
/** Smaller chunks are copied to a thread faster than shared memory is allocated. Uncompressed KiB. */
const SHARED_MIN_KB = 512;
/** The key, labels and object headers of a cached chunk. */
const ENTRY_OVERHEAD_BYTES = 1024;
const SIZE_CACHE_BYTES = 1 << 20;
const SIZE_ENTRY_BYTES = 128;

export class ChunkStore {
  readonly #options: ChunkStoreOptions;
  readonly #sizes: CacheRegion<number>;
  readonly #cache: CacheRegion<ChunkObject>;
  /** By native schema: the namings to try, the last successful one first. */
  readonly #orders = new Map<SchemaVersion, readonly Naming[]>();
  /** How many chunks were deleted, and whether one had another name than its native one. */
  #probes = 0;
  #isForeign = false;
  /** Chunks that were looked for again in vain since one was found so. */
  #misses = 0;
  /** Looked up once, so that a bucket without them costs no request per deleted chunk. */
  #hasLegacySkipFiles: Promise<boolean> | undefined;

  constructor(options: ChunkStoreOptions) {
    this.#options = options;
    const { memory = new MemoryCache() } = options;
    this.#sizes = memory.region("chunk_sizes", { maxBytes: SIZE_CACHE_BYTES });
    this.#cache = memory.region("chunks", { maxBytes: options.cacheBytes ?? 0 });
  }

  /** The same chunks through another way to the same store, such as one that refuses writes. */
  over(objects: ObjectStore): ChunkStore {
    return new ChunkStore({ ...this.#options, objects, cacheBytes: 0 });
  }

  async put(chunk: StoredChunk): Promise<void> {
    const { tenant, object } = chunk;
    const { objects, meter } = this.#options;
    await objects.put(objectName(chunk, this.#native(chunk)), object);
    meter?.count("loki_chunk_store_stored_chunks_total", 1, { user: tenant });
    meter?.count("loki_chunk_store_stored_chunk_bytes_total", object.length, { user: tenant });
  }

  /** For messages. Without a schema it has the form under which other chunks were found. */
  keyOf(place: ChunkPlace): string {
    const { schema } = this.#options.schema ? this.#native(place) : this.#namings(place)[0]!;
    return chunkKey(schema, place.tenant, place.fingerprint, place.ref);
  }

  /**
   * Undefined when there is no such object; Corrupt when it is not what its key says. What lies in its
   * blocks is checked when they are read.
   */
  async get(
    place: ChunkPlace,
    signal?: AbortSignal,
    stats?: ScanStats,
  ): Promise<ChunkObject | undefined> {
    signal?.throwIfAborted();
    if (this.#cache.maxBytes === 0) return await this.#fetch(place, signal, stats);
    const key = cacheKeyOf(place);
    const cached = this.#cache.get(key);
    if (cached !== undefined) {
      if (stats !== undefined) stats.chunkCacheHits++;
      return cached;
    }
    const loader = async () => {
      const value = await this.#fetch(place, signal, stats);
      return value && { value, bytes: value.chunk.length + ENTRY_OVERHEAD_BYTES };
    };
    return await this.#cache.load(key, loader, signal);
  }

  /** The unrounded size. For an unreadable chunk that of the index: reading its lines reports it. */
  async exactKb(place: ChunkPlace, signal?: AbortSignal): Promise<number> {
    const key = cacheKeyOf(place);
    let kb = this.#sizes.get(key);
    if (kb !== undefined) return kb;
    try {
      const object = await this.get(place, signal);
      const blocks = object && readTable(object.chunk).blocks;
      kb = blocks?.reduce((sum, block) => sum + block.uncompressedSize / 1024, 0);
    } catch (error) {
      // Not cached, because an outage ends.
      if (unreadable(error) instanceof StoreUnreachable) return place.ref.kb;
    }
    kb ??= place.ref.kb;
    this.#sizes.set(key, kb, SIZE_ENTRY_BYTES);
    return kb;
  }

  /** The object, or a part of it; undefined when there is no such object. */
  part(place: ChunkPlace, range: GetOptions["range"], signal?: AbortSignal) {
    return this.#read(place, { ...(range && { range }), ...(signal && { signal }) });
  }

  async #fetch(place: ChunkPlace, signal?: AbortSignal, stats?: ScanStats) {
    const { meter } = this.#options;
    const isShared = place.ref.kb >= SHARED_MIN_KB;
    let chunk: ChunkObject | undefined;
    try {
      const bytes = await this.#read(place, { shared: isShared, ...(signal && { signal }) }, stats);
      if (bytes === undefined) return undefined;
      if (stats !== undefined) stats.chunkRequestBytes += bytes.length;
      meter?.observe("loki_chunk_fetcher_fetched_size_bytes", bytes.length, { source: "store" });
      // A cached chunk is copied to shared memory once, not for each task that reads it.
      chunk = openAs(place, isShared && this.#cache.maxBytes > 0 ? toSharedMemory(bytes) : bytes);
      return chunk;
    } finally {
      const status = chunk ? "success" : "failure";
      if (chunk || !signal?.aborted)
        meter?.count("loki_store_chunks_downloaded_total", 1, { status });
    }
  }

  /**
   * Deletes a chunk. The first ones are looked for under every name; when all of them had the name that
   * Loki would use, so have the others, and one request is enough.
   */
  async remove(place: ChunkPlace): Promise<void> {
    const { objects } = this.#options;
    this.#cache.delete(cacheKeyOf(place));
    this.#hasLegacySkipFiles ??= hasLegacySkipFiles(objects).catch(() => true);
    if (await this.#hasLegacySkipFiles) await objects.delete(legacySkipKey(place));
    const native = objectName(place, this.#native(place));
    if (this.#probes++ >= PROBES && !this.#isForeign) return await objects.delete(native);
    for (const naming of this.#namings(place)) {
      const name = objectName(place, naming);
      if (!(await objects.get(name, PROBE))) continue;
      if (name !== native) this.#isForeign = true;
      await objects.delete(name);
    }
  }

  /** The schema whose keys the chunk is found under; undefined when it is not there. */
  async namingOf(place: ChunkPlace): Promise<SchemaVersion | undefined> {
    for (const naming of this.#namings(place)) {
      if (await this.#options.objects.get(objectName(place, naming), PROBE)) return naming.schema;
    }
    return undefined;
  }

  /** The naming that Loki would use here; without a schema, its newest. */
  #native({ ref }: ChunkPlace): Naming {
    const { schema = [], form } = this.#options;
    return { schema: periodAt(schema, ref.fromMs)?.schema ?? "v13", form };
  }

  #namings(place: ChunkPlace): readonly Naming[] {
    const native = this.#native(place);
    return getOrInsert(this.#orders, native.schema, () => moveToFront(native, NAMINGS));
  }

  async #read(place: ChunkPlace, options: GetOptions, stats?: ScanStats) {
    const namings = this.#namings(place);
    for (const naming of namings) {
      if (stats !== undefined) stats.chunkRequests++;
      const bytes = await this.#options.objects.get(objectName(place, naming), options);
      if (bytes === undefined) continue;
      if (naming !== namings[0])
        this.#orders.set(this.#native(place).schema, moveToFront(naming, namings));
      return bytes;
    }
    // An index names it, so it was there: a store whose copies lag may have it in a moment.
    if (this.#misses++ >= MISSES && this.#misses % MISSES !== 0) return undefined;
    const name = objectName(place, namings[0]!);
    if (stats !== undefined) stats.chunkRequests++;
    const bytes = await this.#options.objects.get(name, { ...options, named: true });
    if (bytes !== undefined) this.#misses = 0;
    return bytes;
  }
}

function moveToFront(first: Naming, namings: readonly Naming[]): Naming[] {
  const differs = ({ schema, form }: Naming) =>
    form !== first.form || hasFolders(schema) !== hasFolders(first.schema);
  return [first, ...namings.filter(differs)];
}

function objectName({ tenant, fingerprint, ref }: ChunkPlace, { schema, form }: Naming): string {
  const key = chunkKey(schema, tenant, fingerprint, ref);
  return form === "filesystem" ? filesystemKey(key) : key;
}

function cacheKeyOf({ tenant, fingerprint, ref }: ChunkPlace): string {
  return `${tenant} ${fingerprint} ${ref.fromMs} ${ref.throughMs} ${ref.checksum}`;
}

function openAs({ tenant, fingerprint, ref }: ChunkPlace, bytes: Uint8Array): ChunkObject {
  const chunk = openObject(bytes);
  const isIt =
    chunk.tenant === tenant &&
    chunk.fingerprint === fingerprint &&
    chunk.fromMs === ref.fromMs &&
    chunk.throughMs === ref.throughMs;
  if (isIt) return chunk;
  throw new Corrupt(
    `object is of tenant ${chunk.tenant}, stream ${chunk.fingerprint}, ${chunk.fromMs} to ${chunk.throughMs}`,
  );
}
