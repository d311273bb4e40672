/**
 * Deletes per-chunk skip files whose chunk is gone. They hold text of its lines, and Loki's compactor and
 * earlier releases delete a chunk without them.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { type ChunkName, parseChunkKey } from "../chunk/keys.ts";
import { LEGACY_SKIP_PREFIX } from "../store/segments/legacy-skip-files.ts";
import { findIndexedChunks, type SweepOptions } from "./sweep.ts";

const BATCH_SIZE = 200_000;

/** Returns how many were deleted. */
export async function deleteOrphanSkipFiles(options: SweepOptions): Promise<number> {
  const batch = new Map<string, ChunkName>();
  let deleted = 0;
  for await (const { key } of options.objects.list(LEGACY_SKIP_PREFIX)) {
    options.signal?.throwIfAborted();
    const text = key.slice(LEGACY_SKIP_PREFIX.length);
    const name = parseChunkKey(text);
    if (name !== undefined) batch.set(text, name);
    if (batch.size < BATCH_SIZE) continue;
    deleted += await deleteOrphans(batch, options);
    batch.clear();
  }
  return deleted + (await deleteOrphans(batch, options));
}

async function deleteOrphans(
  batch: ReadonlyMap<string, ChunkName>,
  options: SweepOptions,
): Promise<number> {
  const { objects, chunks, workers, signal } = options;
  const indexed = await findIndexedChunks(batch, options);
  const unindexed = [...batch].filter(([text]) => !indexed.has(text));
  let deleted = 0;
  await mapConcurrent(unindexed, workers, async ([text, name]) => {
    signal?.throwIfAborted();
    // A chunk that was just flushed is in no index yet.
    const place = { ...name, ref: { ...name, kb: 0, entries: 0 } };
    if ((await chunks.detectSchema(place)) !== undefined) return;
    await objects.delete(LEGACY_SKIP_PREFIX + text);
    deleted++;
  });
  return deleted;
}
