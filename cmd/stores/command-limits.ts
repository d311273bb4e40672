/** The limits of commands that read a bucket or files without a server. */

import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import type { Limits, LimitsProvider } from "../../core/model/limits.ts";

/**
 * A value of 0 disables a limit. Commands run on the user's own machine, so only memory and the
 * number of points are bounded.
 */
const LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  maxEntriesLimitPerQuery: 0,
  maxQueryLengthMs: 0,
  maxQuerySeries: 0,
  maxChunksPerQuery: 0,
  queryTimeoutMs: 0,
};

export const COMMAND_LIMITS: LimitsProvider = { of: () => LIMITS };
