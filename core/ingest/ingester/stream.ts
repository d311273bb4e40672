/**
 * An in-memory stream: its chunks, oldest first, and the state needed to validate the next entry.
 */

import { joinHalves } from "../../lib/bytes/timestamp-lanes.ts";
import type { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import { hashLabels32 } from "../../lib/labels/stream-pass.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { ChunkHistory, StreamVolume } from "../../ports/log-source.ts";
import type { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
import type { SegmentState } from "../../storage/store/sink.ts";
import type { CheckpointSeries } from "../../storage/wal/checkpoint-record.ts";
import type { ChunkCoverage } from "./chunk-coverage.ts";
import type { ChunkDigests } from "./chunk-digests.ts";
import type { Placement } from "./ownership.ts";

/**
 * A stream's cached size and time range. The size covers only unflushed chunks, because the store
 * counts the others.
 */
export interface StreamSummary extends StreamVolume {
  /**
   * The bounds of all chunks, rounded outward. They are infinite without rows, so no range contains
   * them.
   */
  readonly fromMs: number;
  readonly throughMs: number;
}

let nextSequence = 0;

function takeSequence(): number {
  nextSequence = (nextSequence + 1) | 0;
  return nextSequence;
}

export class Stream implements StreamId {
  readonly labels: Labels;
  readonly labelText: string;
  readonly fingerprint: bigint;
  readonly hash32: number;
  /** Ascends, until it wraps around, in the order in which a tenant's streams are listed. */
  readonly sequence = takeSequence();
  /** A slot in which `StreamInterner` caches this stream's number; 0 if unassigned. */
  cachedNumber = 0;
  readonly chunks: MemChunk[] = [];
  /**
   * For each day since the Unix epoch, the latest chunk of late lines: those more than half the
   * maximum chunk age older than the stream's newest. These chunks are also in `chunks`.
   */
  lateChunks: Map<number, MemChunk> | undefined;
  /** A cache that must be cleared whenever the chunks change. */
  summary: StreamSummary | undefined;
  /** The count of accepted entries, used as the WAL's counter. */
  entryCount = 0;
  /** The highest timestamp of any entry, as halves. The high one is -Infinity before the first. */
  highestLow = 0;
  highestHigh = Number.NEGATIVE_INFINITY;
  /**
   * Whether the last accepted entry is also the last of the current chunk, and has the highest
   * timestamp. Otherwise it was late, a duplicate, or restored from a checkpoint.
   */
  isLastEntryNewest = false;
  /**
   * True until the WAL has confirmed a series record, which declares the stream's labels. Until
   * then, every push writes one.
   */
  needsSeriesRecord = false;
  /**
   * The last entry's counter while its WAL write is unconfirmed. In that time a duplicate must also
   * be written to the WAL. If it were dropped and acknowledged, a failure of the first write would
   * lose the line.
   */
  unloggedCounter: number | undefined;
  /** The stream's rate limiter, created by the first push to which a limit applies. */
  rateLimitBucket: TokenBucket | undefined;
  /** The stream's position in the ring and its replicas, which ownership.ts caches here. */
  token: number | undefined;
  placement: Placement | undefined;
  /** When this replica last answered a query in place of the owner, by the monotonic clock. */
  answeredMs: number | undefined;
  /** No line before this Unix millisecond starts a new period (see chunk-cuts.ts). */
  nextCutMs: number | undefined;

  constructor(id: { labels: Labels; labelText: string; fingerprint: bigint }) {
    this.labels = id.labels;
    this.labelText = id.labelText;
    this.fingerprint = id.fingerprint;
    this.hash32 = hashLabels32(id);
  }

  get ownsLabels(): boolean {
    return true;
  }

  /** Unix nanoseconds, or undefined before the first entry. */
  get highestTime(): bigint | undefined {
    return Number.isFinite(this.highestHigh)
      ? joinHalves(this.highestLow, this.highestHigh)
      : undefined;
  }

  /** Takes over what a checkpoint has recorded. */
  restore({ highestTime }: Pick<CheckpointSeries, "highestTime">) {
    this.highestLow = Number(BigInt.asUintN(32, highestTime));
    this.highestHigh = Number(highestTime >> 32n);
    this.isLastEntryNewest = false;
  }

  removeChunk(chunk: MemChunk): void {
    const index = this.chunks.indexOf(chunk);
    if (index >= 0) this.chunks.splice(index, 1);
    chunk.coverage?.release();
    const { lateDay } = chunk;
    if (lateDay !== undefined && this.lateChunks?.get(lateDay) === chunk)
      this.lateChunks.delete(lateDay);
  }
}

export type FlushReason = "full" | "idle" | "max_age" | "synced" | "forced";

/** An in-memory chunk and its flush state. */
export interface MemChunk {
  readonly builder: UnflushedChunk;
  /** Set if the chunk takes only late lines of this day, counted from the Unix epoch. */
  lateDay?: number;
  /** The high halves of its oldest and newest timestamp. Only an open chunk needs them. */
  minHigh?: number;
  maxHigh?: number;
  /** When the last entry was appended. Like all times here, it is of the monotonic clock. */
  lastUpdatedMs: number;
  /** When rows were first seen in its memory, since it was last spilled. */
  bufferedSinceMs: number | undefined;
  /** Whether the chunk has stopped accepting entries. */
  closed: boolean;
  /** Why it was closed, unless it was full. */
  closeReason?: FlushReason | undefined;
  /**
   * When the chunk was uploaded, or undefined until then. Its index entry may be uploaded later.
   */
  flushedMs: number | undefined;
  /** The chunk's reference in the store, set when it is uploaded. */
  storedAs?: ChunkRef;
  segment?: SegmentState;
  /**
   * Whether uploaded index files list its lines, except those in `rest`. Only then may it leave
   * memory and the WAL.
   */
  indexed: boolean;
  /** Set once it is indexed: the time from which queriers find its lines in the store. */
  expiresMs?: number;
  /** Set if the chunk comes from the WAL, so that an earlier process may have stored it too. */
  isReplayed?: boolean;
  /**
   * Tracks which entries are in the live index. It is set when the chunk is first picked for
   * indexing.
   */
  coverage?: ChunkCoverage | undefined;
  /** Created by the first query that reads the chunk. Cached results keep it after the flush. */
  history?: ChunkHistory | undefined;
  /** Where `RecentRows` has its newest rows. */
  lastSlice?: number | undefined;
  /** Kept only if streams are replicated. */
  digests?: ChunkDigests | undefined;
  /** Since when the chunk is due, and since when it must be stored soon, by the monotonic clock. */
  dueSinceMs?: number | undefined;
  /** When it was last left to another replica, in monotonic milliseconds. */
  deferredMs?: number | undefined;
  urgentSinceMs?: number | undefined;
  /** The checksums of the other replicas' stored chunks whose lines it no longer has. */
  comparedWith?: readonly number[];
  /** If other replicas have stored only some of its lines, this chunk has the others. */
  rest?: MemChunk;
}

/** A chunk with entries that are not indexed yet, and the record of those that are. */
export interface UncoveredChunk extends Pick<MemChunk, "builder" | "lastSlice"> {
  readonly coverage: ChunkCoverage;
}
