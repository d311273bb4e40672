/**
 * A test clock for a client that talks to a real local server. Its monotonic time stands still
 * while `isBusy` reports that the server is handling a request, so a slow machine causes no
 * timeouts. Otherwise it runs fast, which shortens backoffs and intended timeouts.
 */
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import type { Clock } from "../../core/ports/clock.ts";

const TICK_MS = 5;
/** Simulated time runs twenty times as fast as real time. */
const SIMULATED_TICK_MS = 20 * TICK_MS;

export function createIdleClock(isBusy: () => boolean): Clock & Disposable {
  let ticksMs = 0;
  const waiting = new Set<() => void>();
  const timer = setInterval(() => {
    // Add a fixed step instead of the elapsed real time. Otherwise a pause of this process would
    // time out requests whose responses have already arrived.
    if (!isBusy()) ticksMs += SIMULATED_TICK_MS;
    for (const wakeIfDue of waiting) wakeIfDue();
  }, TICK_MS);
  return {
    now: systemClock.now,
    nowMs: systemClock.nowMs,
    ticksMs: () => ticksMs,
    sleep: (ms, signal) => {
      const endMs = ticksMs + ms;
      return new Promise((resolve) => {
        const wakeIfDue = () => {
          if (ticksMs < endMs && !signal?.aborted) return;
          waiting.delete(wakeIfDue);
          signal?.removeEventListener("abort", wakeIfDue);
          resolve();
        };
        waiting.add(wakeIfDue);
        signal?.addEventListener("abort", wakeIfDue, { once: true });
        if (signal?.aborted) wakeIfDue();
      });
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
