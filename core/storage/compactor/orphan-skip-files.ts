/**
 * Deletes skip files (a retired per-chunk search index) whose chunk no longer exists. Loki's
 * compactor and earlier releases leave them behind, and they contain text from the deleted lines.
 */

import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { type ChunkName, parseChunkKey } from "../chunk/keys.ts";
import { LEGACY_SKIP_PREFIX } from "../store/segments/legacy-skip-files.ts";
import { IndexView, toChunkLocation } from "./index-lookup.ts";
import { maxChunksPerBatch } from "./mark-batches.ts";
import type { SweepOptions } from "./sweep.ts";

/** Returns the number of files deleted. */
export async function deleteOrphanSkipFiles(options: SweepOptions): Promise<number> {
  const batch = new Map<string, ChunkName>();
  let deleted = 0;
  for await (const { key } of options.objects.list(LEGACY_SKIP_PREFIX)) {
    options.signal?.throwIfAborted();
    const chunkKey = key.slice(LEGACY_SKIP_PREFIX.length);
    const name = parseChunkKey(chunkKey);
    if (name !== undefined) batch.set(chunkKey, name);
    if (batch.size < maxChunksPerBatch(options)) continue;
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
  const index = await IndexView.read([...batch.values()], options);
  const unindexed = [...batch].filter(([, name]) => !index.find(name) && !index.findFailure(name));
  let deleted = 0;
  await mapConcurrent(unindexed, workers, async ([chunkKey, name]) => {
    signal?.throwIfAborted();
    // A recently flushed chunk is not indexed yet, so also check whether its object exists.
    if ((await chunks.detectSchema(toChunkLocation(name))) !== undefined) return;
    await objects.delete(LEGACY_SKIP_PREFIX + chunkKey);
    deleted++;
  });
  return deleted;
}
