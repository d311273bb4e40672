/**
 * The system clock. `Date.now()` has only millisecond resolution, so nanosecond timestamps are
 * computed as a base wall-clock time plus the monotonic time elapsed since then.
 */
import { uptime } from "node:os";
import { LoopScheduler, queryJob } from "../../../core/lib/concurrency/scheduler.ts";
import type { Clock } from "../../../core/ports/clock.ts";

/**
 * If the computed time differs from `Date.now()` by more than this, the wall clock was adjusted,
 * and the base time is reset.
 */
const MAX_DRIFT_MS = 100;

let baseWallMs = Date.now();
let baseTicksMs = performance.now();
let lastNs = 0n;

const scheduler = new LoopScheduler({
  ticksMs: () => performance.now(),
  nextIteration: (callback) => setImmediate(callback),
  // Ticks run before microtasks, unless a microtask has queued them.
  afterMicrotasks: (callback) => queueMicrotask(() => process.nextTick(callback)),
});

export const systemClock: Clock = {
  now,
  nowMs: () => Date.now(),
  ticksMs: () => performance.now(),
  uptimeMs: () => 1000 * uptime(),
  sleep,
  startTimer,
  scheduler,
};

/**
 * Returns Unix nanoseconds. The value strictly increases, so that entries keep their order, unless
 * the wall clock is set back.
 */
function now(): bigint {
  const elapsedMs = performance.now() - baseTicksMs;
  const currentMs = Date.now();
  if (Math.abs(baseWallMs + elapsedMs - currentMs) > MAX_DRIFT_MS) {
    baseWallMs = currentMs;
    baseTicksMs = performance.now();
    lastNs = 0n;
    return now();
  }
  const wholeMs = Math.floor(elapsedMs);
  const ns =
    BigInt(baseWallMs + wholeMs) * 1_000_000n +
    BigInt(Math.floor((elapsedMs - wholeMs) * 1_000_000));
  lastNs = ns > lastNs ? ns : lastNs + 1n;
  return lastNs;
}

/** The longest delay that setTimeout supports; a longer one fires immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  // `sleep(0)` yields to timers, I/O and other jobs. The signal identifies the calling job to the
  // scheduler.
  if (ms <= 0) return scheduler.yield(queryJob(signal));
  if (signal?.aborted) return;
  await new Promise<void>((resolve) => {
    const end = () => {
      cancelTimer();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const cancelTimer = startTimer(ms, end);
    signal?.addEventListener("abort", end, { once: true });
  });
}

function startTimer(ms: number, callback: () => void): () => void {
  let timer: ReturnType<typeof setTimeout>;
  const schedule = (leftMs: number) => {
    if (leftMs > MAX_TIMER_MS) timer = setTimeout(schedule, MAX_TIMER_MS, leftMs - MAX_TIMER_MS);
    else timer = setTimeout(callback, leftMs);
  };
  schedule(ms);
  return () => clearTimeout(timer);
}
