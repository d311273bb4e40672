/** What a running query is given, and the interface through which it reads rows. */
import type { MemoryReservation } from "../../../lib/concurrency/memory-pool.ts";
import type { StreamBlock } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";
import type { ReadLease } from "../../../model/read-lease.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { LogConsumer, MetricScan } from "../plan/physical.ts";

export interface ScanContext {
  readonly search: ByteSearch;
  readonly clock: Clock;
  readonly stats: ScanStats;
  /** The query's reservation in the memory of all queries; without it only its own limit counts. */
  readonly memory?: MemoryReservation | undefined;
  /** When aborted, the query rejects with the signal's reason at the next block. */
  readonly signal?: AbortSignal | undefined;
  /** Ingesters may aggregate their own rows. The query must then be retried after ReaderLost. */
  readonly allowsPushdown?: boolean;
}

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
  /** Rows that this consumer would drop may be left out. */
  readonly consumer?: LogConsumer;
  /** Blocks are invalid once it has ended. */
  readonly loan?: ReadLease;
}

/** A stream with an order of its own, such as a file, whose timestamps may go back and forth. */
export interface Sequence {
  /** The first timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** Read lazily and from the start. Each block is valid until the next is requested. */
  readonly blocks: AsyncIterable<SequenceBlock>;
}

/** Rows in the order of their sequence. Any of them may lie outside the requested range. */
export interface SequenceBlock extends StreamBlock {
  /** The line number of a row, from 1. Set if the scanner numbers lines. */
  readonly lineNumber?: ((row: number) => number) | undefined;
}

export interface Scanner {
  /**
   * Blocks in order: forward by their first row, backward by their last. The blocks of one stream
   * do not overlap and hold no entry twice. Rows ascend within a block in both directions, and some
   * may lie outside the range. Leaving the loop stops the scan.
   */
  scan(request: ScanRequest, context: ScanContext): AsyncIterable<StreamBlock>;
  /**
   * Set if the streams have an order of their own. Log queries then keep that order, and `scan`
   * orders only the rows within each block.
   */
  readonly sequences?: ((request: ScanRequest, context: ScanContext) => Sequence[]) | undefined;
  /** Adds the samples of every row, once, to `leaves`, which are those of the plan. */
  aggregate(plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext): Promise<void>;
}
