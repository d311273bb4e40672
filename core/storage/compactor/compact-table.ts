/**
 * Index compaction. A table is the index of one time range, usually a day. Ingesters upload many
 * multi-tenant files to a table, and compaction merges them into one file per tenant.
 *
 * Compaction is crash-safe. All inputs are read and verified before any write, a tenant's new file
 * is uploaded before its old ones are deleted, and multi-tenant files are deleted last. Meanwhile
 * an old and a new file may reference the same chunk, which readers and the next run deduplicate.
 * This relies on uploaded files being immutable.
 *
 * The merge spills to the local disk. If memory still runs short, as when that disk is full, a
 * backlog of multi-tenant files is merged in several such rounds.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { printByteSize } from "../../lib/go/byte-size.ts";
import { printGoDuration } from "../../lib/go/duration.ts";
import type { ReadableBytes } from "../../lib/spill/byte-window.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { SegmentCatalog } from "../store/segments/catalog.ts";
import type { SegmentWriter } from "../store/segments/writer.ts";
import { DELETE_REQUESTS, type Table, tableNamed } from "../tsdb/table.ts";
import type { WrittenIndex } from "../tsdb/write-merged.ts";
import {
  compressWrittenIndex,
  consumeIndexBytes,
  getWrittenVersion,
  type IndexDeps,
  listTable,
  removeIndex,
  type TableFiles,
  uploadIndex,
} from "./index-io.ts";
import { type AddedFile, IndexMerge } from "./merge-index.ts";
import { sumReports } from "./reports.ts";
import { isShortOfMemory, withScratch } from "./task-memory.ts";
import { verifyIndexes } from "./verify-indexes.ts";

/**
 * An index and its chunk store. Two locations may share an object store and use different prefixes.
 */
export interface IndexLocation {
  /** The store of the index, which may differ from that of the chunks. */
  readonly store: ObjectStore;
  /** A view of `store` that lists tables as they were at the start of the pass. */
  readonly sharedListing?: ObjectStore;
  readonly prefix: string;
  /** The store of the chunks and of the compactor's state. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  /** Set if `objects` is on a local disk. */
  readonly measureDisk?: MeasureDisk | undefined;
  /** Whether a table of the schema is stored at this location. If omitted, every table is. */
  readonly ownsTable?: (name: string) => boolean;
  /** Like `ownsTable`, but includes other locations that share the store and prefix of this index. */
  readonly readsTable?: (name: string) => boolean;
  readonly segments?: SegmentCatalog;
  /** If absent, stale index segments are still removed but none are built. */
  readonly segmentWriter?: SegmentWriter | undefined;
}

export interface CompactOptions extends TableOptions {
  /** Also verifies the files that need no merging. */
  readonly verifyAllIndexes?: boolean;
  /** Does that for these tables only. */
  readonly tablesToVerify?: ReadonlySet<string>;
  readonly tableSelection?: TableSelection;
  readonly onTable?: TableProgressCallback;
  /** Called for each table that had files to merge. */
  readonly onMerged?: ((table: string) => void) | undefined;
}

/** Reports progress after each table. */
export type TableProgressCallback = (
  done: number,
  total: number,
  phase: "compacted" | "retention" | "indexed",
) => void;

/** Which tables are compacted, and how many at a time. */
export interface TableSelection {
  /** The number of newest tables to skip. */
  readonly skipLatestTables: number;
  /** The maximum number of tables, newest first; 0 for all. */
  readonly maxTables: number;
  readonly parallelism: number;
}

export interface CompactAllReport extends CompactReport {
  readonly failures: readonly { readonly table: string; readonly error: unknown }[];
}

const CONCURRENT_UPLOADS = 4;

const ALL_TABLES: TableSelection = { skipLatestTables: 0, maxTables: 0, parallelism: 1 };

/**
 * Compacts all tables, or those in `tables`, newest first. A failure aborts only its own table and
 * is reported.
 */
