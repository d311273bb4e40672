/**
 * Shrinks what a query reads after the index has answered part of it. index-scan.ts reports the
 * rows whose text is still needed. `apply` then replaces the handle (span) of each chunk with one
 * that reads only those rows, or removes it if there are none.
 *
 * In the index, a stored chunk is one run of consecutive rows. An ingester's chunk has a run in each of
 * its parts, and may have rows that are not indexed yet.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { addTextReason, type ScanStats } from "../../../model/stats.ts";
import { nsToMsCeil } from "../../../model/time.ts";
import type { IndexedChunk, IndexedRows, RowSet, Timestamps } from "../../../ports/chunk-index.ts";
import {
  deriveStoredSpan,
  type IndexedGroup,
  type MemoryIndex,
  type MsBounds,
  type PartRun,
  type RowSelection,
  type SelectedRun,
  type Span,
  type StoredSpan,
} from "../../../ports/log-source.ts";
import { countRows, listRows, newBitmap } from "../../../storage/segment/row-set.ts";
import { REASON_RETURNS_LINES } from "../operators/columns/column-pipeline.ts";
import type { RunPart, ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import { estimateLineBytes } from "../spans/scan-order.ts";

/**
 * The fraction of a block's scan cost that goes to decompression, which selecting fewer rows does
 * not reduce.
 */
const DECOMPRESSION_FRACTION = 1 / 4;
const REASON_NOT_STORED = "they are not stored";
/** The memory of a list of selected rows, and of each of its elements. */
const ROW_LIST_BYTES = 100;
const LISTED_ROW_BYTES = 8;

export class SpanNarrower {
  /** The milliseconds of the rows that the index has found to match, if they were asked for. */
  readonly matchTimesMs: number[] | undefined;
  readonly #memory: MemoryReservation;
  readonly #stats: ScanStats;
  /** Bitmaps are compact, which matters because all selections are in memory at the same time. */
  readonly #storedRows = new Map<ScanTarget, RowSet>();
  readonly #memoryRows = new Map<ScanTarget, (SelectedRun & MsBounds)[]>();
  readonly #textGroups = new Map<ScanTarget, IndexedGroup[]>();

  constructor(stats: ScanStats, memory: MemoryReservation, { listsMatchTimes = false } = {}) {
    this.matchTimesMs = listsMatchTimes ? [] : undefined;
    this.#memory = memory;
    this.#stats = stats;
  }

