/**
 * An in-memory stream: its chunks, oldest first, and the state needed to validate the next entry.
 */

import type { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { StreamVolume } from "../../ports/log-source.ts";
import {
  getRowPairs,
  pairsFromStrings,
  pairsToStrings,
  sameLine,
  samePairs,
} from "../../storage/chunk/deduplicate.ts";
import type { UnflushedChunk } from "../../storage/chunk/unflushed-chunk.ts";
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

const NO_LINE: Uint8Array = new Uint8Array(0);

export class Stream implements StreamId {
  readonly labels: Labels;
  readonly labelText: string;
  readonly fingerprint: bigint;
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
  /** Highest time of any entry, Unix nanoseconds; undefined before the first. */
  highestTime: bigint | undefined;
  /** The last accepted entry, which checkpoints record. */
  lastTime: bigint | undefined;
  lastLine = NO_LINE;
  /**
   * The last entry's metadata as alternating names and values. Undefined after a restart, since
   * checkpoints omit it.
   */
  #lastPairs: readonly string[] | undefined;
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
  }

  get ownsLabels(): boolean {
    return true;
  }

  /** Copies a row as the last entry, since the push's buffer is released after the response. */
  rememberLastEntry({ times, text, starts, ends, metadata }: Block, row: number): void {
    this.lastTime = times[row]!;
    this.lastLine = text.slice(starts[row]!, ends[row]!);
    this.#lastPairs =
      metadata === undefined ? NO_PAIRS : pairsToStrings(getRowPairs(metadata, row));
  }

  removeChunk(chunk: MemChunk): void {
    const index = this.chunks.indexOf(chunk);
    if (index >= 0) this.chunks.splice(index, 1);
    chunk.coverage?.release();
    const { lateDay } = chunk;
    if (lateDay !== undefined && this.lateChunks?.get(lateDay) === chunk)
      this.lateChunks.delete(lateDay);
  }

  /** Keeps the text of the last entry out of later checkpoints. */
  forgetLastLine(): void {
    // With its timestamp, a checkpoint would describe an empty line that was never pushed.
    this.lastTime = undefined;
    this.lastLine = NO_LINE;
    this.#lastPairs = undefined;
  }

  /** Whether a row duplicates the last entry of an earlier, durable push. */
  duplicatesLast(rows: Block, row: number): boolean {
    const pairs = this.#lastPairs;
    const lastLine = this.lastLine;
    // Returning false is safe, since the chunk also detects duplicates.
    if (this.unloggedCounter !== undefined || pairs === undefined) return false;
    if (rows.times[row] !== this.lastTime) return false;
    const last = {
      text: lastLine,
      starts: SINGLE_LINE_STARTS,
      ends: Uint32Array.of(lastLine.length),
    };
    if (!sameLine(last, 0, rows, row)) return false;
    return samePairs(pairsFromStrings(pairs), getRowPairs(rows.metadata, row));
  }
}

const SINGLE_LINE_STARTS = Uint32Array.of(0);

const NO_PAIRS: readonly string[] = [];

export type FlushReason = "full" | "idle" | "max_age" | "synced" | "forced";

/** An in-memory chunk and its flush state. */
export interface MemChunk {
  readonly builder: UnflushedChunk;
  /** Set if the chunk takes only late lines of this day, counted from the Unix epoch. */
  lateDay?: number;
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
  coverage?: ChunkCoverage;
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
