/**
 * Rewrites the tables of Loki's older index as ours, in place; chunks stay as they are. Of each table the new files are in
 * the store, read back and equal to the old ones before these go. A run that was killed is started again: a table with
 * old files is done anew, into files of the same names, and readers take a chunk that both kinds name as one.
 */

import { printLabels } from "../../lib/labels/labels.ts";
import { grouped } from "../../lib/text/grouped.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, getIndexVersion, type Schema } from "../../model/schema.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { compactedFileName, indexKey, isBoltKey, tableNamed, tableNumber } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import type { Finding } from "./finding.ts";
import {
  byTable,
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndex,
  seriesOf,
  type TenantSeries,
} from "./index-walk.ts";
import { weighSeries } from "./weigh-chunks.ts";

export interface MigrateIndexOptions extends IndexFolder {
  readonly chunks: ChunkStore;
  readonly schema: Schema;
  readonly local?: LocalIndex | undefined;
  /** Reads and weighs, and leaves the store as it is. */
  readonly dryRun?: boolean;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
  readonly onTable?: (table: MigratedTable) => Promise<void> | void;
  readonly onChunk?: () => void;
}

/** Where Loki's first local index, boltdb, kept a file for each table; it never uploaded them. */
export interface LocalIndex {
  readonly folder: ObjectStore;
  /** What the names of tables begin with, and how many days each has. */
  readonly tables: readonly { readonly prefix: string; readonly days: 1 | 7 }[];
}

export interface MigratedTable {
  readonly table: string;
  readonly series: number;
  readonly chunks: number;
  readonly lines: number;
}

export interface MigratedIndex {
  readonly complete: boolean;
  readonly tables: number;
  readonly chunks: number;
  readonly lines: number;
  /** Old files that were removed. */
  readonly removed: number;
  /** Tables that stay as they were, for one of their files is damaged. */
  readonly damaged: number;
}

export async function migrateIndex(options: MigrateIndexOptions): Promise<MigratedIndex> {
  const { signal, onFinding, onTable, dryRun } = options;
  const uploaded = (await listIndex(options)).filter(({ key }) => isBoltKey(key));
  const older = [...uploaded, ...(await localFiles(options))];
  const sum = { tables: 0, chunks: 0, lines: 0, removed: 0, damaged: 0 };
  for (const [table, files] of byTable(older)) {
    if (signal?.aborted) return { complete: false, ...sum };
    try {
      const done = await migrateTable(table, files, options);
      sum.tables++;
      sum.chunks += done.chunks;
      sum.lines += done.lines;
      if (!dryRun) sum.removed += files.length;
      await onTable?.(done);
    } catch (error) {
      if (signal?.aborted) return { complete: false, ...sum };
      if (!(error instanceof Corrupt)) throw error;
      sum.damaged++;
      await onFinding({ kind: "damaged", key: table, what: `left as it is: ${error.message}` });
    }
  }
  return { complete: true, ...sum };
}

async function migrateTable(
  table: string,
  files: readonly IndexObject[],
  options: MigrateIndexOptions,
): Promise<MigratedTable> {
  const known = new KnownStreams();
  for (const place of files) {
    const reader = await readIndex(place, { ...options, store: homeOf(place, options) });
    for (const series of reader === undefined ? [] : seriesOf(reader, place)) known.add(series);
  }
  const gone: Finding[] = [];
  const series = await weighSeries(known.all(), {
    ...options,
    onUnread: ({ tenant, ref }, what) => {
      const key = `${table} ${tenant} ${ref.fromMs}`;
      gone.push({ kind: "missing", key, what: `a chunk is named and cannot be read: ${what}` });
    },
  });
  for (const finding of gone) await options.onFinding(finding);
  if (!options.dryRun) {
    for (const target of targetsOf(files[0]!, series)) await write(target, options);
    for (const place of files) await homeOf(place, options).delete(place.key);
  }
  const refs = series.flatMap(({ chunks }) => chunks);
  const lines = refs.reduce((sum, { entries }) => sum + entries, 0);
  return { table, series: series.length, chunks: refs.length, lines };
}

