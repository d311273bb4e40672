/**
 * Tracks which entries of an in-memory chunk are indexed, so that a query can search the index for
 * those and scan only the rest.
 *
 * The ingester indexes recent entries in batches. Each batch becomes a `LiveSegment`, with entries
 * of many chunks. The entries of one chunk in one segment are a `Run`. A chunk's `ChunkCoverage`
 * lists its runs, which together hold exactly its distinct entries up to some millisecond
 * (timestamps are rounded up). The later, unindexed entries are the chunk's tail.
 *
 * An entry that arrives out of order shortens the runs. For example, a chunk has the runs [1, 2, 5]
 * and [6, 8], and the tail [9]. When an entry at 4 arrives, one run [1, 2] is left, and the tail is
 * [4, 5, 6, 8, 9], which is indexed again later.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { type StreamId, sumRows } from "../../model/block.ts";
import { DAY_MS } from "../../model/schema.ts";
import { msToNs, nsToMsCeil } from "../../model/time.ts";
import type { IndexedRows } from "../../ports/chunk-index.ts";
import type { MemoryGroup } from "../../storage/segment/memory-group.ts";

/** An estimate of the memory that a run takes, with the references to it. */
const RUN_BYTES = 230;
/** The first and the longest time for which a chunk is not indexed after an out-of-order entry. */
const MIN_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 10 * 60_000;
export const WEEK_MS = 7 * DAY_MS;

interface NamedStream extends StreamId {
  readonly labelText: string;
}

/** A run that has been built, but not yet added to its chunk. */
interface BuiltRun extends IndexedRows {
  readonly group: MemoryGroup;
  readonly segment: LiveSegment;
}

/** Consecutive entries of one chunk that are indexed in one segment. */
export interface Run extends BuiltRun {
  readonly stream: NamedStream;
  readonly coverage: ChunkCoverage;
  /** The number of the chunk's distinct entries that come before the run. */
  readonly firstPosition: number;
}

/** Returns the part of a run between two milliseconds, both inclusive, unless it is empty. */
export function clipRun(run: Run, firstMs: number, lastMs: number): Run | undefined {
  const { baseMs, offsets } = run.group.data.timestamps;
  const runEnd = run.firstRow + run.rows;
  if (baseMs + offsets[run.firstRow]! >= firstMs && baseMs + offsets[runEnd - 1]! <= lastMs)
    return run;
  const firstRow = lowerBound(offsets, firstMs - baseMs, run.firstRow, runEnd);
  const end = lowerBound(offsets, lastMs + 1 - baseMs, firstRow, runEnd);
  if (firstRow === end) return undefined;
  return {
    ...run,
    firstRow,
    rows: end - firstRow,
    firstPosition: run.firstPosition + firstRow - run.firstRow,
    minTime: firstRow === run.firstRow ? run.minTime : startOfMs(baseMs + offsets[firstRow]!),
    maxTime: end === runEnd ? run.maxTime : msToNs(baseMs + offsets[end - 1]!),
  };
}

/** Returns the millisecond of a row, which is counted from the start of its run. */
export function rowMs({ group, firstRow }: Run, row: number): number {
  const { baseMs, offsets } = group.data.timestamps;
  return baseMs + offsets[firstRow + row]!;
}

/** Returns the earliest timestamp that rounds up to a millisecond. */
export function startOfMs(timeMs: number): bigint {
  return msToNs(timeMs - 1) + 1n;
}

/** Returns the last millisecond that the runs of a chunk cover. */
export function lastCoveredMs(runs: readonly Run[]): number {
  const lastRun = runs.at(-1);
  return lastRun === undefined ? Number.NEGATIVE_INFINITY : rowMs(lastRun, lastRun.rows - 1);
}

