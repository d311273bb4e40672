/** Time that passes only while nobody is at work, so that patience never depends on how quick the machine is. */
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import type { Clock } from "../../core/ports/clock.ts";

const TURN_MS = 5;
/** What passes in a turn: pauses and patience are twenty times as short as they say. */
const PASSED_MS = 20 * TURN_MS;

export function restingClock(isAtWork: () => boolean): Clock & Disposable {
  let ticksMs = 0;
  const waiting = new Set<() => void>();
  const timer = setInterval(() => {
    // Turns are counted, not measured: a process that stood still has not seen what came meanwhile.
    if (!isAtWork()) ticksMs += PASSED_MS;
    for (const look of waiting) look();
  }, TURN_MS);
  return {
    now: systemClock.now,
    nowMs: systemClock.nowMs,
    ticksMs: () => ticksMs,
    sleep: (ms, signal) => {
      const endMs = ticksMs + ms;
      return new Promise((resolve) => {
        const look = () => {
          if (ticksMs < endMs && !signal?.aborted) return;
          waiting.delete(look);
          signal?.removeEventListener("abort", look);
          resolve();
        };
        waiting.add(look);
        signal?.addEventListener("abort", look, { once: true });
        if (signal?.aborted) look();
      });
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}
