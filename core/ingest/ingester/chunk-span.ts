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
import { msToNs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  InMemoryBlock,
  MemoryIndex,
  MemorySpan,
  Select,
  SpanData,
} from "../../ports/log-source.ts";
import { groupOverlappingBlocks, mergeBlocks, rowsWithin } from "../../storage/chunk/merge.ts";
import { compactBlock, sliceRows } from "../../storage/chunk/replicas.ts";
import { SmallHead } from "../../storage/chunk/small-head.ts";
import { copyRows, pickRows } from "../../storage/chunk/sort.ts";
import { MAX_SPARSE_FRACTION, openSpan, toInMemoryBlock } from "../../storage/store/open-span.ts";
import { type Run, rowMs, startOfMs } from "./chunk-coverage.ts";
import type { MemChunk } from "./stream.ts";

/** The memory of a span with the scan's records of it, and of the handle of each of its blocks. */
const SPAN_BYTES = 350;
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
  readonly #tailStartMs: number;
  readonly #hasDuplicates: boolean;
  readonly #content: SmallHead | readonly BlockHandle[];
  readonly #query: Select;
  readonly #codecs: Codecs;
  #selectionBytes = 0;

  /** Returns undefined unless the chunk overlaps the query's time range. */
  static create(chunk: MemChunk, query: Select, codecs: Codecs): ChunkSpan | undefined {
    const { builder } = chunk;
    const { smallContent } = builder;
    if (smallContent === undefined && builder.rows === 0) return undefined;
    const bounds = smallContent ?? builder.bounds();
    if (bounds.maxTime < query.from || bounds.minTime >= query.through) return undefined;
    const hasHead = smallContent === undefined && !builder.isSpilled;
    query.memory?.reserve(SPAN_BYTES + HANDLE_BYTES * (builder.blocks.length + Number(hasHead)));
    return new ChunkSpan(chunk, bounds, query, codecs);
  }

  private constructor(
    { builder, storedAs, coverage }: MemChunk,
    { minTime, maxTime }: Pick<MemorySpan, "minTime" | "maxTime">,
    query: Select,
    codecs: Codecs,
  ) {
    this.minTime = minTime;
    this.maxTime = maxTime;
    this.storedAs = storedAs;
    this.runs = coverage?.runs ?? NO_RUNS;
    this.#tailStartMs = coverage?.tailStartMs ?? Number.NEGATIVE_INFINITY;
    this.#hasDuplicates = coverage?.hasDuplicates ?? false;
    this.#content = builder.smallContent ?? builder.handles(query.lease);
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

  get #handles(): readonly BlockHandle[] {
    return this.#content instanceof SmallHead ? [this.#content.handle()] : this.#content;
  }

  get lineBytes(): number {
    return this.#handles.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get indexed(): MemoryIndex | undefined {
    return this.runs.length > 0 ? this : undefined;
  }

  get hasTail(): boolean {
    return Number.isFinite(this.#tailStartMs) && startOfMs(this.#tailStartMs) < this.#query.through;
  }

  async open(): Promise<BlockHandle[]> {
    const { stats } = this.#query;
    return this.#handles.map((handle) => ({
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
    return { kind: "held", blocks: await Promise.all(this.#handles.map(toInMemoryBlock)) };
  }

  /** Returns a span with the selected rows and the tail. `selection[i]` lists rows of `runs[i]`. */
  select(selection: readonly (ArrayLike<number> | undefined)[], runs = this.runs): MemorySpan {
    const selectedRows = selection.reduce((sum, rows) => sum + (rows?.length ?? 0), 0);
    // A scan keeps one selection of a span at a time, so only the largest is charged.
    const bytes = SELECTION_BYTES + Uint32Array.BYTES_PER_ELEMENT * selectedRows;
    if (bytes > this.#selectionBytes) {
      this.#query.memory?.reserve(bytes - this.#selectionBytes);
      this.#selectionBytes = bytes;
    }
    const selected = selectedRows > 0 ? locateRows(runs, selection, selectedRows) : undefined;
    const { hasTail } = this;
    const allRows = sumRows(this.#handles);
    const tailRows = hasTail ? allRows - sumRows(this.runs) : 0;
    const rows = selectedRows + tailRows;
    const data = async (): Promise<SpanData> => {
      const blocks = selected === undefined ? [] : await this.#takeSelected(selected);
      if (hasTail) blocks.push(...(await this.#takeTail()));
      return { kind: "held", blocks };
    };
    return {
      kind: "memory",
      minTime: selected?.minTime ?? startOfMs(this.#tailStartMs),
      maxTime: selected === undefined || hasTail ? this.maxTime : selected.maxTime,
      bytes: 0,
      lineBytes: Math.ceil((this.lineBytes * rows) / allRows),
      isFilling: true,
      isSparse: rows <= MAX_SPARSE_FRACTION * allRows,
      open: async () => openSpan(await data(), { codecs: this.#codecs, stats: this.#query.stats }),
      data,
    };
  }

  async #takeTail(): Promise<InMemoryBlock[]> {
    const from = startOfMs(this.#tailStartMs);
    const blocks: InMemoryBlock[] = [];
    for (const handle of this.#handles) {
      if (handle.minTime >= from) blocks.push(await toInMemoryBlock(handle));
      else if (handle.maxTime >= from)
        blocks.push(wrapBlock(compactBlock(await readFrom(handle, from))));
    }
    return blocks;
  }

  async #takeSelected(selected: SelectedRows): Promise<InMemoryBlock[]> {
    const { positions } = selected;
    const blocks: InMemoryBlock[] = [];
    let firstPosition = 0;
    let nextSelected = 0;
    for (const handles of groupOverlappingBlocks(this.#handles)) {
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
        const block = merged === undefined ? await toInMemoryBlock(handles[0]!) : wrapBlock(merged);
        blocks.push(narrowBlock(block, rows, selected));
      }
      firstPosition = endPosition;
      nextSelected = end;
    }
    return blocks;
  }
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
): SelectedRows {
  const positions = new Uint32Array(count);
  let next = 0;
  let minTime: bigint | undefined;
  let maxTime = 0n;
  for (const [index, run] of runs.entries()) {
    const rows = selection[index];
    if (rows !== undefined && rows.length > 0) {
      for (let row = 0; row < rows.length; row++)
        positions[next++] = run.firstPosition + rows[row]!;
      minTime ??= maxBigInt(run.minTime, startOfMs(rowMs(run, rows[0]!)));
      maxTime = minBigInt(run.maxTime, msToNs(rowMs(run, rows[rows.length - 1]!)));
    }
  }
  return { positions, minTime: minTime!, maxTime };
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
