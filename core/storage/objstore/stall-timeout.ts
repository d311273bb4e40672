/** Aborts a request that stalls or exceeds its total timeout. */
import type { Clock } from "../../ports/clock.ts";
import { NO_RESPONSE, RemoteFailure } from "./failure.ts";

export interface RequestTimeouts {
  /** A request is aborted if the server sends nothing for this long. */
  readonly stallTimeoutMs: number;
  /** The limit for the whole request; infinite for none. */
  readonly totalMs: number;
}

export interface RequestControl {
  readonly signal: AbortSignal;
  /** Call this as bytes arrive, to reset the stall timeout. */
  readonly progress: () => void;
}

/**
 * Runs a request with a signal that aborts on a timeout or when the caller's signal aborts. The
 * result rejects promptly even if the request ignores its signal.
 */
export async function withStallTimeout<T>(
  clock: Clock,
  { stallTimeoutMs, totalMs }: RequestTimeouts,
  request: (control: RequestControl) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  signal?.throwIfAborted();
  const startMs = clock.ticksMs();
  let lastProgressMs = startMs;
  const controller = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const fail = (reason: unknown) => {
    reject(reason);
    controller.abort(reason);
  };
  const stop = () => fail(signal?.reason);
  const progress = () => {
    lastProgressMs = clock.ticksMs();
  };
  const deadline = {
    dueMs: () => Math.min(lastProgressMs + stallTimeoutMs, startMs + totalMs),
    expire: () => {
      const text = `no response within ${Math.round(clock.ticksMs() - startMs)} ms`;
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
  /**
   * Returns the deadline on the monotonic clock. Later calls may return a later time, but never an
   * earlier one.
   */
  dueMs(): number;
  expire(): void;
}

/** Calls `deadline.expire` when the deadline passes. Returns a function that cancels it. */
export function setDeadline(clock: Clock, deadline: Deadline): () => void {
  const timer = new AbortController();
  void wait(clock, deadline, timer.signal);
  // Passing a reason saves the runtime from constructing an AbortError.
  return () => timer.abort(null);
}

async function wait(clock: Clock, deadline: Deadline, cancelled: AbortSignal): Promise<void> {
  do {
    await clock.sleep(deadline.dueMs() - clock.ticksMs(), cancelled);
    if (cancelled.aborted) return;
  } while (deadline.dueMs() > clock.ticksMs());
  deadline.expire();
}
