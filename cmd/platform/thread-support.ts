/** Decides whether this process can start worker threads, how many, and which file they run. */

import { basename, dirname, join } from "node:path";
import { mainFile } from "../../adapters/runtime/bun/thread-pool.ts";
import { cpuLimit } from "./cgroup.ts";
import { memoryLimit } from "./memory.ts";
import { programState } from "./program-state.ts";

/** Threads are disabled below this memory limit, because each one needs tens of megabytes. */
const MIN_MEMORY_BYTES = 500 << 20;
/** A pool gets one thread for this much of the memory limit. */
const LIMIT_BYTES_PER_THREAD = 250 << 20;

/**
 * Whether the process's main file is lokits itself. Worker threads are started from that file or
 * one beside it, so they cannot be used from tests or from applications that import the library.
 */
const IS_PROGRAM = programState.isProgram && /^lokits(\.[jt]s|\.exe)?$/.test(basename(mainFile()));

export function canStartThreads(): boolean {
  return IS_PROGRAM && memoryLimit() >= MIN_MEMORY_BYTES;
}

/** Defined by scripts/build/bundles.ts, only in a bundle that has the threads' bundles beside it. */
declare const HAS_THREAD_BUNDLES: true | undefined;

/**
 * Returns the file that a thread with this entry module runs. Each thread reads a private copy of
 * its whole bundle, and that of the program would take 27 MB.
 */
export function threadProgram(entry: "thread" | "background-thread"): string {
  if (typeof HAS_THREAD_BUNDLES === "undefined") return mainFile();
  return join(dirname(mainFile()), `${entry}.js`);
}

/** Returns how many threads a pool may have: one for each core, if the memory limit allows it. */
export function maxPoolThreads(): number {
  return Math.max(1, Math.min(cpuLimit(), Math.floor(memoryLimit() / LIMIT_BYTES_PER_THREAD)));
}
