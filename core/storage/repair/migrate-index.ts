/**
 * Converts Loki's BoltDB index tables to TSDB in place; chunks are unchanged. A table's old files
 * are deleted only after the new ones are uploaded, read back and compared. After a crash, a rerun
 * converts the remaining tables to the same file names, and readers deduplicate chunks that both
 * formats reference.
 */

import { printLabels } from "../../lib/labels/labels.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, getIndexVersion, type Schema } from "../../model/schema.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { isBoltKey, tableNamed, tableNumber } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { fillChunkSizes } from "./chunk-sizes.ts";
import type { Finding } from "./finding.ts";
import {
  groupByTable,
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndex,
  readTenantSeries,
  type TenantSeries,
} from "./index-walk.ts";
import { putIndex } from "./migrate-target.ts";

export interface MigrateIndexOptions extends IndexFolder {
  readonly chunks: ChunkStore;
  readonly schema: Schema;
  readonly local?: LocalIndex | undefined;
  /** Reads and measures without modifying the store. */
  readonly dryRun?: boolean;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
  readonly onTable?: (table: MigratedTable) => Promise<void> | void;
  readonly onChunk?: () => void;
}

/**
 * The directory of Loki's local `boltdb` index, which has one file per table and was never
 * uploaded.
 */
export interface LocalIndex {
  readonly folder: ObjectStore;
  /** The name prefix and length of each kind of table. */
  readonly tables: readonly { readonly prefix: string; readonly days: 1 | 7 }[];
}

export interface MigratedTable {
  readonly table: string;
  readonly series: number;
  readonly chunks: number;
  readonly lines: number;
}

export interface MigratedIndex {
  /** False if the migration was interrupted. */
  readonly complete: boolean;
  readonly tables: number;
  readonly chunks: number;
  readonly lines: number;
  /** Old files that were removed. */
  readonly removed: number;
  /** The number of tables skipped because of a corrupt file. */
  readonly damaged: number;
}

export async function migrateIndex(options: MigrateIndexOptions): Promise<MigratedIndex> {
  const { signal, onFinding, onTable, dryRun } = options;
  const uploaded = (await listIndex(options)).filter(({ key }) => isBoltKey(key));
  const boltFiles = [...uploaded, ...(await localFiles(options))];
  const sum = { tables: 0, chunks: 0, lines: 0, removed: 0, damaged: 0 };
  for (const [table, files] of groupByTable(boltFiles)) {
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
  const collector = new SeriesCollector();
  for (const indexFile of files) {
    const reader = await readIndex(indexFile, {
      ...options,
      store: storeForFile(indexFile, options),
    });
    for (const series of readTenantSeries(reader, indexFile)) collector.add(series);
  }
  const missing: Finding[] = [];
  const series = await fillChunkSizes(collector.all(), {
    ...options,
    onUnreadable: ({ tenant, ref }, reason) => {
      const key = `${table} ${tenant} ${ref.fromMs}`;
      missing.push({ kind: "missing", key, what: `an indexed chunk cannot be read: ${reason}` });
    },
  });
  for (const finding of missing) await options.onFinding(finding);
  if (!options.dryRun) {
    for (const target of planTargets(files[0]!, series)) await writeAndVerify(target, options);
    for (const indexFile of files) await storeForFile(indexFile, options).delete(indexFile.key);
  }
  const refs = series.flatMap(({ chunks }) => chunks);
  const lines = refs.reduce((sum, { entries }) => sum + entries, 0);
  return { table, series: series.length, chunks: refs.length, lines };
}

/** Lists the files that are named like tables, such as `index_19658`. */
async function localFiles({ local }: MigrateIndexOptions): Promise<IndexObject[]> {
  if (local === undefined) return [];
  const { objects } = await local.folder.folders("");
  return objects.flatMap(({ key, size }) => {
    const number = tableNumber(key);
    const days = local.tables.find(({ prefix }) => key === `${prefix}${number}`)?.days;
    if (number === undefined || days === undefined) return [];
    const indexFile = { key, size, table: key, tenant: undefined, file: key, isBolt: true };
    return [{ ...indexFile, day: number * days, days }];
  });
}

/** Returns the store that holds a file. Only the files of the local directory have `isBolt` set. */
function storeForFile({ isBolt }: IndexObject, { store, local }: MigrateIndexOptions): ObjectStore {
  return isBolt ? local!.folder : store;
}

/** Collects series from several files, deduplicating series and chunks. */
class SeriesCollector {
  readonly #streams = new Map<string, { stream: TenantSeries; chunks: Map<string, ChunkRef> }>();

  add(stream: TenantSeries): void {
    const key = seriesKey(stream);
    const existing = this.#streams.getOrInsertComputed(key, () => ({ stream, chunks: new Map() }));
    for (const ref of stream.chunks) existing.chunks.set(chunkId(ref), ref);
  }

  all(): TenantSeries[] {
    return [...this.#streams.values()].map(({ stream, chunks }) => ({
      ...stream,
      chunks: [...chunks.values()],
    }));
  }
}

