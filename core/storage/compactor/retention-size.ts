/**
 * Enforces `retention_size` by expiring the oldest days of all tenants until the bucket fits. The
 * size comes from a listing, because the index does not record compressed chunk sizes.
 */

import { Corrupt } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { fromFilesystemKey, parseChunkKey } from "../chunk/keys.ts";
import { parseListing, partitionDay } from "../store/segments/keys.ts";
import { MARKS_PREFIX } from "./keys.ts";
import { decodeMarks } from "./marks.ts";

export interface SizeCutoffDeps {
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Returns the Unix millisecond before which chunks expire, or -Infinity if the bucket is within the
 * limit.
 */
export async function computeSizeCutoff(sizeBytes: number, deps: SizeCutoffDeps): Promise<number> {
  if (sizeBytes <= 0) return -Infinity;
  const { days, total } = await measureBytesByDay(deps);
  if (total <= sizeBytes) return -Infinity;
  const today = Math.floor(deps.clock.nowMs() / DAY_MS);
  let rest = total;
  let cutoffMs = -Infinity;
  for (const [day, bytes] of [...days].sort(([a], [b]) => a - b)) {
    // The current day is never removed, since it is still being written.
    if (rest <= sizeBytes || day >= today) break;
    rest -= bytes;
    cutoffMs = (day + 1) * DAY_MS;
  }
  const suffix = rest > sizeBytes ? ", which is not enough without the current day" : "";
  deps.logger.log("warn", `bucket is larger than retention_size${suffix}`, {
    bytes: total,
    retention_size: sizeBytes,
    ...(Number.isFinite(cutoffMs) && { wanted_gone_before: new Date(cutoffMs).toISOString() }),
  });
  return cutoffMs;
}

/**
 * Returns the bytes of chunks and segments by the day of their last line, and the bucket total.
 * Marked chunks are excluded.
 */
async function measureBytesByDay(
  deps: SizeCutoffDeps,
): Promise<{ days: Map<number, number>; total: number }> {
  const marked = await markedChunks(deps);
  const days = new Map<number, number>();
  let total = 0;
  for await (const { key, size } of deps.store.list("")) {
    const name = parseChunkKey(key) ?? filesystemName(key);
    if (name !== undefined && marked.has(hashChunk(name))) continue;
    total += size;
    const day = name ? partitionDay(name) : parseListing([{ key, size }])[0]?.day;
    if (day === undefined) continue;
    days.set(day, (days.get(day) ?? 0) + size);
  }
  return { days, total };
}

async function markedChunks({ store, logger }: SizeCutoffDeps): Promise<Set<number>> {
  const marked = new Set<number>();
  for await (const { key } of store.list(MARKS_PREFIX)) {
    const bytes = await store.get(key);
    if (bytes === undefined) continue;
    try {
      for (const name of decodeMarks(bytes)) marked.add(hashChunk(name));
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      logger.log("error", "marks are damaged", { key, err: error.message });
    }
  }
  return marked;
}

/** A hash that is unique enough for size estimates: 32 checksum bits and 21 fingerprint bits. */
function hashChunk({ checksum, fingerprint }: { checksum: number; fingerprint: bigint }): number {
  return checksum * 2 ** 21 + Number(fingerprint & 0x1fffffn);
}

function filesystemName(key: string) {
  try {
    return parseChunkKey(fromFilesystemKey(key));
  } catch (error) {
    if (error instanceof Corrupt) return undefined;
    throw error;
  }
}
