/**
 * Maintains the in-memory index of one tenant's unflushed lines from one week. The index is a list
 * of segments, each holding consecutive entries (a run) from many chunks. `cut` builds new segments
 * from the entries that are not indexed yet (each chunk's tail), `merge` combines small segments,
 * and `evictNewest` frees memory. live-index.ts decides when to call them.
 *
 * Cuts and merges must not overlap each other, but they yield to pushes, flushes and evictions.
 * Whatever those invalidate in the meantime is left out of the finished segment's runs.
 */

import { BufferLease } from "../../lib/bytes/buffer-pool.ts";
import { release } from "../../lib/bytes/release.ts";
import { compareText } from "../../lib/bytes/text.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { lineBytes } from "../../model/block.ts";
import { getOrInsert } from "../../model/maps.ts";
import { nsToMsCeil } from "../../model/time.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import type { ChunkBuilder } from "../../storage/chunk/builder.ts";
import { computeTimeBounds, groupOverlappingBlocks } from "../../storage/chunk/merge.ts";
import { MAX_LINE_BYTES, MemoryGroupBuilder } from "../../storage/segment/memory-group-builder.ts";
import {
  type ChunkCoverage,
  LiveSegment,
  lastCoveredMs,
  type Run,
  rowMs,
  startOfMs,
} from "./chunk-coverage.ts";
import { readMerged } from "./chunk-span.ts";
import { chooseMerge, chooseRegrouping, isLarge } from "./merge-policy.ts";

/** A chunk with entries that are not indexed yet, and the record of those that are. */
export interface UncoveredChunk {
  readonly builder: ChunkBuilder;
  readonly coverage: ChunkCoverage;
}

/** Blocks that overlap in time must be decoded together. Past this size they are not indexed. */
const MAX_OVERLAPPING_BYTES = MAX_LINE_BYTES;
/** A builder takes about this much memory for each row, plus half the size of its line. */
const BUILD_BYTES_PER_ROW = 128;

export class LiveSegments {
  readonly #memory: MemoryReservation;
  /** Oldest first. The runs of every chunk are in this order too. */
  readonly #segments: LiveSegment[] = [];
  #hasNewLargeSegment = false;

  constructor(memory: MemoryHolder) {
    this.#memory = memory.createReservation();
  }

  get list(): readonly LiveSegment[] {
    return this.#segments;
  }

