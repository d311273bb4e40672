/** One stream in memory: its chunks, oldest first, and what decides about the next entry. */

import type { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Labels } from "../../model/labels.ts";
import type { StreamVolume } from "../../ports/log-source.ts";
import type { ChunkBuilder } from "../../storage/chunk/builder.ts";
import {
  getRowPairs,
  pairsFromStrings,
  pairsToStrings,
  sameLine,
  samePairs,
} from "../../storage/chunk/entry-equality.ts";

/** What a stream has in memory. The volume is of the chunks that the store does not have: others are counted there. */
export interface Held extends StreamVolume {
  /** Of all chunks, rounded outward. Without rows nothing is inside of any window. */
  readonly fromMs: number;
  readonly throughMs: number;
}

const NO_LINE: Uint8Array = new Uint8Array(0);

export class Stream implements StreamId {
  readonly labels: Labels;
  readonly labelText: string;
  readonly fingerprint: bigint;
  known = 0;
  readonly chunks: MemChunk[] = [];
  /** The latest chunk for late lines of each day. These are also in `chunks`. */
  lateChunks: Map<number, MemChunk> | undefined;
  /** See held.ts. */
  held: Held | undefined;
  /** Entries taken since the stream came into memory; the WAL's counter. */
  entryCount = 0;
  /** Highest time of any entry, Unix nanoseconds; undefined before the first. */
  highestTime: bigint | undefined;
  /** The entry taken last, as the WAL's checkpoints have it. */
  lastTime: bigint | undefined;
  lastLine = NO_LINE;
  /** Its metadata, names and values in turn; undefined after a restart, since checkpoints do not have it. */
  #lastPairs: readonly string[] | undefined;
  /** Nobody has seen the WAL take this stream's labels: every push writes them until somebody has. */
  unintroduced = false;
  /**
   * The counter of the last entry while nobody has seen the WAL take it. A repeat of such an entry is an
   * entry of its own: who sends it may be told that it lasts, and the first one may never have.
   */
  unlogged: number | undefined;
  /** Made at the first push that has a limit. */
  bucket: TokenBucket | undefined;

  constructor(id: { labels: Labels; labelText: string; fingerprint: bigint }) {
    this.labels = id.labels;
    this.labelText = id.labelText;
    this.fingerprint = id.fingerprint;
  }

  /** Remembers a row as the entry taken last. The push's bytes go away with its answer. */
  keepLast({ times, text, starts, ends, metadata }: Block, row: number): void {
    this.lastTime = times[row]!;
    this.lastLine = text.slice(starts[row]!, ends[row]!);
    this.#lastPairs = metadata === undefined ? NONE : pairsToStrings(getRowPairs(metadata, row));
  }

  removeChunk(chunk: MemChunk): void {
    const index = this.chunks.indexOf(chunk);
    if (index >= 0) this.chunks.splice(index, 1);
    const { lateDay } = chunk;
    if (lateDay !== undefined && this.lateChunks?.get(lateDay) === chunk)
      this.lateChunks.delete(lateDay);
  }

  /** Keeps the text of the last entry out of later checkpoints. */
  forgetLastLine(): void {
    this.lastLine = NO_LINE;
    this.#lastPairs = undefined;
  }

  /** Whether a row repeats the entry that was taken last, in an earlier push that lasts. */
  repeatsLast(rows: Block, row: number): boolean {
    const pairs = this.#lastPairs;
    const lastLine = this.lastLine;
    // What chunks hold is found there as well: not to know costs no line.
    if (this.unlogged !== undefined || pairs === undefined) return false;
    if (rows.times[row] !== this.lastTime) return false;
    const last = { text: lastLine, starts: START, ends: Uint32Array.of(lastLine.length) };
    if (!sameLine(last, 0, rows, row)) return false;
    return samePairs(pairsFromStrings(pairs), getRowPairs(rows.metadata, row));
  }
}

const START = Uint32Array.of(0);

const NONE: readonly string[] = [];

/** A chunk in memory and where it is on its way to the store. */
export interface MemChunk {
  readonly builder: ChunkBuilder;
  /** Set if the chunk takes only late lines of this day, counted from the Unix epoch. */
  lateDay?: number;
  /** When the last entry came, Unix milliseconds. */
  lastUpdatedMs: number;
  /** No entry is added any more. */
  closed: boolean;
  /** The object is in the store; its index entry may not be yet. */
  flushedMs: number | undefined;
  storedAs?: ChunkRef;
  /** The index file that names the chunk is in the store: now, and not before, memory and WAL may let go. */
  indexed: boolean;
}
