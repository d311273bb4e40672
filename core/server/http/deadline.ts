import type { Clock } from "../../ports/clock.ts";

/**
 * Runs `work` with a signal that aborts with the outer signal, or with a TimeoutError after `ms`
 * milliseconds (0: never). The promise then rejects even if `work` ignores the signal.
 */
export async function withDeadline<T>(
  work: (signal: AbortSignal) => Promise<T>,
  options: { clock: Clock; ms: number; signal: AbortSignal },
): Promise<T> {
  const { clock, ms, signal } = options;
  const inner = new AbortController();
  const timer = new AbortController();
  const cancel = () => inner.abort(signal.reason);
  signal.addEventListener("abort", cancel, { once: true });
  if (signal.aborted) cancel();
  if (ms > 0) {
    void clock.sleep(ms, timer.signal).then(() => {
      if (!timer.signal.aborted) inner.abort(new DOMException("deadline exceeded", "TimeoutError"));
    });
  }
  try {
    return await Promise.race([work(inner.signal), rejectOnAbort(inner.signal)]);
  } finally {
    timer.abort();
    signal.removeEventListener("abort", cancel);
  }
}

function rejectOnAbort(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
}
