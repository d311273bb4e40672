import { mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Opens a temporary file and unlinks it immediately, so that it is freed even if the process is
 * killed.
 */
export function openUnnamedFile(): number {
  const directory = mkdtempSync(join(tmpdir(), "lokits-spill-"));
  const descriptor = openSync(join(directory, "spill"), "a+");
  try {
    rmSync(directory, { recursive: true });
  } catch {
    // Some file systems cannot remove an open file, which is no reason to fail.
  }
  return descriptor;
}
