/** Looks chunks up in every index that shares their store. */

import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import type { SeriesCursor } from "../tsdb/series-cursor.ts";
import {
  inferTableRange,
  MAX_CHUNK_SPAN_DAYS,
  rangesOverlap,
  type TimeRange,
  tableNumber,
  tenantMatcher,
  withoutTenant,
} from "../tsdb/table.ts";
import { type IndexDeps, listTable, withIndex } from "./index-io.ts";
import type { KeptIndexes } from "./kept-indexes.ts";
import { formatChunkName } from "./marks.ts";

export interface IndexLookupOptions extends Omit<IndexDeps, "store" | "prefix"> {
  /** Holds the marks and the chunks. */
  readonly objects: ObjectStore;
  /** Every index that can reference a chunk in this store. */
  readonly indexes: readonly (Pick<IndexDeps, "store" | "prefix"> & {
    /** Whether queries read a table. By default they read all. */
    readonly readsTable?: (name: string) => boolean;
  })[];
  /** Spares repeated lookups the download of large files. */
  readonly keptIndexes?: KeptIndexes;
}

export interface IndexedChunk extends ChunkName {
  readonly labels: Labels;
  /** The time ranges of the tables that reference the chunk. */
  readonly tables: TimeRange[];
}

/** An object that could not be read, written or deleted. */
export interface ObjectFailure {
  readonly key: string;
  readonly error: unknown;
}

export interface IndexFile {
  readonly key: string;
  /** The number of its table. */
  readonly number: number;
  readonly tenant?: Tenant;
  readonly deps: IndexDeps;
  /** Whether queries read its table. */
  readonly isRead: boolean;
}

/**
 * A listing may omit an index file, so a chunk counts as unindexed only after this many listings.
 */
const REQUIRED_LISTINGS = 2;

/** What the index has for the streams and times of some chunks. */
export class IndexView {
  readonly #streams = new Map<
    string,
    { fromMs: number; throughMs: number; indexed: IndexedChunk[] }
  >();
  readonly #byName = new Map<string, IndexedChunk>();
  /** By stream, the entries of tables that queries do not read, each with the key of its file. */
  readonly #unread = new Map<string, (TimeRange & { readonly key: string })[]>();
  readonly #unreadable: (TimeRange & { tenant: Tenant | undefined; failure: ObjectFailure })[] = [];

  /** Chunks are marked in the order of the index, so those of a batch span a narrow range. */
  readonly #fingerprints = { low: 2n ** 64n, high: 0n };

  private constructor(chunks: readonly ChunkName[]) {
    for (const chunk of chunks) {
      const { fromMs, throughMs, fingerprint } = chunk;
      if (fingerprint < this.#fingerprints.low) this.#fingerprints.low = fingerprint;
      if (fingerprint > this.#fingerprints.high) this.#fingerprints.high = fingerprint;
      const stream = this.#streams.getOrInsertComputed(formatStreamKey(chunk), () => ({
        fromMs,
        throughMs,
        indexed: [],
      }));
      stream.fromMs = Math.min(stream.fromMs, fromMs);
      stream.throughMs = Math.max(stream.throughMs, throughMs);
    }
  }

  static async read(chunks: readonly ChunkName[], options: IndexLookupOptions): Promise<IndexView> {
    const view = new IndexView(chunks);
    const days = spannedDays(chunks);
    const tenants = new Set(chunks.map(({ tenant }) => tenant as Tenant));
    const visitedKeys = new Map<ObjectStore, Set<string>>();
    for (let round = 0; round < REQUIRED_LISTINGS; round++) {
      if (chunks.every((chunk) => view.find(chunk) !== undefined)) break;
      for await (const file of indexFiles(options, days)) {
        const { key, tenant, deps } = file;
        const keys = visitedKeys.getOrInsertComputed(deps.store, () => new Set());
        if (keys.has(key) || (tenant !== undefined && !tenants.has(tenant))) continue;
        keys.add(key);
        await view.#addFile(file, tenants, options.keptIndexes);
      }
    }
    return view;
  }

  find(chunk: ChunkName): IndexedChunk | undefined {
    return this.#byName.get(formatChunkName(chunk));
  }

  /** Returns the indexed chunks of the same stream that overlap a chunk in time. */
  findOverlapping(chunk: ChunkName): IndexedChunk[] {
    return this.#streams
      .get(formatStreamKey(chunk))!
      .indexed.filter((other) => rangesOverlap(other, chunk));
  }

  /**
   * Returns an index file that may have the chunk's lines, but is no evidence: it is unreadable, or
   * queries do not read it.
   */
  findFailure(chunk: ChunkName): ObjectFailure | undefined {
    const unread = this.#unread
      .get(formatStreamKey(chunk))
      ?.find((other) => rangesOverlap(other, chunk));
    if (unread !== undefined) {
      const message =
        "queries do not read its table: correct schema_config, or run lokits compact rebuild";
      return { key: unread.key, error: new Unavailable(message) };
    }
    return this.#unreadable.find(
      (file) => (file.tenant ?? chunk.tenant) === chunk.tenant && rangesOverlap(file, chunk),
    )?.failure;
  }

  async #addFile(file: IndexFile, tenants: ReadonlySet<Tenant>, kept?: KeptIndexes): Promise<void> {
    const { key, number, tenant, deps } = file;
    const table = inferTableRange(key, number);
    const read = (reader: IndexReader) => {
      if (tenant !== undefined)
        return this.#addSeries(tenant, reader.walkAtLeast(this.#fingerprints), table, file);
      for (const owner of tenants)
        this.#addSeries(owner, reader.walk([tenantMatcher(owner)]), table, file);
    };
    try {
      await (kept === undefined ? withIndex(key, deps, read) : kept.read(key, deps, read));
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Unavailable)) throw error;
      this.#unreadable.push({ tenant, ...table, failure: { key, error } });
    }
  }

  #addSeries(
    tenant: Tenant,
    allSeries: Iterable<SeriesCursor>,
    table: TimeRange,
    { key, isRead }: IndexFile,
  ): void {
    for (const series of allSeries) {
      const { fingerprint } = series;
      const stream = this.#streams.get(formatStreamKey({ tenant, fingerprint }));
      if (stream === undefined) continue;
      const labels = withoutTenant(series.labels());
      for (const { fromMs, throughMs, checksum } of series.chunks()) {
        const chunk = { tenant, fingerprint, fromMs, throughMs, checksum, labels, tables: [table] };
        if (!rangesOverlap(chunk, stream)) continue;
        if (!isRead) {
          this.#unread
            .getOrInsertComputed(formatStreamKey(chunk), () => [])
            .push({
              key,
              fromMs,
              throughMs,
            });
          continue;
        }
        const entry = this.#byName.getOrInsertComputed(formatChunkName(chunk), () => chunk);
        if (entry === chunk) stream.indexed.push(chunk);
        else entry.tables.push(table);
      }
    }
  }
}

