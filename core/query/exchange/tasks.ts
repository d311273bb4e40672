/**
 * Parts of queries as plain data: which lines, where their bytes lie, what is asked of them. A part is done on
 * this thread, on another one, or on another member; what comes back is plain data too.
 */

import type { MemoryClaim } from "../../concurrency/memory-pool.ts";
import type { ClockState } from "../../logfile/line-clock.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { ScanStats } from "../../model/stats.ts";
import type { Encoding } from "../../ports/codecs.ts";
import type { HeldBlock, Span, SpanData } from "../../ports/log-source.ts";
import type { Workers } from "../../ports/workers.ts";
import type { Filters } from "../../skip/block-filters.ts";
import type { MetricPart, MetricWork } from "../metric-work.ts";

export type PartTask = MetricTask | FilterTask | SkipTask | PackTask | TextTask;
export type PartResult = MetricResult | FilterResult | SkipResult | PackResult | TextResult;
export type PartWorkers = Workers<PartTask, PartResult>;

/** Bytes of lines that a part has: enough that telling a thread of it is nothing beside the work. */
export const PART_BYTES = 8 << 20;

export interface PartStream {
  readonly stream: StreamId;
  /** Oldest data first: of entries of one moment it tells which came before. */
  readonly spans: readonly PartSpan[];
}

export type PartSpan = Pick<Span, "minTime" | "maxTime" | "isFilling"> & {
  readonly data: SpanData;
  /** It may have rows beyond its bounds, which are another part's. */
  readonly isCut?: boolean;
};

/** Lines of a metric query, to be collected. */
export interface MetricTask {
  readonly kind: "metric";
  readonly work: MetricWork;
  readonly streams: readonly PartStream[];
  /** Roughly: what reading them takes. */
  readonly lineBytes: number;
  /** The memory that it may hold; 0 is no limit. */
  readonly memoryBytesMax: number;
  /** What its query holds of the memory of all queries. */
  readonly claim?: MemoryClaim;
}

export interface MetricResult {
  readonly part: MetricPart;
  readonly stats: ScanStats;
}

/** A span of which a log query wants some rows: all others stay where they were read. */
export interface FilterTask {
  readonly kind: "filter";
  readonly log: LogExpr;
  /** First nanosecond wanted, and the first that is not any more. */
  readonly from: bigint;
  readonly through: bigint;
  /** One stream with one span. */
  readonly streams: readonly PartStream[];
  readonly lineBytes: number;
}

export interface FilterResult {
  /** In the order of the span's blocks; those without such rows are left out. */
  readonly blocks: readonly Block[];
  /** Rows that were looked at. */
  readonly rows: number;
  readonly stats: ScanStats;
}

/** A chunk that gets a skip file, or blocks in memory. */
export interface SkipTask {
  readonly kind: "skip";
  readonly lines: Uint8Array | readonly HeldBlock[];
  /** Those that blocks have already. */
  readonly filters?: Filters | undefined;
  /** Nobody waits for it: it has the time that others leave. */
  readonly isIdle: boolean;
  readonly lineBytes: number;
}

export interface SkipResult {
  readonly bytes: Uint8Array | undefined;
}

/** A block that is compressed. */
export interface PackTask {
  readonly kind: "pack";
  readonly encoding: Encoding;
  readonly hard: boolean;
  readonly bytes: Uint8Array;
  readonly lineBytes: number;
}

export interface PackResult {
  readonly packed: Uint8Array;
}

/** Whole lines of a log file for a metric query. */
export interface TextTask {
  readonly kind: "text";
  readonly work: MetricWork;
  readonly stream: StreamId;
  readonly text: Uint8Array;
  /** What is known of the log's times where the text begins. */
  readonly clock: ClockState;
  /** Whether a stack trace is one line with the line before it. */
  readonly isMultiline: boolean;
  readonly lineBytes: number;
  readonly memoryBytesMax: number;
}

export interface TextResult extends MetricResult {
  readonly lines: number;
  /** Lines without a time, but for those that go on from others. */
  readonly untimed: number;
}
