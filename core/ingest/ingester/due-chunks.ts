/**
 * Decides which chunks a sweep stores: those that are full, idle or old. A small chunk has a few rows in
 * each of many frames, so small chunks wait for each other until reading those frames is worthwhile.
 */

import type { Clock } from "../../ports/clock.ts";
import { FRAME_BYTES } from "../../storage/part/part-writer.ts";
import { byKey, type FlushReason } from "../recent/planned-chunk.ts";
import type { RecentLines } from "../recent/recent-lines.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { IngesterSettings } from "./settings.ts";

/** Reading is worthwhile if it decodes at most this many times what it stores, or this little. */
const MAX_READ_FACTOR = 8;
const CHEAP_READ_BYTES = 64 << 20;
/** A due chunk waits for others for at most this fraction of `max_chunk_age`. */
const MAX_WAIT_FRACTION = 1 / 8;

export interface DueChunksDeps {
  readonly lines: RecentLines<Stream>;
  readonly settings: IngesterSettings;
  readonly clock: Clock;
  /** Whether this replica is the first to upload the stream's chunks. */
  readonly isOwner: (stream: Stream) => boolean;
}

/** Returns why a chunk should be flushed now, or undefined. */
export function findFlushReason(
  chunk: Chunk,
  { chunkIdlePeriodMs, maxChunkAgeMs }: IngesterSettings,
  nowMs: number,
): FlushReason | undefined {
  if (chunk.closed) return chunk.closeReason ?? "full";
  if (nowMs - chunk.lastUpdatedMs > chunkIdlePeriodMs) return "idle";
  if (chunk.lastMs - chunk.firstMs + 1 < maxChunkAgeMs) return undefined;
  return Number(chunk.maxTime - chunk.minTime) > maxChunkAgeMs * 1e6 ? "max_age" : undefined;
}

/** Returns the chunks to flush, in the order of their rows in the parts. */
export function findDueChunks(
  { lines, settings, clock, isOwner }: DueChunksDeps,
  { force, isUrgent }: { force: boolean; isUrgent: boolean },
): Chunk[] {
  const nowMs = clock.ticksMs();
  const due: Chunk[] = [];
  const small: Chunk[] = [];
  let smallBytes = 0;
  let readBytes = 0;
  let hasWaited = false;
  for (const chunk of lines.chunks.values()) {
    if (chunk.flushedMs !== undefined) continue;
    if (!force && findFlushReason(chunk, settings, nowMs) === undefined) {
      chunk.dueSinceMs = undefined;
      continue;
    }
    chunk.dueSinceMs ??= nowMs;
    const frameBytes = FRAME_BYTES * (chunk.lastPart - chunk.firstPart);
    const mustGo = force || isUrgent || chunk.isQueued || chunk.urgentSinceMs !== undefined;
    if (mustGo || frameBytes <= MAX_READ_FACTOR * chunk.bytes || !isOwner(chunk.stream)) {
      due.push(chunk);
      continue;
    }
    small.push(chunk);
    smallBytes += chunk.bytes;
    readBytes += frameBytes;
    hasWaited ||= hasWaitedEnough(chunk, settings, nowMs);
  }
  const partBytes = lines.parts.reduce((sum, { directory }) => sum + directory.rowBytes, 0);
  const maxReadBytes = Math.max(CHEAP_READ_BYTES, MAX_READ_FACTOR * smallBytes);
  const takesSmall = hasWaited || Math.min(readBytes, partBytes) <= maxReadBytes;
  const chunks = takesSmall ? due.concat(small) : due;
  for (const chunk of chunks) chunk.isQueued = true;
  const byTenant = ({ stream: a }: Chunk, { stream: b }: Chunk) =>
    Number(a.tenant > b.tenant) - Number(a.tenant < b.tenant);
  return chunks.sort((a, b) => byTenant(a, b) || byKey(a, b));
}

/** The compactor relies on lines being stored within the sum of the two periods. */
function hasWaitedEnough(
  { dueSinceMs, createdMs }: Chunk,
  { maxChunkAgeMs, chunkIdlePeriodMs }: IngesterSettings,
  nowMs: number,
): boolean {
  const isOverdue = nowMs - createdMs >= maxChunkAgeMs + chunkIdlePeriodMs;
  return isOverdue || nowMs - dueSinceMs! >= MAX_WAIT_FRACTION * maxChunkAgeMs;
}

/** Divides chunks into batches of one tenant, which are limited in number and in bytes of rows. */
export function* splitChunks(
  chunks: readonly Chunk[],
  { maxChunks, maxBytes }: { maxChunks: number; maxBytes: number },
): Generator<Chunk[]> {
  let first = 0;
  let bytes = 0;
  for (let end = 1; end <= chunks.length; end++) {
    const { stream, bytes: size } = chunks[end - 1]!;
    const next = chunks[end];
    bytes += size;
    const hasRoom = next !== undefined && end - first < maxChunks && bytes + next.bytes <= maxBytes;
    if (hasRoom && next.stream.tenant === stream.tenant) continue;
    yield chunks.slice(first, end);
    first = end;
    bytes = 0;
  }
}

/**
 * A flush also starts at this fraction of the limit, once the oldest full chunk has waited
 * `SUSTAINED_MS`.
 */
const SUSTAINED_SHARE = 1 / 4;
const SUSTAINED_MS = 2000;

/**
 * Decides when to flush full chunks before the next periodic check. A burst is buffered up to a
 * limit. Sustained load is flushed in smaller batches, since queries must scan a batch until
 * it is indexed.
 */
export class EarlyFlushTrigger {
  readonly #maxBytes: number;
  readonly #clock: Clock;
  #bytes = 0;
  #sinceMs = 0;

  constructor(maxBytes: number, clock: Clock) {
    this.#maxBytes = maxBytes;
    this.#clock = clock;
  }

  /** Adds the estimated stored size of newly filled chunks. */
  add(bytes: number): void {
    if (this.#bytes === 0 && bytes > 0) this.#sinceMs = this.#clock.ticksMs();
    this.#bytes += bytes;
  }

  shouldFlush(): boolean {
    if (this.#bytes < SUSTAINED_SHARE * this.#maxBytes) return false;
    return this.#bytes >= this.#maxBytes || this.#clock.ticksMs() - this.#sinceMs >= SUSTAINED_MS;
  }

  /** Resets the count when a flush starts. */
  clear(): void {
    this.#bytes = 0;
  }
}