/** Whether each table that the chunk touches from `startMs` on references it. */
export function isIndexedFrom(
  { fromMs, throughMs, tables }: IndexedChunk,
  startMs: number,
): boolean {
  let nextMs = Math.max(fromMs, startMs);
  for (const table of tables.toSorted((a, b) => a.fromMs - b.fromMs))
    if (table.fromMs <= nextMs) nextMs = Math.max(nextMs, table.throughMs + 1);
  return nextMs > throughMs;
}

export function formatStreamKey({
  tenant,
  fingerprint,
}: Pick<ChunkName, "tenant" | "fingerprint">): string {
  return `${tenant}/${fingerprint.toString(16)}`;
}

/** Returns a chunk's location. Its sizes are 0, because fetching and deleting do not need them. */
export function toChunkLocation(name: ChunkName): ChunkLocation {
  const { tenant, fingerprint, fromMs, throughMs, checksum } = name;
  return { tenant, fingerprint, ref: { fromMs, throughMs, checksum, kb: 0, entries: 0 } };
}

/**
 * Yields the index files of the tables that may cover `days`, or of all tables. `tenant` is absent
 * for a multi-tenant file.
 */
export async function* indexFiles(
  options: IndexLookupOptions,
  days?: ReadonlySet<number>,
): AsyncGenerator<IndexFile> {
  // Older indexes may use weekly tables.
  const numbers = days && new Set([...days].flatMap((day) => [day, Math.floor(day / 7)]));
  for (const index of options.indexes) {
    const deps = { ...options, ...index };
    const { folders } = await index.store.folders(index.prefix);
    for (const table of folders) {
      const number = tableNumber(table);
      if (number === undefined || numbers?.has(number) === false) continue;
      const files = await listTable(index.store, index.prefix, table, options.logger);
      const isRead = index.readsTable?.(table) ?? true;
      for (const [tenant, keys] of files.tenantFiles)
        for (const key of keys) yield { key, number, tenant, deps, isRead };
      for (const key of files.multiTenantFiles) yield { key, number, deps, isRead };
    }
  }
}

/** Returns the days that the chunks span, or undefined if all tables must be searched. */
export function spannedDays(
  chunks: Iterable<Pick<ChunkName, "fromMs" | "throughMs">>,
): Set<number> | undefined {
  const days = new Set<number>();
  for (const { fromMs, throughMs } of chunks) {
    const first = Math.floor(fromMs / DAY_MS);
    const final = Math.floor(throughMs / DAY_MS);
    if (final - first > MAX_CHUNK_SPAN_DAYS) return undefined;
    for (let day = first; day <= final; day++) days.add(day);
  }
  return days;
}
