/**
 * Maintains the in-memory index of one tenant's unflushed lines from one week. The index is a list
 * of segments, each holding consecutive entries (a run) from many chunks. `cut` builds new segments
 * from the entries that are not indexed yet (each chunk's tail), `merge` combines small segments,
 * and `evictNewest` frees memory. live-index.ts decides when to call them.
 *
 * One cut and one merge may run at a time, and they yield to pushes, flushes and evictions.
 * Whatever those invalidate in the meantime is left out of the finished segment's runs.
 */

import { BufferLease } from "../../lib/bytes/buffer-pool.ts";
import { release } from "../../lib/bytes/release.ts";
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { lineBytes, sumRows } from "../../model/block.ts";
import { MemoryExhausted } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { groupBy } from "../../model/maps.ts";
import { nsToMsCeil, startOfMs } from "../../model/time.ts";
import type { Timestamps } from "../../ports/chunk-index.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { computeTimeBounds, groupOverlappingBlocks } from "../../storage/chunk/merge.ts";
import { MemoryGroup, type MemoryGroupData } from "../../storage/segment/memory-group.ts";
import {
  MAX_DISTANCE_MS,
  MAX_LINE_BYTES,
  MAX_ROWS,
} from "../../storage/segment/memory-group-builder.ts";
import {
  GroupTaskBuilder,
  type OffloadGroupTask,
  runGroupTask,
} from "../../storage/segment/memory-group-task.ts";
import {
  bySimilarity,
  type ChunkCoverage,
  countCoveredRows,
  type Generation,
  LiveSegment,
  lastCoveredMs,
  type Run,
  type RunBounds,
} from "./chunk-coverage.ts";
import { readMerged } from "./chunk-span.ts";
import { chooseMerge, chooseRegrouping, divideCut, isLarge, type Merge } from "./merge-policy.ts";
import type { RecentRows } from "./recent-rows.ts";
import type { SegmentStorage } from "./segment-storage.ts";
import type { UncoveredChunk } from "./stream.ts";
import { TailReadAhead } from "./tail-read-ahead.ts";

/** Returns the handles of a chunk's parts, at least from a millisecond on. */
type ListParts = (fromMs: number) => readonly BlockHandle[];

interface MergeCallbacks {
  /** Called regularly, because a merge may take seconds. */
  readonly betweenSegments: () => void;
  readonly onMerged: () => void;
}

/** Blocks that overlap in time must be decoded together. Past this size they are not indexed. */
const MAX_OVERLAPPING_BYTES = MAX_LINE_BYTES;
/** A builder takes about this much memory for each row, plus half the size of its line. */
const BUILD_BYTES_PER_ROW = 128;
/** A cut ends a segment early once it has reserved this fraction of the memory for the index. */
const MAX_CUT_FRACTION = 1 / 3;
/** How often a cut returns to the rows that were left out for having too many distinct terms. */
const MAX_CUT_PASSES = 16;
/** A merge ends a segment early once its copies of the inputs take this much. */
const MAX_LOADED_BYTES = 40 << 20;
/**
 * The first regrouping gives chunks with this many rows segments of their own. Those need no further
 * merge, and are soon unused.
 */
const BUSY_CHUNK_ROWS = 128;
const CHUNKS_PER_STEP = 32;
/** A draft reserves at least this much at a time. */
const RESERVATION_STEP_BYTES = 16 << 10;

export class LiveSegments {
  readonly #storage: SegmentStorage;
  readonly #offload: OffloadGroupTask | undefined;
  /** Roughly oldest first. */
  readonly #segments: LiveSegment[] = [];
  #mayRegroup = false;
  #purges = 0;

  constructor(storage: SegmentStorage, offload?: OffloadGroupTask) {
    this.#offload = offload;
    this.#storage = storage;
  }

  get list(): readonly LiveSegment[] {
    return this.#segments;
  }

  /** Indexes the tails of the chunks. Rejects with MemoryExhausted when the budget is used up. */
  async cut(chunks: readonly UncoveredChunk[], pacer: Pacer, recent?: RecentRows): Promise<void> {
    for (const { members, generation } of divideCut(chunks, countTailRows))
      await this.#cutSimilar(members, this.#createDraft(generation, pacer), pacer, recent);
  }

