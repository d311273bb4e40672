/**
 * The shared driver for jobs that rewrite old chunks, such as merging and recompression. A table
 * (the index of one time range, usually a day) is "cold" once its range ended long enough ago.
 *
 * The driver runs a job on each tenant's compacted index file in every cold table. It then stores
 * the file's key in a per-table completion record, so that later passes skip the file. Losing a
 * record is harmless: the job runs again and changes nothing.
 */

import { decodeVersionedJson, encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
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
import { isStoreFull, SpareSpace } from "./spare-space.ts";
import { maxPendingUploadBytes, reserveForTask, withTaskMemory } from "./task-memory.ts";

export interface ColdJobOptions extends IndexDeps {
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
}

/** A tenant's only index file in a cold table. */
export interface ColdIndex {
  readonly table: Table;
  readonly tenant: Tenant;
  readonly key: string;
  readonly reader: IndexReader;
  /** The job must take the space of each new chunk from here. */
  readonly space: SpareSpace;
}

export interface ColdJob {
  /** The verb used in the log message "failed to <verb> table". */
  readonly verb: string;
  /** The key prefix of the objects that record which index files the job has completed. */
  readonly recordPrefix: string;
  /** A table is processed ("cold") once its time range ended this long ago. */
  readonly afterMs: number;
  /**
   * Processes one index file. Returns the key of the tenant's index file afterwards, which may be a
   * new file, or undefined if work remains for a later pass.
   */
  visit(index: ColdIndex): Promise<string | undefined>;
}

/**
 * Runs the job on all cold tables. A failure aborts only one tenant's part of a table; all failures
 * are returned.
 */
export async function visitColdIndexes(
  job: ColdJob,
  options: ColdJobOptions,
): Promise<TableFailure[]> {
  const { prefix, clock, logger, signal, dryRun, untilMs = Infinity } = options;
  const tables = await listSchemaTables(options);
  const recordPrefix = job.recordPrefix + prefix.replaceAll("/", "-");
  if (!dryRun) await deleteObsoleteRecords(recordPrefix, tables, options);
  const failures: TableFailure[] = [];
  for (const table of tables) {
    if (table.throughMs >= clock.nowMs() - job.afterMs) continue;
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
  options: ColdJobOptions,
): Promise<void> {
  const obsolete = new Set(await listKeys(options.objects, prefix));
  for (const { name } of tables) obsolete.delete(prefix + name);
  if (obsolete.size === 0) return;
  for (const { name } of await listSchemaTables(options)) obsolete.delete(prefix + name);
  for (const key of obsolete) await options.objects.delete(key);
}

async function visitTable(
  table: Table,
  recordKey: string,
  job: ColdJob & { readonly fail: (error: unknown) => undefined },
  options: ColdJobOptions,
): Promise<"no-space" | undefined> {
  const { store, prefix, logger, clock, objects, dryRun, untilMs = Infinity } = options;
  const { multiTenantFiles, tenantFiles } = await listTable(store, prefix, table.name, logger);
  // Skip the table until it has been compacted.
  if (multiTenantFiles.length > 0) return undefined;
  const completedFiles = await readRecord(objects, recordKey);
  for (const [tenant, files] of tenantFiles) {
    // A tenant with several files has not been compacted yet.
    if (files.length !== 1 || completedFiles.get(tenant) === files[0] || clock.ticksMs() >= untilMs)
      continue;
    if (options.hasUnfinishedDelete?.(tenant)) continue;
    const key = files[0]!;
    const space = await SpareSpace.measure(options.measureDisk, "chunks");
    if (space.isExhausted) return "no-space";
    const file = await withTaskMemory(options, async (memory) => {
      // One buffer of new chunks fills while the previous one is uploaded.
      await reserveForTask(memory, 2 * maxPendingUploadBytes(options), "new chunks", options);
      const reader = await fetchIndex(key, { purpose: "rewrite", memory }, options);
      return await job.visit({ table, tenant, key, reader, space });
    }).catch((error) => {
      if (isStoreFull(error)) throw error;
      return job.fail(error);
    });
    if (space.isExhausted) return "no-space";
    if (dryRun || file === undefined) continue;
    completedFiles.set(tenant, file);
    await objects.put(
      recordKey,
      encodeVersionedJson({ files: Object.fromEntries(completedFiles) }),
    );
  }
  return undefined;
}

/** Returns the completed index file of each tenant. A corrupt record counts as empty. */
async function readRecord(objects: ObjectStore, key: string): Promise<Map<string, string>> {
  const bytes = await objects.get(key);
  if (bytes === undefined) return new Map();
  try {
    return new Map(Object.entries(decodeVersionedJson(bytes)["files"] as Record<string, string>));
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    return new Map();
  }
}