  /** Indexes the tails of the chunks. Rejects with MemoryExhausted when the budget is used up. */
  async cut(chunks: readonly UncoveredChunk[], pacer: Pacer): Promise<void> {
    const draft = new SegmentDraft(this.#memory, pacer);
    try {
      for (const chunk of chunks.toSorted((a, b) => byLabels(a.coverage, b.coverage)))
        await this.#indexTail(chunk, draft);
      await this.#publish(draft);
    } finally {
      draft.reset();
    }
  }

  /** Runs the merges that are due, and returns their number. Rejects like `cut`. */
  async merge(pacer: Pacer): Promise<number> {
    // The bound ends the loop even if the rows of a merge do not fit into fewer segments.
    const maxMerges = this.#segments.length;
    for (let merges = 0; merges < maxMerges; merges++) {
      const inputs = chooseMerge(this.#segments) ?? this.#chooseRegrouping();
      if (inputs === undefined) return merges;
      await this.#mergeSegments(inputs, pacer);
    }
    return maxMerges;
  }

  /** Frees the newest segment. Freeing an older one would invalidate the later runs as well. */
  evictNewest(): void {
    // Uncovering its last run removes the segment, through its `onUnused` callback.
    for (const [coverage, run] of this.#segments.at(-1)?.runs ?? [])
      coverage.uncoverFrom(rowMs(run, 0));
  }

  /** This check visits every run, so it is made only when its result may have changed. */
  #chooseRegrouping(): LiveSegment[] | undefined {
    if (!this.#hasNewLargeSegment) return undefined;
    this.#hasNewLargeSegment = false;
    return chooseRegrouping(this.#segments);
  }

  async #indexTail(chunk: UncoveredChunk, draft: SegmentDraft): Promise<void> {
    const { coverage } = chunk;
    while (!coverage.isStopped) {
      const wasDraftEmpty = draft.isEmpty;
      const coveredMs = lastCoveredMs(coverage.runs);
      const omittedMs = await draft.addTail(chunk);
      if (omittedMs === undefined) return;
      // Not even one millisecond of this chunk fits into a segment.
      if (wasDraftEmpty && !draft.hasRowBefore(coverage, omittedMs)) coverage.stopIndexing();
      // A run must end with a whole millisecond.
      coverage.uncoverFrom(omittedMs);
      await this.#publish(draft);
      // Out-of-order entries or evictions may have undone the work. The next cut tries again.
      if (wasDraftEmpty && lastCoveredMs(coverage.runs) <= coveredMs) return;
    }
  }

  async #mergeSegments(inputs: readonly LiveSegment[], pacer: Pacer): Promise<void> {
    const inputSet = new Set(inputs);
    const chunks = new Set(inputs.flatMap(({ runs }) => [...runs.keys()]));
    const draft = new SegmentDraft(this.#memory, pacer);
    try {
      for (const coverage of [...chunks].sort(byLabels)) {
        for (const run of coverage.runs) {
          if (!inputSet.has(run.segment)) continue;
          if (!draft.hasRoomFor(run)) await this.#publish(draft, inputSet);
          await draft.addRun(coverage, run);
        }
      }
      await this.#publish(draft, inputSet);
    } finally {
      draft.reset();
    }
  }

  /**
   * Turns the draft into a segment that queries use, and empties it. The segment is placed before
   * the inputs of its merge, or else last.
   */
  async #publish(draft: SegmentDraft, inputs?: ReadonlySet<LiveSegment>): Promise<void> {
    if (draft.isEmpty) return;
    const { group, runs } = await draft.finish();
    const segment = new LiveSegment(group, runs.size, this.#remove);
    this.#memory.reserve(segment.memoryBytes);
    const firstInput = this.#segments.findIndex((other) => inputs?.has(other));
    this.#segments.splice(firstInput < 0 ? this.#segments.length : firstInput, 0, segment);
    for (const [coverage, { firstRow, rows, minTime, maxTime }] of runs)
      coverage.addRun({ group, segment, firstRow, rows, minTime, maxTime });
    // All of its runs may have been invalidated while the segment was built.
    if (segment.runs.size === 0) this.#remove(segment);
    this.#hasNewLargeSegment ||= isLarge(segment);
  }

  readonly #remove = (segment: LiveSegment): void => {
    this.#segments.splice(this.#segments.indexOf(segment), 1);
    this.#memory.release(segment.memoryBytes);
  };
}

interface DraftRun {
  readonly firstRow: number;
  rows: number;
  readonly minTime: bigint;
  maxTime: bigint;
}

/** A segment under construction. It reserves its builder's memory until `finish` or `reset`. */
class SegmentDraft {
  readonly #memory: MemoryReservation;
  readonly #pacer: Pacer;
  #lazyBuilder: MemoryGroupBuilder | undefined;
  #runs = new Map<ChunkCoverage, DraftRun>();

  constructor(memory: MemoryReservation, pacer: Pacer) {
    this.#memory = memory.child();
    this.#pacer = pacer;
  }

  get #builder(): MemoryGroupBuilder {
    this.#lazyBuilder ??= new MemoryGroupBuilder(() => this.#pacer.step());
    return this.#lazyBuilder;
  }

  get isEmpty(): boolean {
    return this.#runs.size === 0;
  }

  hasRoomFor({ rows, minTime, maxTime }: Run): boolean {
    return this.#builder.hasRoomFor(rows, minTime, maxTime);
  }

  hasRowBefore(coverage: ChunkCoverage, timeMs: number): boolean {
    const run = this.#runs.get(coverage);
    return run !== undefined && nsToMsCeil(run.minTime) < timeMs;
  }

  /** Parses a chunk's tail. If it does not fit, returns the millisecond of the first omitted row. */
  async addTail({ builder, coverage }: UncoveredChunk): Promise<number | undefined> {
    const { minTime, maxTime } = builder.bounds();
    const from = coverage.runs.length === 0 ? minTime : startOfMs(coverage.tailStartMs);
    const lease = new BufferLease();
    try {
      const handles = builder.handles(lease).filter((handle) => handle.maxTime >= from);
      coverage.beginIndexing(maxTime);
      for (const overlapping of groupOverlappingBlocks(handles)) {
        const omittedTime = await this.#addBlocks(coverage, overlapping, from);
        if (omittedTime !== undefined) return nsToMsCeil(omittedTime > from ? omittedTime : from);
      }
      return undefined;
    } finally {
      lease.end();
    }
  }

  /** Copies a run of another segment. Check `hasRoomFor` first. */
  async addRun(coverage: ChunkCoverage, run: Run): Promise<void> {
    const { group, firstRow, rows } = run;
    this.#reserve(rows, (group.data.lineBytes * rows) / group.rows);
    await this.#builder.copyRows(group, firstRow, firstRow + rows);
    this.#extendRun(coverage, rows, run.minTime, run.maxTime);
  }

  async finish() {
    const built = { group: await this.#builder.finish(), runs: this.#runs };
    this.reset();
    return built;
  }

  reset(): void {
    this.#memory.resize(0);
    this.#lazyBuilder = undefined;
    this.#runs = new Map();
  }

  /**
   * Parses overlapping blocks from a timestamp on. Returns the timestamp of the first row that did
   * not fit, if any.
   */
  async #addBlocks(
    coverage: ChunkCoverage,
    handles: readonly BlockHandle[],
    from: bigint,
  ): Promise<bigint | undefined> {
    if (handles.reduce((sum, { bytes }) => sum + bytes, 0) > MAX_OVERLAPPING_BYTES)
      return computeTimeBounds(handles, undefined).minTime;
    const ownsText = handles.length > 1 || handles[0]!.allocatesText;
    const { block, duplicates } = await readMerged(handles, from);
    if (duplicates > 0) coverage.hasDuplicates = true;
    this.#reserve(block.rows, lineBytes(block));
    const rows = await this.#builder.addBlock(block);
    if (ownsText) release(block.text);
    if (rows > 0) this.#extendRun(coverage, rows, block.times[0]!, block.times[rows - 1]!);
    return rows < block.rows ? block.times[rows] : undefined;
  }

  /** Assigns the rows that were added last to a chunk. */
  #extendRun(coverage: ChunkCoverage, rows: number, minTime: bigint, maxTime: bigint): void {
    const firstRow = this.#builder.rows - rows;
    const run = getOrInsert(this.#runs, coverage, () => ({ firstRow, rows: 0, minTime, maxTime }));
    run.rows += rows;
    run.maxTime = maxTime;
  }

  #reserve(rows: number, textBytes: number): void {
    const bytes = BUILD_BYTES_PER_ROW * rows + Math.ceil(textBytes / 2);
    this.#memory.reserve(bytes);
  }
}

/** Places similar streams together, so that a selector touches few segments. */
function byLabels(a: ChunkCoverage, b: ChunkCoverage): number {
  return compareText(a.stream.labelText, b.stream.labelText);
}
