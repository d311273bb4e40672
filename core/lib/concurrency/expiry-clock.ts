import type { Clock } from "../../ports/clock.ts";

/**
 * Returns a clock, in milliseconds, for things that may expire early but never late. It advances
 * by at least the elapsed time, also if the wall clock is set back. It follows a step forward,
 * because the monotonic clock stands still while a machine is suspended.
 */
export function createExpiryClock(clock: Clock): () => number {
  let offsetMs = -Infinity;
  return () => {
    const ticksMs = clock.ticksMs();
    offsetMs = Math.max(offsetMs, clock.nowMs() - ticksMs);
    return ticksMs + offsetMs;
  };
}