export async function compactAll(
  options: CompactOptions & { readonly tables?: readonly string[] },
): Promise<CompactAllReport> {
  const { logger, signal, tableSelection = ALL_TABLES } = options;
  const all = await listSchemaTables(options);
  const requested = all.filter(({ name }) => options.tables?.includes(name) ?? true);
  const { skipLatestTables, maxTables } = tableSelection;
  const end = maxTables > 0 ? skipLatestTables + maxTables : undefined;
  const selected = requested.slice(skipLatestTables, end);

  const failures: { table: string; error: unknown }[] = [];
  let done = 0;
  const reports = await mapConcurrent(selected, tableSelection.parallelism, async ({ name }) => {
    signal?.throwIfAborted();
    try {
      const report = await compactTable({ ...options, table: name });
      if (report.filesIn > 0) options.onMerged?.(name);
      return report;
    } catch (error) {
      if (signal?.aborted) throw error;
      const err = error instanceof Error ? error.message : String(error);
      logger.log("error", "failed to compact table", { "table-name": name, err });
      failures.push({ table: name, error });
      return EMPTY_REPORT;
    } finally {
      options.onTable?.(++done, selected.length, "compacted");
    }
  });
  return { ...reports.reduce(sumReports, EMPTY_REPORT), failures };
}

/** Lists the bucket's tables that match the schema, newest first. */
export async function listSchemaTables({
  store,
  prefix,
  schema,
}: Pick<CompactOptions, "store" | "prefix" | "schema">): Promise<Table[]> {
  const { folders } = await store.folders(prefix);
  const names = folders.filter((name) => name !== DELETE_REQUESTS);
  return newestFirst(names.flatMap((name) => tableNamed(schema, name) ?? []));
}

/**
 * Compacts one table, unless it is outside the schema. If an input is corrupt, throws Corrupt with
 * its key, and its round changes nothing.
 */
export async function compactTable(
  options: CompactOptions & { readonly table: string },
): Promise<CompactReport> {
  const { store, prefix, schema, clock, logger } = options;
  const table = tableNamed(schema, options.table);
  if (table === undefined) return EMPTY_REPORT;
  const startMs = clock.ticksMs();
  const files = await listTable(store, prefix, table.name, logger);
  const count = files.multiTenantFiles.length + [...files.tenantFiles.values()].flat().length;
  logger.log("info", "listed files", { "table-name": table.name, count });

  const { report, mergedTenants } = await mergeInRounds(table, files, options);
  // Verification runs last so that a corrupt file does not block the merges.
  if (options.verifyAllIndexes || options.tablesToVerify?.has(table.name))
    await verifyIndexes(unmergedFiles(files, mergedTenants), options);

  const spentMs = clock.ticksMs() - startMs;
  logger.log("info", "finished compacting table", {
    "table-name": table.name,
    "duration-ms": Math.round(spentMs),
  });
  return report;
}

/** Merges the listed files. Files that are uploaded meanwhile wait for the next compaction. */
async function mergeInRounds(table: Table, listed: TableFiles, options: TableOptions) {
  const backlog = new Set(listed.multiTenantFiles);
  const mergedTenants = new Set<Tenant>();
  let report = { ...EMPTY_REPORT, tables: 1, filesIn: backlog.size };
  let files = listed;
  for (;;) {
    const round = await withScratch(options, (scratch) =>
      new TableMerger(table, scratch, options).run([...backlog], files),
    );
    report = round.reports.reduce(sumReports, report);
    for (const { tenant } of round.jobs) mergedTenants.add(tenant);
    for (const key of round.inputs) backlog.delete(key);
    if (backlog.size === 0)
      return { report: { ...report, tenants: mergedTenants.size }, mergedTenants };
    files = await listTable(options.store, options.prefix, table.name, options.logger);
  }
}

interface TableOptions extends IndexDeps {
  readonly schema: Schema;
  /** Reads and merges, but leaves the store as it is. */
  readonly dryRun?: boolean;
  /** Splits the multi-tenant files into new files, and neither reads nor deletes a tenant's own. */
  readonly onlySplits?: boolean;
}

interface CompactReport {
  /** The number of tables processed successfully. */
  readonly tables: number;
  /** Tenants whose files were merged. */
  readonly tenants: number;
  /** The numbers of input files replaced and of output files written. */
  readonly filesIn: number;
  readonly filesOut: number;
  /** Bytes of the new files, compressed; 0 when none were made. */
  readonly bytes: number;
}