  /** Leaves rows to the text scan. They ascend, and are counted from the start of the run. */
  keepForTextScan(
    target: ScanTarget,
    run: IndexedRows,
    rows: readonly number[] | "all",
    reason: string,
    timestamps?: Timestamps,
  ) {
    // An in-memory target can come here once per run, but its reason is counted only once.
    if (!this.#memoryRows.has(target)) addTextReason(this.#stats, reason);
    if (rows !== "all" && reason === REASON_RETURNS_LINES) {
      target.selectedRows = (target.selectedRows ?? 0) + rows.length;
      if (timestamps !== undefined && this.matchTimesMs !== undefined) {
        this.#memory.reserve(LISTED_ROW_BYTES * rows.length);
        for (const row of rows) this.matchTimesMs.push(getTimeMs(run, row, timestamps));
      }
    }
    if (target.span!.kind !== "memory") {
      this.#storedRows.set(target, rows === "all" ? rows : toBitmap(rows, run.rows));
      return;
    }
    this.#memory.reserve(ROW_LIST_BYTES + (rows === "all" ? 0 : LISTED_ROW_BYTES * rows.length));
    const { firstMs, lastMs } = findBounds(run, rows, timestamps);
    const runs = this.#memoryRows.getOrInsertComputed(target, () => []);
    runs.push({ run: run as PartRun, rows, firstMs, lastMs });
  }

  /** Leaves all rows that a target has in a group to the text scan, if its runs cannot be listed. */
  keepGroupForTextScan(target: ScanTarget, source: IndexedGroup): void {
    const textGroups = this.#textGroups.get(target) ?? [];
    if (textGroups.push(source) === 1) addTextReason(this.#stats, "their index cannot be read");
    this.#textGroups.set(target, textGroups);
  }

  /**
   * Updates the `span` of each target. It becomes undefined if nothing is left to read. `timeRange`
   * may be shorter than the range that was searched.
   */
  apply(targets: readonly ScanTarget[], timeRange: ScanBounds): void {
    const rangeMs = { firstMs: nsToMsCeil(timeRange.low), lastMs: nsToMsCeil(timeRange.high) };
    for (const target of targets) {
      const span = target.span!;
      if (span.kind === "stored") target.span = this.#narrowStored(target, span);
      else if (span.kind === "memory" && span.indexed !== undefined)
        target.span = this.#narrowInMemory(target, span.indexed, timeRange, rangeMs);
      else addTextReason(this.#stats, REASON_NOT_STORED);
    }
  }

  #narrowInMemory(
    target: ScanTarget,
    index: MemoryIndex,
    timeRange: ScanBounds,
    rangeMs: MsBounds,
  ): Span | undefined {
    const runs = (this.#memoryRows.get(target) ?? []).filter(
      ({ firstMs, lastMs }) => lastMs >= rangeMs.firstMs && firstMs <= rangeMs.lastMs,
    );
    const bounds = runs.length === 0 ? undefined : runs.reduce<MsBounds>(joinBounds, runs[0]!);
    const textRange = target.extent ?? timeRange;
    const textGroups = this.#textGroups.get(target);
    const span = index.select({ runs, bounds, textRange, textGroups });
    if (span !== undefined && bounds === undefined) addTextReason(this.#stats, REASON_NOT_STORED);
    return span;
  }

  #narrowStored(target: ScanTarget, span: StoredSpan): Span | undefined {
    const { chunk } = target;
    if (chunk === undefined) {
      addTextReason(this.#stats, "no index segment covers them");
      return span;
    }
    const selected = this.#storedRows.get(target);
    if (selected === undefined) {
      this.#stats.blocksSkipped += chunk.blocks;
      return undefined;
    }
    if (selected === "all") return span;
    if (span.split === undefined) return this.#selectRows(span, chunk, selected);
    target.parts = this.#selectParts(span.split(), chunk, selected, target);
    return withSelection(span, chunk, selected);
  }

  #selectParts(
    spans: readonly StoredSpan[],
    run: IndexedChunk,
    selected: RowSet,
    { selectedRows }: ScanTarget,
  ): RunPart[] {
    const parts: RunPart[] = [];
    for (const span of spans) {
      const chunk = span.located!;
      const first = chunk.firstRow - run.firstRow;
      const rows: number[] = [];
      if (listRows(selected, first, first + chunk.rows, rows, 0) === 0) {
        this.#stats.blocksSkipped += chunk.blocks;
        continue;
      }
      const bitmap = toBitmap(rows, chunk.rows, first);
      parts.push({
        span: rows.length === chunk.rows ? span : this.#selectRows(span, chunk, bitmap),
        chunk,
        selectedRows: selectedRows === undefined ? undefined : rows.length,
      });
    }
    return parts;
  }

  /** Returns a span that reads only the selected rows, with a correspondingly lower cost. */
  #selectRows(span: StoredSpan, chunk: IndexedChunk, selected: RowSet): Span {
    const { rows, blockRows } = chunk;
    let work = 0;
    let first = 0;
    for (let block = 0; block < blockRows.length; block++) {
      const size = blockRows[block]!;
      const count = countRows(selected, first, first + size);
      if (count === 0) this.#stats.blocksSkipped++;
      else work += DECOMPRESSION_FRACTION * size + (1 - DECOMPRESSION_FRACTION) * count;
      first += size;
    }
    return withSelection(span, chunk, selected, (work / rows) * estimateLineBytes(span));
  }
}

function findBounds(
  run: IndexedRows,
  rows: readonly number[] | "all",
  timestamps?: Timestamps,
): MsBounds {
  if (rows === "all" || rows.length === 0 || timestamps === undefined)
    return { firstMs: nsToMsCeil(run.minTime), lastMs: nsToMsCeil(run.maxTime) };
  const toMs = (row: number) => getTimeMs(run, row, timestamps);
  return { firstMs: toMs(rows[0]!), lastMs: toMs(rows.at(-1)!) };
}

function getTimeMs(run: IndexedRows, row: number, { baseMs, offsets }: Timestamps): number {
  return baseMs + offsets[run.firstRow + row]!;
}

function joinBounds(a: MsBounds, b: MsBounds): MsBounds {
  return { firstMs: Math.min(a.firstMs, b.firstMs), lastMs: Math.max(a.lastMs, b.lastMs) };
}

function withSelection(
  span: StoredSpan,
  chunk: IndexedChunk,
  selected: RowSet,
  lineBytes = span.lineBytes,
): Span {
  return deriveStoredSpan(span, {
    lineBytes,
    open: () => span.open(splitByBlock(selected, chunk.blockRows)),
    data: () => span.data(splitByBlock(selected, chunk.blockRows)),
  });
}

/** Row `first` becomes bit 0. */
function toBitmap(rows: readonly number[], size: number, first = 0): Int32Array {
  const bitmap = newBitmap(size);
  for (const row of rows) bitmap[(row - first) >> 5]! |= 1 << ((row - first) & 31);
  return bitmap;
}

function splitByBlock(selected: RowSet, blockRows: ArrayLike<number>): RowSelection {
  let end = 0;
  return Array.from(blockRows, (size) => {
    const first = end;
    end += size;
    if (countRows(selected, first, end) === size) return "all";
    const rows: number[] = [];
    listRows(selected, first, end, rows, 0);
    return rows.map((row) => row - first);
  });
}
