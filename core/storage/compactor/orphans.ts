/**
 * Recovers orphans: stored chunks that no index references, and that queries, retention and deletes
 * therefore cannot see. An ingester leaves one if it crashes between uploading a chunk and its
 * index. Indexing an orphan is safe even if another chunk has its lines, since queries deduplicate.
 *
 * This file decides which orphans to leave alone. orphan-search.ts finds them, orphan-ownership.ts
 * tells ours from another program's, and orphan-indexing.ts indexes them.
 */

import { ignoreCorrupt, Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import { removeClaims } from "../store/upload-claims.ts";
import type { Table } from "../tsdb/table.ts";
import { listSchemaTables } from "./compact-table.ts";
import type { DeleteRun } from "./delete-run.ts";
import { findForeignIndex } from "./foreign-index.ts";
import { toChunkLocation } from "./index-lookup.ts";
import { findTakeoverMs } from "./loki-takeover.ts";
import { hasLinesToDelete, indexOrphans, type OrphanIndexingOptions } from "./orphan-indexing.ts";
import { selectOwnOrphans } from "./orphan-ownership.ts";
import { ScanProgress } from "./orphan-scan-progress.ts";
import { findOrphans, type Orphan } from "./orphan-search.ts";
import { recoverMarkedChunks } from "./restore-chunks.ts";
import type { RetentionSettings } from "./retention.ts";
import { withScratch } from "./task-memory.ts";

export interface OrphanOptions extends OrphanIndexingOptions {
  readonly retention: RetentionSettings;
}

/**
 * The minimum age of an orphan. A younger chunk's index is probably still waiting to be uploaded.
 */
export const ORPHAN_AGE_MS = 3_600_000;
/** By this age, several scans have seen the chunks of a claim. */
const CLAIM_AGE_MS = 7 * DAY_MS;
/** Orphans per index upload. */
const BATCH_SIZE = 10_000;

/**
 * Starts a scan if one is due, or continues the last one, until `untilMs` on the monotonic clock.
 * `count` is the number of recovered orphans.
 */
export async function recoverOrphans(
  options: OrphanOptions,
  untilMs: number,
): Promise<{ count: number; isFinished: boolean }> {
  const progress = await ScanProgress.begin(options, untilMs);
  if (progress === undefined) return { count: 0, isFinished: true };
  const oldestMs = await findOldestRecoverableMs(options);
  const newestMs = options.clock.nowMs() - ORPHAN_AGE_MS;
  let skipped = 0;
  const count = await scanAndRecover({ ...options, progress }, ({ modifiedMs }) => {
    if (modifiedMs < oldestMs) skipped++;
    return modifiedMs >= oldestMs && modifiedMs <= newestMs;
  });
  if (skipped > 0) {
    options.logger.log("info", "skipped unindexed chunks that may have been removed on purpose", {
      count: skipped,
      hint: "lokits compact verify lists them, lokits compact rebuild indexes them",
    });
  }
  await progress.save();
  for (const { store } of progress.isFinished ? options.indexes : [])
    await removeClaims(store, options.clock.nowMs() - CLAIM_AGE_MS);
  const restored =
    progress.startAfter === undefined ? await recoverMarkedChunks(newestMs, options) : 0;
  return { count: count + restored, isFinished: progress.isFinished };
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
  const { logger } = options;
  let count = 0;
  let foreignCount = 0;
  await withScratch(options, async (scratch) => {
    for await (const batch of filterIntoBatches(findOrphans(options, scratch), shouldRecover)) {
      const folder = await findForeignIndex(options);
      if (folder !== undefined) {
        logger.log("warn", "unindexed chunks are left alone: the bucket has another index", {
          folder,
        });
        break;
      }
      const own = await selectOwnOrphans(batch, options);
      foreignCount += batch.length - own.length;
      if (options.deleteRun !== undefined) {
        const owned = new Set(own);
        await holdBackDeletes(
          batch.filter((orphan) => !owned.has(orphan)),
          options,
        );
      }
      count += await indexOrphans(own, options);
    }
  });
  if (foreignCount > 0) {
    logger.log("warn", "unindexed chunks are left alone: they may be another program's", {
      count: foreignCount,
      hint: "lokits compact verify lists them; if they are yours, lokits compact rebuild indexes them",
    });
  }
  if (count > 0) logger.log("info", "recovered orphaned chunks", { count });
  return count;
}

/**
 * A chunk that may be another program's may also be ours, with its index lost. A request is therefore
 * not complete while such a chunk has its lines.
 */
async function holdBackDeletes(orphans: readonly Orphan[], options: OrphanOptions): Promise<void> {
  const { chunks, signal, onSkipped } = options;
  for (const orphan of orphans) {
    const holdBack = (error: Unavailable) =>
      onSkipped?.({ table: orphan.key, error, tenant: orphan.tenant, range: orphan });
    const object = await chunks
      .get(toChunkLocation(orphan), signal)
      .catch((error) => (isObjectRefused(error) ? void holdBack(error) : ignoreCorrupt(error)));
    if (!object || !(await hasLinesToDelete(orphan, object, options).catch(ignoreCorrupt)))
      continue;
    const error = new Unavailable(
      `${orphan.key} has lines that a delete request selects, but is in no index and may be another program's; if it is yours, run lokits compact rebuild, and otherwise move it out of this store`,
    );
    holdBack(error);
  }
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
 * Returns the time before which unindexed chunks may have been removed on purpose, without a
 * deletion mark. Either Loki's compactor removed them before lokits took over, or the operator
 * deletes old tables instead of enabling retention.
 */
async function findOldestRecoverableMs(options: OrphanOptions): Promise<number> {
  const { indexes, schema, retention } = options;
  const tables: Table[] = [];
  for (const { store, prefix } of indexes) {
    if (!retention.enabled && retention.sizeBytes <= 0)
      tables.push(...(await listSchemaTables({ store, prefix, schema })));
  }
  const untilMs = await findTakeoverMs(options);
  if (tables.length === 0) return untilMs;
  return Math.max(untilMs, Math.min(...tables.map(({ fromMs }) => fromMs)));
}
