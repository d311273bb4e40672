/**
 * Tells terminals from files and pipes. Short commands thereby avoid `process.stdout` and
 * `process.stderr`, whose first use loads the stream modules and takes about 10 ms.
 */
import { fstatSync } from "node:fs";
import { programState } from "./program-state.ts";

const STDERR = 2;

/** Whether the program is known to write to a file or pipe through this file descriptor. */
export function isRedirected(fd: number): boolean {
  if (!programState.isProgram || process.platform === "win32") return false;
  return !fstatSync(fd).isCharacterDevice();
}

export function isStderrTerminal(): boolean {
  return !isRedirected(STDERR) && process.stderr.isTTY === true;
}
