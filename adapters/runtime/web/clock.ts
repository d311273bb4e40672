/**
 * The clock for edge workers. Unlike the system clock, it has no scheduler shared between requests,
 * because the platform may terminate any request's work at any time. Some platforms freeze time
 * between I/O operations, so `now` adds a nanosecond to keep increasing.
 */
import type { Clock } from "../../../core/ports/clock.ts";

let lastNs = 0n;

export const workerClock: Clock = {
  now: () => {
    const ns = BigInt(Date.now()) * 1_000_000n;
    lastNs = ns > lastNs ? ns : lastNs + 1n;
    return lastNs;
  },
  nowMs: () => Date.now(),
  ticksMs: () => performance.now(),
  sleep: (ms, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const end = () => {
        clearTimeout(timer);
        signal?.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, Math.min(ms, MAX_TIMER_MS));
      signal?.addEventListener("abort", end, { once: true });
    }),
};

/** The longest delay that setTimeout supports. */
const MAX_TIMER_MS = 2 ** 31 - 1;
