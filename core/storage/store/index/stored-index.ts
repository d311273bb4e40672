/** Converts between the index files of a bucket, tsdb or boltdb-shipper, and the format that core/storage/tsdb reads. */

import { gunzipStream } from "../../../lib/compress/deflate.ts";
import { Corrupt } from "../../../model/errors.ts";
import { isBolt, type SchemaVersion } from "../../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import type { CallOptions, ObjectStore } from "../../../ports/object-store.ts";
import { readBoltIndex } from "../../boltdb/read-index.ts";
import type { ByteSource } from "../../boltdb/scan-pages.ts";
import { type BoltTable, writeBoltIndex } from "../../boltdb/write-index.ts";
import { INDEX_SIZE_MAX } from "../../tsdb/layout.ts";
import { IndexReader } from "../../tsdb/reader.ts";
import { GZIP_SUFFIX, isBoltKey } from "../../tsdb/table.ts";

/** So much of an older index is fetched at a time, and a smaller one is kept while it is read. */
const PORTION_BYTES = 4 << 20;
/** Unpacked files up to this size are read at one go. */
const WHOLE_BYTES = 16 << 20;

export interface StoredIndexPlace {
  readonly key: string;
  /** Undefined for a file of all tenants. */
  readonly tenant?: string | undefined;
  /** Whether it is a file of the older index; by its name when left out. */
  readonly isBolt?: boolean;
}

export interface StoredIndexParts {
  readonly objects: Pick<ObjectStore, "get">;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
}

export interface StoredIndex {
  /** The caller's. */
  readonly bytes: Uint8Array;
  /** What of the object was fetched, or the first part of it when it is a large one. */
  readonly stored: Uint8Array;
  /** What the entries of an older index look like; undefined for one of ours. */
  readonly schema?: SchemaVersion;
}

/** Undefined when there is no such object; Corrupt when it is none of its kind. */
export async function fetchStoredIndex(
  place: StoredIndexPlace,
  parts: StoredIndexParts,
): Promise<StoredIndex | undefined> {
  const { objects, codecs, signal } = parts;
  const call = signal === undefined ? {} : { signal };
  if (place.isBolt ?? isBoltKey(place.key)) return await fetchBolt(place, parts, call);
  const stored = await objects.get(place.key, call);
  if (stored === undefined) return undefined;
  if (!place.key.endsWith(GZIP_SUFFIX)) return { bytes: stored, stored };
  const bytes = await codecs.decompress(ENCODINGS.gzip, stored, { sizeMax: INDEX_SIZE_MAX });
  return { bytes, stored };
}

/** The same of an object that is here already. Damage is Corrupt with the key in the message. */
export async function openIndexFile(
  place: StoredIndexPlace,
  stored: Uint8Array,
  codecs: Codecs,
): Promise<IndexReader> {
  const get: ObjectStore["get"] = async (_, { range } = {}) =>
    range === undefined ? stored : stored.subarray(range.offset, range.offset + range.size);
  try {
    const found = await fetchStoredIndex(place, { objects: { get }, codecs });
    return IndexReader.open(found!.bytes);
  } catch (error) {
    throw named(place.key, error);
  }
}

/** A file in the form in which its table stores it. */
export async function packIndex(
  bytes: Uint8Array,
  table: BoltTable,
  codecs: Codecs,
): Promise<Uint8Array> {
  if (!isBolt(table.table.period)) return await codecs.compress(ENCODINGS.gzip, bytes);
  const gzip = codecs.gzip();
  await writeBoltIndex(IndexReader.open(bytes), table, (piece) => gzip.write(piece));
  return await gzip.finish();
}

/** Puts the key before what is wrong with the file; other errors go on as they are. */
export function named(key: string, error: unknown): unknown {
  if (!(error instanceof Corrupt)) return error;
  return new Corrupt(`index file ${key}: ${error.message}`, { cause: error });
}

/** A large file is streamed in ranges, once for each pass of the reader. */
async function fetchBolt(
  { key, tenant }: StoredIndexPlace,
  { objects, codecs }: StoredIndexParts,
  call: CallOptions,
): Promise<StoredIndex | undefined> {
  const portion = (offset: number) =>
    objects.get(key, { ...call, range: { offset, size: PORTION_BYTES } });
  const stored = await portion(0);
  if (stored === undefined) return undefined;
  async function* portions() {
    for (let piece = stored, offset = 0; piece !== undefined; piece = await portion(offset)) {
      yield piece;
      if (piece.length < PORTION_BYTES) return;
      offset += piece.length;
    }
  }
  const read = async (pieces: ByteSource) => ({ ...(await readBoltIndex(pieces, tenant)), stored });
  if (!key.endsWith(GZIP_SUFFIX)) return await read(portions);
  const isLarge = stored.length >= PORTION_BYTES || unpackedSize(stored) > WHOLE_BYTES;
  if (isLarge) return await read(() => gunzipStream(portions()));
  const whole = await codecs.decompress(ENCODINGS.gzip, stored, { sizeMax: WHOLE_BYTES });
  return await read(() => [whole]);
}

/** What the last bytes of a gzip file say. */
function unpackedSize(packed: Uint8Array): number {
  const at = Math.max(0, packed.length - 4);
  return packed.subarray(at).reduceRight((size, byte) => size * 256 + byte, 0);
}
