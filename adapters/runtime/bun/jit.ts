/** Slows the growth of compiled code in a long-running process. */

import { every } from "./gc.ts";

const PERIOD_MS = 5 * 60_000;
/**
 * The cap keeps the delay short when code first becomes hot in an old process. Once it is reached,
 * rarely run code slowly accumulates again.
 */
const MAX_SCALE = 32;

/**
 * Raises the compilers' thresholds in proportion to the uptime, until the signal aborts. The engine
 * compiles a function once its total number of calls passes a threshold, so even one that runs once
 * a minute is compiled in the end, which costs memory and saves little time. With rising
 * thresholds, the rate of calls decides instead. Does nothing on a runtime without `setJITPolicy`.
 */
export function scaleJitThresholds(signal: AbortSignal): void {
  if (!globalThis.Bun?.unsafe.setJITPolicy) return;
  let periods = 1;
  every(PERIOD_MS, signal, () => Bun.unsafe.setJITPolicy(Math.min(++periods, MAX_SCALE)));
}
