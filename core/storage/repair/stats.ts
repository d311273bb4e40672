/**
 * Computes line, byte, chunk, stream and label counts per tenant and table from a bucket's index.
 * One table is in memory at a time. Each chunk is counted once, in the earliest existing table that
 * it overlaps.
 */

import { DistinctCount } from "../../lib/text/distinct-count.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { isBoltKey } from "../tsdb/table.ts";
import { measureSegments, type SegmentUsage } from "./check-segments.ts";
import { fillChunkSizes } from "./chunk-sizes.ts";
import {
  groupByTable,
  type IndexFolder,
  type IndexObject,
  listIndex,
  PrimaryTables,
  readIndex,
  readTenantSeries,
  type TenantSeries,
  visitIndexFiles,
} from "./index-walk.ts";
import { ChunkRefTable } from "./ref-table.ts";

export interface ChunkTotals {
  chunks: number;
  /** The entry count from the index. */
  lines: number;
  /** The uncompressed size. It is approximate, because the index records whole KiB per chunk. */
  bytes: number;
}

export interface LabelStats {
  readonly name: string;
  readonly values: number;
  /** False when `values` is an estimate. */
  readonly exact: boolean;
}

export interface TenantStats extends Readonly<ChunkTotals> {
  readonly tenant: string;
  readonly streams: number;
  /** False when `streams` is an estimate. */
  readonly exact: boolean;
  /** The time range in Unix milliseconds. */
  readonly fromMs: number;
  readonly throughMs: number;
  /** Sorted by descending cardinality. */
  readonly labels: readonly LabelStats[];
}

export interface TableStats extends Readonly<ChunkTotals> {
  readonly table: string;
  /** The table's start in Unix milliseconds. */
  readonly dayMs: number;
  readonly streams: number;
  /** False when `streams` is an estimate. */
  readonly exact: boolean;
  readonly files: number;
  /** Bytes of its index files. */
  readonly indexBytes: number;
}

export interface BucketStats {
  /** Sorted by descending size. */
  readonly tenants: readonly TenantStats[];
  /** Oldest first. */
  readonly tables: readonly TableStats[];
  readonly indexSegments: SegmentUsage;
  /** Index files that could not be read, and why. */
  readonly problems: readonly { readonly key: string; readonly problem: string }[];
}

export interface StatsOptions extends IndexFolder {
  /** Restricts the statistics to these tenants. */
  readonly tenants?: readonly string[];
  /** Used to measure chunks of a BoltDB index, which records no sizes. */
  readonly chunks: ChunkStore;
  readonly onFile?: (indexFile: IndexObject, totalIndexBytes: number) => void;
}

export async function bucketStats(options: StatsOptions): Promise<BucketStats> {
  const indexFiles = await listIndex(options);
  const totalIndexBytes = indexFiles.reduce((sum, { size }) => sum + size, 0);
  const collector = new StatsCollector(options, new PrimaryTables(indexFiles));
  const tables: TableStats[] = [];
  for (const [table, files] of groupByTable(indexFiles)) {
    tables.push(await collector.collectTable(table, files, totalIndexBytes));
  }
  const indexSegments = await measureSegments(options.store, options);
  return {
    tenants: collector.summarizeTenants(),
    tables,
    indexSegments,
    problems: collector.problems,
  };
}

interface TenantSum extends ChunkTotals {
  readonly streams: DistinctCount;
  readonly labels: Map<string, DistinctCount>;
  fromMs: number;
  throughMs: number;
}

interface TableAccumulator {
  readonly sum: ChunkTotals;
  readonly countedChunks: ChunkRefTable;
  readonly streams: DistinctCount;
}

class StatsCollector {
  readonly problems: { key: string; problem: string }[] = [];
  readonly #options: StatsOptions;
  readonly #primaryTables: PrimaryTables;
  readonly #tenants = new Map<string, TenantSum>();

  constructor(options: StatsOptions, primaryTables: PrimaryTables) {
    this.#options = options;
    this.#primaryTables = primaryTables;
  }

