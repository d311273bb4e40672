/** Aborts a request that stalls or exceeds its total timeout. */
import { deferred } from "../../lib/concurrency/deferred.ts";
import type { Clock } from "../../ports/clock.ts";
import { NO_RESPONSE, RemoteFailure } from "./failure.ts";

export interface RequestTimeouts {
  /** How long a server may send nothing. */
  readonly silenceMs: number;
  /** The limit for the whole request; infinite for none. */
  readonly totalMs: number;
}

export interface RequestControl {
  readonly signal: AbortSignal;
  readonly progress: () => void;
}

/**
 * Runs a request under a signal of its own, which the caller's signal aborts too. Rejects in time even when
 * the request does not heed its signal.
 */
export async function withStallTimeout<T>(
  clock: Clock,
  { silenceMs, totalMs }: RequestTimeouts,
  request: (control: RequestControl) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  signal?.throwIfAborted();
  const startMs = clock.ticksMs();
  let lastProgressMs = startMs;
  const controller = new AbortController();
  const { promise, resolve, reject } = deferred<T>();
  const fail = (reason: unknown) => {
    reject(reason);
    controller.abort(reason);
  };
  const stop = () => fail(signal?.reason);
  const progress = () => {
    lastProgressMs = clock.ticksMs();
  };
  const deadline = {
    dueMs: () => Math.min(lastProgressMs + silenceMs, startMs + totalMs),
    expire: () => {
      const text = `no answer within ${Math.round(clock.ticksMs() - startMs)} ms`;
      fail(new RemoteFailure("Timeout", NO_RESPONSE, text));
    },
  };
  signal?.addEventListener("abort", stop);
  const cancelDeadline = setDeadline(clock, deadline);
  try {
    request({ signal: controller.signal, progress }).then(resolve, reject);
    return await promise;
  } finally {
    cancelDeadline();
    signal?.removeEventListener("abort", stop);
  }
}

// The deadline of a request in flight. Each has its own timer: an edge worker cannot share one between requests.

export interface Deadline {
  /** On the monotonic clock. It may move later, never earlier. */
  dueMs(): number;
  expire(): void;
}

/** Returns the function that cancels the deadline. */
export function setDeadline(clock: Clock, deadline: Deadline): () => void {
  const timer = new AbortController();
  void wait(clock, deadline, timer.signal);
  // Without a reason the runtime would build an exception.
  return () => timer.abort(null);
}

async function wait(clock: Clock, deadline: Deadline, cancelled: AbortSignal): Promise<void> {
  do {
    await clock.sleep(deadline.dueMs() - clock.ticksMs(), cancelled);
    if (cancelled.aborted) return;
  } while (deadline.dueMs() > clock.ticksMs());
  deadline.expire();
}
