/**
 * Triggers Bun's garbage collector, which by default lets garbage reach three times the live heap.
 * Does nothing on Node and Deno.
 */

import { releaseIdleBuffers, releasePooledBuffers } from "../../../core/lib/bytes/buffer-pool.ts";
import { addSharedPoll } from "./shared-poll.ts";

/** The delay before a second collection. One is not enough, because it frees only young objects. */
const SECOND_PASS_MS = 100;

const CAN_COLLECT = "Bun" in globalThis;
/**
 * With the `SERVER_ENGINE` variables of cmd/engine-settings.mjs, the collector already runs early
 * and concurrently.
 */
const IS_EAGER = CAN_COLLECT && "BUN_JSC_heapGrowthMaxIncrease" in process.env;
let isPending = false;

/**
 * Starts a concurrent collection, which causes only short pauses. With `blocking`, it collects
 * synchronously instead, which can take a second on a large heap.
 */
export function collectGarbage(blocking: boolean): void {
  if (!CAN_COLLECT) return;
  if (blocking) {
    Bun.gc(true);
    return;
  }
  if (isPending) return;
  isPending = true;
  Bun.gc(false);
  setTimeout(() => {
    isPending = false;
    Bun.gc(false);
  }, SECOND_PASS_MS).unref();
}

/** The growth that triggers a collection, in bytes and as a fraction of the resident size. */
const GROWN_BYTES = 32 << 20;
const GROWTH_RATIO = 1 / 8;
const POLL_MS = 50;
/** The pause budget of a blocking collection. */
const PAUSE_BUDGET_MS = 30;
/**
 * After a blocking collection exceeds the pause budget, only concurrent ones run for a cooldown
 * period. That period is 10 to 200 times the pause, depending on how far the budget was exceeded.
 */
const MIN_COOLDOWN_FACTOR = 10;
const MAX_COOLDOWN_FACTOR = 200;

/**
 * Collects garbage whenever the resident size has grown significantly, until the signal aborts.
 * Does nothing if the engine already collects eagerly (see IS_EAGER).
 */
export function watchGarbage(
  signal: AbortSignal,
  { grownBytes = GROWN_BYTES, pauseMs = PAUSE_BUDGET_MS } = {},
): void {
  if (!CAN_COLLECT || IS_EAGER) return;
  let baseline = process.memoryUsage.rss();
  let cooldownMs = 0;
  every(POLL_MS, signal, () => {
    const rss = process.memoryUsage.rss();
    baseline = Math.min(baseline, rss);
    cooldownMs -= POLL_MS;
    if (rss - baseline < Math.max(grownBytes, GROWTH_RATIO * baseline)) return;
    const tookMs = cooldownMs > 0 ? collectConcurrently() : collectBlocking();
    // With the fifth power, the factor reaches its maximum at about 1.8 times the budget.
    if (tookMs > pauseMs)
      cooldownMs =
        tookMs * Math.min(MAX_COOLDOWN_FACTOR, MIN_COOLDOWN_FACTOR * (tookMs / pauseMs) ** 5);
    // What remains becomes the new baseline.
    baseline = process.memoryUsage.rss();
  });
}

const POOL_POLL_MS = 30_000;

/** Periodically releases idle pooled buffers, which the collector sees as live. */
export function watchBufferPool(signal: AbortSignal): void {
  every(POOL_POLL_MS, signal, releaseIdleBuffers);
}

/** Above this fraction of the memory limit, `watchLimit` starts to run blocking collections. */
const NEAR_RATIO = 3 / 4;
/** A large process waits until only this much is free, since its collections take a second. */
const NEAR_FREE_BYTES = 160 << 20;
const NEAR_FREE_RATIO = 1 / 8;
/** The growth since the last collection, as a fraction of the limit, that triggers the next one. */
const NEAR_GROWTH_RATIO = 1 / 32;
/** If that is more, it may grow by this share of the memory that is free beyond a reserve. */
const SPARE_GROWTH_RATIO = 1 / 2;
const MIN_FREE_BYTES = 96 << 20;
/**
 * Bun's allocator returns the free parts of its pages only while the thread sleeps. A long query
 * never lets it sleep, so each collection near the limit is followed by a pause of this length.
 */
