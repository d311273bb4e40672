/**
 * Indexes marked chunks again that turn out to be needed, without their deleted lines. Their marks
 * stay, so that a later sweep checks the result, and deletes a chunk that a copy has replaced.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Unavailable } from "../../model/errors.ts";
import { prepareStrayChunk } from "../repair/stray-chunk.ts";
import type { IndexEntry } from "../store/sink.ts";
import { Evidence, SKIP_PROBABLY_REPLACED } from "./evidence.ts";
import { type ObjectFailure, toChunkLocation } from "./index-lookup.ts";
import { readMarkBatches } from "./mark-batches.ts";
import { CREATED, listMarkKeys, Marker, type StoredMark } from "./marks.ts";
import { addToIndex, type OrphanIndexingOptions } from "./orphan-indexing.ts";
import { tablesForChunk } from "./orphan-search.ts";
import type { RestoreResult } from "./sweep.ts";
import { limitToShare, withReservation } from "./task-memory.ts";

export interface RestoreOptions extends OrphanIndexingOptions {
  readonly ignoresOrphans?: boolean;
}

const CONCURRENT_READS = 4;
/** A chunk of the usual target size is downloaded, decoded, and may be copied without some lines. */
const BYTES_PER_CHUNK = 6 << 20;
const MEMORY_SHARE = 1 / 4;

export async function restoreChunks(
  marks: readonly StoredMark[],
  evidence: Evidence,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const entries: IndexEntry[] = [];
  const failures: ObjectFailure[] = [];
  const maxBytes = limitToShare(CONCURRENT_READS * BYTES_PER_CHUNK, MEMORY_SHARE, options);
  const bytesPerChunk = Math.min(maxBytes, BYTES_PER_CHUNK);
  await mapConcurrent(marks, Math.floor(maxBytes / bytesPerChunk), async (mark) => {
    try {
      const obstacle = await findObstacle(mark, evidence, options);
      if (obstacle !== undefined) {
        throw new Unavailable(
          `the chunk is marked for deletion, but has lines that no indexed chunk has, and ${obstacle}; check the index's path_prefix, or run lokits compact rebuild`,
        );
      }
      const entry = await withReservation(bytesPerChunk, "a chunk to restore", options, () =>
        prepareEntry(mark, evidence, options),
      );
      if (entry !== undefined) entries.push(entry);
    } catch (error) {
      failures.push(evidence.toFailure(mark, error));
    }
  });
  if (entries.length === 0) return { count: 0, failures };
  await addToIndex(entries, options);
  options.logger.log("warn", "restored chunks that were marked for deletion", {
    count: entries.length,
    cause: "retention is longer now, or an index file or a replacement chunk is missing",
  });
  return { count: entries.length, failures };
}

/**
 * The orphan scan's part for chunks that were marked up to `untilMs`. Returns how many it restored.
 * Failures are left to the sweep, which meets the same chunks when they are due.
 */
export async function recoverMarkedChunks(
  untilMs: number,
  options: RestoreOptions,
): Promise<number> {
  const evidence = new Evidence(options);
  const { due } = await listMarkKeys(options.objects, untilMs);
  let count = 0;
  for await (const { marks } of readMarkBatches(due, options)) {
    for await (const judgements of evidence.judge(marks, SKIP_PROBABLY_REPLACED)) {
      const needed = judgements.flatMap(({ mark, verdict }) =>
        verdict.kind === "needed" ? [mark] : [],
      );
      count += (await restoreChunks(needed, evidence, options)).count;
    }
  }
  return count;
}

/** Returns why the chunk may belong to another index. Ours would later expire or replace it. */
async function findObstacle(
  mark: StoredMark,
  evidence: Evidence,
  options: RestoreOptions,
): Promise<string | undefined> {
  if (options.retention?.isUnknown) return "the index is not known without --config.file";
  if (tablesForChunk(mark, options).length === 0) return "the schema has no table for it";
  if (mark.reason.kind === "expired") return undefined;
  if (options.ignoresOrphans) return "compactor.recover_orphans is false";
  const folder = await evidence.findForeignIndex();
  return folder && `the bucket has another index in ${folder}`;
}

/** Returns the entry of the chunk or of its copy, or undefined if no line remains. */
async function prepareEntry(
  mark: StoredMark,
  evidence: Evidence,
  options: RestoreOptions,
): Promise<IndexEntry | undefined> {
  const { chunks, codecs, objects, signal } = options;
  const bytes = await chunks.readRange(toChunkLocation(mark), undefined, signal);
  if (bytes === undefined) return undefined;
  const { entry, copy } = await prepareStrayChunk(mark, bytes, {
    codecs,
    findDeletes: ({ labels }) => evidence.findDeletes(mark, labels),
  });
  if (copy === undefined) return entry;
  // With the original's time, delete requests that wait for the original also wait for the copy.
  await new Marker({ ...options, store: objects }).mark(
    [{ ...mark, ...copy.ref, reason: CREATED }],
    mark.markedMs,
  );
  await chunks.put(copy);
  return entry;
}
