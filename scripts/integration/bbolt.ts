/** Runs the bbolt CLI, which validates BoltDB files. `.ci/run` installs it. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const PROGRAM = join(homedir(), ".cache/lokits/go/bbolt");

/** For `skip` of a test: why it cannot run, or false. */
export const WITHOUT_BBOLT = existsSync(PROGRAM) ? false : "bbolt (Go) is not installed";

/** What `bbolt check` and the like print. Throws when they fail. */
export function bbolt(...args: readonly string[]): string {
  return execFileSync(PROGRAM, args, { encoding: "utf8" });
}
