/**
 * Enforces `retention_size` by finding how many of the oldest days, of all tenants, must expire for
 * the bucket to fit. The size comes from a listing, because the index does not record compressed
 * chunk sizes.
 */

import type { Scratch } from "../../lib/spill/scratch.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { readChunkName } from "../repair/chunk-name.ts";
import { parseListing, partitionDay } from "../store/segments/keys.ts";
import { ChunkSet } from "./chunk-set.ts";
import { MARKS_PREFIX, STATE_PREFIX } from "./keys.ts";
import { readMarkFiles } from "./marks.ts";
import { type MemoryDeps, withScratch } from "./task-memory.ts";

export interface SizeCutoffDeps extends MemoryDeps {
  readonly store: ObjectStore;
  readonly logger: Logger;
}

/**
 * Returns the Unix millisecond before which chunks expire, or -Infinity if the bucket is within the
 * limit.
 */
export async function computeSizeCutoff(sizeBytes: number, deps: SizeCutoffDeps): Promise<number> {
  if (sizeBytes <= 0) return -Infinity;
  const { days, total } = await withScratch(deps, (scratch) => measureBytesByDay(scratch, deps));
  if (total <= sizeBytes) return -Infinity;
  const today = Math.floor(deps.clock.nowMs() / DAY_MS);
  let remainingBytes = total;
  let cutoffMs = -Infinity;
  for (const [day, bytes] of [...days].sort(([a], [b]) => a - b)) {
    // The current day is never removed, since it is still being written.
    if (remainingBytes <= sizeBytes || day >= today) break;
    remainingBytes -= bytes;
    cutoffMs = (day + 1) * DAY_MS;
  }
  const suffix = remainingBytes > sizeBytes ? ", which is not enough without the current day" : "";
  deps.logger.log("warn", `bucket is larger than retention_size${suffix}`, {
    bytes: total,
    retention_size: sizeBytes,
    ...(Number.isFinite(cutoffMs) && { wanted_gone_before: new Date(cutoffMs).toISOString() }),
  });
  return cutoffMs;
}

/**
 * Returns the bytes of chunks and indexes by the day of their last line, and the bucket total.
 * Marked chunks and their marks are excluded.
 */
async function measureBytesByDay(
  scratch: Scratch,
  deps: SizeCutoffDeps,
): Promise<{ days: Map<number, number>; total: number }> {
  const marked = new ChunkSet(scratch);
  for await (const { key, marks, error } of readMarkFiles(deps.store)) {
    if (error && !(error instanceof Corrupt)) throw error;
    if (error) deps.logger.log("error", "marks are damaged", { key, err: error.message });
    for (const mark of marks) marked.add(mark.fingerprint, [mark]);
  }
  const days = new Map<number, number>();
  let total = 0;
  for await (const { key, size } of deps.store.list("")) {
    const name = readChunkName(key)?.name;
    if (name === undefined ? key.startsWith(MARKS_PREFIX) : marked.has(name)) continue;
    total += size;
    const day = name ? partitionDay(name) : findIndexDay(key);
    if (day === undefined) continue;
    days.set(day, (days.get(day) ?? 0) + size);
  }
  return { days, total };
}

/** Returns the day of an index segment or a TSDB file, which go with the chunks of that day. */
function findIndexDay(key: string): number | undefined {
  if (key.startsWith(STATE_PREFIX)) return parseListing([{ key, size: 0 }])[0]?.day;
  const digits = /(\d{5})\/(?:[^/]+\/)?[^/]+\.tsdb\.gz$/.exec(key)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