const EMPTY_REPORT: CompactReport = {
  tables: 0,
  tenants: 0,
  filesIn: 0,
  filesOut: 0,
  bytes: 0,
};

const CONCURRENT_DOWNLOADS = 4;

const MAX_LOGGED_TENANTS = 5;

/** One round of a table's compaction. */
class TableMerger {
  readonly #table: Table;
  readonly #options: TableOptions;
  readonly #scratch: Scratch;
  readonly #merge: IndexMerge;
  /** Whether every series in the multi-tenant files has an invalid tenant name. */
  #hasOnlyInvalidTenants = false;
  /** The series and chunk counts of each tenant that has exactly one single-tenant file. */
  readonly #singleFiles = new Map<Tenant, AddedFile>();

  constructor(table: Table, scratch: Scratch, options: TableOptions) {
    this.#table = table;
    this.#scratch = scratch;
    this.#merge = new IndexMerge(scratch, options);
    this.#options = options;
  }

  /**
   * Merges multi-tenant files from `backlog` into the tenants' files, in a crash-safe order.
   * `inputs` in the result are those that it took.
   */
  async run(backlog: readonly string[], files: TableFiles) {
    const { dryRun, logger, onlySplits } = this.#options;
    const inputs = await this.#addMultiTenant(backlog);
    const jobs = planTable(onlySplits ? new Map() : files.tenantFiles, this.#merge.tenants);
    for (const job of jobs) await this.#addSingleTenant(job);

    if (jobs.length > 0 && !dryRun)
      logger.log("info", "uploading tables", { "table-name": this.#table.name });
    const reports = await mapConcurrent(jobs, CONCURRENT_UPLOADS, (job) =>
      this.#replace(job, files),
    );
    const mustKeepInput = await this.#preserveInvalidTenants(inputs, files);
    if (!mustKeepInput) await this.#remove(inputs);
    return { inputs, jobs, reports };
  }

  /** A file's size is known only once it has arrived, so several at once could exceed a budget. */
  get #concurrentDownloads(): number {
    return Number.isFinite(this.#scratch.maxBytes) ? 1 : CONCURRENT_DOWNLOADS;
  }

  /** Adds files until the round is full, and returns the keys of those that it added. */
  async #addMultiTenant(keys: readonly string[]): Promise<string[]> {
    const addedKeys: string[] = [];
    await mapConcurrent(keys, this.#concurrentDownloads, async (key) => {
      if (addedKeys.length > 0 && isShortOfMemory(this.#options)) return;
      addedKeys.push(key);
      await this.#download(key, (bytes) => this.#merge.addMultiTenant(bytes));
    });
    this.#hasOnlyInvalidTenants = this.#merge.tenants.length === 0;
    return addedKeys;
  }

  async #addSingleTenant({ tenant, tenantFiles }: TenantJob): Promise<void> {
    const add = async (bytes: ReadableBytes) => {
      const added = await this.#merge.addSingleTenant(bytes, tenant);
      if (tenantFiles.length === 1) this.#singleFiles.set(tenant, added);
    };
    await mapConcurrent(tenantFiles, this.#concurrentDownloads, (key) => this.#download(key, add));
  }

  /** Replaces a tenant's own files and its share of the multi-tenant files with one file. */
  async #replace({ tenant, tenantFiles }: TenantJob, files: TableFiles): Promise<CompactReport> {
    const { signal, dryRun } = this.#options;
    signal?.throwIfAborted();
    const table = this.#table;
    const version = getWrittenVersion(table);
    const written = await this.#merge.write(tenant, version);
    const report = { ...EMPTY_REPORT, tenants: 1, filesIn: tenantFiles.length };
    // Fast path: an interrupted run already wrote this tenant's file.
    const isDone = isAlreadyMerged(this.#singleFiles.get(tenant), written, version);
    if (written.series === 0 || isDone || dryRun) written.file.close();
    if (written.series === 0) {
      await this.#remove(tenantFiles, tenant);
      return report;
    }
    if (isDone) return { ...report, filesIn: 0 };
    if (dryRun) return { ...report, filesOut: 1 };
    const bytes = await this.#upload(written, files.tenantFiles.get(tenant) ?? [], tenant);
    await this.#remove(tenantFiles, tenant);
    return { ...report, filesOut: 1, bytes };
  }

  /** Returns the size of the uploaded object. */
  #upload(
    written: WrittenIndex,
    existingKeys: readonly string[],
    tenant?: Tenant,
  ): Promise<number> {
    const { schema, codecs } = this.#options;
    const target = { table: this.#table, ...(tenant !== undefined && { tenant }) };
    return withScratch(this.#options, async (scratch) => {
      const compressed = await compressWrittenIndex(
        written,
        { ...target, schema },
        { codecs, scratch },
      );
      await uploadIndex({ ...target, existingKeys, compressed }, this.#options);
      return compressed.stored.length;
    });
  }

  /**
   * Moves series with invalid tenant names to a new multi-tenant file so that the inputs can be
   * deleted. Returns true if the only input holds nothing else and must be kept.
   */
  async #preserveInvalidTenants(inputs: readonly string[], files: TableFiles): Promise<boolean> {
    const { invalidTenants } = this.#merge;
    if (invalidTenants.length === 0) return false;
    const table = this.#table;
    const written = await this.#merge.write(undefined, getWrittenVersion(table));
    this.#options.logger.log("warn", "skipped series whose tenant is not a valid folder name", {
      "table-name": table.name,
      series: written.series,
      tenants: invalidTenants.slice(0, MAX_LOGGED_TENANTS).join(", "),
    });
    if (inputs.length === 1 && this.#hasOnlyInvalidTenants) return true;
    if (this.#options.dryRun) return false;
    await this.#upload(written, files.multiTenantFiles);
    return false;
  }

  /** Downloads a file and passes it to `add`. */
  async #download(key: string, add: (bytes: ReadableBytes) => Promise<unknown>): Promise<void> {
    const { logger, clock } = this.#options;
    const startMs = clock.ticksMs();
    const sizeBytes = await consumeIndexBytes(key, this.#options, async (bytes) => {
      await add(bytes);
      return bytes.length;
    });
    // Loki formats sizes as `13 kB`.
    const size = printByteSize(sizeBytes).replace(/(?=[A-Za-z]+$)(?<=\d)/, " ");
    logger.log("info", "downloaded file", {
      "table-name": this.#table.name,
      "file-name": key.slice(key.lastIndexOf("/") + 1),
      size,
      total_time: printGoDuration(BigInt(Math.round((clock.ticksMs() - startMs) * 1e6))),
    });
  }

