/**
 * A query's view of one chunk in the ingester's memory. `ChunkSpan` is a snapshot, so entries that
 * arrive during the query do not appear in it.
 *
 * A query can read all of the chunk's blocks (`open`), or use the in-memory index to read fewer
 * (`select`). The index covers the chunk's older entries in stretches called runs, and the query
 * picks the rows that it needs from each. The newer entries, called the tail, are not indexed yet
 * and are always read.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import { type Block, lineBytes, sumRows } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { msToNs, nsToMsCeil, startOfMs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  ChunkHistory,
  InMemoryBlock,
  MemoryIndex,
  MemorySpan,
  MsBounds,
  Select,
  SpanData,
} from "../../ports/log-source.ts";
import type { PartList } from "../../storage/chunk/chunk-part.ts";
import { groupOverlappingBlocks, mergeBlocks, rowsWithin } from "../../storage/chunk/merge.ts";
import { compactBlock, sliceRows } from "../../storage/chunk/replicas.ts";
import { SharedPart } from "../../storage/chunk/shared-rows.ts";
import { SmallHead } from "../../storage/chunk/small-head.ts";
import { copyRows, pickRows } from "../../storage/chunk/sort.ts";
import {
  createInMemoryHandle,
  MAX_SPARSE_FRACTION,
  toInMemoryBlock,
} from "../../storage/store/open-span.ts";
import { countCoveredRows, type Run } from "./chunk-coverage.ts";
import type { MemChunk } from "./stream.ts";

/** The memory of a span with the scan's records of it, and of the handle of each of its blocks. */
const SPAN_BYTES = 450;
const HANDLE_BYTES = 350;
/** The memory of a span of selected rows, besides their positions. */
const SELECTION_BYTES = 600;
const NO_RUNS: readonly Run[] = [];

/**
 * The rows that a query picked, and bounds of their timestamps. A position is a row's number among
 * the chunk's distinct entries in time order, so the row is found in the blocks by counting.
 */
interface SelectedRows {
  readonly positions: Uint32Array;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/**
 * Implements `MemoryIndex` itself to save an object per chunk, because one query may cover 100,000
 * chunks.
 */
export class ChunkSpan implements MemorySpan, MemoryIndex {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly storedAs: ChunkRef | undefined;
  readonly runs: readonly Run[];
  readonly lineBytes: number;
  readonly lateAppends: number;
  readonly #history: ChunkHistory;
  readonly #tailStartMs: number;
  readonly #hasDuplicates: boolean;
  readonly #parts: PartList | undefined;
  readonly #rows: number;
  readonly #buffered: SmallHead | SharedPart | readonly BlockHandle[];
  readonly #query: Select;
  readonly #codecs: Codecs;
  #selectionBytes = 0;

  /** Returns undefined unless the chunk overlaps the query's time range. */
  static create(chunk: MemChunk, query: Select, codecs: Codecs): ChunkSpan | undefined {
    const { builder } = chunk;
    if (builder.rows === 0) return undefined;
    const bounds = builder.bounds();
    if (bounds.maxTime < query.from || bounds.minTime >= query.through) return undefined;
    const smallBuffer = builder.snapshotSmallBuffer();
    const hasHead = smallBuffer === undefined && builder.bufferBytes > 0;
    query.memory?.reserve(SPAN_BYTES + HANDLE_BYTES * (builder.bufferedBlocks + Number(hasHead)));
    const buffered = smallBuffer ?? builder.bufferedHandles(query.lease);
    return new ChunkSpan(chunk, bounds, buffered, query, codecs);
  }

  private constructor(
    chunk: MemChunk,
    { minTime, maxTime }: Pick<MemorySpan, "minTime" | "maxTime">,
    buffered: SmallHead | SharedPart | readonly BlockHandle[],
    query: Select,
    codecs: Codecs,
  ) {
    const { builder, storedAs, coverage } = chunk;
    chunk.history ??= { lateAppends: 0, maxLateMs: 0, storedAs };
    this.#history = chunk.history;
    this.lateAppends = chunk.history.lateAppends;
    this.minTime = minTime;
    this.maxTime = maxTime;
    this.storedAs = storedAs;
    this.runs = coverage?.runs ?? NO_RUNS;
    this.#tailStartMs = coverage?.tailStartMs ?? Number.NEGATIVE_INFINITY;
    this.#hasDuplicates = coverage?.hasDuplicates ?? false;
    this.lineBytes = builder.rowBytes;
    this.#rows = builder.rows;
    this.#parts = builder.parts;
    this.#buffered = buffered;
    this.#query = query;
    this.#codecs = codecs;
  }

  // The constants are getters, so that they take no room in each span.
  get kind(): "memory" {
    return "memory";
  }

  get bytes(): number {
    return 0;
  }

  get isFilling(): boolean {
    return true;
  }

  /** It is no own property, so that a copy with other lines does not keep it. */
  get history(): ChunkHistory {
    return this.#history;
  }

