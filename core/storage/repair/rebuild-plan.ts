/**
 * Plans an index rebuild. It reads the existing index, lists the stored chunks, and assigns each
 * chunk to the tables (usually days) that it overlaps. The result has one job for each table and
 * tenant that has no index or has "lost" chunks: chunks that are neither in its index nor marked
 * for deletion by the compactor.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { DAY_MS, type Schema } from "../../model/schema.ts";
import { storedTenant } from "../../model/tenant.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { crossesMidnight, MAX_CHUNK_SPAN_DAYS, type Table, tablesFor } from "../tsdb/table.ts";
import {
  candidateNames,
  detectNaming,
  listChunks,
  type NamedChunk,
  objectName,
  readChunkName,
} from "./chunk-name.ts";
import type { Finding } from "./finding.ts";
import {
  type IndexFolder,
  type IndexObject,
  listIndex,
  readIndex,
  readTenantSeries,
  visitIndexFiles,
} from "./index-walk.ts";
import { ChunkRefTable } from "./ref-table.ts";

/** A table of one tenant whose index is to be written. */
export interface RebuildJob {
  readonly table: string;
  readonly day: number;
  readonly tenant: string;
  /**
   * Undefined without a schema. The index is then TSDB, with its version inferred from the chunks.
   */
  readonly schemaTable: Table | undefined;
  /**
   * The ChunkList rows to index. If the table has an index, only the unindexed chunks are included.
   */
  readonly rows: readonly number[];
}

type TenantTable = Pick<RebuildJob, "table" | "day" | "tenant">;

/**
 * A compact list of chunks, addressed by row number. Instead of a chunk's object name it stores its
 * "naming", the number of the key format from which the name can be rebuilt.
 */
class ChunkList {
  readonly #refs = new ChunkRefTable();
  #namings = new Uint8Array(1024);
  /** Bytes of all objects. */
  bytes = 0;

  get count(): number {
    return this.#refs.count;
  }

