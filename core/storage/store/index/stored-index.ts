/**
 * Converts between a bucket's index files (TSDB or boltdb-shipper) and the TSDB bytes that
 * IndexReader reads.
 */

import { gunzipStream } from "../../../lib/compress/deflate.ts";
import { Corrupt } from "../../../model/errors.ts";
import { isBolt, type SchemaVersion } from "../../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import type { CallOptions, ObjectStore } from "../../../ports/object-store.ts";
import { readBoltIndex } from "../../boltdb/read-index.ts";
import type { ByteSource } from "../../boltdb/scan-pages.ts";
import { type BoltTable, writeBoltIndex } from "../../boltdb/write-index.ts";
import { MAX_INDEX_SIZE } from "../../tsdb/layout.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { GZIP_SUFFIX, isBoltKey } from "../../tsdb/table.ts";

/** A BoltDB file is fetched in ranges of this size. A smaller file is fetched only once. */
const RANGE_BYTES = 4 << 20;
/** Files up to this decompressed size are decompressed in memory instead of streamed. */
const MAX_IN_MEMORY_BYTES = 16 << 20;
/** Index files compress far less than this, so a higher ratio suggests a damaged trailer. */
const MAX_PLAUSIBLE_RATIO = 32;

export interface StoredIndexRef {
  readonly key: string;
  /** Undefined for a file of all tenants. */
  readonly tenant?: string | undefined;
  /** Whether the file is BoltDB. By default this is inferred from the key. */
  readonly isBolt?: boolean;
}

export interface StoredIndexDeps {
  readonly objects: Pick<ObjectStore, "get">;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
  /** Called with the size of the stored object, once it has arrived. */
  readonly onFetched?: (storedBytes: number) => void;
  /** Called before a TSDB file is decompressed, if its gzip trailer states a plausible size. */
  readonly beforeDecompress?: (expectedBytes: number) => Promise<void>;
}

export interface StoredIndex {
  /** The TSDB bytes, owned by the caller. */
  readonly bytes: Uint8Array;
  /** The stored object, or only the first range of a large BoltDB file. */
  readonly stored: Uint8Array;
  /** The schema of a BoltDB file's entries; undefined for TSDB. */
  readonly schema?: SchemaVersion;
}

/** Returns undefined if the object is missing. Throws Corrupt if it cannot be decoded. */
export async function fetchStoredIndex(
  file: StoredIndexRef,
  deps: StoredIndexDeps,
): Promise<StoredIndex | undefined> {
  const { objects, codecs, signal } = deps;
  const callOptions = signal === undefined ? {} : { signal };
  if (file.isBolt ?? isBoltKey(file.key)) return await fetchBolt(file, deps, callOptions);
  const stored = await objects.get(file.key, callOptions);
  if (stored === undefined) return undefined;
  deps.onFetched?.(stored.length);
  if (!file.key.endsWith(GZIP_SUFFIX)) return { bytes: stored, stored };
  const expectedBytes = readGzipSize(stored);
  if (expectedBytes <= MAX_PLAUSIBLE_RATIO * stored.length)
    await deps.beforeDecompress?.(expectedBytes);
  const bytes = await codecs.decompress(ENCODINGS.gzip, stored, { maxBytes: MAX_INDEX_SIZE });
  return { bytes, stored };
}

/** Opens an index object that is already in memory. Throws Corrupt with the key in the message. */
export async function openIndexFile(
  file: StoredIndexRef,
  stored: Uint8Array,
  codecs: Codecs,
): Promise<IndexReader> {
  const get: ObjectStore["get"] = async (_, { range } = {}) =>
    range === undefined ? stored : stored.subarray(range.offset, range.offset + range.size);
  try {
    const found = await fetchStoredIndex(file, { objects: { get }, codecs });
    return IndexReader.open(found!.bytes);
  } catch (error) {
    throw annotateIndexError(file.key, error);
  }
}

/** Compresses a TSDB file, converting it to BoltDB if its table requires that. */
export async function encodeStoredIndex(
  bytes: Uint8Array,
  table: BoltTable,
  codecs: Codecs,
): Promise<Uint8Array> {
  if (!isBolt(table.table.period)) return await codecs.compress(ENCODINGS.gzip, bytes);
  const gzip = codecs.gzip();
  await writeBoltIndex(IndexReader.open(bytes), table, (piece) => gzip.write(piece));
  return await gzip.finish();
}

/** Prefixes a Corrupt error with the file's key. Other errors are returned unchanged. */
export function annotateIndexError(key: string, error: unknown): unknown {
  if (!(error instanceof Corrupt)) return error;
  return new Corrupt(`index file ${key}: ${error.message}`, { cause: error });
}

/** A large file is streamed in ranges, once for each pass of the reader. */
async function fetchBolt(
  { key, tenant }: StoredIndexRef,
  { objects, codecs }: StoredIndexDeps,
  callOptions: CallOptions,
): Promise<StoredIndex | undefined> {
  const readRange = (offset: number) =>
    objects.get(key, { ...callOptions, range: { offset, size: RANGE_BYTES } });
  const stored = await readRange(0);
  if (stored === undefined) return undefined;
  async function* readRanges() {
    for (let piece = stored, offset = 0; piece !== undefined; piece = await readRange(offset)) {
      yield piece;
      if (piece.length < RANGE_BYTES) return;
      offset += piece.length;
    }
  }
  const read = async (pieces: ByteSource) => ({ ...(await readBoltIndex(pieces, tenant)), stored });
  if (!key.endsWith(GZIP_SUFFIX)) return await read(readRanges);
  const isLarge = stored.length >= RANGE_BYTES || readGzipSize(stored) > MAX_IN_MEMORY_BYTES;
  if (isLarge) return await read(() => gunzipStream(readRanges()));
  const whole = await codecs.decompress(ENCODINGS.gzip, stored, { maxBytes: MAX_IN_MEMORY_BYTES });
  return await read(() => [whole]);
}

/** Reads the decompressed size from the gzip trailer. */
function readGzipSize(compressed: Uint8Array): number {
  const sizeOffset = Math.max(0, compressed.length - 4);
  return compressed.subarray(sizeOffset).reduceRight((size, byte) => size * 256 + byte, 0);
}
