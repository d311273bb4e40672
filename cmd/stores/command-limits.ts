/**
 * The query limits for CLI commands that read a bucket or files without a server. A server's limits
 * protect its tenants from each other. A command has only one user, so most of them are lifted.
 */

import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import type { Limits, LimitsProvider } from "../../core/model/limits.ts";

/** A value of 0 disables a limit. */
const LIMITS: Limits = {
  ...DEFAULT_LIMITS,
  maxEntriesLimitPerQuery: 0,
  maxQueryLengthMs: 0,
  maxQuerySeries: 0,
  maxChunksPerQuery: 0,
  queryTimeoutMs: 0,
};

/** Gives every tenant the same limits. */
export const COMMAND_LIMITS: LimitsProvider = { forTenant: () => LIMITS };