  add(id: ChunkName, naming: number, size: number): number {
    // Only the chunk's identity is needed, so its index size is left at zero.
    const row = this.#refs.add(id, { kb: 0, entries: 0 });
    if (row >= this.#namings.length) this.#namings = growArray(this.#namings);
    this.#namings[row] = naming;
    this.bytes += size;
    return row;
  }

  idAt(row: number): ChunkName {
    return this.#refs.idAt(row);
  }

  objectAt(row: number): string {
    return objectName(this.#namings[row]!, this.#refs.idAt(row));
  }
}

export interface PlanOptions extends IndexFolder {
  /** Without a schema, table names follow the existing tables or `tablePrefix`. */
  readonly schema?: Schema | undefined;
  readonly tablePrefix: string;
  readonly tenants?: readonly string[] | undefined;
  /** Also rebuilds tables that already have an index. */
  readonly replace: boolean;
  /** Chunks that a compactor has taken out of the index and will delete. */
  readonly marked?: AsyncIterable<ChunkName>;
  /** Excludes marked chunks even from tables that have no index. */
  readonly withoutMarked?: boolean;
  /**
   * Skips tables that have an index. Used when marks are corrupt, because unindexed chunks may then
   * hold deleted lines.
   */
  readonly skipIndexedTables?: boolean;
  readonly onFinding: (finding: Finding) => Promise<void> | void;
}

export interface RebuildPlan {
  readonly chunks: ChunkList;
  /** The chunks referenced by readable index files. */
  readonly indexedChunks: ChunkRefTable;
  /** Sorted by tenant and then by day, so that a chunk crossing midnight is read once. */
  readonly jobs: readonly RebuildJob[];
  /** The index files that were read. */
  readonly indexFiles: readonly IndexObject[];
  /** The number of tenant tables whose index is already complete. */
  readonly kept: number;
  /** The number of corrupt index files, which adding a new file does not remove. */
  readonly damagedFiles: number;
  /** Whether `tablePrefix` was used because there is neither a schema nor an existing table. */
  readonly isPrefixGuessed: boolean;
}

export async function planRebuild(options: PlanOptions): Promise<RebuildPlan> {
  const listed = await listIndex(options);
  const tables = new TableNames(options, listed);
  const markedForDeletion = new ChunkRefTable();
  for await (const id of options.marked ?? []) markedForDeletion.add(id, { kb: 0, entries: 0 });
  const { indexedChunks, indexedTenantTables, crossingEntries, damagedFiles, indexFiles } =
    await scanExistingIndex(listed, options);
  const { chunks, jobs } = await groupChunksIntoJobs(
    tables,
    indexedChunks,
    markedForDeletion,
    options,
  );
  const isLost = (table: string, row: number) => {
    const id = chunks.idAt(row);
    const indexedRow = indexedChunks.find(id);
    const isIndexed = crossesMidnight(id)
      ? crossingEntries.has(`${table} ${indexedRow}`)
      : indexedRow !== undefined;
    return !isIndexed && markedForDeletion.find(id) === undefined;
  };
  const needed = [...jobs].flatMap(([name, job]) => {
    if (options.replace || !indexedTenantTables.has(name)) return [job];
    const rows = options.skipIndexedTables ? [] : job.rows.filter((row) => isLost(job.table, row));
    return rows.length === 0 ? [] : [{ ...job, rows }];
  });
  const weekly = needed.find(
    ({ day, schemaTable }) => schemaTable === undefined && tables.findNaming(day).days > 1,
  );
  if (weekly !== undefined)
    throw new BadRequest(
      `${weekly.table} is a weekly BoltDB table of unknown schema; pass --config.file to rebuild it`,
    );
  needed.sort(compareJobs);
  // A store without any chunk is more likely the wrong one, or not restored yet.
  const replaced = options.replace && chunks.count > 0 ? [...indexedTenantTables] : [];
  const emptyJobs = replaced.flatMap(([name, { table, day, tenant }]) =>
    jobs.has(name) || options.tenants?.includes(tenant) === false
      ? []
      : [{ table, day, tenant, schemaTable: undefined, rows: [] }],
  );
  return {
    chunks,
    indexedChunks,
    jobs: [...needed, ...emptyJobs],
    indexFiles,
    kept: jobs.size - needed.length,
    damagedFiles,
    isPrefixGuessed: options.schema === undefined && indexFiles.length === 0,
  };
}

function compareJobs(a: RebuildJob, b: RebuildJob): number {
  if (a.tenant === b.tenant) return a.day - b.day;
  return a.tenant < b.tenant ? -1 : 1;
}

/** Lists the selected chunks and returns a job for each `table/tenant` pair that has any. */
async function groupChunksIntoJobs(
  tables: TableNames,
  indexedChunks: ChunkRefTable,
  markedForDeletion: ChunkRefTable,
  options: PlanOptions,
): Promise<{ chunks: ChunkList; jobs: ReadonlyMap<string, RebuildJob> }> {
  const chunks = new ChunkList();
  const jobs = new Map<string, RebuildJob & { rows: number[] }>();
  for await (const chunk of storedChunks(indexedChunks, options)) {
    const { name, key } = chunk;
    const { tenant, fromMs, throughMs } = name;
    if (options.tenants !== undefined && !options.tenants.includes(tenant)) continue;
    if (options.withoutMarked && markedForDeletion.find(name) !== undefined) continue;
    if (throughMs < fromMs || throughMs - fromMs > MAX_CHUNK_SPAN_DAYS * DAY_MS) {
      await options.onFinding({
        kind: "damaged",
        key,
        what: `lasts from ${fromMs} to ${throughMs}`,
      });
      continue;
    }
    const row = chunks.add(name, detectNaming(chunk), chunk.size);
    for (const { table, day, schemaTable } of tables.findTables(fromMs, throughMs)) {
      if (options.owns?.(table) === false) continue;
      const jobKey = `${table}/${tenant}`;
      const { rows } = jobs.getOrInsert(jobKey, { table, day, tenant, schemaTable, rows: [] });
      // The same chunk may be stored under two naming schemes; add it only once.
      if (rows.at(-1) !== row) rows.push(row);
    }
  }
  return { chunks, jobs };
}

/**
 * Yields the stored chunks. With `replace`, a chunk omitted here would be lost from the index, so
 * indexed chunks that the listing omits are also fetched by key.
 */
async function* storedChunks(
  indexedChunks: ChunkRefTable,
  options: PlanOptions,
): AsyncGenerator<NamedChunk & { readonly size: number }> {
  for await (const chunk of listChunks(options.store, options)) {
    const row = indexedChunks.find(chunk.name);
    if (row !== undefined) indexedChunks.setListed(row);
    yield chunk;
  }
  if (!options.replace) return;
  for (let row = 0; row < indexedChunks.count; row++) {
    if (indexedChunks.isListed(row)) continue;
    options.signal?.throwIfAborted();
    // Any naming scheme will do, because `candidateNames` derives the others.
    for (const object of candidateNames(objectName(0, indexedChunks.idAt(row)))) {
      const chunk = readChunkName(object);
      if (chunk === undefined || storedTenant(chunk.name.tenant) === undefined) continue;
      const bytes = await options.store.get(object);
      if (bytes !== undefined) yield { ...chunk, size: bytes.length };
    }
  }
}

/**
 * Returns the `table/tenant` pairs that have a readable index, and collects the chunks they
 * reference. Corrupt files are reported and ignored.
 */
async function scanExistingIndex(
  listed: readonly IndexObject[],
  options: PlanOptions,
): Promise<{
  indexFiles: IndexObject[];
  indexedChunks: ChunkRefTable;
  indexedTenantTables: Map<string, TenantTable>;
  /** The table and the row in `indexedChunks` of each entry whose chunk crosses midnight. */
  crossingEntries: Set<string>;
  damagedFiles: number;
}> {
  const crossingEntries = new Set<string>();
  const indexedChunks = new ChunkRefTable();
  let damagedFiles = 0;
  const indexedTenantTables = new Map<string, TenantTable>();
  const indexFiles = await visitIndexFiles(listed, options, async (indexFile) => {
    try {
      const reader = await readIndex(indexFile, options);
      for (const series of readTenantSeries(reader, indexFile)) {
        const { table, day } = indexFile;
        indexedTenantTables.set(`${table}/${series.tenant}`, { table, day, tenant: series.tenant });
        for (const ref of series.chunks) {
          const row = indexedChunks.add({ ...series, ...ref }, ref);
          if (crossesMidnight(ref)) crossingEntries.add(`${table} ${row}`);
        }
      }
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // Damaged files that are about to be replaced are not reported.
      if (options.replace) return;
      damagedFiles++;
      await options.onFinding({ kind: "damaged", key: indexFile.key, what: error.message });
    }
  });
  return { indexFiles, indexedChunks, indexedTenantTables, crossingEntries, damagedFiles };
}

interface TableNaming {
  readonly prefix: string;
  /** The number of days that a table covers. */
  readonly days: number;
}

/** Maps a time range to table names, using the schema or the existing tables. */
class TableNames {
  readonly #schema: Schema | undefined;
  readonly #prefix: string;
  /** The namings of existing tables, by day. */
  readonly #namingByDay = new Map<number, TableNaming>();
  readonly #days: readonly number[];

  constructor({ schema, tablePrefix }: PlanOptions, indexFiles: readonly IndexObject[]) {
    this.#schema = schema;
    this.#prefix = tablePrefix;
    // Process weekly tables first so that daily ones override them, because a schema may switch to
    // daily tables in midweek.
    for (const { table, day, days } of [...indexFiles].sort((a, b) => b.days - a.days)) {
      // The prefix is the table's name without its trailing number, which is `day / days`.
      const naming = { prefix: table.slice(0, -String(day / days).length), days };
      for (let offset = 0; offset < days; offset++) this.#namingByDay.set(day + offset, naming);
    }
    this.#days = [...this.#namingByDay.keys()];
  }

  *findTables(
    fromMs: number,
    throughMs: number,
  ): Generator<{ table: string; day: number; schemaTable: Table | undefined }> {
    if (this.#schema !== undefined) {
      for (const schemaTable of tablesFor(this.#schema, fromMs, throughMs)) {
        yield { table: schemaTable.name, day: schemaTable.number, schemaTable };
      }
      return;
    }
    for (let day = Math.floor(fromMs / DAY_MS); day * DAY_MS <= throughMs; day++) {
      const { prefix, days } = this.findNaming(day);
      yield { table: `${prefix}${Math.floor(day / days)}`, day, schemaTable: undefined };
    }
  }

  /** Returns the naming of the nearest existing table. */
  findNaming(day: number): TableNaming {
    const cached = this.#namingByDay.get(day);
    if (cached !== undefined) return cached;
    let nearest: number | undefined;
    for (const other of this.#days) {
      if (nearest === undefined || Math.abs(other - day) < Math.abs(nearest - day)) nearest = other;
    }
    const naming =
      nearest === undefined ? { prefix: this.#prefix, days: 1 } : this.#namingByDay.get(nearest)!;
    this.#namingByDay.set(day, naming);
    return naming;
  }
}
