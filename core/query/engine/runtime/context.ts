/** Defines the dependencies of a running scan. */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { PassPlans } from "./pass-plans.ts";
import type { ListPermits } from "./stream-passes.ts";

export interface ScanContext {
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

export type PipelineContext = Pick<ScanContext, "clock" | "signal">;
