/** Lists, downloads, compresses, uploads and deletes the index files of a table. */

import { release } from "../../lib/bytes/release.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { assert, Unavailable } from "../../model/errors.ts";
import { getIndexVersion, isBolt } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import { type ObjectBytes, type ObjectStore, readPieces } from "../../ports/object-store.ts";
import type { BoltTable } from "../boltdb/write-index.ts";
import { writeBoltIndex } from "../boltdb/write-index.ts";
import {
  annotateIndexError,
  encodeStoredIndex,
  fetchStoredIndex,
} from "../store/index/stored-index.ts";
import { MAX_INDEX_SIZE } from "../tsdb/layout.ts";
import { IndexReader } from "../tsdb/reader.ts";
import {
  boltCompactedName,
  compactedFileName,
  indexKey,
  parseFileName,
  parseIndexKey,
  type Table,
  tablePrefix,
} from "../tsdb/table.ts";
import type { WrittenIndex } from "../tsdb/write-merged.ts";

/** The keys of the index files of a table. */
export interface TableFiles {
  /** Files with the series of all tenants. */
  readonly multiTenantFiles: readonly string[];
  /** Files of one tenant each. */
  readonly tenantFiles: ReadonlyMap<Tenant, readonly string[]>;
}

import { IndexMerge } from "./merge-index.ts";
import { isShortOfMemory, type MemoryDeps, reserveForTask, withScratch } from "./task-memory.ts";

export interface IndexDeps extends MemoryDeps {
  /** The store of the index, which may differ from that of the chunks. */
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** The key prefix of the tables, such as `index/`. */
  readonly prefix: string;
  readonly logger: Logger;
  readonly signal?: AbortSignal;
}

const CONCURRENT_DELETES = 16;

/** A file stays in memory up to this many buffers, or the second number if memory is short. */
const RESIDENT_BUFFERS = 4;
const RESIDENT_BUFFERS_IF_SHORT = 1 / 8;
const MIN_RANGE_BYTES = 16 << 10;

/**
 * Returns the decompressed file, which lasts as long as `scratch`. Throws Corrupt, or Unavailable if
 * the file has been deleted or fits neither in memory nor on the disk.
 */
async function fetchIndexBytes(
  key: string,
  scratch: Scratch,
  deps: IndexDeps,
): Promise<ReadableBytes> {
  const { store: objects, codecs, prefix, signal } = deps;
  signal?.throwIfAborted();
  const tenant = parseIndexKey(prefix, key)?.tenant;
  let reservedSize = 0;
  const reserveForSize = async (fileSize: number) => {
    const addedSize = Math.max(0, fileSize - reservedSize);
    await reserveForTask(scratch.memory, addedSize, `index file ${key}`, deps);
    reservedSize += addedSize;
  };
  const spill = scratch.disk && {
    get maxBytes() {
      const buffers = isShortOfMemory(deps) ? RESIDENT_BUFFERS_IF_SHORT : RESIDENT_BUFFERS;
      return buffers * scratch.bufferBytes;
    },
    createBuffer: () => scratch.createBuffer(0),
  };
  const rangeBytes = spill && Math.max(scratch.bufferBytes, MIN_RANGE_BYTES);
  const download = scratch.memory.child();
  const onFetched = (bytes: number) => download.forceReserve(bytes);
  try {
    const found = await fetchStoredIndex(
      { key, tenant },
      { objects, codecs, signal, spill, onFetched, rangeBytes, beforeDecompress: reserveForSize },
    );
    if (found === undefined)
      throw new Unavailable(`index file ${key} was removed after it was listed`);
    const { bytes, stored } = found;
    const isInMemory = bytes instanceof Uint8Array;
    // An uncompressed file shares its buffer with the result, so it must not be released.
    if (!isInMemory || bytes.buffer !== stored.buffer) release(stored);
    download.close();
    if (!isInMemory) return bytes;
    // The size of some files, such as converted BoltDB files, is known only now.
    if (spill === undefined || bytes.length <= Math.max(reservedSize, spill.maxBytes)) {
      await reserveForSize(bytes.length);
      return bytes;
    }
    const buffer = spill.createBuffer();
    for (const piece of new ByteWindow(bytes).pieces()) buffer.append(piece);
    return buffer;
  } catch (error) {
    download.close();
    throw annotateIndexError(key, error);
  }
}

