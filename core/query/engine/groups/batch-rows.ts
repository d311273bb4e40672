/**
 * Helps index-scan.ts decide which log lines (rows) the index can answer for, and which must be
 * read as text. It handles one part of the index (a row group) at a time:
 *
 * 1. `selectRows` builds a batch of the rows that may match.
 * 2. `RowMarker` marks those for which the index is not exact, such as possible duplicates.
 * 3. `TextRows` uses the marks and the pipeline's results to list the rows to read.
 *
 * Arrays that describe a batch are indexed by position in its list of rows, not by row number.
 */
import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import type { Pacer } from "../../../lib/concurrency/pacer.ts";
import { listPositions } from "../../../logql/stages/selection.ts";
import { NS_PER_MS, nsToMsCeil } from "../../../model/time.ts";
import type {
  IndexAccess,
  IndexedRows,
  RowGroup,
  RowMatch,
  RowSet,
  Timestamps,
} from "../../../ports/chunk-index.ts";
import { hasRow, listRows } from "../../../storage/segment/row-set.ts";
import type { BatchResult, ColumnBatch } from "../operators/columns/column-pipeline.ts";
import type { OrderedSpan, ScanBounds, ScanTarget } from "../spans/scan-order.ts";

/**
 * Runs of one row group. `runs[i]` is a range of consecutive rows from the chunk of `targets[i]`.
 */
export interface GroupRuns {
  readonly group: RowGroup;
  readonly targets: ScanTarget[];
  readonly runs: IndexedRows[];
}

/** The runs and rows that may satisfy the query's predicates. */
export interface Candidates extends GroupRuns {
  /** One element per consumer. */
  readonly matches: readonly RowMatch[];
  /** The rows that any consumer may accept, and the number of them in `runs`. */
  readonly possible: RowSet;
  readonly count: number;
}

/** The reasons why a fully indexed row may still need its text, indexed by the marks below. */
const MARK_REASONS = [
  "",
  "a delete is pending",
  "chunks overlap",
  "a window ends within a millisecond",
] as const;
const PENDING_DELETE = 1;
const OVERLAP = 2;
const WINDOW_EDGE = 3;

/** Whether the query starts to read the target after the run's first row. */
function startsInside({ extent }: ScanTarget, run: IndexedRows): boolean {
  return extent !== undefined && extent.low > run.minTime;
}

/** Whether the query stops reading the target before the run's last row. */
function endsInside({ extent, chunk, span }: ScanTarget, run: IndexedRows): boolean {
  if (extent === undefined) return false;
  // The end of an in-memory run may be rounded up beyond the end of its span.
  return extent.high < run.maxTime && extent.high < (chunk ?? span!).maxTime;
}

/** Returns the run's first row at or after a millisecond, or the end of the run. */
function findRow(run: IndexedRows, { baseMs, offsets }: Timestamps, ms: number): number {
  return lowerBound(offsets, ms - baseMs, run.firstRow, run.firstRow + run.rows);
}

/**
 * Lists the candidate rows as a batch. With `timestamps`, it leaves out the rows outside a target's
 * extent or, if it has none, outside `timeRange`.
 */