  async #remove(keys: readonly string[], tenant?: Tenant): Promise<void> {
    if (this.#options.dryRun) return;
    const owner = tenant === undefined ? {} : { tenant };
    await removeIndex({ table: this.#table, keys, ...owner }, this.#options);
  }
}

/**
 * Whether a tenant's existing file already equals the merge result. The file is a subset of the
 * result, so equal counts mean equal contents.
 */
function isAlreadyMerged(
  file: AddedFile | undefined,
  merged: WrittenIndex,
  version: 2 | 3,
): boolean {
  return (
    file?.version === version && file.series === merged.series && file.chunks === merged.chunks
  );
}

/** A tenant whose own files are merged with its series from the multi-tenant files. */
export interface TenantJob {
  readonly tenant: Tenant;
  readonly tenantFiles: readonly string[];
}

/**
 * Returns a job for each tenant that has series in a multi-tenant file or several files, in the order
 * in which the merge meets them.
 */
function planTable(
  files: TableFiles["tenantFiles"],
  tenantsInSharedFiles: Iterable<Tenant>,
): TenantJob[] {
  const touched = new Set(tenantsInSharedFiles);
  for (const [tenant, tenantFiles] of files) if (tenantFiles.length > 1) touched.add(tenant);
  return [...touched].map((tenant) => ({ tenant, tenantFiles: files.get(tenant) ?? [] }));
}

function newestFirst<T extends { readonly number: number }>(tables: readonly T[]): T[] {
  return tables.toSorted((a, b) => b.number - a.number);
}

/** Returns the files that no job merges. */
function unmergedFiles(files: TableFiles, mergedTenants: ReadonlySet<Tenant>): string[] {
  return [...files.tenantFiles]
    .filter(([tenant]) => !mergedTenants.has(tenant))
    .flatMap(([, keys]) => keys);
}
