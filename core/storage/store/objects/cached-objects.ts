/**
 * Wraps a store with caches shared between processes. Only immutable objects are cached: chunks
 * (under the same keys as in Loki), ranges of index segments, and TSDB files. The cache is not
 * trusted: hits are verified by checksum, and an upload is skipped only after confirming that the
 * store has the chunk.
 */
import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../../lib/bytes/writer.ts";
import type { Cache } from "../../../ports/cache.ts";
import type { Meter } from "../../../ports/meter.ts";
import {
  type GetOptions,
  type ObjectBytes,
  type ObjectStore,
  type PutOptions,
  readWhole,
} from "../../../ports/object-store.ts";
import { fromFilesystemKey, parseChunkKey } from "../../chunk/keys.ts";
import { SEGMENTS_PREFIX } from "../segments/keys.ts";

export interface ObjectCaches {
  readonly chunks?: Cache | undefined;
  readonly index?: Cache | undefined;
  /** Records which chunks are stored, without their bytes. If absent, `chunks` is used. */
  readonly written?: Cache | undefined;
  readonly meter: Meter;
}

const CHECKSUM_BYTES = 4;
const INDEX_PREFIX = "lokits-index:1:";
const WRITTEN_PREFIX = "lokits-written:";

export function cachedObjects(store: ObjectStore, caches: ObjectCaches): ObjectStore {
  const { chunks, index, written, meter } = caches;

  async function getChunk(cache: Cache, name: string, options: GetOptions) {
    const chunk = parseChunkObjectName(name);
    if (chunk === undefined) return await store.get(name, options);
    const [cached] = await cache.get([chunk.key]);
    if (cached !== undefined && crc32c(cached) === chunk.checksum)
      return options.shared ? toSharedMemory(cached) : new Uint8Array(cached);
    const bytes = await store.get(name, options);
    if (bytes !== undefined) void cache.put(chunk.key, bytes);
    return bytes;
  }

  /**
   * Reads an index file or segment range through the cache. Cached values are prefixed with their
   * checksum.
   */
  async function getWithChecksum(cache: Cache, name: string, options: GetOptions) {
    const { range } = options;
    const key = INDEX_PREFIX + name + (range ? `:${range.offset}+${range.size}` : "");
    const [cached] = await cache.get([key]);
    if (cached !== undefined && cached.length > CHECKSUM_BYTES) {
      const content = cached.subarray(CHECKSUM_BYTES);
      if (new ByteCursor(cached).u32() === crc32c(content)) return new Uint8Array(content);
    }
    const bytes = await store.get(name, options);
    if (bytes === undefined) return undefined;
    const out = new ByteWriter(CHECKSUM_BYTES + bytes.length);
    out.u32(crc32c(bytes));
    out.raw(bytes);
    void cache.put(key, out.view());
    return bytes;
  }

  async function put(name: string, bytes: ObjectBytes, options: PutOptions = {}) {
    const key = options.ifAbsent ? undefined : parseChunkObjectName(name)?.key;
    if (key === undefined) return await store.put(name, bytes, options);
    const [cached] = (await (written?.get([WRITTEN_PREFIX + key]) ?? chunks?.get([key]))) ?? [];
    // Reading two bytes from the last one returns one byte only if the object has the right size.
    const range = { offset: bytes.length - 1, size: 2 };
    if (cached !== undefined && (await store.get(name, { ...options, range }))?.length === 1) {
      meter.count("loki_chunk_store_deduped_chunks_total", 1);
      meter.count("loki_chunk_store_deduped_bytes_total", bytes.length);
      return true;
    }
    await store.put(name, bytes, options);
    // Cache only after the upload, because Loki's ingesters skip storing a cached chunk.
    void chunks?.put(key, readWhole(bytes));
    void written?.put(WRITTEN_PREFIX + key, new Uint8Array());
    return true;
  }

  return {
    get: (name, options = {}) => {
      if (chunks !== undefined && name.startsWith(SEGMENTS_PREFIX))
        return getWithChecksum(chunks, name, options);
      if (options.range !== undefined) return store.get(name, options);
      const isIndex = name.endsWith(".tsdb.gz");
      const cache = isIndex ? index : chunks;
      const get = isIndex ? getWithChecksum : getChunk;
      return cache === undefined ? store.get(name, options) : get(cache, name, options);
    },
    put,
    list: (prefix, options) => store.list(prefix, options),
    folders: (prefix, options) => store.folders(prefix, options),
    delete: (name, options) => store.delete(name, options),
  };
}

/** Returns a chunk's key and checksum, or undefined if the object is not a chunk. */
function parseChunkObjectName(
  name: string,
): { readonly key: string; readonly checksum: number } | undefined {
  try {
    // A name without colons may be a filesystem store's base64 form of a chunk key.
    const key = name.includes(":") ? name : fromFilesystemKey(name);
    const chunk = parseChunkKey(key);
    return chunk && { key, checksum: chunk.checksum };
  } catch {
    return undefined;
  }
}
