/** Query parameters and their validation. */

import { BadRequest } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import { NS_PER_MS } from "../../../model/time.ts";
import type { Direction } from "../../../ports/query-service.ts";

export interface QueryParams {
  /** Unix nanoseconds. An instant query has its time in both `start` and `end`. */
  readonly start: bigint;
  /** Exclusive for a log query, and the last step for a metric query. */
  readonly end: bigint;
  /** Nanoseconds between two evaluations; whole milliseconds. */
  readonly step: bigint;
  /**
   * The minimum time between the entries that a log query returns, in nanoseconds; 0 returns every
   * entry.
   */
  readonly interval: bigint;
  /** The maximum number of entries of a log query. */
  readonly limit: number;
  readonly direction: Direction;
  readonly instant: boolean;
  readonly limits: Limits;
}

/** The maximum number of points per series, as in Prometheus. */
export const MAX_STEPS = 11_000;

/** Throws BadRequest with Loki's text for an invalid range or step. */
export function checkParams(params: QueryParams): void {
  if (params.instant) return;
  if (params.end < params.start) {
    throw new BadRequest("end timestamp must not be before or equal to start time");
  }
  if (params.step < NS_PER_MS) {
    throw new BadRequest(
      "zero or negative query resolution step widths are not accepted. Try a positive integer",
    );
  }
  if ((params.end - params.start) / params.step > BigInt(MAX_STEPS)) {
    throw new BadRequest(
      "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter",
    );
  }
}
