/** Runs the bbolt CLI, which validates BoltDB files. `.ci/run` installs it. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const PROGRAM = join(homedir(), ".cache/lokits/go/bbolt");

/** The value for a test's `skip` option: a reason if bbolt is missing, and false otherwise. */
export const WITHOUT_BBOLT = existsSync(PROGRAM) ? false : "bbolt (Go) is not installed";

/** Runs a bbolt command and returns its output. Throws if the command fails. */
export function bbolt(...args: readonly string[]): string {
  return execFileSync(PROGRAM, args, { encoding: "utf8" });
}
