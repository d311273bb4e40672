/**
 * Applies `server.graceful_shutdown_timeout` to the whole shutdown, even if the store hangs,
 * because supervisors kill a slow process.
 */

import { withTimeout } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";
import type { StoreCallTracker } from "../../storage/store/objects/shutdown-timeout.ts";

/**
 * How long an unresponsive store may delay a shutdown that does not need it. Docker kills after ten
 * seconds.
 */
const STORE_STALL_MS = 3000;
/** The time reserved for cleanup after requests and store calls have ended. */
const CLEANUP_MS = 2000;

export interface ShutdownOptions {
  readonly totalMs: number;
  /**
   * Whether the WAL has every unflushed line. If not, flushing continues as long as the store
   * responds.
   */
  readonly canRelyOnWal: boolean;
  readonly calls: StoreCallTracker;
  readonly clock: Clock;
}

/** `stop` receives the time allowed for requests in flight. Rejects when the timeout expires. */
export async function withShutdownTimeout(
  { totalMs, canRelyOnWal, calls, clock }: ShutdownOptions,
  stop: (waitMs: number) => Promise<void>,
): Promise<void> {
  const waitMs = totalMs - Math.min(CLEANUP_MS, totalMs / 5);
  const done = new AbortController();
  void calls.enforceTimeouts(
    canRelyOnWal
      ? { stallTimeoutMs: Math.min(STORE_STALL_MS, waitMs), totalMs: waitMs }
      : { stallTimeoutMs: waitMs, totalMs: Number.POSITIVE_INFINITY },
    done.signal,
  );
  try {
    await withTimeout(
      { clock, ms: canRelyOnWal ? totalMs : Infinity },
      () => stop(waitMs),
      () => new Error(`it took longer than server.graceful_shutdown_timeout, ${totalMs / 1000}s`),
    );
  } finally {
    done.abort();
  }
}
