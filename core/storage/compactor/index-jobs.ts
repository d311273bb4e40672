/**
 * The shared driver for jobs that rewrite chunks: joining, merging overlaps and recompression. It
 * runs a job on each tenant's compacted index file in every table that is old enough.
 *
 * It then stores the file's key in a per-table completion record, so that later passes skip the
 * file. Losing a record is harmless: the job runs again and changes nothing.
 */

import {
  decodeVersionedJson,
  encodeVersionedJson,
  type JsonRecord,
} from "../../lib/bytes/versioned-json.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { Schema } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Random } from "../../ports/clock.ts";
import type { MeasureDisk, ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import type { Table } from "../tsdb/table.ts";
import { listSchemaTables } from "./compact-table.ts";
import type { TableFailure } from "./failure.ts";
import type { IndexDeps } from "./index-io.ts";
import { fetchIndex, listTable } from "./index-io.ts";
import type { Lease } from "./lease.ts";
import { isStoreFull, SpareSpace } from "./spare-space.ts";
import { withScratch } from "./task-memory.ts";

export interface ChunkJobOptions extends IndexDeps {
  readonly schema: Schema;
  /** Holds the chunks and the compactor's own records. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly measureDisk?: MeasureDisk | undefined;
  readonly random: Random;
  /** Only counts the chunks that would be read. */
  readonly dryRun?: boolean;
  /** A monotonic-clock deadline after which no further index is started. */
  readonly untilMs?: number;
  /**
   * Whether the tenant must wait for a later pass, because an unfinished delete run tracks its
   * chunks by name.
   */
  readonly hasUnfinishedDelete?: (tenant: Tenant) => boolean;
  /**
   * Lets a server skip finished tables without reading their records. For each record key, it has
   * the table's index files at that time.
   */
  readonly finishedTables?: Map<string, string>;
  /** Set while compactors share the work. Returns undefined if the table is not to be touched. */
  readonly leaseTable?: ((table: Table) => Promise<Lease | undefined>) | undefined;
}

/** A tenant's only index file in a table. */
export interface TenantIndex {
  readonly table: Table;
  readonly tenant: Tenant;
  readonly key: string;
  readonly reader: IndexReader;
  /** Holds the file while the job runs. */
  readonly scratch: Scratch;
  /** What the job noted for this tenant and table the last time. */
  readonly notes: readonly number[];
  /** The job must take the space of each new chunk from here. */
  readonly space: SpareSpace;
}

export interface IndexJob {
  /** The verb used in the log message "failed to <verb> table". */
  readonly verb: string;
  /** The key prefix of the objects that record which index files the job has completed. */
  readonly recordPrefix: string;
  /** A table is processed once it ended this long ago. Undefined includes those still written. */
  readonly afterMs: number | undefined;
  visit(index: TenantIndex): Promise<JobOutcome>;
}

export interface JobOutcome {
  /** The tenant's index file afterwards, or undefined if work remains for a later pass. */
  readonly key: string | undefined;
  readonly notes?: readonly number[];
}

/** Runs the job. A failure aborts only one tenant's part of a table; all failures are returned. */
export async function runIndexJob(
  job: IndexJob,
  options: ChunkJobOptions,
): Promise<TableFailure[]> {
  const { prefix, clock, logger, signal, dryRun, untilMs = Infinity } = options;
  const tables = await listSchemaTables(options);
  const recordPrefix = job.recordPrefix + prefix.replaceAll("/", "-");
  if (!dryRun) await deleteObsoleteRecords(recordPrefix, tables, options);
  const failures: TableFailure[] = [];
  for (const table of tables) {
    if (job.afterMs !== undefined && table.throughMs >= clock.nowMs() - job.afterMs) continue;
    if (clock.ticksMs() >= untilMs) break;
    const fail = (error: unknown): undefined => {
      if (signal?.aborted || !(error instanceof Corrupt || error instanceof Unavailable))
        throw error;
      logger.log("error", `failed to ${job.verb} table`, {
        "table-name": table.name,
        err: error.message,
      });
      failures.push({ table: table.name, error });
    };
    const outcome = await visitTable(
      table,
      recordPrefix + table.name,
      { ...job, fail },
      options,
    ).catch(fail);
    if (isStoreFull(failures.at(-1)?.error)) break;
    if (outcome !== "no-space") continue;
    logger.log("warn", `too little free disk space to ${job.verb} more chunks in this pass`, {
      "table-name": table.name,
    });
    break;
  }
  return failures;
}

/**
 * Deletes the completion records of tables that no longer exist. A listing may omit a table, so a
 * record is deleted only if two listings agree.
 */
async function deleteObsoleteRecords(
  prefix: string,
  tables: readonly Table[],
  options: ChunkJobOptions,
): Promise<void> {
  const obsolete = new Set(await listKeys(options.objects, prefix));
  for (const { name } of tables) obsolete.delete(prefix + name);
  if (obsolete.size === 0) return;
  for (const { name } of await listSchemaTables(options)) obsolete.delete(prefix + name);
  for (const key of obsolete) {
    await options.objects.delete(key);
    options.finishedTables?.delete(key);
  }
}

async function visitTable(
  table: Table,
  recordKey: string,
  job: IndexJob & { readonly fail: (error: unknown) => undefined },
  options: ChunkJobOptions,
): Promise<"no-space" | undefined> {
  const { store, prefix, logger, clock, objects, dryRun, untilMs = Infinity } = options;
  const { multiTenantFiles, tenantFiles } = await listTable(store, prefix, table.name, logger);
  // An old table is skipped until it has been compacted. A current one gets new files all the time.
  if (multiTenantFiles.length > 0 && job.afterMs !== undefined) return undefined;
  const signature = [...tenantFiles.values()].join();
  if (signature === "" || options.finishedTables?.get(recordKey) === signature) return undefined;
  const record = await readRecord(objects, recordKey);
  const isFinished = (tenant: Tenant) =>
    record.files.get(tenant) === tenantFiles.get(tenant)!.join();
  let isChanged = false;
  let isOutOfSpace = false;
  for (const [tenant, files] of tenantFiles) {
    // A tenant with several files has not been compacted yet.
    if (files.length !== 1 || isFinished(tenant) || clock.ticksMs() >= untilMs) continue;
    if (options.hasUnfinishedDelete?.(tenant)) continue;
    // Another compactor may have changed the table, so it is listed again under the lease.
    if (options.leaseTable !== undefined)
      return await withTableLease(table, options, (leased) =>
        visitTable(table, recordKey, job, leased),
      );
    const key = files[0]!;
    const space = await SpareSpace.measure(options.measureDisk, "chunks");
    isOutOfSpace = space.isExhausted;
    if (isOutOfSpace) break;
    const outcome = await withScratch(options, async (scratch) => {
      const reader = await fetchIndex(key, scratch, options);
      const notes = record.notes.get(tenant) ?? [];
      return await job.visit({ table, tenant, key, reader, scratch, notes, space });
    }).catch((error) => {
      if (isStoreFull(error)) throw error;
      return job.fail(error);
    });
    isOutOfSpace = space.isExhausted;
    if (isOutOfSpace) break;
    if (dryRun || outcome === undefined) continue;
    if (outcome.key !== undefined) record.files.set(tenant, outcome.key);
    if (outcome.notes?.length) record.notes.set(tenant, outcome.notes);
    else record.notes.delete(tenant);
    isChanged = true;
  }
  if (isChanged) await objects.put(recordKey, encodeRecord(record));
  if ([...tenantFiles.keys()].every(isFinished)) options.finishedTables?.set(recordKey, signature);
  return isOutOfSpace ? "no-space" : undefined;
}

async function withTableLease<T>(
  table: Table,
  { leaseTable, ...options }: ChunkJobOptions,
  work: (options: ChunkJobOptions) => Promise<T>,
): Promise<T | undefined> {
  const lease = await leaseTable!(table);
  if (lease === undefined) return undefined;
  const objects = lease.guard(options.objects);
  const chunks = options.chunks.withStore(objects);
  return await work({ ...options, store: lease.guard(options.store), objects, chunks }).finally(
    () => lease.release(),
  );
}

/** For each tenant, the completed index file and the job's notes. */
interface TableRecord {
  readonly files: Map<string, string>;
  readonly notes: Map<string, readonly number[]>;
}

/** A corrupt record counts as empty. */
async function readRecord(objects: ObjectStore, key: string): Promise<TableRecord> {
  const bytes = await objects.get(key);
  let json: JsonRecord = {};
  try {
    if (bytes !== undefined) json = decodeVersionedJson(bytes);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
  }
  const toMap = (field: string) => new Map(Object.entries(json[field] ?? {}));
  return { files: toMap("files"), notes: toMap("notes") };
}

function encodeRecord({ files, notes }: TableRecord): Uint8Array {
  return encodeVersionedJson({
    files: Object.fromEntries(files),
    ...(notes.size > 0 && { notes: Object.fromEntries(notes) }),
  });
}
