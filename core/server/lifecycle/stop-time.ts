/** `server.graceful_shutdown_timeout` is for the whole stop, whatever the store does: supervisors have as little patience. */
import type { Clock } from "../../ports/clock.ts";
import type { StoreCalls } from "../../storage/store/objects/calls.ts";

/** How long a silent store holds up a stop that needs nothing of it. Docker kills after ten seconds. */
const SILENCE_MS = 3000;
/** What is left of the time when requests and calls have ended. */
const REST_MS = 2000;

export interface StopTime {
  readonly totalMs: number;
  /** Whether the log of writes has all that the store has not. If not, lines go to the store while it answers. */
  readonly isKept: boolean;
  readonly calls: StoreCalls;
  readonly clock: Clock;
}

/** `stop` is given how long requests may take. Rejects when its time is over. */
export async function withinTime(
  { totalMs, isKept, calls, clock }: StopTime,
  stop: (waitMs: number) => Promise<void>,
): Promise<void> {
  const waitMs = totalMs - Math.min(REST_MS, totalMs / 5);
  const done = new AbortController();
  void calls.bound(
    isKept
      ? { silenceMs: Math.min(SILENCE_MS, waitMs), totalMs: waitMs }
      : { silenceMs: waitMs, totalMs: Number.POSITIVE_INFINITY },
    done.signal,
  );
  const late = async () => {
    await clock.sleep(totalMs, done.signal);
    if (done.signal.aborted) return;
    const seconds = totalMs / 1000;
    throw new Error(`it took longer than server.graceful_shutdown_timeout, ${seconds}s`);
  };
  try {
    await Promise.race([stop(waitMs), ...(isKept ? [late()] : [])]);
  } finally {
    done.abort();
  }
}
