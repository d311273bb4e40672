/**
 * Index compaction: merges the files that ingesters uploaded for a table into one file per tenant.
 *
 * It is crash-safe. All inputs are read and verified before any write, a tenant's new file is
 * uploaded before its old ones are deleted, and multi-tenant files are deleted last. Meanwhile an
 * old and a new file may reference the same chunk, which readers and the next run deduplicate. This
 * relies on uploaded files being immutable.
 */
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { SegmentCatalog } from "../store/segments/catalog.ts";
import type { SegmentWriter } from "../store/segments/writer.ts";
import { DELETE_REQUESTS, type Table, tableNamed } from "../tsdb/table.ts";
import { listTable } from "./list-table.ts";
import { newestFirst, planTable } from "./plan.ts";
import {
  type CompactReport,
  EMPTY_REPORT,
  TableMerger,
  type TableOptions,
} from "./table-merger.ts";
import { unmergedFiles, verifyIndexes } from "./verify-indexes.ts";

/**
 * An index and its chunk store. Two locations may share an object store and use different prefixes.
 */
export interface IndexLocation {
  /** The store of the index, which may differ from that of the chunks. */
  readonly store: ObjectStore;
  readonly prefix: string;
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  /** Whether a table of the schema belongs here; all do when left out. */
  readonly ownsTable?: (name: string) => boolean;
  readonly segments?: SegmentCatalog;
  /** If absent, stale index segments are still removed but none are built. */
  readonly segmentWriter?: SegmentWriter | undefined;
}

export interface CompactOptions extends TableOptions {
  /** Also verifies the files that need no merging. */
  readonly provesAll?: boolean;
  readonly choice?: TableSelection;
  readonly onTable?: OnTable;
  /** Called for each table that had files to merge. */
  readonly onMerged?: ((table: string) => void) | undefined;
}

/** Reports progress after each table. */
export type OnTable = (
  done: number,
  total: number,
  phase: "compacted" | "retention" | "indexed",
) => void;

/** Which tables are compacted, and how many at a time. */
export interface TableSelection {
  /** The number of newest tables to skip. */
  readonly skipLatestTables: number;
  /** The maximum number of tables, newest first; 0 for all. */
  readonly tablesMax: number;
  readonly parallelism: number;
}

export interface CompactAllReport extends CompactReport {
  readonly failures: readonly { readonly table: string; readonly error: unknown }[];
}

const CONCURRENT_UPLOADS = 4;

const ALL_TABLES: TableSelection = { skipLatestTables: 0, tablesMax: 0, parallelism: 1 };

/**
 * Compacts all tables, or those in `tables`, newest first. A failure aborts only its own table and
 * is reported.
 */
export async function compactAll(
  options: CompactOptions & { readonly tables?: readonly string[] },
): Promise<CompactAllReport> {
  const { logger, signal, choice = ALL_TABLES } = options;
  const all = await listSchemaTables(options);
  const selected = all
    .filter(({ name }) => options.tables?.includes(name) ?? true)
    .slice(
      choice.skipLatestTables,
      choice.tablesMax > 0 ? choice.skipLatestTables + choice.tablesMax : undefined,
    );

  const failures: { table: string; error: unknown }[] = [];
  let done = 0;
  const reports = await mapConcurrent(selected, choice.parallelism, async ({ name }) => {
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
 * its key and changes nothing.
 */
export async function compactTable(
  options: CompactOptions & { readonly table: string },
): Promise<CompactReport> {
  const { store, prefix, schema, clock, logger } = options;
  const table = tableNamed(schema, options.table);
  if (table === undefined) return EMPTY_REPORT;
  const startMs = clock.ticksMs();
  const files = await listTable(store, prefix, table.name, logger);
  const count = files.common.length + [...files.own.values()].flat().length;
  logger.log("info", "listed files", { "table-name": table.name, count });

  const run = new TableMerger(table, options);
  await run.addCommon(files.common);
  const jobs = planTable(files, run.tenants);
  for (const job of jobs) await run.addOwn(job);

  if (jobs.length > 0 && !options.dryRun)
    logger.log("info", "uploading tables", { "table-name": table.name });
  const reports = await mapConcurrent(jobs, CONCURRENT_UPLOADS, (job) => run.replace(job));
  if (!(await run.keepStrays(files.common))) await run.remove(files.common);
  // Verification runs last so that a corrupt file does not block the merges.
  if (options.provesAll) await verifyIndexes(unmergedFiles(files, jobs), options);

  const spentMs = clock.ticksMs() - startMs;
  logger.log("info", "finished compacting table", {
    "table-name": table.name,
    "duration-ms": Math.round(spentMs),
  });
  return reports.reduce(sumReports, { ...EMPTY_REPORT, tables: 1, filesIn: files.common.length });
}

export function sumReports(a: CompactReport, b: CompactReport): CompactReport {
  return {
    tables: a.tables + b.tables,
    tenants: a.tenants + b.tenants,
    filesIn: a.filesIn + b.filesIn,
    filesOut: a.filesOut + b.filesOut,
    bytes: a.bytes + b.bytes,
  };
}
