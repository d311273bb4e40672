/**
 * Lists and reads the index files of a bucket for the repair tools. The files are grouped in
 * tables, each of which covers one day or one week.
 */

import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { annotateIndexError, fetchStoredIndex } from "../store/index/stored-index.ts";
import { IndexReader } from "../tsdb/reader.ts";
import {
  parseFileName,
  parseIndexKey,
  TENANT_LABEL,
  tableDays,
  tableNumber,
  withoutTenant,
} from "../tsdb/table.ts";

export interface IndexObject {
  readonly key: string;
  readonly size: number;
  readonly table: string;
  /** The table's first day, in days since 1970. */
  readonly day: number;
  /** The number of days that the table covers. */
  readonly days: 1 | 7;
  /** Undefined for a file of all tenants. */
  readonly tenant: string | undefined;
  /** The last part of the key. */
  readonly file: string;
  /** Whether the file is BoltDB. By default this is inferred from the key. */
  readonly isBolt?: boolean;
}

export interface IndexFolder {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** The key prefix of the tables, such as `index/`. */
  readonly indexPrefix: string;
  readonly signal?: AbortSignal;
  /** Whether queries read a table. The others are left out. By default they read all. */
  readonly owns?: (table: string) => boolean;
  /** Called for each object under the prefix that is not an index file. */
  readonly onUnrecognized?: (object: string) => void;
}

/** A series with its tenant label moved to `tenant`. */
export interface TenantSeries {
  readonly tenant: string;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly chunks: readonly ChunkRef[];
}

/** Lists the index files of all tables, or of one, in key order. */
export async function listIndex(
  { store, indexPrefix, signal, owns, onUnrecognized }: IndexFolder,
  table?: string,
): Promise<IndexObject[]> {
  const indexFiles: IndexObject[] = [];
  const folder = table === undefined ? indexPrefix : `${indexPrefix}${table}/`;
  for await (const { key, size } of store.list(folder, signal === undefined ? {} : { signal })) {
    const parsedKey = parseIndexKey(indexPrefix, key);
    const number = parsedKey === undefined ? undefined : tableNumber(parsedKey.table);
    if (
      parsedKey === undefined ||
      number === undefined ||
      parseFileName(parsedKey.file) === undefined
    ) {
      onUnrecognized?.(key);
      continue;
    }
    if (owns?.(parsedKey.table) === false) continue;
    const days = tableDays(key, number);
    indexFiles.push({ key, size, day: number * days, days, ...parsedKey });
  }
  return indexFiles;
}

/** Groups files by table, oldest first. */
export function groupByTable(
  indexFiles: readonly IndexObject[],
): [table: string, files: IndexObject[]][] {
  const tables = Map.groupBy(indexFiles, ({ table }) => table);
  return [...tables].sort(([, a], [, b]) => a[0]!.day - b[0]!.day);
}

/**
 * Assigns each chunk to the earliest existing table that it overlaps, so that it is handled once.
 */
export class PrimaryTables {
  /** Maps each day to the first day of its table. */
  readonly #startDayByDay = new Map<number, number>();

  constructor(indexFiles: readonly IndexObject[]) {
    for (const { day, days } of indexFiles) {
      for (let next = day; next < day + days; next++) this.#startDayByDay.set(next, day);
    }
  }

  /**
   * Returns the first day of the table that the chunk is assigned to, or the chunk's last day if no
   * table overlaps it.
   */
  findStartDay({ fromMs, throughMs }: Pick<ChunkRef, "fromMs" | "throughMs">): number {
    const last = Math.floor(throughMs / DAY_MS);
    let day = Math.floor(fromMs / DAY_MS);
    while (day < last && !this.#startDayByDay.has(day)) day++;
    return this.#startDayByDay.get(day) ?? day;
  }
}

class IndexFileGone extends Unavailable {
  constructor(key: string) {
    super(`index file ${key} was removed after it was listed; run the command again`);
  }
}

/**
 * Visits listed files while a compactor may replace them. If one is gone, the new files of its table
 * are visited instead. Returns the files that were there.
 */
export async function visitIndexFiles(
  listed: readonly IndexObject[],
  folder: IndexFolder,
  visit: (indexFile: IndexObject) => Promise<void>,
): Promise<IndexObject[]> {
  const visited: IndexObject[] = [];
  for (const [table, files] of Map.groupBy(listed, (indexFile) => indexFile.table)) {
    const seen = new Set<string>();
    for (let pending = files; pending.length > 0;) {
      let hasChanged = false;
      for (const indexFile of pending) {
        folder.signal?.throwIfAborted();
        seen.add(indexFile.key);
        try {
          await visit(indexFile);
          visited.push(indexFile);
        } catch (error) {
          if (!(error instanceof IndexFileGone)) throw error;
          hasChanged = true;
        }
      }
      pending = hasChanged
        ? (await listIndex(folder, table)).filter(({ key }) => !seen.has(key))
        : [];
    }
  }
  return visited;
}

/** Returns an index file as it is stored. Throws Unavailable if it was deleted after listing. */
export async function readIndexBytes(
  { key }: IndexObject,
  { store }: IndexFolder,
): Promise<Uint8Array> {
  const bytes = await store.get(key);
  if (bytes === undefined) throw new IndexFileGone(key);
  return bytes;
}

/**
 * Downloads and verifies an index file. Throws Corrupt, or Unavailable if it was deleted after
 * listing.
 */
export async function readIndex(
  indexFile: Pick<IndexObject, "key" | "tenant" | "isBolt">,
  { store: objects, codecs, signal }: IndexFolder,
): Promise<IndexReader> {
  try {
    const found = await fetchStoredIndex(indexFile, { objects, codecs, signal });
    if (found === undefined) throw new IndexFileGone(indexFile.key);
    const reader = IndexReader.open(found.bytes);
    reader.verify();
    return reader;
  } catch (error) {
    throw error instanceof IndexFileGone ? error : annotateIndexError(indexFile.key, error);
  }
}

/**
 * Yields every series of a file with its tenant. Throws Corrupt if a series in a multi-tenant file
 * has no tenant.
 */
export function* readTenantSeries(
  reader: IndexReader,
  indexFile: Pick<IndexObject, "tenant">,
): Generator<TenantSeries> {
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    if (indexFile.tenant !== undefined) {
      yield { tenant: indexFile.tenant, labels, fingerprint, chunks };
      continue;
    }
    const tenant = labels.find(([name]) => name === TENANT_LABEL)?.[1];
    if (tenant === undefined) throw new Corrupt("a series of a common file has no tenant");
    yield { tenant, labels: withoutTenant(labels), fingerprint, chunks };
  }
}