  async #cutSimilar(
    chunks: readonly UncoveredChunk[],
    draft: SegmentDraft,
    pacer: Pacer,
    recent: RecentRows | undefined,
  ): Promise<void> {
    const readMemory = this.#storage.memory.child();
    try {
      let pending = chunks.toSorted((a, b) => bySimilarity(a.coverage, b.coverage));
      for (let pass = 0; pass < MAX_CUT_PASSES && pending.length > 0; pass++) {
        const readAhead = new TailReadAhead(pending, readMemory);
        for (let index = 0; index < pending.length; index++) {
          const chunk = pending[index]!;
          if (!recent || !draft.tryAddBuffered(chunk, recent))
            await this.#indexTail(chunk, draft, (fromMs) => readAhead.listParts(index, fromMs));
          else if (index % CHUNKS_PER_STEP === 0) await pacer.step();
        }
        await this.#publish(draft);
        pending = pending.filter(({ coverage }) => draft.omitted.delete(coverage));
      }
    } finally {
      readMemory.close();
      draft.release();
    }
  }

  /** Runs the merges that are due. Rejects like `cut`. */
  async merge(pacer: Pacer, { betweenSegments, onMerged }: MergeCallbacks): Promise<void> {
    // The bound ends the loop even if the rows of a merge do not fit into fewer segments.
    const maxMerges = this.#segments.length;
    for (let merges = 0; merges < maxMerges; merges++) {
      const merge = chooseMerge(this.#segments) ?? this.#chooseRegrouping();
      if (merge === undefined) return;
      if (merges > 0) betweenSegments();
      await this.#mergeSegments(merge, pacer, betweenSegments);
      onMerged();
    }
  }

  /** Frees the newest segment. Freeing an older one would invalidate the later runs as well. */
  evictNewest(): void {
    this.#segments.at(-1)?.uncover();
  }

  /** Has the rows that no chunk uses any more removed by the next merges. */
  purge(): void {
    this.#purges++;
    for (const segment of this.#segments)
      segment.mustRewrite = segment.usedRows < segment.group.rows;
  }

  /** This check visits every run, so it is made only when its result may have changed. */
  #chooseRegrouping(): Merge | undefined {
    const merge = this.#mayRegroup ? chooseRegrouping(this.#segments) : undefined;
    this.#mayRegroup = merge !== undefined;
    return merge;
  }

  #createDraft(generation: Generation, pacer: Pacer): SegmentDraft {
    const origin = { generation, purges: this.#purges };
    return new SegmentDraft(origin, this.#storage, pacer, this.#offload);
  }

  async #indexTail(
    chunk: UncoveredChunk,
    draft: SegmentDraft,
    listParts: ListParts,
  ): Promise<void> {
    const { coverage } = chunk;
    while (!coverage.isStopped && coverage.hasTail) {
      const wasDraftEmpty = draft.isEmpty;
      const coveredMs = lastCoveredMs(coverage.runs);
      const omittedMs = await draft.addTail(chunk, listParts);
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

  async #mergeSegments(
    { inputs, generation }: Merge,
    pacer: Pacer,
    betweenSegments: () => void,
  ): Promise<void> {
    const inputSet = new Set(inputs);
    const selectRuns = ({ runs }: ChunkCoverage) => runs.filter((run) => inputSet.has(run.segment));
    // The runs of each generation are in the order of the chunks, so one of its segments is in use.
    const minSources = new Set(inputs.map((segment) => segment.generation)).size;
    const chunks = [...new Set(inputs.flatMap(({ chunks }) => chunks))].sort(bySimilarity);
    const isBusy = (coverage: ChunkCoverage) =>
      generation.level === 1 && sumRows(selectRuns(coverage)) >= BUSY_CHUNK_ROWS;
    const draft = this.#createDraft(generation, pacer);
    try {
      for (const similar of groupBy(chunks, isBusy).values()) {
        for (const coverage of similar) {
          for (const run of selectRuns(coverage)) {
            if (!draft.hasRoomFor(run, minSources)) {
              await this.#publish(draft, inputSet);
              betweenSegments();
            }
            await draft.addRun(coverage, run);
          }
        }
        await this.#publish(draft, inputSet);
      }
    } catch (error) {
      // What cannot be rewritten is dropped, so that deleted words do not stay on the disk.
      if (error instanceof MemoryExhausted)
        for (const segment of inputs) if (segment.mustRewrite) segment.uncover();
      throw error;
    } finally {
      draft.release();
    }
  }

  /**
   * Turns the draft into a segment that queries use, and empties it. The segment is placed before
   * the inputs of its merge, or else last.
   */
  async #publish(draft: SegmentDraft, inputs?: ReadonlySet<LiveSegment>): Promise<void> {
    if (draft.isEmpty) return;
    const { group, runs } = await draft.finish();
    const { generation, purges } = draft.origin;
    const chunks = runs.map(({ coverage }) => coverage);
    const segment = new LiveSegment({ group, generation, chunks }, this.#remove);
    this.#storage.add(segment);
    const firstInput = this.#segments.findIndex((other) => inputs?.has(other));
    this.#segments.splice(firstInput < 0 ? this.#segments.length : firstInput, 0, segment);
    for (const run of runs) {
      if (run.sources === undefined) run.coverage.addRun(segment, run);
      else run.coverage.replaceRuns(run.sources, segment, run);
    }
    // All of its runs may have been invalidated while the segment was built.
    if (segment.usedRuns === 0) this.#remove(segment);
    segment.mustRewrite = purges < this.#purges && segment.usedRows < group.rows;
    this.#mayRegroup ||= isLarge(segment) || generation.isDivided === true;
    await this.#storage.spillExcess();
  }

  readonly #remove = (segment: LiveSegment): void => {
    this.#segments.splice(this.#segments.indexOf(segment), 1);
    this.#storage.remove(segment);
  };
}

