/**
 * Converts between a bucket's index files (TSDB or boltdb-shipper) and the TSDB bytes that
 * IndexReader reads.
 */

import { gunzipStream } from "../../../lib/compress/deflate.ts";
import type { ScratchBuffer } from "../../../lib/spill/scratch.ts";
import { Corrupt, TooLarge, Unavailable } from "../../../model/errors.ts";
import { isBolt, type SchemaVersion } from "../../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import { type CallOptions, type ObjectStore, readPieces } from "../../../ports/object-store.ts";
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

export interface StoredIndexDeps<Spilled extends ScratchBuffer = never> {
  readonly objects: Pick<ObjectStore, "get">;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
  /** Called with the size of the stored object, once it has arrived. */
  readonly onFetched?: (storedBytes: number) => void;
  /** Called before a TSDB file is decompressed, if its gzip trailer states a plausible size. */
  readonly beforeDecompress?: (expectedBytes: number) => Promise<void>;
  /** A gzipped TSDB file of more than `maxBytes` is decompressed into a buffer on the local disk. */
  readonly spill?: { readonly maxBytes: number; createBuffer(): Spilled } | undefined;
  /** With `spill`, so is a file whose object has at least this size. It is fetched in such ranges. */
  readonly rangeBytes?: number | undefined;
}

export interface StoredIndex<Spilled extends ScratchBuffer = never> {
  /** The TSDB bytes, owned by the caller. */
  readonly bytes: Uint8Array | Spilled;
  /** The stored object, or only the first of its ranges. */
  readonly stored: Uint8Array;
  /** The schema of a BoltDB file's entries; undefined for TSDB. */
  readonly schema?: SchemaVersion;
}

/** Returns undefined if the object is missing. Throws Corrupt if it cannot be decoded. */
export async function fetchStoredIndex<Spilled extends ScratchBuffer = never>(
  file: StoredIndexRef,
  deps: StoredIndexDeps<Spilled>,
): Promise<StoredIndex<Spilled> | undefined> {
  const { objects, codecs, signal, spill } = deps;
  const callOptions = signal === undefined ? {} : { signal };
  if (file.isBolt ?? isBoltKey(file.key)) return await fetchBolt(file, deps, callOptions);
  const size = file.key.endsWith(GZIP_SUFFIX) && spill ? deps.rangeBytes : undefined;
  const readRange = (offset: number) =>
    objects.get(file.key, { ...callOptions, ...(size && { range: { offset, size } }) });
  let stored = await readRange(0);
  if (stored !== undefined && stored.length === size) {
    if (isGzip(stored)) {
      const pieces = readRanges(file.key, stored, readRange);
      return { bytes: await gunzipInto(spill!.createBuffer(), pieces, signal), stored };
    }
    stored = await objects.get(file.key, callOptions);
  }
  if (stored === undefined) return undefined;
  deps.onFetched?.(stored.length);
  if (!file.key.endsWith(GZIP_SUFFIX)) return { bytes: stored, stored };
  const expectedBytes = readGzipSize(stored);
  if (spill !== undefined && isGzip(stored) && expectedBytes > spill.maxBytes)
    return { bytes: await gunzipInto(spill.createBuffer(), readPieces(stored), signal), stored };
  if (expectedBytes <= MAX_PLAUSIBLE_RATIO * stored.length)
    await deps.beforeDecompress?.(expectedBytes);
  const bytes = codecs.decompress(ENCODINGS.gzip, stored, { maxBytes: MAX_INDEX_SIZE });
  return { bytes, stored };
}

/** Yields `first`, and further ranges of its size up to the end of the object. */
async function* readRanges(
  key: string,
  first: Uint8Array,
  readRange: (offset: number) => Promise<Uint8Array | undefined>,
): AsyncGenerator<Uint8Array> {
  yield first;
  for (let offset = first.length; ; offset += first.length) {
    const piece = await readRange(offset);
    // Otherwise the file would seem to be truncated.
    if (piece === undefined)
      throw new Unavailable(`index file ${key} was removed while it was read`);
    if (piece.length > 0) yield piece;
    if (piece.length < first.length) return;
  }
}

async function gunzipInto<Buffer extends ScratchBuffer>(
  buffer: Buffer,
  compressed: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  signal: AbortSignal | undefined,
): Promise<Buffer> {
  try {
    for await (const piece of gunzipStream(compressed)) {
      signal?.throwIfAborted();
      if (buffer.length + piece.length > MAX_INDEX_SIZE)
        throw new TooLarge(`gzip data holds over ${MAX_INDEX_SIZE} bytes`);
      buffer.append(piece);
    }
    return buffer;
  } catch (error) {
    buffer.close();
    throw error;
  }
}

/** Opens an index object that is already in memory. Throws Corrupt with the key in the message. */
export async function openIndexFile(
  file: StoredIndexRef,
  stored: Uint8Array,
  codecs: Codecs,
): Promise<IndexReader<Uint8Array>> {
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
  { objects, codecs }: Pick<StoredIndexDeps, "objects" | "codecs">,
  callOptions: CallOptions,
): Promise<StoredIndex | undefined> {
  const readRange = (offset: number) =>
    objects.get(key, { ...callOptions, range: { offset, size: RANGE_BYTES } });
  const stored = await readRange(0);
  if (stored === undefined) return undefined;
  async function* readAll() {
    for (let piece = stored, offset = 0; piece !== undefined; piece = await readRange(offset)) {
      yield piece;
      if (piece.length < RANGE_BYTES) return;
      offset += piece.length;
    }
  }
  const read = async (pieces: ByteSource) => ({ ...(await readBoltIndex(pieces, tenant)), stored });
  if (!key.endsWith(GZIP_SUFFIX)) return await read(readAll);
  const isLarge = stored.length >= RANGE_BYTES || readGzipSize(stored) > MAX_IN_MEMORY_BYTES;
  if (isLarge) return await read(() => gunzipStream(readAll()));
  const whole = codecs.decompress(ENCODINGS.gzip, stored, { maxBytes: MAX_IN_MEMORY_BYTES });
  return await read(() => [whole]);
}

export function isGzip(bytes: Uint8Array): boolean {
  return bytes[0] === 0x1f && bytes[1] === 0x8b;
}

/** Reads the decompressed size from the gzip trailer. */
function readGzipSize(compressed: Uint8Array): number {
  const sizeOffset = Math.max(0, compressed.length - 4);
  return compressed.subarray(sizeOffset).reduceRight((size, byte) => size * 256 + byte, 0);
}
