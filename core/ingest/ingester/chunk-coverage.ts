/**
 * Tracks which entries of an in-memory chunk are indexed, so that a query can search the index for
 * those and scan only the rest.
 *
 * The ingester indexes recent entries in batches. Each batch becomes a `LiveSegment`, with entries
 * of many chunks. Consecutive entries of one chunk in a segment are a `Run`. A chunk's `ChunkCoverage`
 * lists its runs, which together hold exactly its distinct entries up to some millisecond
 * (timestamps are rounded up). The later, unindexed entries are the chunk's tail.
 *
 * An entry that arrives out of order shortens the runs. For example, a chunk has the runs [1, 2, 5]
 * and [6, 8], and the tail [9]. When an entry at 4 arrives, one run [1, 2] is left, and the tail is
 * [4, 5, 6, 8, 9], which is indexed again later.
 */

import { CompactTimeRange } from "../../lib/bytes/compact-time-range.ts";
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import { type Labels, SERVICE_NAME } from "../../model/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import { msToNs, nsToMsCeil } from "../../model/time.ts";
import type { IndexedRows } from "../../ports/chunk-index.ts";
import { hashString } from "../../storage/segment/hash.ts";
import type { MemoryGroup } from "../../storage/segment/memory-group.ts";
import { TextBuffer } from "../../storage/segment/text-buffer.ts";
import type { LocalFile } from "./spill-files.ts";

/** An estimate of the memory that a run takes, with the references to it. */
const RUN_BYTES = 120;
/** The first and the longest time for which a chunk is not indexed after an out-of-order entry. */
const MIN_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 10 * 60_000;
export const WEEK_MS = 7 * DAY_MS;

/** What a released chunk refers to, so that its segments do not keep an ended stream in memory. */
const NO_STREAM: StreamId = { labels: [], fingerprint: 0n };

/** The place of a run in its segment. */
export type RunBounds = Omit<IndexedRows, "group">;

/** Consecutive entries of one chunk that are indexed in one segment. */
export class Run extends CompactTimeRange implements IndexedRows {
  readonly segment: LiveSegment;
  readonly firstRow: number;
  readonly rows: number;
  /** The number of the chunk's distinct entries that come before the run. */
  readonly firstPosition: number;

  constructor(segment: LiveSegment, bounds: RunBounds, firstPosition: number) {
    super(bounds);
    this.segment = segment;
    this.firstRow = bounds.firstRow;
    this.rows = bounds.rows;
    this.firstPosition = firstPosition;
  }

  get group(): MemoryGroup {
    return this.segment.group;
  }

  /** Returns its rows up to a millisecond. A spilled run cannot be split, and keeps all or none. */
  clip(lastMs: number): Run | undefined {
    if (this.lastMs <= lastMs) return this;
    const timestamps = this.group.data?.timestamps;
    if (this.firstMs > lastMs || timestamps === undefined) return undefined;
    const { baseMs, offsets } = timestamps;
    const { firstRow, minTime } = this;
    const end = lowerBound(offsets, lastMs + 1 - baseMs, firstRow, firstRow + this.rows);
    const maxTime = msToNs(baseMs + offsets[end - 1]!);
    const bounds = { firstRow, rows: end - firstRow, minTime, maxTime };
    return new Run(this.segment, bounds, this.firstPosition);
  }
}

/** Returns the last millisecond that the runs of a chunk cover. */
export function lastCoveredMs(runs: readonly Run[]): number {
  return runs.at(-1)?.lastMs ?? Number.NEGATIVE_INFINITY;
}

/** Returns the number of a chunk's distinct entries that its runs cover. */
export function countCoveredRows(runs: readonly Run[]): number {
  const lastRun = runs.at(-1);
  return lastRun === undefined ? 0 : lastRun.firstPosition + lastRun.rows;
}

/** Identifies the segments of one cut or merge, among which each chunk is in few. */
export interface Generation {
  /** How often the rows have been regrouped by stream. */
  readonly level: number;
  /** Set for a part of a large cut. Its segments are not merged for being small. */
  readonly isDivided?: boolean;
}

/** An index over entries of many chunks. It is freed when no chunk uses it. */
export class LiveSegment {
  readonly group: MemoryGroup;
  readonly generation: Generation;
  /** The chunk of each run that this segment has, or once had. */
  readonly chunks: readonly ChunkCoverage[];
  /** The number of runs that are in use, and of their rows. */
  usedRuns = 0;
  usedRows = 0;
  /** What the memory budget has been charged. */
  reservedBytes = 0;
  file: LocalFile | undefined;
  /** Whether its unused rows may have words of deleted lines. */
  mustRewrite = false;
  readonly #onUnused: (segment: LiveSegment) => void;

  /** `onUnused` is called when the last run is removed. */
  constructor(
    { group, generation, chunks }: Pick<LiveSegment, "group" | "generation" | "chunks">,
    onUnused: (segment: LiveSegment) => void,
  ) {
    this.group = group;
    this.generation = generation;
    this.chunks = chunks;
    this.#onUnused = onUnused;
  }

  get memoryBytes(): number {
    return this.group.memoryBytes + RUN_BYTES * this.chunks.length;
  }

  addRun({ rows }: Run): void {
    this.usedRuns++;
    this.usedRows += rows;
  }

  removeRun({ rows }: Run): void {
    this.usedRows -= rows;
    if (--this.usedRuns === 0) this.#onUnused(this);
  }

  /** Moves its entries, and all later ones of their chunks, back into the tails. That frees it. */
  uncover(): void {
    for (const coverage of this.chunks) {
      const run = coverage.runs.find(({ segment }) => segment === this);
      if (run !== undefined) coverage.uncoverFrom(run.firstMs);
    }
  }
}

let nextId = 0;