function countTailRows({ builder, coverage }: UncoveredChunk): number {
  return builder.rows - countCoveredRows(coverage.runs);
}

interface DraftRun {
  readonly coverage: ChunkCoverage;
  readonly firstRow: number;
  rows: number;
  readonly minTime: bigint;
  maxTime: bigint;
  /** The runs that a merge has copied. */
  sources: Run[] | undefined;
}

interface DraftOrigin {
  readonly generation: Generation;
  /** The number of purges before the work began. */
  readonly purges: number;
}

interface LoadedSource {
  readonly data: MemoryGroupData;
  /** What its copies on both threads take. */
  readonly bytes: number;
}

/**
 * A segment under construction. It reserves its builder's memory until `finish`, and that of a
 * merge's sources until the next `finish` or `release`.
 */
class SegmentDraft {
  readonly origin: DraftOrigin;
  /** The chunks of which a finished segment lacks rows that were added. */
  readonly omitted = new Set<ChunkCoverage>();
  readonly #offload: OffloadGroupTask | undefined;
  readonly #storage: SegmentStorage;
  readonly #memory: MemoryReservation;
  readonly #pacer: Pacer;
  #builder = new GroupTaskBuilder();
  #maxRows = MAX_ROWS;
  /** The time of the first row. */
  #originMs: number | undefined;
  #runs: DraftRun[] = [];
  #loaded = new Map<LiveSegment, LoadedSource>();
  /** The sources of the previous segment, most of which the next one has too. */
  #previous = new Map<LiveSegment, LoadedSource>();
  #loadedBytes = 0;
  /** The part of the reservation that no row has taken yet. */
  #spareBytes = 0;

