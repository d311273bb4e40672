/** Decides whether this process can start worker threads. */
import { basename } from "node:path";
import { mainFile } from "../../adapters/runtime/bun/thread-pool.ts";
import { memoryLimit } from "./memory.ts";
import { programState } from "./program-state.ts";

/** Threads are disabled below this memory limit, because each one needs tens of megabytes. */
const MIN_MEMORY_BYTES = 500 << 20;

/**
 * Whether the process's main file is lokits itself. Worker threads re-execute the main file, so
 * they cannot be used from tests or from applications that import the library.
 */
const IS_PROGRAM = programState.isProgram && /^lokits(\.[jt]s|\.exe)?$/.test(basename(mainFile()));

export function canStartThreads(): boolean {
  return IS_PROGRAM && memoryLimit() >= MIN_MEMORY_BYTES;
}
