/** Whether this process can start worker threads. */
import { basename } from "node:path";
import { mainFile } from "../../adapters/runtime/bun/thread-pool.ts";
import { memoryLimit } from "./memory.ts";
import { programState } from "./program-state.ts";

/** A thread needs some tens of megabytes for itself. */
const MIN_MEMORY_BYTES = 500 << 20;

/** A thread runs the program's own file, which tests and users of the library do not have. */
const IS_PROGRAM = programState.isProgram && /^lokits(\.[jt]s|\.exe)?$/.test(basename(mainFile()));

export function canStartThreads(): boolean {
  return IS_PROGRAM && memoryLimit() >= MIN_MEMORY_BYTES;
}
