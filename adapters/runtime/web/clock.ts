/**
 * The clock of workers. Their requests may end at any moment with all that they began, so nobody waits in a queue that
 * another request would have to empty. Some platforms let time stand still between two answers of the network.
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
      const timer = setTimeout(end, Math.min(ms, TIMER_MS_MAX));
      signal?.addEventListener("abort", end, { once: true });
    }),
};

const TIMER_MS_MAX = 2 ** 31 - 1;