/** An in-memory index over entries of many chunks. It is freed when no chunk uses it. */
export class LiveSegment {
  readonly group: MemoryGroup;
  readonly memoryBytes: number;
  /** The run of each chunk that still uses this segment. */
  readonly runs = new Map<ChunkCoverage, Run>();
  /** The number of rows in those runs. */
  usedRows = 0;
  readonly #onUnused: (segment: LiveSegment) => void;

  /** `onUnused` is called when the last run is removed. */
  constructor(group: MemoryGroup, runCount: number, onUnused: (segment: LiveSegment) => void) {
    this.group = group;
    this.memoryBytes = group.memoryBytes + RUN_BYTES * runCount;
    this.#onUnused = onUnused;
  }

  /** Adds, replaces or removes the run of a chunk. */
  setRun(coverage: ChunkCoverage, run: Run | undefined): void {
    this.usedRows += (run?.rows ?? 0) - (this.runs.get(coverage)?.rows ?? 0);
    if (run === undefined) this.runs.delete(coverage);
    else this.runs.set(coverage, run);
    if (this.runs.size === 0) this.#onUnused(this);
  }
}

/** The indexed runs of one chunk, and where its unindexed tail starts. */
export class ChunkCoverage {
  /** The highest `version` of any chunk. */
  static latestVersion = 0;

  readonly stream: NamedStream;
  /** The week in which the chunk began. Only chunks of one week share segments. */
  readonly week: number;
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

  constructor(stream: NamedStream, minTime: bigint) {
    this.week = Math.floor(nsToMsCeil(minTime) / WEEK_MS);
    this.stream = stream;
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
  noteAppended(time: bigint, nowMs: number): void {
    const timeMs = nsToMsCeil(time);
    this.#extendTail(timeMs);
    const lostMs = this.#validThroughMs - timeMs;
    if (lostMs < 0) return;
    this.uncoverFrom(timeMs);
    const wasPaused = nowMs < this.pausedUntilMs;
    this.pausedUntilMs = Math.max(this.pausedUntilMs, nowMs + Math.min(lostMs, this.#backoffMs));
    if (!wasPaused) this.#backoffMs = Math.min(2 * this.#backoffMs, MAX_BACKOFF_MS);
  }

  /** Moves the entries from this millisecond on into the tail. */
  uncoverFrom(fromMs: number): void {
    this.version = ++ChunkCoverage.latestVersion;
    this.#validThroughMs = Math.min(this.#validThroughMs, fromMs - 1);
    this.#extendTail(fromMs);
    this.runs = this.runs.flatMap((run) => {
      const validRun = this.#validPart(run);
      if (validRun !== run) run.segment.setRun(this, validRun);
      return validRun ?? [];
    });
  }

  /** Adds a run that continues the existing ones, or replaces those that were merged into it. */
  addRun({ group, segment, firstRow, rows, minTime, maxTime }: BuiltRun): void {
    const earlier = this.runs.filter((other) => other.minTime < minTime);
    const run = this.#validPart({
      group,
      stream: this.stream,
      firstRow,
      rows,
      firstPosition: sumRows(earlier),
      minTime,
      maxTime,
      segment,
      coverage: this,
    });
    if (run === undefined) return;
    const later = this.runs.filter((other) => other.minTime > run.maxTime);
    for (const replaced of this.runs.slice(earlier.length, this.runs.length - later.length))
      replaced.segment.setRun(this, undefined);
    const isFromTail = earlier.length === this.runs.length;
    if (isFromTail) this.tailStartMs = this.#nextTailStartMs;
    run.segment.setRun(this, run);
    this.runs = earlier.concat(run, later);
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
  }

  #extendTail(timeMs: number): void {
    this.tailStartMs = Math.min(this.tailStartMs, timeMs);
    this.#nextTailStartMs = Math.min(this.#nextTailStartMs, timeMs);
  }

  /** Shortens a run to its rows up to `#validThroughMs`. Returns undefined if none remain. */
  #validPart(run: Run): Run | undefined {
    return clipRun(run, Number.NEGATIVE_INFINITY, this.#validThroughMs);
  }
}
