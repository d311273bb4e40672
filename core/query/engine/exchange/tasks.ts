/**
 * The types of query tasks and their results. A task is one part of a query's scan, described as
 * plain data so that it can be sent to a worker thread.
 */

import type { TimestamperState } from "../../../analysis/logfile/line-timestamper.ts";
import type { TimeSpan } from "../../../analysis/logfile/time-span.ts";
import type { MemoryClaim } from "../../../lib/concurrency/memory-budget.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { IndexedGroup, MemorySpan, SpanData } from "../../../ports/log-source.ts";
import type { Workers } from "../../../ports/workers.ts";
import type { SharedGroups } from "../../../storage/segment/shared-groups.ts";
import type { GroupScan, OpenRows } from "../groups/whole-runs.ts";
import type { PartialResult } from "../operators/partial-aggregate.ts";
import type { PackedValueCounts } from "../operators/range/value-counts.ts";
import type { PackedColumns } from "../operators/text/extracted-columns.ts";
import type { ExtractionStep } from "../operators/text/extractor.ts";
import type { Consumer, MetricScan } from "../plan/physical.ts";
import type { LiteralSet } from "../plan/predicate.ts";

export type QueryTask = MetricTask | FilterTask | TextTask | ExtractTask | IndexTask;
export type TaskResult = PartialResult | FilterResult | TextResult | ExtractResult | IndexResult;

export interface TaskWorkers extends Workers<QueryTask, TaskResult> {
  /**
   * Returns workers that never use the calling thread, if there are any and a scan that costs as much
   * as this many bytes of lines is worth them.
   */
  findThreads?(lineBytes: number): Workers<QueryTask, TaskResult> | undefined;
}

/**
 * The target size of a task in bytes of log lines. At this size, the cost of sending it to a thread
 * is negligible.
 */
export const TASK_BYTES = 8 << 20;

export interface TaskStream {
  readonly stream: StreamId;
  /** Sorted with the oldest data first. Entries with equal timestamps follow this order. */
  readonly spans: readonly TaskSpan[];
}

/** A time range of one stream, such as a chunk, with its data already fetched. */
export type TaskSpan = Pick<MemorySpan, "minTime" | "maxTime" | "isFilling"> & {
  readonly data: SpanData;
  /** True if `data` may contain rows outside the time bounds. Those rows belong to another task. */
  readonly isCut?: boolean;
};

/** Computes a metric query's partial aggregates over some spans. */
export interface MetricTask {
  readonly kind: "metric";
  readonly plan: MetricScan;
  readonly streams: readonly TaskStream[];
  /** The size of the log lines, used as an estimate of the task's cost. */
  readonly lineBytes: number;
  /** The task's memory limit; 0 means unlimited. */
  readonly maxMemoryBytes: number;
  /** The query's reservation in the shared memory pool. */
  readonly claim: MemoryClaim;
}

/** Runs a log query's pipeline over some spans and returns the matching rows. */
export interface FilterTask {
  readonly kind: "filter";
  readonly log: LogExpr;
  readonly literals: readonly LiteralSet[];
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  /** Each element has at most one span. */
  readonly streams: readonly TaskStream[];
  readonly lineBytes: number;
}

/**
 * Filter tasks are for filters that match at most this fraction of the lines. Copying more between
 * threads would cost more than it saves, and take more memory than the compressed chunks do.
 */
export const MAX_MATCH_FRACTION = 0.3;

export interface FilterResult {
  /**
   * `blocks[i]` holds the matching rows of the task's `streams[i]`. Blocks without matches are
   * omitted. It is undefined if too many rows match, and the caller must read that span itself.
   */
  readonly blocks: (Block[] | undefined)[];
  /** Rows scanned. */
  readonly rows: number;
  readonly matchedRows: number;
  readonly stats: ScanStats;
}

/**
 * Computes a metric query's partial aggregates over a part of a log file that consists of whole
 * lines.
 */
export interface TextTask {
  readonly kind: "text";
  readonly plan: MetricScan;
  readonly stream: StreamId;
  readonly text: Uint8Array;
  /** The state of timestamp inference at the start of the text. */
  readonly clock: TimestamperState;
  /** Whether a stack trace is joined to the preceding line. */
  readonly isMultiline: boolean;
  readonly lineBytes: number;
  readonly maxMemoryBytes: number;
}

export interface TextResult extends PartialResult {
  readonly lines: number;
  /** Lines without a timestamp, not counting continuation lines. */
  readonly untimed: number;
  /**
   * The time range of the lines. Undefined if a timestamp was missing or had to be partly guessed.
   */
  readonly span: TimeSpan | undefined;
}

/** Parses the leading rows of some spans into columns, which the main thread caches. */
export interface ExtractTask {
  readonly kind: "extract";
  readonly steps: readonly ExtractionStep[];
  /** Each element has at most one span. */
  readonly streams: readonly TaskStream[];
  /** The number of rows to read from each. They follow each other in the columns. */
  readonly rowCounts: readonly number[];
  readonly lineBytes: number;
}

export interface ExtractResult {
  /** One element for each step that reads. Undefined if most lines were left undecided. */
  readonly columns: readonly PackedColumns[] | undefined;
  /** For each span, whether all its rows could be read. */
  readonly isComplete: readonly boolean[];
  readonly stats: ScanStats;
}

/** What a scan of the index needs in order to aggregate into leaves of its own. */
export interface IndexPlan {
  readonly consumers: readonly Consumer[];
  /** Undefined for a log query. */
  readonly metric: Pick<MetricTask, "plan" | "maxMemoryBytes"> | undefined;
  readonly claim: MemoryClaim;
}

/** Scans row groups of an ingester's parts. It reads their segments from the calling thread. */
export interface IndexTask extends IndexPlan {
  readonly kind: "index";
  readonly groups: SharedGroups;
  /** One element for each group. */
  readonly scans: readonly (Omit<GroupScan, "source"> & Pick<IndexedGroup, "runTable">)[];
  /** One stream of each class that the targets refer to. */
  readonly classes: readonly StreamId[];
  readonly lineBytes: number;
}

export interface IndexResult extends PartialResult {
  /** One element for each group. */
  readonly open: readonly OpenRows[];
  readonly valueCounts: PackedValueCounts | undefined;
}