/** Fetches an index file for `add`, which must copy what it needs. Errors name the file. */
export function consumeIndexBytes<T>(
  key: string,
  deps: IndexDeps,
  add: (bytes: ReadableBytes) => Promise<T>,
): Promise<T> {
  return withScratch(deps, async (scratch) => {
    const bytes = await fetchIndexBytes(key, scratch, deps);
    const result = await add(bytes).catch((error) => {
      throw annotateIndexError(key, error);
    });
    if (bytes instanceof Uint8Array) release(bytes);
    return result;
  });
}

/** Fetches and opens an index file, verifying every section that a reader uses. */
export async function fetchIndex(
  key: string,
  scratch: Scratch,
  deps: IndexDeps,
): Promise<IndexReader> {
  const bytes = await fetchIndexBytes(key, scratch, deps);
  try {
    const reader = IndexReader.open(bytes);
    const pacer = new Pacer(deps.clock, deps.signal, "background");
    for (const _ of reader.verifyInSteps()) await pacer.step();
    if (!(bytes instanceof Uint8Array)) scratch.memory.forceReserve(reader.heldBytes);
    return reader;
  } catch (error) {
    throw annotateIndexError(key, error);
  }
}

/** Fetches an index file and holds it while `read` runs. */
export function withIndex<T>(
  key: string,
  deps: IndexDeps,
  read: (reader: IndexReader) => T | Promise<T>,
): Promise<T> {
  return withScratch(deps, async (scratch) => read(await fetchIndex(key, scratch, deps)));
}

/** Merges a tenant's files into one reader. Returns undefined if the tenant has no series. */
export async function readTenantIndex(
  sources: {
    readonly table: Table;
    readonly tenant: Tenant;
    readonly multiTenantFiles: readonly string[];
    readonly tenantFiles: readonly string[];
  },
  scratch: Scratch,
  deps: IndexDeps,
): Promise<IndexReader | undefined> {
  const { table, tenant, multiTenantFiles, tenantFiles } = sources;
  // Fast path: compacted already.
  if (multiTenantFiles.length === 0 && tenantFiles.length === 1)
    return await fetchIndex(tenantFiles[0]!, scratch, deps);
  const merge = new IndexMerge(scratch, deps);
  for (const key of multiTenantFiles)
    await consumeIndexBytes(key, deps, (bytes) => merge.addMultiTenant(bytes, tenant));
  for (const key of tenantFiles)
    await consumeIndexBytes(key, deps, (bytes) => merge.addSingleTenant(bytes, tenant));
  const { file, series } = await merge.write(tenant, getWrittenVersion(table));
  return series === 0 ? undefined : IndexReader.open(file.contents);
}

/** Returns the TSDB version in which a table's files are written. BoltDB is read as version 2. */
export function getWrittenVersion({ period }: Table): 2 | 3 {
  return isBolt(period) ? 2 : getIndexVersion(period);
}

/** A compressed index file and the values that make up its name. */
export interface CompressedIndex {
  /** The compressed bytes to upload. */
  readonly stored: ObjectBytes;
  readonly bounds: {
    readonly fromMs: number;
    readonly throughMs: number;
    readonly checksum: number;
  };
}

/**
 * Compresses a written file and closes it. The output lasts as long as `scratch`. It is a single gzip
 * member, because some readers stop after the first.
 */
export async function compressWrittenIndex(
  { file, series }: WrittenIndex,
  target: BoltTable,
  { codecs, scratch }: { readonly codecs: Codecs; readonly scratch: Scratch },
): Promise<CompressedIndex> {
  if (file.length > MAX_INDEX_SIZE) {
    throw new Unavailable(
      `the index would have ${file.length} bytes, and at most ${MAX_INDEX_SIZE} can be read; use fewer streams, or divide them among tenants`,
    );
  }
  // Opening the new file also validates it.
  const reader = IndexReader.open(file.contents);
  assert(reader.seriesCount() === series, "a new index file does not list all its series");
  const { fromMs, throughMs, checksum } = reader;
  const gzip = codecs.gzip();
  const output = scratch.createBuffer();
  const write = async (piece: Uint8Array) => {
    await gzip.write(piece);
    if (gzip.drain !== undefined) output.append(gzip.drain());
  };
  if (isBolt(target.table.period)) await writeBoltIndex(reader, target, write);
  else for (const piece of new ByteWindow(file.contents).pieces()) await write(piece);
  file.close();
  for (const piece of readPieces(await gzip.finish())) output.append(piece);
  return { stored: output.contents, bounds: { fromMs, throughMs, checksum } };
}

