/** The index files of a bucket, table by table, each opened when its turn comes. */

import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { fetchStoredIndex, named } from "../store/index/stored-index.ts";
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
  /** Days since 1970, of a table of a week its first. */
  readonly day: number;
  /** How many the table has. */
  readonly days: 1 | 7;
  /** Undefined for a file of all tenants. */
  readonly tenant: string | undefined;
  /** The last part of the key. */
  readonly file: string;
  /** As `StoredIndexPlace.isBolt`. */
  readonly isBolt?: boolean;
}

export interface IndexFolder {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** Where the tables lie: `index/`. */
  readonly indexPrefix: string;
  readonly signal?: AbortSignal;
  /** Told of what lies there and is not named like an index file. */
  readonly onOther?: (object: string) => void;
}

/** A series of an index file as its tenant knows it. */
export interface TenantSeries {
  readonly tenant: string;
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly chunks: readonly ChunkRef[];
}

/** All index files in the order of their keys. What is not named like one is left out. */
export async function listIndex({
  store,
  indexPrefix,
  signal,
  onOther,
}: IndexFolder): Promise<IndexObject[]> {
  const places: IndexObject[] = [];
  for await (const { key, size } of store.list(
    indexPrefix,
    signal === undefined ? {} : { signal },
  )) {
    const parts = parseIndexKey(indexPrefix, key);
    const number = parts === undefined ? undefined : tableNumber(parts.table);
    if (parts === undefined || number === undefined || parseFileName(parts.file) === undefined) {
      onOther?.(key);
      continue;
    }
    const days = tableDays(key, number);
    places.push({ key, size, day: number * days, days, ...parts });
  }
  return places;
}

/** Places by their table, oldest table first. */
export function byTable(places: readonly IndexObject[]): [table: string, places: IndexObject[]][] {
  const tables = new Map<string, IndexObject[]>();
  for (const place of places) {
    const known = tables.get(place.table);
    if (known === undefined) tables.set(place.table, [place]);
    else known.push(place);
  }
  return [...tables].sort(([, a], [, b]) => a[0]!.day - b[0]!.day);
}

/** Tells which of the tables that there are has a chunk's first moment, or the first that is left of it. */
export class TableHomes {
  /** First day of the table by each of its days. */
  readonly #days = new Map<number, number>();

  constructor(places: readonly IndexObject[]) {
    for (const { day, days } of places) {
      for (let next = day; next < day + days; next++) this.#days.set(next, day);
    }
  }

  /** The table's `day`; a day without a table when none is left. */
  of({ fromMs, throughMs }: Pick<ChunkRef, "fromMs" | "throughMs">): number {
    const last = Math.floor(throughMs / DAY_MS);
    let day = Math.floor(fromMs / DAY_MS);
    while (day < last && !this.#days.has(day)) day++;
    return this.#days.get(day) ?? day;
  }
}

/** Undefined when the file has gone since it was listed; Corrupt when it is damaged anywhere. */
export async function readIndex(
  place: Pick<IndexObject, "key" | "tenant" | "isBolt">,
  { store: objects, codecs, signal }: IndexFolder,
): Promise<IndexReader | undefined> {
  try {
    const found = await fetchStoredIndex(place, { objects, codecs, signal });
    if (found === undefined) return undefined;
    const reader = IndexReader.open(found.bytes);
    reader.prove();
    return reader;
  } catch (error) {
    throw named(place.key, error);
  }
}

/** Corrupt when a series of a common file has no tenant. */
export function* seriesOf(reader: IndexReader, place: IndexObject): Generator<TenantSeries> {
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    if (place.tenant !== undefined) {
      yield { tenant: place.tenant, labels, fingerprint, chunks };
      continue;
    }
    const tenant = labels.find(([name]) => name === TENANT_LABEL)?.[1];
    if (tenant === undefined) throw new Corrupt("a series of a common file has no tenant");
    yield { tenant, labels: withoutTenant(labels), fingerprint, chunks };
  }
}
