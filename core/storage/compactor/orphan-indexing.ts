/**
 * Adds orphans (stored chunks that no index references) to the index, without bringing deleted
 * lines back. Delete requests that were applied earlier could not see an orphan, so if they match
 * its lines, a copy without those lines is indexed in its place.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Random } from "../../ports/clock.ts";
import { type DeleteFilter, filtersByTenant } from "../deletes/filter.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import type { OpenChunk } from "../repair/open-chunk.ts";
import { findMatchingDeletes } from "../repair/rewrite-chunk.ts";
import { prepareStrayChunk } from "../repair/stray-chunk.ts";
import { buildHeadFile, IndexHead } from "../store/index/index-head.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import { objectExists } from "../store/objects/visibility.ts";
import type { IndexEntry } from "../store/sink.ts";
import type { IndexLocation } from "./compact-table.ts";
import { readAppliedDeletes } from "./evidence.ts";
import { compressIndexFile, uploadIndex } from "./index-io.ts";
import { type Mark, Marker } from "./marks.ts";
import { type Orphan, type OrphanSearchOptions, tablesForChunk } from "./orphan-search.ts";

export interface OrphanIndexingOptions extends OrphanSearchOptions {
  readonly random: Random;
}

const CONCURRENT_READS = 8;

interface Recovery {
  /** The orphan or its copy. Absent if all of its lines were deleted. */
  readonly toIndex: IndexEntry | undefined;
  /** The orphan, if it has deleted lines. */
  readonly toDelete?: Mark;
}

/**
 * Returns how many of the orphans were indexed or marked for deletion. With `deleteRun`, it handles
 * only those that have a line which the run will delete.
 */
export async function indexOrphans(
  orphans: readonly Orphan[],
  options: OrphanIndexingOptions,
): Promise<number> {
  const { objects, logger } = options;
  const appliedFilters = await loadAppliedFilters(options);
  const results = await mapConcurrent(orphans, CONCURRENT_READS, async (orphan) => {
    try {
      return await prepareRecovery(orphan, appliedFilters.get(orphan.tenant), options);
    } catch (error) {
      if (isObjectRefused(error)) {
        options.onSkipped?.({ table: orphan.key, error, tenant: orphan.tenant, range: orphan });
        return undefined;
      }
      if (!(error instanceof Corrupt)) throw error;
      logger.log("warn", "orphaned chunk is damaged", { key: orphan.key, err: error.message });
      return undefined;
    }
  });
  const recoveries = results.filter((recovery) => recovery !== undefined);
  await addToIndex(
    recoveries.flatMap(({ toIndex }) => toIndex ?? []),
    options,
  );
  const marker = new Marker({ ...options, store: objects });
  await marker.mark(recoveries.flatMap(({ toDelete }) => toDelete ?? []));
  return recoveries.length;
}

/** Reads an orphan and stores its copy, if it needs one. Returns undefined to leave it alone. */
async function prepareRecovery(
  orphan: Orphan,
  appliedFilter: DeleteFilter | undefined,
  options: OrphanIndexingOptions,
): Promise<Recovery | undefined> {
  const { deleteRun, objects, chunks, codecs, logger, signal } = options;
  signal?.throwIfAborted();
  // A deleted chunk may still be in a shared cache and appear in a stale listing.
  const bytes = (await objectExists(objects, orphan.key)) && (await objects.get(orphan.key));
  if (!bytes) return undefined;
  const { chunk, entry, copy, requests } = await prepareStrayChunk(orphan, bytes, {
    codecs,
    findDeletes: ({ labels }) => appliedFilter?.forChunk(labels, orphan),
  });
  if (deleteRun !== undefined && !(await hasLinesToDelete(orphan, chunk, options)))
    return undefined;
  if (requests.length === 0) return { toIndex: entry };
  // If the chunk was stored after a request was applied, its lines may have been pushed again on
  // purpose, or the bucket may be a copy. Only a new request may remove them.
  const earlierRequest = requests.find((request) => appliedMs(request) < orphan.modifiedMs);
  if (earlierRequest !== undefined && deleteRun === undefined) {
    logger.log("warn", "orphaned chunk is newer than a delete request that matches its lines", {
      key: orphan.key,
      request: earlierRequest.id,
      hint: "repeat the request, or keep the lines with lokits compact rebuild --ignore-deletes",
    });
    return undefined;
  }
  if (copy !== undefined) await chunks.put(copy);
  return {
    toIndex: entry,
    toDelete: { ...orphan, reason: { kind: "deleted", labels: chunk.labels, requests } },
  };
}

/** Whether the orphan has a line that `deleteRun` will delete. */
export async function hasLinesToDelete(
  orphan: Orphan,
  { labels, chunk }: Pick<OpenChunk, "labels" | "chunk">,
  { deleteRun, codecs }: OrphanIndexingOptions,
): Promise<boolean> {
  const filter = deleteRun?.getFilter(orphan.tenant, orphan.fromMs, orphan.throughMs);
  const deletes = filter?.forChunk(labels, orphan);
  return deletes !== undefined && (await findMatchingDeletes(chunk, [deletes], codecs)).length > 0;
}

/**
 * Compiles the applied delete requests, newest first, so that a line is attributed to the latest
 * request that matches it.
 */
async function loadAppliedFilters(
  options: OrphanIndexingOptions,
): Promise<Map<Tenant, DeleteFilter>> {
  const requests = await readAppliedDeletes(options);
  return filtersByTenant(requests.toSorted((a, b) => appliedMs(b) - appliedMs(a)));
}

/** Uploads one new index file to each table that the entries belong in. */
export async function addToIndex(
  entries: readonly IndexEntry[],
  options: OrphanIndexingOptions,
): Promise<void> {
  const { schema, codecs } = options;
  const newIndexes = new Map<IndexLocation, IndexHead>();
  for (const entry of entries) {
    for (const { table, indexLocation } of tablesForChunk(entry.ref, options))
      newIndexes.getOrInsertComputed(indexLocation, () => new IndexHead()).add(table, entry);
  }
  for (const [{ store, prefix }, newIndex] of newIndexes) {
    await newIndex.flush(async (tables) => {
      for (const content of tables) {
        const { table } = content;
        const compressed = await compressIndexFile(
          buildHeadFile(content),
          { table, schema },
          codecs,
        );
        const existingKeys = await listKeys(store, `${prefix}${table.name}/`);
        await uploadIndex({ table, existingKeys, compressed }, { ...options, store, prefix });
      }
    });
  }
}

/**
 * Returns when a request was applied. Loki does not record that, so its requests fall back to their
 * creation time.
 */
function appliedMs({ receipt, createdMs }: DeleteRequest): number {
  return receipt?.processedMs ?? createdMs;
}
