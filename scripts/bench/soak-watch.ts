/**
 * Preloaded into a server under test. Every second it sends the heap size and the worst event loop
 * lag to the parent process.
 */
import { heapStats } from "bun:jsc";

export interface RuntimeSample {
  /** Bytes of the heap and of the buffers that it owns. */
  readonly heap: number;
  /** Bytes of buffers among them. */
  readonly extra: number;
  readonly objects: number;
  readonly lateMs: number;
  /** The part of the lag during which the event loop's thread was on a CPU. */
  readonly busyMs: number;
}

const TICK_MS = 10;
const REPORT_INTERVAL_MS = 1000;
/** Heap statistics block the event loop, so they are collected only for every fifth report. */
const COUNT_EVERY = 5;

let late = 0;
let busy = 0;
let rounds = 0;
let counted = { heap: 0, extra: 0, objects: 0 };
let before = performance.now();
let used = usedMs();
setInterval(() => {
  const now = performance.now();
  const usedNow = usedMs();
  const lateMs = now - before - TICK_MS;
  late = Math.max(late, lateMs);
  busy = Math.max(busy, Math.min(lateMs, usedNow - used));
  before = now;
  used = usedNow;
}, TICK_MS).unref();
setInterval(() => {
  if (process.env["SOAK_NO_HEAP"] === undefined && rounds++ % COUNT_EVERY === 0) {
    const { heapSize, extraMemorySize, objectCount } = heapStats();
    counted = { heap: heapSize, extra: extraMemorySize, objects: objectCount };
    before = performance.now();
    used = usedMs();
  }
  process.send?.({ ...counted, lateMs: late, busyMs: busy } satisfies RuntimeSample);
  late = 0;
  busy = 0;
}, REPORT_INTERVAL_MS).unref();

function usedMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
