/**
 * Bounds a shutdown by `server.graceful_shutdown_timeout`, because supervisors kill a process that
 * stops too slowly. If the write-ahead log (WAL) holds all unflushed lines, the timeout is a hard
 * deadline. Otherwise stopping early would lose lines, so the shutdown continues for as long as the
 * object store responds.
 */

import { withTimeout } from "../../lib/concurrency/timeout.ts";
import type { Clock } from "../../ports/clock.ts";
import type { StoreCallTracker } from "../../storage/store/objects/shutdown-timeout.ts";

/**
 * How long shutdown waits for an unresponsive store when the WAL already has all lines. It is short
 * because Docker kills a container after ten seconds.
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
  /** How long a needed flush may wait for the store, if that is longer than `totalMs`. */
  readonly flushMs?: number;
  readonly calls: StoreCallTracker;
  readonly clock: Clock;
}

/**
 * Runs `stop`, passing it the time allowed for in-flight requests, and aborts store calls that
 * stall. Rejects after `totalMs` only if `canRelyOnWal` is set.
 */
export async function withShutdownTimeout(
  { totalMs, canRelyOnWal, flushMs = 0, calls, clock }: ShutdownOptions,
  stop: (waitMs: number) => Promise<void>,
): Promise<void> {
  // Cleanup gets at most a fifth of a short timeout.
  const waitMs = totalMs - Math.min(CLEANUP_MS, totalMs / 5);
  const done = new AbortController();
  void calls.enforceTimeouts(
    canRelyOnWal
      ? { stallTimeoutMs: Math.min(STORE_STALL_MS, waitMs), totalMs: waitMs }
      : { stallTimeoutMs: Math.max(waitMs, flushMs), totalMs: Number.POSITIVE_INFINITY },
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