  async collectTable(
    table: string,
    indexFiles: readonly IndexObject[],
    totalIndexBytes: number,
  ): Promise<TableStats> {
    const sum = { chunks: 0, lines: 0, bytes: 0 };
    const countedChunks = new ChunkRefTable();
    const streams = new DistinctCount();
    let files = 0;
    let indexBytes = 0;
    await visitIndexFiles(indexFiles, this.#options, async (indexFile) => {
      if (!this.#includesTenant(indexFile.tenant)) return;
      try {
        const series = await this.#readSeries(await readIndex(indexFile, this.#options), indexFile);
        this.#addFile(series, indexFile, { sum, countedChunks, streams });
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
        this.problems.push({ key: indexFile.key, problem: error.message });
      }
      files++;
      indexBytes += indexFile.size;
      this.#options.onFile?.(indexFile, totalIndexBytes);
    });
    const count = { streams: streams.count(), exact: streams.isExact };
    return { table, dayMs: indexFiles[0]!.day * DAY_MS, ...sum, ...count, files, indexBytes };
  }

  summarizeTenants(): TenantStats[] {
    const all = [...this.#tenants].map(([tenant, { streams, labels, ...rest }]) => ({
      tenant,
      ...rest,
      streams: streams.count(),
      exact: streams.isExact,
      labels: [...labels]
        .map(([name, values]) => ({ name, values: values.count(), exact: values.isExact }))
        .sort((a, b) => b.values - a.values || (a.name < b.name ? -1 : 1)),
    }));
    return all.sort((a, b) => b.bytes - a.bytes || (a.tenant < b.tenant ? -1 : 1));
  }

  async #readSeries(reader: IndexReader, indexFile: IndexObject): Promise<Iterable<TenantSeries>> {
    const series = readTenantSeries(reader, indexFile);
    return isBoltKey(indexFile.key) ? await fillChunkSizes([...series], this.#options) : series;
  }

  #addFile(
    series: Iterable<TenantSeries>,
    indexFile: IndexObject,
    { sum, countedChunks, streams }: TableAccumulator,
  ): void {
    for (const { tenant, labels, fingerprint, chunks } of series) {
      if (!this.#includesTenant(tenant)) continue;
      const tenantSum = this.#getTenantSum(tenant);
      const stream = fingerprint.toString(36);
      tenantSum.streams.add(stream);
      streams.add(`${tenant}/${stream}`);
      for (const [name, value] of labels) getValueCounter(tenantSum, name).add(value);
      for (const ref of chunks) {
        if (this.#primaryTables.findStartDay(ref) !== indexFile.day) continue;
        if (!countedChunks.addIfNew({ tenant, fingerprint, ...ref }, ref)) continue;
        addChunk(sum, ref);
        addChunk(tenantSum, ref);
        tenantSum.fromMs = Math.min(tenantSum.fromMs, ref.fromMs);
        tenantSum.throughMs = Math.max(tenantSum.throughMs, ref.throughMs);
      }
    }
  }

  /** An undefined tenant stands for a multi-tenant file, which may hold any selected tenant. */
  #includesTenant(tenant: string | undefined): boolean {
    const { tenants } = this.#options;
    return tenant === undefined || tenants === undefined || tenants.includes(tenant);
  }

  #getTenantSum(tenant: string): TenantSum {
    return this.#tenants.getOrInsertComputed(tenant, () => {
      const totals = { chunks: 0, lines: 0, bytes: 0 };
      const times = { fromMs: Number.POSITIVE_INFINITY, throughMs: Number.NEGATIVE_INFINITY };
      return { ...totals, ...times, streams: new DistinctCount(), labels: new Map() };
    });
  }
}

function getValueCounter({ labels }: TenantSum, name: string): DistinctCount {
  return labels.getOrInsertComputed(name, () => new DistinctCount());
}

function addChunk(sum: ChunkTotals, { kb, entries }: ChunkRef): void {
  sum.chunks++;
  sum.lines += entries;
  sum.bytes += kb * 1024;
}
