/** Reloads the tenants' overrides (`runtime_config`) while we run, with log lines and metrics of it. */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { TenantLimits } from "./tenant-limits.ts";

export interface ReloadParts {
  /** 0 is never. */
  readonly everyMs: number;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly signal: AbortSignal;
}

/** Overrides have been read once. A file that is wrong changes nothing; each warning is said once while it holds. */
export async function reloadLimits(limits: TenantLimits, parts: ReloadParts): Promise<void> {
  const { everyMs, clock, journal, meter, signal } = parts;
  let said: readonly string[] = [];
  let hash: string | undefined;
  const tell = () => {
    const { warnings } = limits.overrides;
    for (const text of warnings) if (!said.includes(text)) journal.log("warn", text);
    said = warnings;
    if (limits.sha256 === undefined) return;
    meter.gauge(SUCCESSFUL, 1);
    if (limits.sha256 === hash) return;
    if (hash !== undefined) meter.gauge(HASH, 0, { sha256: hash });
    hash = limits.sha256;
    meter.gauge(HASH, 1, { sha256: hash });
  };
  tell();
  while (everyMs > 0) {
    await clock.sleep(everyMs, signal);
    if (signal.aborted) return;
    try {
      await limits.reload();
      tell();
    } catch (error) {
      meter.gauge(SUCCESSFUL, 0);
      journal.log("warn", "overrides not reloaded", { err: error });
    }
  }
}

const SUCCESSFUL = "loki_runtime_config_last_reload_successful";
const HASH = "loki_runtime_config_hash";
