/**
 * Compaction: the index files that ingesters uploaded for a table become one file for each tenant.
 *
 * A kill at any moment loses nothing. All files are read and proven before anything is written; a
 * tenant's new file is in the store before its old ones go; the common files go last, when every
 * tenant has its new file. Until then a chunk may be named by an old file and a new one, which readers
 * and the next run take as one. What this rests on: a file that was uploaded never changes.
 */
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { SegmentCatalog } from "../store/segments/catalog.ts";
import type { SegmentWriter } from "../store/segments/writer.ts";
import { DELETE_REQUESTS, type Table, tableNamed } from "../tsdb/table.ts";
import { listTable } from "./list-table.ts";
import { newestFirst, planTable } from "./plan.ts";
import { type CompactReport, NOTHING, type TableOptions, TableRun } from "./table-run.ts";
import { unmergedFiles, verifyIndexes } from "./verify-indexes.ts";

/** One of the stores of a schema. Two may share their objects and keep their tables in different folders. */
export interface Site {
  /** Where the index lies: with the chunks, or in a store of its own. */
  readonly store: ObjectStore;
  readonly prefix: string;
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  /** Whether a table of the schema belongs here; all do when left out. */
  readonly ownsTable?: (name: string) => boolean;
  readonly segments?: SegmentCatalog;
  /** Without it index segments are removed when they must be, and none are built. */
  readonly segmentWriter?: SegmentWriter | undefined;
}

export interface CompactOptions extends TableOptions {
  /** Reads files too that need no merging, to know that they are sound. */
  readonly provesAll?: boolean;
  readonly choice?: TableChoice;
  readonly onTable?: OnTable;
  /** Told of every table that had files to merge. */
  readonly onMerged?: ((table: string) => void) | undefined;
}

/** Told of every table that was gone through: how many of how many, and what was done. */
export type OnTable = (
  done: number,
  total: number,
  what: "compacted" | "retention" | "indexed",
) => void;

/** Which tables are compacted, and how many at a time. */
export interface TableChoice {
  /** So many of the newest tables are left alone. */
  readonly skipLatestTables: number;
  /** No more tables than that, newest first; 0 for all. */
  readonly tablesMax: number;
  readonly parallelism: number;
}

export interface CompactAllReport extends CompactReport {
  readonly failures: readonly { readonly table: string; readonly error: unknown }[];
}

/** Tenants that are written and uploaded at a time. */
const UPLOADS = 4;

const ALL_TABLES: TableChoice = { skipLatestTables: 0, tablesMax: 0, parallelism: 1 };

/**
 * Compacts every table, newest first, or those that `tables` names. A failure ends its table and is
 * reported; the others go on.
 */
export async function compactAll(
  options: CompactOptions & { readonly tables?: readonly string[] },
): Promise<CompactAllReport> {
  const { journal, signal, choice = ALL_TABLES } = options;
  const all = await tablesOf(options);
  const wanted = all
    .filter(({ name }) => options.tables?.includes(name) ?? true)
    .slice(
      choice.skipLatestTables,
      choice.tablesMax > 0 ? choice.skipLatestTables + choice.tablesMax : undefined,
    );

  const failures: { table: string; error: unknown }[] = [];
  let done = 0;
  const reports = await mapConcurrent(wanted, choice.parallelism, async ({ name }) => {
    signal?.throwIfAborted();
    try {
      const report = await compactTable({ ...options, table: name });
      if (report.filesIn > 0) options.onMerged?.(name);
      return report;
    } catch (error) {
      if (signal?.aborted) throw error;
      const err = error instanceof Error ? error.message : String(error);
      journal.log("error", "failed to compact table", { "table-name": name, err });
      failures.push({ table: name, error });
      return NOTHING;
    } finally {
      options.onTable?.(++done, wanted.length, "compacted");
    }
  });
  return { ...reports.reduce(sumReports, NOTHING), failures };
}

/** The tables of a bucket that its schema knows, newest first. */
export async function tablesOf({
  store,
  prefix,
  schema,
}: Pick<CompactOptions, "store" | "prefix" | "schema">): Promise<Table[]> {
  const { folders } = await store.folders(prefix);
  const names = folders.filter((name) => name !== DELETE_REQUESTS);
  return newestFirst(names.flatMap((name) => tableNamed(schema, name) ?? []));
}

/**
 * Compacts one table. A table that the schema does not know is left alone; so is one with a damaged
 * file, which is thrown as Corrupt with the file's key.
 */
export async function compactTable(
  options: CompactOptions & { readonly table: string },
): Promise<CompactReport> {
  const { store, prefix, schema, clock, journal } = options;
  const table = tableNamed(schema, options.table);
  if (table === undefined) return NOTHING;
  const startMs = clock.ticksMs();
  const files = await listTable(store, prefix, table.name, journal);
  const count = files.common.length + [...files.own.values()].flat().length;
  journal.log("info", "listed files", { "table-name": table.name, count });

  const run = new TableRun(table, options);
  await run.addCommon(files.common);
  const jobs = planTable(files, run.tenants);
  for (const job of jobs) await run.addOwn(job);

  if (jobs.length > 0 && !options.dryRun)
    journal.log("info", "uploading tables", { "table-name": table.name });
  const reports = await mapConcurrent(jobs, UPLOADS, (job) => run.replace(job));
  if (!(await run.keepStrays(files.common))) await run.remove(files.common);
  // Last: what is damaged there keeps nothing here from being merged.
  if (options.provesAll) await verifyIndexes(unmergedFiles(files, jobs), options);

  const spentMs = clock.ticksMs() - startMs;
  journal.log("info", "finished compacting table", {
    "table-name": table.name,
    "duration-ms": Math.round(spentMs),
  });
  return reports.reduce(sumReports, { ...NOTHING, tables: 1, filesIn: files.common.length });
}

/** What two tables or two stores came to together. */
export function sumReports(a: CompactReport, b: CompactReport): CompactReport {
  return {
    tables: a.tables + b.tables,
    tenants: a.tenants + b.tenants,
    filesIn: a.filesIn + b.filesIn,
    filesOut: a.filesOut + b.filesOut,
    bytes: a.bytes + b.bytes,
  };
}