/** The contents of one TSDB file to write: a tenant's series in a daily table. */
interface Target {
  readonly table: string;
  readonly tenant: string;
  readonly series: readonly TenantSeries[];
}

/**
 * Plans one file per tenant and day, so a weekly table becomes up to seven daily ones. The number
 * in a table's name is `day / days`.
 */
function planTargets({ table, day, days }: IndexObject, series: readonly TenantSeries[]): Target[] {
  const prefix = table.slice(0, -String(day / days).length);
  const tenants = Map.groupBy(series, ({ tenant }) => tenant);
  const targets: Target[] = [];
  for (let targetDay = day; targetDay < day + days; targetDay++) {
    const fromMs = targetDay * DAY_MS;
    const endMs = (targetDay + 1) * DAY_MS;
    const overlapsDay = (ref: ChunkRef) => ref.throughMs >= fromMs && ref.fromMs < endMs;
    for (const [tenant, tenantSeries] of tenants) {
      const daySeries = tenantSeries
        .map((stream) => ({
          ...stream,
          chunks: days === 1 ? stream.chunks : stream.chunks.filter(overlapsDay),
        }))
        .filter(({ chunks }) => chunks.length > 0);
      if (daySeries.length > 0)
        targets.push({ table: `${prefix}${targetDay}`, tenant, series: daySeries });
    }
  }
  return targets;
}

async function writeAndVerify(target: Target, options: MigrateIndexOptions): Promise<void> {
  const { table, tenant, series } = target;
  const { store, codecs, indexPrefix, schema } = options;
  const writer = new IndexWriter({ version: getIndexVersion(tableNamed(schema, table)?.period) });
  for (const { labels, fingerprint, chunks } of series) writer.add(labels, fingerprint, chunks);
  const key = await putIndex(table, tenant, writer.finish(), {
    target: { objects: store, indexPrefix },
    codecs,
  });
  const stored = await readIndex({ key, tenant }, options);
  if (!matchesTarget(stored, target)) {
    throw new Corrupt(`${key} differs from the old index`);
  }
}

/** Whether an index has these series with these chunks, and no others. */
function matchesTarget(reader: IndexReader, { tenant, series }: Target): boolean {
  const unmatched = new Map(series.map((stream) => [seriesKey(stream), stream]));
  for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
    const key = seriesKey({ tenant, labels });
    const stream = unmatched.get(key);
    if (stream?.fingerprint !== fingerprint || stream.chunks.length !== chunks.length) return false;
    const ids = new Set(chunks.map(chunkId));
    if (!stream.chunks.every((ref) => ids.has(chunkId(ref)))) return false;
    unmatched.delete(key);
  }
  return unmatched.size === 0;
}

function seriesKey({ tenant, labels }: Pick<TenantSeries, "tenant" | "labels">): string {
  return `${tenant} ${printLabels(labels)}`;
}

function chunkId({ fromMs, throughMs, checksum }: ChunkRef): string {
  return `${fromMs} ${throughMs} ${checksum}`;
}
