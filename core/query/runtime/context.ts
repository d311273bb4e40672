/** What a running query is given: where its lines come from, a clock, statistics, and the signal that ends it. */

import type { MemoryShare } from "../../concurrency/memory-pool.ts";
import type { ScanStats } from "../../model/stats.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MetricPart, MetricWork } from "../metric-work.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { Scanner } from "../scanner.ts";

export interface QueryContext {
  readonly scanner: Scanner;
  /** Reads the lines of metric queries in parts, wherever that is done; without it they come from the scanner. */
  readonly gather?: Gather;
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Counts what the query touched: the scanner what is read, execution what is left after the stages. */
  readonly stats: ScanStats;
  /** What the query holds of the memory of all queries; without it only its own limit counts. */
  readonly memory?: MemoryShare;
  /** Of more series than a query may have the first are given, with a warning, in place of an error. */
  readonly partialSeries?: boolean;
  /** When aborted, the query rejects with the signal's reason at the next block. */
  readonly signal?: AbortSignal;
}

export type GatherContext = Omit<QueryContext, "scanner" | "gather">;

/** What is counted on this thread may go straight into `leaves`, those of the work; the rest comes in parts. */
export type Gather = (
  work: MetricWork,
  context: GatherContext,
  leaves: readonly LeafRun[],
) => AsyncIterable<MetricPart>;
