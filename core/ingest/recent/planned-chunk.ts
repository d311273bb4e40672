/**
 * A planned chunk describes the rows of a stream that will be stored as one chunk. It has only
 * counters. The rows are in the buffer and in parts, where each run has the key of its chunk.
 */

import { joinHalves, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ChunkHistory, MsBounds } from "../../ports/log-source.ts";
import type { SegmentState } from "../../storage/store/sink.ts";
import type { ChunkDigests } from "./chunk-digests.ts";

export type FlushReason = "full" | "idle" | "max_age" | "synced" | "forced";

export interface ChunkStream extends StreamId {
  readonly tenant: Tenant;
  readonly labelText: string;
}

export class PlannedChunk<Stream extends ChunkStream = ChunkStream> implements MsBounds {
  readonly key: number;
  readonly stream: Stream;
  rows = 0;
  /** The size of its lines and metadata. Short metadata values are counted only for the first row. */
  bytes = 0;
  firstMs = Number.POSITIVE_INFINITY;
  lastMs = Number.NEGATIVE_INFINITY;
  /** The oldest and the newest timestamp as 32-bit halves, which cost no allocation. */
  minHigh = Number.POSITIVE_INFINITY;
  minLow = 0;
  maxHigh = Number.NEGATIVE_INFINITY;
  maxLow = 0;
  /** The numbers of the first and the last part with its rows. A buffer has that of its future part. */
  firstPart = Number.POSITIVE_INFINITY;
  lastPart = Number.NEGATIVE_INFINITY;
  /** What `bytes` was before its rows in the last part, and a time that none of those is before. */
  earlierBytes = 0;
  lastPartFirstMs = Number.NEGATIVE_INFINITY;
  /** The indexes of earlier parts may lack its rows. */
  firstIndexedPart = 0;
  /** The number of parts in a checkpoint that name its stream. */
  declarations = 0;
  /** When the last row was appended. Like all times below, it is of the monotonic clock. */
  lastUpdatedMs: number;
  readonly createdMs: number;
  /** Set if the chunk takes only late lines of this day, counted from the Unix epoch. */
  lateDay: number | undefined;
  /** Whether the chunk has stopped accepting rows. */
  closed = false;
  /** Why it was closed, unless it was full. */
  closeReason: FlushReason | undefined;
  /** Since when the chunk is due, and since when it must be stored soon. */
  dueSinceMs: number | undefined;
  urgentSinceMs: number | undefined;
  /** Whether a sweep has selected it, and so it counts as a backlog until it is stored. */
  isQueued = false;
  /** When it was last left to another replica. */
  deferredMs: number | undefined;
  /** When its rows were uploaded. Its index entry may be uploaded later. */
  flushedMs: number | undefined;
  /** The stored chunk that has exactly its rows. */
  storedAs: ChunkRef | undefined;
  segment: SegmentState | undefined;
  /** Whether uploaded index files list all its rows. Only then may they leave the disk. */
  indexed = false;
  /** Set once it is indexed: the time from which queriers find its lines in the store. */
  expiresMs: number | undefined;
  /** Set if the chunk comes from the disk, so that an earlier process may have stored it too. */
  isReplayed = false;
  /** Set if some of its rows may be unreadable or repeated. The counters still include them. */
  isDamaged = false;
  /** Created by the first query that reads the chunk. Cached results keep it after the flush. */
  history: ChunkHistory | undefined;
  /** Kept only if streams are replicated. */
  digests: ChunkDigests | undefined;
  /** Takes the place of `digests` after a start, until the rows in the restored parts are added. */
  partialDigests: ChunkDigests | undefined;
  #minTime: bigint | undefined;
  #maxTime: bigint | undefined;

  constructor(key: number, stream: Stream, nowMs: number) {
    this.key = key;
    this.stream = stream;
    this.lastUpdatedMs = nowMs;
    this.createdMs = nowMs;
  }

  /** Unix nanoseconds. The chunk must not be empty. */
  get minTime(): bigint {
    this.#minTime ??= joinHalves(this.minLow, this.minHigh);
    return this.#minTime;
  }

  get maxTime(): bigint {
    this.#maxTime ??= joinHalves(this.maxLow, this.maxHigh);
    return this.#maxTime;
  }

  /** Whether a timestamp is later than all of the chunk's. */
  endsBefore(low: number, high: number): boolean {
    return high > this.maxHigh || (high === this.maxHigh && low > this.maxLow);
  }

  /** Widens the bounds to a timestamp. */
  cover(low: number, high: number): void {
    if (this.endsBefore(low, high)) {
      this.maxLow = low;
      this.maxHigh = high;
      this.lastMs = toMsCeil(low, high);
      this.#maxTime = undefined;
    }
    if (high < this.minHigh || (high === this.minHigh && low < this.minLow)) {
      this.minLow = low;
      this.minHigh = high;
      this.firstMs = toMsCeil(low, high);
      this.#minTime = undefined;
    }
  }

  coverTime(time: bigint): void {
    this.cover(Number(BigInt.asUintN(32, time)), Number(time >> 32n));
  }

  addPart(number: number): void {
    if (number < this.firstPart) this.firstPart = number;
    if (number > this.lastPart) this.lastPart = number;
  }

  /** Estimates the size of the rows in a time range, as if they were spread evenly. */
  estimateBytes(firstMs: number, lastMs: number): number {
    const overlapMs = Math.min(lastMs, this.lastMs) - Math.max(firstMs, this.firstMs) + 1;
    return Math.ceil((this.bytes * Math.max(0, overlapMs)) / (this.lastMs - this.firstMs + 1));
  }
}

export function byKey(a: { readonly key: number }, b: { readonly key: number }): number {
  return a.key - b.key;
}