/** `index_19658`, and nothing else that lies there. */
async function localFiles({ local }: MigrateIndexOptions): Promise<IndexObject[]> {
  if (local === undefined) return [];
  const { objects } = await local.folder.folders("");
  return objects.flatMap(({ key, size }) => {
    const number = tableNumber(key);
    const days = local.tables.find(({ prefix }) => key === `${prefix}${number}`)?.days;
    if (number === undefined || days === undefined) return [];
    const place = { key, size, table: key, tenant: undefined, file: key, isBolt: true };
    return [{ ...place, day: number * days, days }];
  });
}

function homeOf({ isBolt }: IndexObject, { store, local }: MigrateIndexOptions): ObjectStore {
  return isBolt ? local!.folder : store;
}

/** Streams out of several files, each once, with each of its chunks once. */
class KnownStreams {
  readonly #streams = new Map<string, { one: TenantSeries; chunks: Map<string, ChunkRef> }>();

  add(one: TenantSeries): void {
    const key = keyOf(one);
    let known = this.#streams.get(key);
    if (known === undefined) this.#streams.set(key, (known = { one, chunks: new Map() }));
    for (const ref of one.chunks) known.chunks.set(idOf(ref), ref);
  }

  all(): TenantSeries[] {
    return [...this.#streams.values()].map(({ one, chunks }) => ({
      ...one,
      chunks: [...chunks.values()],
    }));
  }
}

interface Target {
  readonly table: string;
  readonly tenant: string;
  readonly series: readonly TenantSeries[];
}

/** A file for each tenant; a table of a week becomes seven. */
function targetsOf({ table, day, days }: IndexObject, series: readonly TenantSeries[]): Target[] {
  const prefix = table.slice(0, -String(day / days).length);
  const tenants = grouped(series, ({ tenant }) => tenant);
  const targets: Target[] = [];
  for (let next = day; next < day + days; next++) {
    const fromMs = next * DAY_MS;
    const endMs = (next + 1) * DAY_MS;
    const isThen = (ref: ChunkRef) => ref.throughMs >= fromMs && ref.fromMs < endMs;
    for (const [tenant, own] of tenants) {
      const then = own
        .map((one) => ({ ...one, chunks: days === 1 ? one.chunks : one.chunks.filter(isThen) }))
        .filter(({ chunks }) => chunks.length > 0);
      if (then.length > 0) targets.push({ table: `${prefix}${next}`, tenant, series: then });
    }
  }
  return targets;
}

async function write(target: Target, options: MigrateIndexOptions): Promise<void> {
  const { table, tenant, series } = target;
  const { store, codecs, indexPrefix, schema } = options;
  const writer = new IndexWriter({ version: getIndexVersion(tableNamed(schema, table)?.period) });
  for (const { labels, fingerprint, chunks } of series) writer.add(labels, fingerprint, chunks);
  const bytes = writer.finish();
  const reader = IndexReader.open(bytes);
  // The time is out of the content, so that a run that comes again writes the same name.
  const file = compactedFileName(Math.floor(reader.throughMs / 1000), reader);
  const key = indexKey(indexPrefix, table, file, tenant);
  await store.put(key, await codecs.compress(ENCODINGS.gzip, bytes));
  const stored = await readIndex({ key, tenant }, options);
  if (stored === undefined || !isSame(stored, target)) {
    throw new Corrupt(`${key} does not name what the old index names`);
  }
}

/** Whether an index has these series with these chunks, and no others. */
function isSame(reader: IndexReader, { tenant, series }: Target): boolean {
  const left = new Map(series.map((one) => [keyOf(one), one]));
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    const key = keyOf({ tenant, labels });
    const one = left.get(key);
    if (one?.fingerprint !== fingerprint || one.chunks.length !== chunks.length) return false;
    const ids = new Set(chunks.map(idOf));
    if (!one.chunks.every((ref) => ids.has(idOf(ref)))) return false;
    left.delete(key);
  }
  return left.size === 0;
}

function keyOf({ tenant, labels }: Pick<TenantSeries, "tenant" | "labels">): string {
  return `${tenant} ${printLabels(labels)}`;
}

function idOf({ fromMs, throughMs, checksum }: ChunkRef): string {
  return `${fromMs} ${throughMs} ${checksum}`;
}
