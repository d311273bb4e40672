/**
 * Asks Bun's collector for a run where there is much garbage. By itself it comes when there is up to three times as much
 * as there is in use. Node and Deno are left to themselves.
 */

import { releaseIdleBuffers } from "../../../core/lib/bytes/buffer-pool.ts";

/** The first run finds what is young, or sees some of it still in use; then there is another. */
const AGAIN_MS = 100;

const CAN_ASK = "Bun" in globalThis;
/** Started with `SERVER_ENGINE` of cmd/program.mjs it comes soon enough, and stops nobody. */
const IS_EAGER = CAN_ASK && "BUN_JSC_heapGrowthMaxIncrease" in process.env;
let isAsked = false;

/**
 * Beside the work of this thread, which is stopped for moments only; `atOnce` in place of it, which takes up to a
 * second where very much is in use.
 */
export function collectGarbage(atOnce: boolean): void {
  if (!CAN_ASK) return;
  if (atOnce) {
    Bun.gc(true);
    return;
  }
  if (isAsked) return;
  isAsked = true;
  Bun.gc(false);
  setTimeout(() => {
    isAsked = false;
    Bun.gc(false);
  }, AGAIN_MS).unref();
}

/** Memory that may be added before somebody looks for garbage in it: bytes, and the part of what there is. */
const GROWN_BYTES = 32 << 20;
const GROWN_PART = 1 / 8;
const LOOK_MS = 50;
/** A run in place of other work finds all garbage, and may take so long. */
const PAUSE_MS = 30;
/** When it took longer it is tried again after so many times as long: soon after a near miss, as a slow machine has them. */
const REST_MIN = 10;
const REST_MAX = 200;

/** For a process without the engine variables: collects whenever it has grown much, until the signal is aborted. */
export function watchGarbage(
  signal: AbortSignal,
  { grownBytes = GROWN_BYTES, pauseMs = PAUSE_MS } = {},
): void {
  if (!CAN_ASK || IS_EAGER) return;
  let least = process.memoryUsage.rss();
  let restMs = 0;
  every(LOOK_MS, signal, () => {
    const now = process.memoryUsage.rss();
    least = Math.min(least, now);
    restMs -= LOOK_MS;
    if (now - least < Math.max(grownBytes, GROWN_PART * least)) return;
    const tookMs = restMs > 0 ? collectBeside() : collectNow();
    if (tookMs > pauseMs) restMs = tookMs * Math.min(REST_MAX, REST_MIN * (tookMs / pauseMs) ** 5);
    // What is there after it counts as in use.
    least = process.memoryUsage.rss();
  });
}

const SPARE_LOOK_MS = 30_000;

/** Spare buffers are no garbage to the engine: they are given back when pushes have ceased, until the signal is aborted. */
export function watchSpares(signal: AbortSignal): void {
  every(SPARE_LOOK_MS, signal, releaseIdleBuffers);
}

/** Of its limit: a process that has more collects at once, when it has grown by the second part since it did so last. */
const NEAR_PART = 3 / 4;
const NEAR_GROWN_PART = 1 / 32;
/** Below half of it: looking often would be a fifth of what an idle process does. */
const FAR_LOOK_MS = 400;

/**
 * The engine lets garbage lie whatever the limit is, and beyond that the process is killed. So near it garbage goes in
 * place of other work, for half of the time at most.
 */
export function watchLimit(signal: AbortSignal, limit: number): void {
  if (!CAN_ASK) return;
  let least = 0;
  const look = () => {
    if (signal.aborted) return;
    const now = process.memoryUsage.rss();
    least = Math.min(least, now);
    let waitMs = now < limit / 2 ? FAR_LOOK_MS : LOOK_MS;
    if (now >= Math.max(NEAR_PART * limit, least + NEAR_GROWN_PART * limit)) {
      waitMs = Math.max(LOOK_MS, collectNow());
      least = process.memoryUsage.rss();
    }
    setTimeout(look, waitMs).unref();
  };
  look();
}

/** Until the signal is aborted. It keeps no process from ending. */
function every(ms: number, signal: AbortSignal, look: () => void): void {
  const timer = setInterval(look, ms).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
}

function collectBeside(): number {
  collectGarbage(false);
  return 0;
}

/** Milliseconds of this thread's processor time: on a busy machine others have theirs meanwhile. */
function collectNow(): number {
  const before = process.threadCpuUsage();
  collectGarbage(true);
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1000;
}
