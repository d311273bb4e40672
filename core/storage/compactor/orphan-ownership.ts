/**
 * Decides which unindexed chunks belong to this index. Another program may keep its chunks in the
 * same bucket and its index elsewhere. If they were indexed here, queries would serve them, and
 * retention would delete them.
 *
 * A chunk is ours if one of our writers has claimed it, or if it shares a line with an indexed chunk,
 * as it does when a writer without claims, such as Loki, has flushed the lines again after a crash.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { ignoreCorrupt } from "../../model/errors.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { isObjectRefused } from "../objstore/failure.ts";
import { ClaimReader } from "../store/upload-claims.ts";
import { IndexView, toChunkLocation } from "./index-lookup.ts";
import { BlockReader, UncoveredLines } from "./line-coverage.ts";
import type { Orphan, OrphanSearchOptions } from "./orphan-search.ts";

export async function selectOwnOrphans(
  orphans: readonly Orphan[],
  options: OrphanSearchOptions,
): Promise<Orphan[]> {
  const { isClaimed } = await new ClaimReader(options.indexes, { wanted: orphans }).update();
  const own = orphans.filter(isClaimed);
  const unclaimed = orphans.filter((orphan) => !isClaimed(orphan));
  const index = await IndexView.read(unclaimed, options);
  for (const orphan of unclaimed) {
    try {
      if (await sharesLines(orphan, index.findOverlapping(orphan), options)) own.push(orphan);
    } catch (error) {
      if (!isObjectRefused(error)) throw error;
      options.onSkipped?.({ table: orphan.key, error, tenant: orphan.tenant, range: orphan });
    }
  }
  return own;
}

async function sharesLines(
  orphan: Orphan,
  indexed: readonly ChunkName[],
  { chunks, codecs, clock, signal }: OrphanSearchOptions,
): Promise<boolean> {
  const open = async (name: ChunkName) => {
    const object = await chunks.get(toChunkLocation(name), signal);
    return object && new BlockReader(object.chunk, codecs);
  };
  const reader = indexed.length > 0 ? await open(orphan).catch(ignoreCorrupt) : undefined;
  if (reader === undefined) return false;
  const lines = new UncoveredLines(reader, new Pacer(clock, signal, "background"));
  for (const name of indexed) {
    const other = await open(name).catch(ignoreCorrupt);
    if (other !== undefined) await lines.subtract(other).catch(ignoreCorrupt);
    if (lines.rows < reader.rows) return true;
  }
  return false;
}
