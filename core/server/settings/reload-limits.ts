/** Periodically reloads the tenant overrides (`runtime_config`), with logging and metrics. */
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { TenantLimits } from "./tenant-limits.ts";

export interface ReloadDeps {
  /** The reload interval. 0 disables reloading. */
  readonly everyMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly signal: AbortSignal;
}

/**
 * Expects the overrides to be loaded already. An invalid file changes nothing, and a persisting
 * warning is logged once.
 */
export async function reloadLimits(limits: TenantLimits, deps: ReloadDeps): Promise<void> {
  const { everyMs, clock, logger, meter, signal } = deps;
  let logged: readonly string[] = [];
  let hash: string | undefined;
  const report = () => {
    const { warnings } = limits.overrides;
    for (const text of warnings) if (!logged.includes(text)) logger.log("warn", text);
    logged = warnings;
    if (limits.sha256 === undefined) return;
    meter.gauge(SUCCESS_METRIC, 1);
    if (limits.sha256 === hash) return;
    if (hash !== undefined) meter.gauge(HASH_METRIC, 0, { sha256: hash });
    hash = limits.sha256;
    meter.gauge(HASH_METRIC, 1, { sha256: hash });
  };
  report();
  while (everyMs > 0) {
    await clock.sleep(everyMs, signal);
    if (signal.aborted) return;
    try {
      await limits.reload();
      report();
    } catch (error) {
      meter.gauge(SUCCESS_METRIC, 0);
      logger.log("warn", "overrides not reloaded", { err: error });
    }
  }
}

const SUCCESS_METRIC = "loki_runtime_config_last_reload_successful";
const HASH_METRIC = "loki_runtime_config_hash";