export function selectRows(
  candidates: Candidates,
  timestamps?: Timestamps,
  timeRange?: ScanBounds,
): ColumnBatch {
  const { group, targets, runs, possible, count } = candidates;
  const bounds = [0];
  /** As long as the selected rows are consecutive, they need no list of their own. */
  let rows = possible === "all" ? undefined : new Uint32Array(count);
  let firstRow = 0;
  const rangeMs = timeRange && {
    first: nsToMsCeil(timeRange.low),
    last: nsToMsCeil(timeRange.high),
  };
  for (let runIndex = 0; runIndex < runs.length; runIndex++) {
    const run = runs[runIndex]!;
    const target = targets[runIndex]!;
    let first = run.firstRow;
    let end = first + run.rows;
    if (timestamps !== undefined && !run.isWhole) {
      if (rangeMs !== undefined && target.extent === undefined) {
        first = findRow(run, timestamps, rangeMs.first);
        end = findRow(run, timestamps, rangeMs.last + 1);
      }
      if (startsInside(target, run))
        first = findRow(run, timestamps, nsToMsCeil(target.extent!.low));
      if (endsInside(target, run))
        end = findRow(run, timestamps, nsToMsCeil(target.extent!.high) + 1);
    }
    const position = bounds[runIndex]!;
    if (position === 0) firstRow = first;
    if (rows === undefined && end > first && first !== firstRow + position) {
      rows = new Uint32Array(count);
      rows.set(listPositions(firstRow + position).subarray(firstRow));
    }
    bounds.push(
      rows ? listRows(possible, first, end, rows, position) : position + Math.max(0, end - first),
    );
  }
  const size = bounds.at(-1)!;
  const selected = rows?.subarray(0, size) ?? listPositions(firstRow + size).subarray(firstRow);
  return { group, rows: selected, streams: targets.map(({ stream }) => stream), bounds };
}

/** Marks the rows of a batch that a metric query must not aggregate from columns. */
export class RowMarker {
  readonly #candidates: GroupRuns;
  readonly #batch: ColumnBatch;
  readonly #timestamps: Timestamps;
  #marks: Uint8Array | undefined;

  constructor(candidates: GroupRuns, batch: ColumnBatch, timestamps: Timestamps) {
    this.#candidates = candidates;
    this.#batch = batch;
    this.#timestamps = timestamps;
  }

  /**
   * Returns a mark for each position, or undefined if no row is marked. `edgesMs` lists, in
   * ascending order, the milliseconds within which a window begins or ends.
   */
  async mark(edgesMs: Float64Array, access: IndexAccess, pacer: Pacer) {
    const { targets, runs } = this.#candidates;
    for (let runIndex = 0; runIndex < targets.length; runIndex++) {
      if (edgesMs.length === 0 && runs[runIndex]!.isWhole) continue;
      const { span, overlaps } = targets[runIndex]!;
      if (span?.kind === "stored" && span.hasDeletes) {
        this.#markRange(runIndex, PENDING_DELETE, -Infinity, Infinity);
      } else if (overlaps === "many") {
        this.#markRange(runIndex, OVERLAP, -Infinity, Infinity);
      } else {
        this.#markCutEnds(runIndex);
        if (edgesMs.length > 0) this.#markWindowEdges(runIndex, edgesMs);
        if (overlaps !== undefined) await this.#markOverlaps(runIndex, overlaps, access, pacer);
      }
    }
    return this.#marks;
  }