  /** Leaves out the parts that are wholly outside a range of milliseconds. */
  #listHandles(firstMs?: number, lastMs?: number): readonly BlockHandle[] {
    let buffered = this.#buffered;
    if (buffered instanceof SmallHead) buffered = [buffered.handle()];
    else if (buffered instanceof SharedPart) buffered = buffered.handles(firstMs, lastMs);
    return this.#parts?.handles(firstMs, lastMs).concat(buffered) ?? buffered;
  }

  #listInRange(firstMs = Number.NEGATIVE_INFINITY): readonly BlockHandle[] {
    if (this.#parts === undefined && !(this.#buffered instanceof SharedPart))
      return this.#listHandles();
    const { from, through } = this.#query;
    return this.#listHandles(Math.max(firstMs, nsToMsCeil(from)), nsToMsCeil(through));
  }

  get indexed(): MemoryIndex | undefined {
    return this.runs.length > 0 ? this : undefined;
  }

  get hasTail(): boolean {
    return Number.isFinite(this.#tailStartMs) && startOfMs(this.#tailStartMs) < this.#query.through;
  }

  async open(): Promise<BlockHandle[]> {
    const { stats } = this.#query;
    return this.#listInRange().map((handle) => ({
      ...handle,
      read: () => {
        if (stats !== undefined) {
          stats.headLines += handle.rows;
          stats.headBytes += handle.bytes;
        }
        return handle.read();
      },
    }));
  }

  async data(): Promise<SpanData> {
    return { kind: "held", blocks: await Promise.all(this.#listInRange().map(toInMemoryBlock)) };
  }

  /** Returns a span with the selected rows and the tail. `selection[i]` lists rows of `runs[i]`. */
  select(
    selection: readonly (ArrayLike<number> | undefined)[],
    bounds?: MsBounds,
    runs = this.runs,
  ): MemorySpan {
    const selectedRows = selection.reduce((sum, rows) => sum + (rows?.length ?? 0), 0);
    // A scan keeps one selection of a span at a time, so only the largest is charged.
    const bytes = SELECTION_BYTES + Uint32Array.BYTES_PER_ELEMENT * selectedRows;
    if (bytes > this.#selectionBytes) {
      this.#query.memory?.reserve(bytes - this.#selectionBytes);
      this.#selectionBytes = bytes;
    }
    const selected =
      selectedRows > 0 ? locateRows(runs, selection, selectedRows, bounds) : undefined;
    const { hasTail } = this;
    const allRows = this.#rows;
    const tailRows = hasTail ? allRows - countCoveredRows(this.runs) : 0;
    const rows = selectedRows + tailRows;
    const listBlocks = async () => {
      const blocks = selected === undefined ? [] : await this.#takeSelected(selected);
      if (hasTail) blocks.push(...(await this.#takeTail()));
      return blocks;
    };
    return {
      kind: "memory",
      minTime: selected?.minTime ?? startOfMs(this.#tailStartMs),
      maxTime: selected === undefined || hasTail ? this.maxTime : selected.maxTime,
      bytes: 0,
      lineBytes: Math.ceil((this.lineBytes * rows) / allRows),
      isFilling: true,
      isSparse: rows <= MAX_SPARSE_FRACTION * allRows,
      open: async () => (await listBlocks()).map((block) => this.#toHandle(block)),
      data: async () => ({
        kind: "held",
        blocks: await Promise.all((await listBlocks()).map(({ load }) => load())),
      }),
    };
  }

  #toHandle({ minTime, maxTime, rows, bytes, load }: LazyBlock): BlockHandle {
    const options = { codecs: this.#codecs, stats: this.#query.stats };
    const read = async () => await createInMemoryHandle(await load(), options).read();
    return { minTime, maxTime, rows, bytes, read };
  }

  async #takeTail(): Promise<LazyBlock[]> {
    const from = startOfMs(this.#tailStartMs);
    const blocks: LazyBlock[] = [];
    for (const handle of this.#listInRange(this.#tailStartMs)) {
      if (handle.maxTime < from) continue;
      const load = async () =>
        handle.minTime >= from
          ? await toInMemoryBlock(handle)
          : wrapBlock(compactBlock(await readFrom(handle, from)));
      blocks.push(await deferIfSpilled(handle, { minTime: from, maxTime: this.maxTime }, load));
    }
    return blocks;
  }

  async #takeSelected(selected: SelectedRows): Promise<LazyBlock[]> {
    const { positions } = selected;
    const blocks: LazyBlock[] = [];
    // Without duplicates, the parts before the selected rows only have to be counted.
    const firstMs = this.#hasDuplicates ? -Infinity : nsToMsCeil(selected.minTime);
    const listed = this.#listHandles(firstMs, nsToMsCeil(selected.maxTime));
    let firstPosition = this.#parts?.countRowsBefore(firstMs) ?? 0;
    if (this.#buffered instanceof SharedPart)
      firstPosition += this.#buffered.countRowsBefore(firstMs);
    let nextSelected = 0;
    for (const handles of groupOverlappingBlocks(listed)) {
      if (nextSelected === positions.length) break;
      // Overlapping blocks are merged to find a row in them, or to count their distinct entries.
      const mayHaveSelectedRow = positions[nextSelected]! < firstPosition + sumRows(handles);
      const mustMerge = handles.length > 1 && (mayHaveSelectedRow || this.#hasDuplicates);
      const merged = mustMerge ? (await readMerged(handles, this.minTime)).block : undefined;
      const endPosition = firstPosition + (merged?.rows ?? sumRows(handles));
      const end = lowerBound(positions, endPosition, nextSelected, positions.length);
      if (end > nextSelected) {
        const rows: number[] = [];
        for (let index = nextSelected; index < end; index++)
          rows.push(positions[index]! - firstPosition);
        const load = async () => narrowBlock(await toInMemoryBlock(handles[0]!), rows, selected);
        blocks.push(
          merged === undefined
            ? await deferIfSpilled(handles[0]!, selected, load)
            : toLazyBlock(narrowBlock(wrapBlock(merged), rows, selected)),
        );
      }
      firstPosition = endPosition;
      nextSelected = end;
    }
    return blocks;
  }
}

/** Some rows of a block. They are within the bounds, and at most as many as stated. */
interface LazyBlock extends Pick<InMemoryBlock, "minTime" | "maxTime" | "rows" | "bytes"> {
  readonly load: () => InMemoryBlock | Promise<InMemoryBlock>;
}

function toLazyBlock(block: InMemoryBlock): LazyBlock {
  const { minTime, maxTime, rows, bytes } = block;
  return { minTime, maxTime, rows, bytes, load: () => block };
}

/** A query that reaches its limit then never reads the block from the disk. */
async function deferIfSpilled(
  handle: BlockHandle,
  bounds: Pick<LazyBlock, "minTime" | "maxTime">,
  load: LazyBlock["load"],
): Promise<LazyBlock> {
  if (handle.load === undefined) return toLazyBlock(await load());
  const minTime = maxBigInt(handle.minTime, bounds.minTime);
  const maxTime = minBigInt(handle.maxTime, bounds.maxTime);
  return { minTime, maxTime, rows: handle.rows, bytes: handle.bytes, load };
}

/** Returns the distinct entries of overlapping blocks from a timestamp on, in time order. */
export async function readMerged(
  handles: readonly BlockHandle[],
  from: bigint,
): Promise<{ block: Block; duplicates: number }> {
  const blocks: Block[] = [];
  for (const handle of handles) blocks.push(await readFrom(handle, from));
  return mergeBlocks(blocks);
}

async function readFrom(handle: BlockHandle, from: bigint): Promise<Block> {
  const block = await handle.read();
  if (handle.minTime >= from) return block;
  const { first, end } = rowsWithin(block, from, handle.maxTime + 1n);
  return sliceRows(block, first, end);
}

/** Converts `count` rows of runs, at least one, to positions in the chunk. */
function locateRows(
  runs: readonly Run[],
  selection: readonly (ArrayLike<number> | undefined)[],
  count: number,
  bounds: MsBounds | undefined,
): SelectedRows {
  const positions = new Uint32Array(count);
  let next = 0;
  let firstRun: Run | undefined;
  let lastRun: Run | undefined;
  for (let index = 0; index < selection.length; index++) {
    const rows = selection[index];
    if (rows === undefined || rows.length === 0) continue;
    lastRun = runs[index]!;
    firstRun ??= lastRun;
    for (let row = 0; row < rows.length; row++)
      positions[next++] = lastRun.firstPosition + rows[row]!;
  }
  const firstMs = bounds?.firstMs ?? firstRun!.firstMs;
  const lastMs = bounds?.lastMs ?? lastRun!.lastMs;
  const minTime = maxBigInt(firstRun!.minTime, startOfMs(firstMs));
  return { positions, minTime, maxTime: minBigInt(lastRun!.maxTime, msToNs(lastMs)) };
}

/** Keeps some rows of a block. A compressed block is left for its reader to decode. */
function narrowBlock(block: InMemoryBlock, rows: number[], bounds: SelectedRows): InMemoryBlock {
  const { content } = block;
  if (rows.length === block.rows) return block;
  if ("compressed" in content) {
    const minTime = maxBigInt(block.minTime, bounds.minTime);
    const maxTime = minBigInt(block.maxTime, bounds.maxTime);
    return { ...block, minTime, maxTime, selection: rows };
  }
  // A few rows are copied, so that filters do not search the text between them.
  const takeRows = rows.length <= MAX_SPARSE_FRACTION * block.rows ? copyRows : pickRows;
  return wrapBlock(takeRows(content, new Uint32Array(rows)));
}

function wrapBlock(content: Block): InMemoryBlock {
  const { rows, times } = content;
  const bytes = lineBytes(content);
  return { minTime: times[0]!, maxTime: times[rows - 1]!, rows, bytes, content };
}
