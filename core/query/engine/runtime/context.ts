/**
 * Defines the dependencies of a running query, and the Scanner interface through which it reads log
 * rows.
 */

import type { CacheRegion } from "../../../lib/cache/cache.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { StreamBlock, StreamId } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";
import type { ReadLease } from "../../../model/read-lease.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Span, StreamPass } from "../../../ports/log-source.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { LogConsumer, MetricScan } from "../plan/physical.ts";
import type { SourceSpan } from "../scan/scan-order.ts";
import type { CachedRows } from "../scan/scanned-chunks.ts";
import type { PassPlans } from "./pass-plans.ts";
import type { ListPermits } from "./stream-passes.ts";

export interface ScanContext {
  readonly search: ByteSearch;
  readonly clock: Clock;
  readonly stats: ScanStats;
  readonly memory: MemoryReservation;
  /** When aborted, the query rejects with the signal's reason at the next block. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Lets ingesters aggregate their own rows. The caller must then retry the query if it fails with
   * ReaderLost.
   */
  readonly allowsPushdown?: boolean;
  /** Ignores cached partial results, so that the statistics describe a full scan. */
  readonly bypassesCache?: boolean;
  /** A scan that lists more bytes of lines fails with status 412, before it reads any. */
  readonly maxBytes?: number | undefined;
  /** Lets scans over many streams take turns, so that their lists fit into memory. */
  readonly listPermits?: ListPermits | undefined;
  readonly passPlans?: PassPlans | undefined;
}

export type PipelineContext = Pick<ScanContext, "search" | "clock" | "signal">;

export interface QueryContext extends ScanContext {
  readonly scanner: Scanner;
  /** Past the series limit, the first series are returned with a warning in place of an error. */
  readonly partialSeries?: boolean;
}

export interface ScanRequest {
  readonly matchers: readonly Matcher[];
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  readonly direction: Direction;
  /**
   * The pipeline that will process the rows. The scanner may skip rows that this pipeline would
   * drop.
   */
  readonly consumer?: LogConsumer;
  /** A lease on the blocks' buffers. The blocks must not be used after the lease ends. */
  readonly lease?: ReadLease;
  /**
   * Set if the consumer needs no time order. Only the rows of one stream that share a timestamp
   * then keep their order.
   */
  readonly byStream?: boolean;
  /** Set if the consumer keeps only its first rows, and so can accept blocks ahead of their turn. */
  readonly cutoff?: Cutoff | undefined;
  /** The number of matching rows after which the consumer stops. It only guides prefetching. */
  readonly limit?: number;
  /** Restricts the scan to some streams. It may throw TooManyStreams before its first block. */
  readonly pass?: StreamPass | undefined;
  /** Lets a consumer without filters that needs only a sample choose among the listed spans. */
  readonly selectSpans?: <T extends ListedSpan>(spans: readonly T[]) => T[];
  /** Lets a consumer with filters say that it already has the earlier rows of each stream. */
  readonly starts?: StreamStarts | undefined;
}

export interface StreamStarts {
  /** The scanner calls it with all listed spans, before it reads any. False if all are needed whole. */
  begin(spans: readonly SourceSpan[]): boolean;
  /** The stream's rows before this time are not needed, though the scan may yield some. */
  get(stream: StreamId): bigint;
}

export interface ListedSpan {
  readonly stream: StreamId;
  readonly span?: Span | undefined;
}

/** Tells a scan which rows its consumer still needs. The consumer updates it during the scan. */
export interface Cutoff {
  /** Once it is set, rows beyond this timestamp, in the direction of the scan, are not needed. */
  time: bigint | undefined;
}

export interface ScannedBlock extends StreamBlock {
  /** Set on a block that comes ahead of its turn: the timestamp where later blocks may start. */
  readonly watermark?: bigint;
}

/**
 * An input such as a file, whose lines keep their original order even if their timestamps do not
 * ascend.
 */
export interface Sequence {
  /** The first timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** Read lazily and from the start. Each block is valid until the next is requested. */
  readonly blocks: AsyncIterable<SequenceBlock>;
  /** Called once if a merge finds that the times go backwards. */
  readonly onDisorder?: (() => void) | undefined;
}

/** Rows in the order of their sequence. Any of them may lie outside the requested range. */
export interface SequenceBlock extends StreamBlock {
  /** Set if this query must run on the block in place of the requested one. */
  readonly log?: LogConsumer["log"] | undefined;
  /** The line number of a row, from 1. Set if the scanner numbers lines. */
  readonly lineNumber?: ((row: number) => number) | undefined;
}

export interface Scanner {
  /**
   * Yields blocks in time order: by their first row in a forward scan, and by their last row in a
   * backward scan. Blocks that start outside the requested range come first, in any order. The blocks
   * of one stream are deduplicated and do not overlap. Rows always ascend within a block, and some
   * may lie outside the range. Ending the iteration stops the scan.
   */
  scan(request: ScanRequest, context: ScanContext): AsyncIterable<ScannedBlock>;
  /**
   * Set if the inputs are sequences, such as files. Log queries then keep the inputs' line order,
   * and `scan` sorts rows only within each block.
   */
  readonly sequences?: ((request: ScanRequest, context: ScanContext) => Sequence[]) | undefined;
  /**
   * Scans for a metric query, and adds the samples of the deduplicated rows to `leaves`, the plan's
   * range aggregations.
   */
  aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext): Promise<void>;
  /** Whether `aggregate` keeps the states of panes for later queries. */
  readonly cachesPanes?: boolean;
  /** Where log queries keep their rows. `scope` names the source, and the form of the rows. */
  readonly rowCache?:
    | { readonly region: CacheRegion<CachedRows>; readonly scope: string }
    | undefined;
}
