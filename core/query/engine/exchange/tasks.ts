/** Tasks: parts of a scan as plain data, which run on this thread or on another. */

import type { TimestamperState } from "../../../analysis/logfile/line-timestamper.ts";
import type { TimeSpan } from "../../../analysis/logfile/time-span.ts";
import type { MemoryClaim } from "../../../lib/concurrency/memory-pool.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { MemorySpan, SpanData } from "../../../ports/log-source.ts";
import type { Workers } from "../../../ports/workers.ts";
import type { MetricResult } from "../operators/partial-aggregate.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { LiteralSet } from "../plan/predicate.ts";

export type QueryTask = MetricTask | FilterTask | TextTask;
export type TaskResult = MetricResult | FilterResult | TextResult;
export type TaskWorkers = Workers<QueryTask, TaskResult>;

/** Bytes of lines in a task: enough that sending it to a thread costs little beside the work. */
export const TASK_BYTES = 8 << 20;

export interface TaskStream {
  readonly stream: StreamId;
  /** Oldest data first, which orders entries with equal timestamps. */
  readonly spans: readonly TaskSpan[];
}

export type TaskSpan = Pick<MemorySpan, "minTime" | "maxTime" | "isFilling"> & {
  readonly data: SpanData;
  /** The data may have rows outside the bounds, which belong to another task. */
  readonly isCut?: boolean;
};

/** Spans of a metric query, for partial aggregation. */
export interface MetricTask {
  readonly kind: "metric";
  readonly plan: MetricScan;
  readonly streams: readonly TaskStream[];
  /** An estimate of the work. */
  readonly lineBytes: number;
  /** The memory that it may hold; 0 is no limit. */
  readonly memoryBytesMax: number;
  /** The query's reservation in the shared memory pool. */
  readonly claim?: MemoryClaim;
}

/** Spans of a log query, of which only the rows that pass its pipeline are returned. */
export interface FilterTask {
  readonly kind: "filter";
  readonly log: LogExpr;
  readonly literals: readonly LiteralSet[];
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  /** Each has one span at most. */
  readonly streams: readonly TaskStream[];
  readonly lineBytes: number;
}

export interface FilterResult {
  /** For each of the task's streams, the matches of each block that has any. */
  readonly blocks: Block[][];
  /** Rows scanned. */
  readonly rows: number;
  readonly stats: ScanStats;
}

/** Whole lines of a log file for a metric query. */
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
  readonly memoryBytesMax: number;
}

export interface TextResult extends MetricResult {
  readonly lines: number;
  /** Lines without a timestamp, not counting continuation lines. */
  readonly untimed: number;
  /** Undefined if a timestamp was missing or needed an assumption. */
  readonly span: TimeSpan | undefined;
}