const ALLOCATOR_PAUSE_MS = 5;
/** Indexing random text leaves garbage at nearly this rate. */
const MAX_BYTES_PER_MS = 2 << 20;
/** With less free memory than this, one more step of such work could pass the limit. */
const CRITICAL_FREE_BYTES = 56 << 20;
const MAX_CRITICAL_RATIO = 1 / 4;
const MIN_POLL_MS = 5;
/** A thread that has used less CPU time since the last poll is idle, and is not woken early. */
const BUSY_CPU_MS = 2;

/**
 * Runs blocking collections when memory use nears `limit`. The engine does not know the limit, so
 * garbage alone could otherwise get the process killed. Unless memory is critically short, they take
 * at most half of the time. Returns a function that checks at once, for code that allocates faster
 * than the polling. Its argument is the memory that the caller is about to allocate.
 */
export function watchLimit(
  signal: AbortSignal,
  limit: number,
  onCollected = () => {},
  measureAnonymous = () => process.memoryUsage.rss(),
): (expectedBytes: number) => void {
  if (!CAN_COLLECT) return () => {};
  let baseline = 0;
  /** The resident pages of files, which the kernel drops before it kills a process. */
  let mappedBytes = Math.max(0, process.memoryUsage.rss() - measureAnonymous());
  let restsUntilMs = 0;
  const criticalFreeBytes = Math.min(CRITICAL_FREE_BYTES, MAX_CRITICAL_RATIO * limit);
  const bytesUntilCritical = (rss: number) => limit + mappedBytes - criticalFreeBytes - rss;
  const collect = () => {
    releasePooledBuffers();
    const tookMs = collectBlocking();
    Bun.sleepSync(ALLOCATOR_PAUSE_MS);
    restsUntilMs = performance.now() + Math.max(POLL_MS, tookMs);
    baseline = process.memoryUsage.rss();
    mappedBytes = baseline - measureAnonymous();
    onCollected();
  };
  /** Collects if necessary, and returns the resident size. */
  const check = (expectedBytes: number, mayRest: boolean) => {
    const rss = process.memoryUsage.rss();
    baseline = Math.min(baseline, rss);
    if (rss < limit / 2) return rss;
    if (rss + expectedBytes < findNextCollection({ limit, baseline, mappedBytes })) return rss;
    if (mayRest && bytesUntilCritical(rss) > 0 && performance.now() < restsUntilMs) return rss;
    collect();
    return baseline;
  };
  let hasTimer = false;
  let polledCpuMs = 0;
  const poll = () => {
    const rss = signal.aborted ? 0 : check(0, true);
    // Below half of the limit, the shared poll will do.
    hasTimer = !signal.aborted && rss >= limit / 2;
    if (!hasTimer) return;
    const cpuMs = readThreadCpuMs();
    const isIdle = cpuMs - polledCpuMs < BUSY_CPU_MS;
    polledCpuMs = cpuMs;
    const safeMs = isIdle ? POLL_MS : bytesUntilCritical(rss) / MAX_BYTES_PER_MS;
    setTimeout(poll, Math.max(MIN_POLL_MS, Math.min(POLL_MS, safeMs))).unref();
  };
  poll();
  addSharedPoll(signal, () => {
    if (!hasTimer) poll();
  });
  return (expectedBytes) => void check(expectedBytes, false);
}

/** Returns the resident size at which to collect. `baseline` is the least since the last collection. */
export function findNextCollection({
  limit,
  baseline,
  mappedBytes,
}: Record<"limit" | "baseline" | "mappedBytes", number>): number {
  const freeBytes = Math.max(NEAR_FREE_BYTES, NEAR_FREE_RATIO * limit);
  const spareBytes = SPARE_GROWTH_RATIO * (limit - baseline + mappedBytes - MIN_FREE_BYTES);
  const nearBytes = Math.max(NEAR_RATIO * limit, limit + mappedBytes - freeBytes);
  return Math.max(nearBytes, baseline + Math.max(NEAR_GROWTH_RATIO * limit, spareBytes));
}

/** Repeats until the signal aborts, without keeping the process alive. */
export function every(ms: number, signal: AbortSignal, poll: () => void): void {
  const timer = setInterval(poll, ms).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
}

/** Returns 0 as the length of the pause, so that it never starts a cooldown. */
function collectConcurrently(): number {
  collectGarbage(false);
  return 0;
}

/**
 * Runs a blocking collection and returns its CPU time in milliseconds. Wall time would mislead on a
 * busy machine.
 */
function collectBlocking(): number {
  const beforeMs = readThreadCpuMs();
  collectGarbage(true);
  return readThreadCpuMs() - beforeMs;
}

function readThreadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