  constructor(
    origin: DraftOrigin,
    storage: SegmentStorage,
    pacer: Pacer,
    offload?: OffloadGroupTask,
  ) {
    this.#offload = offload;
    this.origin = origin;
    this.#storage = storage;
    this.#memory = storage.memory.child();
    this.#pacer = pacer;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** With fewer than `minSources`, however large they are, every chunk might end a segment. */
  hasRoomFor({ segment, rows, firstMs, lastMs }: Run, minSources: number): boolean {
    const isLoadedFull = this.#loadedBytes >= MAX_LOADED_BYTES && this.#loaded.size >= minSources;
    if (isLoadedFull && !this.#loaded.has(segment)) return false;
    return rows <= this.#countFreeRows(firstMs, lastMs);
  }

  #countFreeRows(firstMs: number, lastMs: number): number {
    const { rows, lineBytes } = this.#builder;
    const originMs = this.#originMs ?? firstMs;
    const isNear = Math.max(originMs - firstMs, lastMs - originMs) <= MAX_DISTANCE_MS;
    return isNear && lineBytes < MAX_LINE_BYTES ? this.#maxRows - rows : 0;
  }

  hasRowBefore(coverage: ChunkCoverage, timeMs: number): boolean {
    const run = this.#runs.findLast((candidate) => candidate.coverage === coverage);
    return run !== undefined && nsToMsCeil(run.minTime) < timeMs;
  }

  /** Copies a chunk's tail. If it does not fit, returns the millisecond of the first omitted row. */
  async addTail(
    { builder, coverage }: UncoveredChunk,
    listParts: ListParts,
  ): Promise<number | undefined> {
    const { minTime, maxTime } = builder.bounds();
    const from = coverage.runs.length === 0 ? minTime : startOfMs(coverage.tailStartMs);
    const lease = new BufferLease();
    try {
      const handles = listParts(nsToMsCeil(from))
        .concat(builder.bufferedHandles(lease, nsToMsCeil(from)))
        .filter((handle) => handle.maxTime >= from);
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

  /** The fast path of `addTail`. Returns false, having changed nothing, unless the whole tail fits. */
  tryAddBuffered(chunk: UncoveredChunk, recent: RecentRows): boolean {
    const { builder, coverage } = chunk;
    if (coverage.isStopped || this.#isMemoryFull) return false;
    const tail = recent.findTail(chunk, countCoveredRows(coverage.runs));
    if (tail === undefined) return false;
    const { ranges, rows, lineBytes, minTime } = tail;
    const { maxTime } = builder.bounds();
    const firstMs = nsToMsCeil(minTime);
    // Positions count duplicates and runs do not, so equal counts alone could include a row twice.
    if (firstMs <= lastCoveredMs(coverage.runs)) return false;
    if (rows > this.#countFreeRows(firstMs, nsToMsCeil(maxTime))) return false;
    if (this.#builder.lineBytes + lineBytes >= MAX_LINE_BYTES) return false;
    if (!FAST_PATHS.recentRows.take()) return false;
    coverage.beginIndexing(maxTime);
    for (const range of ranges) this.#builder.addPacked(range);
    // This comes after the copy, because it may make the index free its buffer.
    this.#reserve(rows, lineBytes, lineBytes);
    this.#extendRun(coverage, { rows, minTime, maxTime });
    return true;
  }

  get #isMemoryFull(): boolean {
    return this.#memory.usedBytes >= MAX_CUT_FRACTION * this.#memory.holder.maxBytes;
  }

  /** Copies a run of another segment. Check `hasRoomFor` first. */
  async addRun(coverage: ChunkCoverage, run: Run): Promise<void> {
    const { segment, group, firstRow, rows } = run;
    const { data } = this.#loaded.get(segment) ?? (await this.#load(segment));
    this.#reserve(rows, (group.lineBytes * rows) / group.rows);
    this.#builder.addRange(data, firstRow, firstRow + rows);
    // The runs in between stay where they are. Their segments may be too many to load.
    const previous = this.#runs.at(-1)?.sources?.at(-1);
    const isNext = previous && previous.firstPosition + previous.rows === run.firstPosition;
    const copy = this.#extendRun(coverage, run, { startsRun: !isNext });
    (copy.sources ??= []).push(run);
    await this.#pacer.step();
  }

  async #load(segment: LiveSegment): Promise<LoadedSource> {
    const source = this.#previous.get(segment) ?? (await this.#read(segment));
    this.#loaded.set(segment, source);
    this.#loadedBytes += source.bytes;
    return source;
  }

  async #read(segment: LiveSegment): Promise<LoadedSource> {
    const { group } = segment;
    const copies = Number(group.data === undefined) + Number(this.#offload !== undefined);
    const bytes = copies * group.dataBytes;
    this.#storage.reserve(this.#memory, bytes);
    const data = await group.load().catch((error) => {
      // The next cut rebuilds the segment from the text.
      segment.uncover();
      throw error;
    });
    return { data, bytes };
  }

  async finish() {
    const task = this.#builder.finish();
    this.#previous = this.#loaded;
    const data = await (this.#offload?.(task) ?? runGroupTask(task, () => this.#pacer.step()));
    const group = new MemoryGroup(data);
    if (group.rows < task.rows) this.#truncate(group.rows, data.timestamps);
    const built = { group, runs: this.#runs.filter(({ rows }) => rows > 0) };
    this.#startNextSegment();
    return built;
  }

  /** Returns the further rows to their tails, and makes the next segments of the cut as small. */
  #truncate(rows: number, { baseMs, offsets }: Timestamps): void {
    this.#maxRows = rows;
    // The first omitted row may be of the same millisecond as the last indexed one.
    const omittedMs = baseMs + offsets[rows - 1]!;
    for (const run of this.#runs) {
      if (run.firstRow + run.rows <= rows) continue;
      const { coverage } = run;
      this.omitted.add(coverage);
      run.rows = rows - run.firstRow;
      if (run.rows > 0) coverage.uncoverFrom(omittedMs);
      if (run.firstRow === 0 && !this.hasRowBefore(coverage, omittedMs)) coverage.stopIndexing();
    }
  }

  /** The draft must not be used afterwards. */
  release(): void {
    this.#memory.resize(0);
  }

  #startNextSegment(): void {
    this.#memory.resize(this.#loadedBytes);
    this.#spareBytes = 0;
    this.#builder = new GroupTaskBuilder();
    this.#originMs = undefined;
    this.#runs = [];
    this.#loaded = new Map();
    this.#loadedBytes = 0;
  }

  /**
   * Copies overlapping blocks from a timestamp on. Returns the timestamp of the first row that did
   * not fit, if any.
   */
  async #addBlocks(
    coverage: ChunkCoverage,
    handles: readonly BlockHandle[],
    from: bigint,
  ): Promise<bigint | undefined> {
    const blockBytes = handles.reduce((sum, { bytes }) => sum + bytes, 0);
    if (this.#isMemoryFull || blockBytes > MAX_OVERLAPPING_BYTES)
      return computeTimeBounds(handles, undefined).minTime;
    const ownsText = handles.length > 1 || handles[0]!.allocatesText;
    const { block, duplicates } = await readMerged(handles, from);
    if (duplicates > 0) coverage.hasDuplicates = true;
    const textBytes = lineBytes(block);
    this.#reserve(block.rows, textBytes, textBytes);
    const minTime = block.times[0]!;
    const lastMs = nsToMsCeil(block.times[block.rows - 1]!);
    const rows = this.#builder.addLines(block, this.#countFreeRows(nsToMsCeil(minTime), lastMs));
    if (ownsText) release(block.text);
    if (rows > 0) this.#extendRun(coverage, { rows, minTime, maxTime: block.times[rows - 1]! });
    await this.#pacer.step();
    return rows < block.rows ? block.times[rows] : undefined;
  }

  /** Assigns the rows that were added last to a chunk. */
  #extendRun(
    coverage: ChunkCoverage,
    { rows, minTime, maxTime }: Omit<RunBounds, "firstRow">,
    { startsRun = false } = {},
  ): DraftRun {
    this.#originMs ??= nsToMsCeil(minTime);
    let run = this.#runs.at(-1);
    if (startsRun || run?.coverage !== coverage) {
      const firstRow = this.#builder.rows - rows;
      run = { coverage, firstRow, rows: 0, minTime, maxTime, sources: undefined };
      this.#runs.push(run);
    }
    run.rows += rows;
    run.maxTime = maxTime;
    return run;
  }

  #reserve(rows: number, textBytes: number, copiedBytes = 0): void {
    const bytes = BUILD_BYTES_PER_ROW * rows + Math.ceil(textBytes / 2) + copiedBytes;
    if (bytes > this.#spareBytes) {
      const addedBytes = Math.max(bytes, RESERVATION_STEP_BYTES);
      this.#storage.reserve(this.#memory, addedBytes);
      this.#spareBytes += addedBytes;
    }
    this.#spareBytes -= bytes;
  }
}