/** The indexed runs of one chunk, and where its unindexed tail starts. */
export class ChunkCoverage {
  stream: StreamId;
  /** The week in which the chunk began. Only chunks of one week share segments. */
  readonly week: number;
  /** Together they place the chunk in every segment; see `bySimilarity`. */
  readonly similarityKey: number;
  readonly id = nextId++;
  /** The array is replaced on every change, because queries keep it as their snapshot. */
  runs: readonly Run[] = [];
  /** No entry of the tail is before this millisecond, which is infinity if there is no tail. */
  tailStartMs = Number.NEGATIVE_INFINITY;
  /** It rises whenever entries leave the runs, after which earlier runs may not match the text. */
  version = 0;
  /** Whether two blocks of the chunk were found to share an entry. */
  hasDuplicates = false;
  /** The Unix millisecond before which the tail is not indexed. */
  pausedUntilMs = 0;
  #backoffMs = MIN_BACKOFF_MS;
  /**
   * No entry up to this millisecond has arrived since the chunk was last read for indexing. A run
   * that was being built in the meantime is valid only this far.
   */
  #validThroughMs = Number.NEGATIVE_INFINITY;
  /** Where the tail will start once the entries that were last read are indexed. */
  #nextTailStartMs = Number.NEGATIVE_INFINITY;

  constructor(stream: StreamId, minTime: bigint) {
    this.week = Math.floor(nsToMsCeil(minTime) / WEEK_MS);
    this.stream = stream;
    this.similarityKey = computeSimilarityKey(stream.labels);
  }

  /** Call it in the same tick in which the tail is taken for indexing. */
  beginIndexing(newestTime: bigint): void {
    this.#validThroughMs = nsToMsCeil(newestTime);
    this.#nextTailStartMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Takes a new entry out of the indexed time range. If that keeps happening, indexing pauses for
   * up to as long as the range that was lost, so that lines are not parsed over and over.
   */
  noteAppended(timeMs: number, nowMs: number): void {
    this.#extendTail(timeMs);
    const lostMs = this.#validThroughMs - timeMs;
    if (lostMs < 0) return;
    this.uncoverFrom(timeMs);
    const wasPaused = nowMs < this.pausedUntilMs;
    this.pausedUntilMs = Math.max(this.pausedUntilMs, nowMs + Math.min(lostMs, this.#backoffMs));
    if (!wasPaused) this.#backoffMs = Math.min(2 * this.#backoffMs, MAX_BACKOFF_MS);
  }

  /** Moves the entries from this millisecond on into the tail, and possibly some earlier ones. */
  uncoverFrom(fromMs: number): void {
    this.version++;
    let tailMs = fromMs;
    this.runs = this.runs.flatMap((run) => {
      const validRun = run.clip(fromMs - 1);
      if (validRun === run) return run;
      if (validRun === undefined) tailMs = Math.min(tailMs, run.firstMs);
      else run.segment.addRun(validRun);
      run.segment.removeRun(run);
      return validRun ?? [];
    });
    this.#validThroughMs = Math.min(this.#validThroughMs, tailMs - 1);
    this.#extendTail(tailMs);
  }

  /** Adds a run of the entries that were last taken for indexing. Its segment must be in memory. */
  addRun(segment: LiveSegment, bounds: RunBounds): void {
    const run = new Run(segment, bounds, countCoveredRows(this.runs)).clip(this.#validThroughMs);
    if (run === undefined) return;
    this.tailStartMs = this.#nextTailStartMs;
    segment.addRun(run);
    this.runs = this.runs.toSpliced(this.runs.length, 0, run);
  }

  /** Replaces consecutive runs with their copy, unless one of them has been invalidated. */
  replaceRuns(sources: readonly Run[], segment: LiveSegment, bounds: RunBounds): void {
    const first = this.runs.indexOf(sources[0]!);
    if (first < 0 || sources.some((source, index) => source !== this.runs[first + index])) return;
    const run = new Run(segment, bounds, sources[0]!.firstPosition);
    segment.addRun(run);
    this.runs = this.runs.toSpliced(first, sources.length, run);
    for (const source of sources) source.segment.removeRun(source);
  }

  /** Keeps the tail from ever being indexed. */
  stopIndexing(): void {
    this.pausedUntilMs = Number.POSITIVE_INFINITY;
  }

  get hasTail(): boolean {
    return this.tailStartMs !== Number.POSITIVE_INFINITY;
  }

  get isStopped(): boolean {
    return this.pausedUntilMs === Number.POSITIVE_INFINITY;
  }

  /** Gives up all runs, because the chunk leaves memory. */
  release(): void {
    this.stopIndexing();
    this.uncoverFrom(Number.NEGATIVE_INFINITY);
    this.stream = NO_STREAM;
  }

  #extendTail(timeMs: number): void {
    this.tailStartMs = Math.min(this.tailStartMs, timeMs);
    this.#nextTailStartMs = Math.min(this.#nextTailStartMs, timeMs);
  }
}

/**
 * Places similar streams together, so that a selector touches few segments. Comparing their labels
 * would cost more than the rest of a cut.
 */
export function bySimilarity(a: ChunkCoverage, b: ChunkCoverage): number {
  return a.similarityKey - b.similarityKey || a.id - b.id;
}

/** The key has 16 bits of a hash of the service, then 9 bits for each of the first four labels. */
function computeSimilarityKey(labels: Labels): number {
  const hashValue = (value = "") => hashString(value, HASH_BUFFER);
  let key = hashValue(labelValue(labels, SERVICE_NAME)) >>> 16;
  for (let index = 0; index < 4; index++) key = 512 * key + (hashValue(labels[index]?.[1]) >>> 23);
  return key;
}

const HASH_BUFFER = new TextBuffer();