  /** Marks the first and last millisecond of the target's time range, if they are incomplete. */
  #markCutEnds(runIndex: number): void {
    const target = this.#candidates.targets[runIndex]!;
    const run = this.#candidates.runs[runIndex]!;
    if (target.extent === undefined) return;
    const { low, high } = target.extent;
    // The index rounds timestamps up, so one of its milliseconds begins 1 ns after a whole
    // millisecond and ends on the next.
    if (startsInside(target, run) && (low - 1n) % NS_PER_MS !== 0n)
      this.#markRange(runIndex, WINDOW_EDGE, -Infinity, nsToMsCeil(low));
    if (endsInside(target, run) && high % NS_PER_MS !== 0n)
      this.#markRange(runIndex, WINDOW_EDGE, nsToMsCeil(high), Infinity);
  }

  /** Iterates over the run's rows or over the edges within it, whichever are fewer. */
  #markWindowEdges(runIndex: number, edgesMs: Float64Array): void {
    const { firstRow, rows } = this.#candidates.runs[runIndex]!;
    const { baseMs, offsets } = this.#timestamps;
    const first = lowerBound(edgesMs, baseMs + offsets[firstRow]!, 0, edgesMs.length);
    const lastMs = baseMs + offsets[firstRow + rows - 1]!;
    const end = lowerBound(edgesMs, lastMs + 1, first, edgesMs.length);
    if (end - first > rows) {
      const isEdge = (ms: number) => edgesMs[lowerBound(edgesMs, ms, first, end)] === ms;
      this.#markRange(runIndex, WINDOW_EDGE, -Infinity, Infinity, isEdge);
      return;
    }
    for (let edge = first; edge < end; edge++)
      this.#markRange(runIndex, WINDOW_EDGE, edgesMs[edge]!, edgesMs[edge]!);
  }

  /** Duplicates share a timestamp. Both copies are marked, and the text scan keeps one. */
  async #markOverlaps(
    runIndex: number,
    overlaps: readonly OrderedSpan[],
    access: IndexAccess,
    pacer: Pacer,
  ): Promise<void> {
    for (const { chunk, low, high } of overlaps) {
      const times = await chunk?.group.timestamps(access);
      const mayHaveRowAt = (ms: number) =>
        times === undefined || findRow(chunk!, times, ms) < findRow(chunk!, times, ms + 1);
      this.#markRange(runIndex, OVERLAP, nsToMsCeil(low), nsToMsCeil(high), mayHaveRowAt);
      await pacer.step();
    }
  }

  /** Marks the rows of run number `runIndex` from one millisecond to another, both inclusive. */
  #markRange(
    runIndex: number,
    mark: number,
    fromMs: number,
    lastMs: number,
    shouldMark?: (ms: number) => boolean,
  ): void {
    const { rows, bounds } = this.#batch;
    const { baseMs, offsets } = this.#timestamps;
    const firstRow = findRow(this.#candidates.runs[runIndex]!, this.#timestamps, fromMs);
    const end = bounds[runIndex + 1]!;
    const first = lowerBound(rows, firstRow, bounds[runIndex]!, end);
    for (let position = first; position < end; position++) {
      const ms = baseMs + offsets[rows[position]!]!;
      if (ms > lastMs) break;
      if (shouldMark !== undefined && !shouldMark(ms)) continue;
      this.#marks ??= new Uint8Array(rows.length);
      this.#marks[position] = mark;
    }
  }
}

/** The rows of a batch that are left to the text scan. */
export class TextRows {
  /** 1 for each position whose row needs its text. */
  readonly flags: Uint8Array;
  /** By the index of a run that has flagged rows: the reason for the first of them. */
  readonly reasons = new Map<number, string>();
  readonly #batch: ColumnBatch;

  constructor(batch: ColumnBatch) {
    this.flags = new Uint8Array(batch.rows.length);
    this.#batch = batch;
  }

  /** Flags the rows whose text one consumer needs. Flags accumulate over calls. */
  add({ tuples, outcomes }: BatchResult, { possible, certain }: RowMatch, marks?: Uint8Array) {
    // `possible` and `certain` are the same object if the index has decided every row.
    const isDecided =
      possible === certain && outcomes.every((outcome) => typeof outcome !== "string");
    if (isDecided && marks === undefined) return;
    const { rows, bounds } = this.#batch;
    let run = -1;
    for (let position = 0; position < rows.length; position++) {
      const outcome = outcomes[tuples[position]!];
      if (outcome === undefined || !hasRow(possible, rows[position]!)) continue;
      let reason = typeof outcome === "string" ? outcome : MARK_REASONS[marks?.[position] ?? 0];
      if (!reason && !hasRow(certain, rows[position]!))
        reason = "the index cannot decide a line filter";
      if (!reason) continue;
      this.flags[position] = 1;
      // Record a reason only for the first flagged row of each run.
      if (position < bounds[run + 1]!) continue;
      while (position >= bounds[run + 1]!) run++;
      if (!this.reasons.has(run)) this.reasons.set(run, reason);
    }
  }

  /** Returns the flagged rows of run number `runIndex`, counted from its `firstRow`. */
  listRun(runIndex: number, firstRow: number): number[] {
    const { rows, bounds } = this.#batch;
    const found: number[] = [];
    for (let position = bounds[runIndex]!; position < bounds[runIndex + 1]!; position++)
      if (this.flags[position] === 1) found.push(rows[position]! - firstRow);
    return found;
  }
}
