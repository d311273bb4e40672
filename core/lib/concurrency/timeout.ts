/** Timeouts on the Clock port. `withTimeout` cancels late work; `waitAtMost` lets it continue. */
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";

export interface Timeout {
  readonly clock: Pick<Clock, "sleep" | "startTimer">;
  /** Infinity disables the timeout. */
  readonly ms: number;
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs `work` with a signal that aborts on timeout or when `timeout.signal` aborts. In both cases
 * the result rejects, even if `work` ignores its signal. The error is `createError()` on timeout,
 * and the abort reason otherwise.
 */
export async function withTimeout<T>(
  timeout: Timeout,
  work: (signal: AbortSignal) => Promise<T>,
  createError = (): Error => new Unavailable(`no response within ${timeout.ms / 1000}s`),
): Promise<T> {
  const { signal } = timeout;
  signal?.throwIfAborted();
  const controller = new AbortController();
  // The timer starts first, so that the synchronous part of the work counts too.
  const outcome = Promise.withResolvers<{ value: T }>();
  const waiting = waitAtMost(timeout, outcome.promise);
  // Wrapping the value distinguishes a result of undefined from a timeout.
  const run = async () => ({ value: await work(controller.signal) });
  run().then(outcome.resolve, outcome.reject);
  const result = await waiting;
  if (result !== undefined) return result.value;
  controller.abort(signal?.aborted ? signal.reason : createError());
  throw controller.signal.reason;
}

/** Resolves to the promise's value, or to undefined on timeout or abort. Leaves no timer behind. */
export async function waitAtMost<T>(
  { clock, ms, signal }: Timeout,
  promise: Promise<T> | undefined,
): Promise<T | undefined> {
  if (promise === undefined) return undefined;
  const result = Promise.withResolvers<T | undefined>();
  const giveUp = () => result.resolve(undefined);
  promise.then(result.resolve, result.reject);
  signal?.addEventListener("abort", giveUp);
  let cancelTimer: (() => void) | undefined;
  if (signal?.aborted) giveUp();
  else if (ms !== Infinity) cancelTimer = startTimer(clock, ms, giveUp);
  try {
    return await result.promise;
  } finally {
    signal?.removeEventListener("abort", giveUp);
    cancelTimer?.();
  }
}

/** Returns a function that ends the timer. Ending it may still call back. */
function startTimer(clock: Timeout["clock"], ms: number, callback: () => void): () => void {
  if (clock.startTimer !== undefined && ms > 0) return clock.startTimer(ms, callback);
  const timer = new AbortController();
  void clock.sleep(ms, timer.signal).then(callback);
  // Passing a reason saves the runtime from constructing an AbortError.
  return () => timer.abort(null);
}

/** The error of `AbortSignal.timeout`, for callers that recognize a timeout by its name. */
export function createTimeoutError(): Error {
  return new DOMException("deadline exceeded", "TimeoutError");
}
