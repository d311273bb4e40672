/** Lists, downloads, compresses, uploads and deletes the index files of a table. */

import { release } from "../../lib/bytes/release.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Unavailable } from "../../model/errors.ts";
import { getOrInsert } from "../../model/maps.ts";
import { getIndexVersion, isBolt } from "../../model/schema.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { BoltTable } from "../boltdb/write-index.ts";
import {
  annotateIndexError,
  encodeStoredIndex,
  fetchStoredIndex,
} from "../store/index/stored-index.ts";
import type { MergedTenant } from "../tsdb/merged-tenant.ts";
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
import { type WrittenIndex, writeIndex } from "../tsdb/write-merged.ts";

/** The keys of the index files of a table. */
export interface TableFiles {
  /** Files with the series of all tenants. */
  readonly multiTenantFiles: readonly string[];
  /** Files of one tenant each. */
  readonly tenantFiles: ReadonlyMap<Tenant, readonly string[]>;
}

import { IndexMerge } from "./merge-index.ts";
import { type MemoryDeps, reserveForTask, withTaskMemory } from "./task-memory.ts";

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

/**
 * The memory that each use of an index file takes, as a multiple of its uncompressed size. A merge
 * holds the series in arrays and its output. A rewrite holds an object for each series and chunk.
 */
export const MEMORY_FACTORS = { read: 1, merge: 3, rewrite: 6 };

/** What an index file is fetched for, and the task that is charged for it. */
interface IndexUse {
  readonly purpose: keyof typeof MEMORY_FACTORS;
  readonly memory: MemoryReservation;
}

/**
 * Returns the decompressed file, which the caller must release. Throws Corrupt, or Unavailable if
 * the file has been deleted or does not fit in memory.
 */
export async function fetchIndexBytes(
  key: string,
  use: IndexUse,
  deps: IndexDeps,
): Promise<Uint8Array> {
  const { store: objects, codecs, prefix, signal } = deps;
  signal?.throwIfAborted();
  const tenant = parseIndexKey(prefix, key)?.tenant;
  let reservedSize = 0;
  const reserveForSize = async (fileSize: number) => {
    const addedSize = Math.max(0, fileSize - reservedSize);
    await reserveForTask(
      use.memory,
      MEMORY_FACTORS[use.purpose] * addedSize,
      `index file ${key}`,
      deps,
    );
    reservedSize += addedSize;
  };
  try {
    const found = await fetchStoredIndex(
      { key, tenant },
      { objects, codecs, signal, beforeDecompress: reserveForSize },
    );
    if (found === undefined)
      throw new Unavailable(`index file ${key} was removed after it was listed`);
    const { bytes, stored } = found;
    // An uncompressed file shares its buffer with the result, so it must not be released.
    if (bytes.buffer !== stored.buffer) release(stored);
    // The size of some files, such as converted BoltDB files, is known only now.
    await reserveForSize(bytes.length);
    return bytes;
  } catch (error) {
    throw annotateIndexError(key, error);
  }
}

/** Fetches and opens an index file, verifying every section that a reader uses. */
export async function fetchIndex(
  key: string,
  use: IndexUse,
  deps: IndexDeps,
): Promise<IndexReader> {
  const bytes = await fetchIndexBytes(key, use, deps);
  return withFileContext(key, () => {
    const reader = IndexReader.open(bytes);
    reader.verify();
    return reader;
  });
}

/** Fetches an index file and holds its memory while `read` runs. */
export function withIndex<T>(
  key: string,
  deps: IndexDeps,
  read: (reader: IndexReader) => T | Promise<T>,
): Promise<T> {
  return withTaskMemory(deps, async (memory) =>
    read(await fetchIndex(key, { purpose: "read", memory }, deps)),
  );
}

/** Merges a tenant's files into one reader. Returns undefined if the tenant has no series. */
export async function readTenantIndex(
  sources: {
    readonly table: Table;
    readonly tenant: Tenant;
    readonly multiTenantFiles: readonly string[];
    readonly tenantFiles: readonly string[];
  },
  use: IndexUse,
  deps: IndexDeps,
): Promise<IndexReader | undefined> {
  const { table, tenant, multiTenantFiles, tenantFiles } = sources;
  // Fast path: compacted already.
  if (multiTenantFiles.length === 0 && tenantFiles.length === 1)
    return await fetchIndex(tenantFiles[0]!, use, deps);
  const merge = new IndexMerge();
  for (const key of multiTenantFiles) {
    const bytes = await fetchIndexBytes(key, use, deps);
    withFileContext(key, () => merge.addMultiTenant(bytes));
  }
  for (const key of tenantFiles) {
    const bytes = await fetchIndexBytes(key, use, deps);
    withFileContext(key, () => merge.addSingleTenant(bytes, tenant));
  }
  const merged = merge.tenants.get(tenant);
  if (merged === undefined || merged.seriesCount === 0) return undefined;
  const file = new ByteWriter(64 * 1024);
  await writeIndex(merged, getIndexVersion(table.period), (piece) => file.raw(piece));
  return IndexReader.open(file.view());
}

/** A compressed index file and the values that make up its name. */
export interface CompressedIndex {
  /** The compressed bytes to upload. */
  readonly stored: Uint8Array;
  readonly bounds: {
    readonly fromMs: number;
    readonly throughMs: number;
    readonly checksum: number;
  };
}

/**
 * Serializes and compresses a tenant's merged series. The output is a single gzip member, because
 * some readers stop after the first.
 */
export async function compressMergedIndex(
  merged: MergedTenant,
  target: BoltTable,
  codecs: Codecs,
): Promise<CompressedIndex & { readonly written: WrittenIndex }> {
  const { period } = target.table;
  if (isBolt(period)) {
    const file = new ByteWriter(64 * 1024);
    const written = await writeIndex(merged, getIndexVersion(period), (piece) => file.raw(piece));
    return { ...(await compressIndexFile(file.view(), target, codecs)), written };
  }
  const gzip = codecs.gzip();
  const written = await writeIndex(merged, getIndexVersion(period), (piece) => gzip.write(piece));
  return { stored: await gzip.finish(), bounds: written, written };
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

/** Runs `read` and adds the file's key to any Corrupt error. */
export function withFileContext<T>(key: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw annotateIndexError(key, error);
  }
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
    else getOrInsert(tenantFiles, tenant, () => []).push(key);
  }
  for (const key of skipped)
    logger.log("warn", "skipped an object that is not an index file", { "table-name": table, key });
  return { multiTenantFiles, tenantFiles };
}