/** Compresses an index file that is entirely in memory. */
export async function compressIndexFile(
  file: Uint8Array,
  target: BoltTable,
  codecs: Codecs,
): Promise<CompressedIndex> {
  // Opening the new file also validates it.
  const bounds = IndexReader.open(file);
  return { stored: await encodeStoredIndex(file, target, codecs), bounds };
}

/** An index file to upload. Without a tenant, it is a multi-tenant file. */
interface NewIndexFile {
  readonly table: Table;
  readonly tenant?: Tenant;
  /** The files in the same folder, whose names the new file must not reuse. */
  readonly existingKeys: readonly string[];
  readonly compressed: CompressedIndex;
}

/**
 * Uploads the file and returns its key. The key differs from all old ones, because readers cache
 * files by name.
 */
export async function uploadIndex(file: NewIndexFile, deps: IndexDeps): Promise<string> {
  const { signal } = deps;
  const key = createUnusedKey(file, deps);
  await deps.store.put(key, file.compressed.stored, signal && { signal });
  return key;
}

export async function removeIndex(
  files: { readonly table: Table; readonly tenant?: Tenant; readonly keys: readonly string[] },
  { store, logger }: IndexDeps,
): Promise<void> {
  const { table, tenant, keys } = files;
  if (keys.length === 0) return;
  logger.log("info", "removing source db files from storage", {
    "table-name": table.name,
    ...(tenant === undefined ? {} : { "user-id": tenant }),
    count: keys.length,
  });
  await mapConcurrent(keys, CONCURRENT_DELETES, (key) => store.delete(key));
}

/**
 * Returns a key whose timestamp is later than those of the replaced files, so that no earlier name
 * is reused. The checksum in a name is not enough to make it unique, because it covers only the
 * table of contents.
 */
function createUnusedKey(
  { table, tenant, existingKeys, compressed }: NewIndexFile,
  { clock, prefix }: IndexDeps,
): string {
  let seconds = Math.floor(clock.nowMs() / 1000);
  for (const key of existingKeys) {
    const name = parseFileName(key.slice(key.lastIndexOf("/") + 1));
    // An ingester's file has a name of another form, which cannot collide with the new one.
    if (name !== undefined && name.kind !== "ingester")
      seconds = Math.max(seconds, Math.floor(name.timeMs / 1000) + 1);
  }
  const file = isBolt(table.period)
    ? boltCompactedName(seconds)
    : compactedFileName(seconds, compressed.bounds);
  return indexKey(prefix, table.name, file, tenant);
}

/**
 * Lists a table's index files. Multi-tenant files are directly in its folder, and each subfolder
 * belongs to one tenant. Unrecognized objects and folders are skipped with a warning.
 */
export async function listTable(
  store: ObjectStore,
  prefix: string,
  table: string,
  logger: Logger,
): Promise<TableFiles> {
  const base = tablePrefix(prefix, table);
  const multiTenantFiles: string[] = [];
  const tenantFiles = new Map<Tenant, string[]>();
  const skipped = new Set<string>();
  for await (const { key } of store.list(base)) {
    const { tenant: folder, file } = parseIndexKey(prefix, key) ?? {};
    if (file === undefined) continue;
    const tenant = folder === undefined ? undefined : storedTenant(folder);
    if (folder !== undefined && tenant === undefined) skipped.add(`${base}${folder}/`);
    else if (parseFileName(file) === undefined) skipped.add(key);
    else if (tenant === undefined) multiTenantFiles.push(key);
    else tenantFiles.getOrInsertComputed(tenant, () => []).push(key);
  }
  for (const key of skipped)
    logger.log("warn", "skipped an object that is not an index file", { "table-name": table, key });
  return { multiTenantFiles, tenantFiles };
}
