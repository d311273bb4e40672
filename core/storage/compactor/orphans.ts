/**
 * Recovers orphans: stored chunks that no index references, and that queries, retention and deletes
 * therefore cannot see. An ingester leaves one if it crashes between uploading a chunk and its
 * index. Indexing an orphan is safe even if another chunk has its lines, since queries deduplicate.
 *
 * This file decides when to look for orphans and which ones to leave alone. orphan-search.ts finds
 * them, and orphan-indexing.ts indexes them.
 */
import { DAY_MS } from "../../model/schema.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { DELETE_REQUESTS, type Table } from "../tsdb/table.ts";
import { listSchemaTables } from "./compact-table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { findForeignIndex, firstKeys } from "./foreign-index.ts";
import { createTimestampedKey, ORPHAN_SCANS_PREFIX, parseKeyTimestamp } from "./keys.ts";
import { findTakeoverMs } from "./loki-takeover.ts";
import { indexOrphans, type OrphanIndexingOptions } from "./orphan-indexing.ts";
import { findOrphans, type Orphan } from "./orphan-search.ts";
import { recoverMarkedChunks } from "./restore-chunks.ts";
import type { RetentionSettings } from "./retention.ts";
import { withTaskMemory } from "./task-memory.ts";

export interface OrphanOptions extends OrphanIndexingOptions {
  readonly retention: RetentionSettings;
}

/**
 * The minimum age of an orphan. A younger chunk's index is probably still waiting to be uploaded.
 */
export const ORPHAN_AGE_MS = 3_600_000;
/** A store with this many objects is scanned once a day. */
const LARGE_STORE_OBJECTS = 10_000;
/** Orphans per index upload. A periodic scan ends when it has handled this many. */
const BATCH_SIZE = 10_000;

/** Scans the whole store if a scan is due, and returns the number of recovered orphans. */
export async function recoverOrphans(options: OrphanOptions): Promise<number> {
  if (!(await beginScanIfDue(options))) return 0;
  const oldestMs = await findOldestRecoverableMs(options);
  const newestMs = options.clock.nowMs() - ORPHAN_AGE_MS;
  let skipped = 0;
  const count = await scanAndRecover(options, ({ modifiedMs }) => {
    if (modifiedMs < oldestMs) skipped++;
    return modifiedMs >= oldestMs && modifiedMs <= newestMs;
  });
  if (skipped > 0) {
    options.logger.log("info", "skipped unindexed chunks that may have been removed on purpose", {
      count: skipped,
      hint: "lokits compact verify lists them, lokits compact rebuild indexes them",
    });
  }
  return count + (await recoverMarkedChunks(newestMs, options));
}

/**
 * Indexes the orphans, of any age, that contain lines matching the run's delete requests, so that
 * the run removes those lines.
 */
export async function recoverForDeletes(
  deleteRun: DeleteRun,
  options: OrphanOptions,
): Promise<number> {
  return await scanAndRecover({ ...options, deleteRun }, () => true);
}

async function scanAndRecover(
  options: OrphanOptions,
  shouldRecover: (orphan: Orphan) => boolean,
): Promise<number> {
  const { logger, deleteRun } = options;
  let count = 0;
  await withTaskMemory(options, async (memory) => {
    for await (const batch of filterIntoBatches(findOrphans(options, memory), shouldRecover)) {
      const folder = await findForeignIndex(options);
      if (folder !== undefined) {
        logger.log("warn", "unindexed chunks are left alone: the bucket has another index", {
          folder,
        });
        break;
      }
      count += await indexOrphans(batch, options);
      // Deletes need every orphan now. A periodic scan leaves the rest to the next one.
      if (deleteRun === undefined && count >= BATCH_SIZE) break;
    }
  });
  if (count > 0) logger.log("info", "recovered orphaned chunks", { count });
  return count;
}

async function* filterIntoBatches(
  orphans: AsyncIterable<Orphan>,
  shouldRecover: (orphan: Orphan) => boolean,
): AsyncGenerator<Orphan[]> {
  const batch: Orphan[] = [];
  for await (const orphan of orphans) {
    if (shouldRecover(orphan)) batch.push(orphan);
    if (batch.length === BATCH_SIZE) yield batch.splice(0);
  }
  if (batch.length > 0) yield batch;
}

/**
 * Returns whether a scan is due. A scan of a large store is recorded in advance, so that a failing
 * scan is not repeated on every pass.
 */
async function beginScanIfDue({ objects, clock, random }: OrphanOptions): Promise<boolean> {
  const nowMs = clock.nowMs();
  const earlierScans = await listKeys(objects, ORPHAN_SCANS_PREFIX);
  const isRecent = (key: string) => {
    const scannedMs = parseKeyTimestamp(ORPHAN_SCANS_PREFIX, key) ?? 0;
    return Math.abs(nowMs - scannedMs) < DAY_MS;
  };
  if (earlierScans.some(isRecent)) return false;
  if ((await firstKeys(objects, "", LARGE_STORE_OBJECTS)).length === LARGE_STORE_OBJECTS)
    await objects.put(createTimestampedKey(ORPHAN_SCANS_PREFIX, nowMs, random), new Uint8Array());
  for (const key of earlierScans) await objects.delete(key);
  return true;
}

/**
 * Returns the time before which unindexed chunks may have been removed on purpose, without a
 * deletion mark. Either Loki's compactor removed them before lokits took over, or the operator
 * deletes old tables instead of enabling retention.
 */
async function findOldestRecoverableMs({
  indexes,
  schema,
  retention,
  objects,
  clock,
}: OrphanOptions): Promise<number> {
  let untilMs = 0;
  const tables: Table[] = [];
  for (const { store, prefix } of indexes) {
    for await (const { modifiedMs = Infinity } of store.list(`${prefix}${DELETE_REQUESTS}/`))
      untilMs = Math.max(untilMs, modifiedMs);
    if (!retention.enabled && retention.sizeBytes <= 0)
      tables.push(...(await listSchemaTables({ store, prefix, schema })));
  }
  if (untilMs > 0) untilMs = await findTakeoverMs(untilMs, objects, clock);
  if (tables.length === 0) return untilMs;
  return Math.max(untilMs, Math.min(...tables.map(({ fromMs }) => fromMs)));
}
