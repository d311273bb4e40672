/** Reads the file that an option such as `--ca-cert` names. */
import { readFileSync } from "node:fs";
import { UsageError } from "../terminal/flags.ts";

/** Throws UsageError when it cannot be read. */
export function readOptionFile(name: string, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`--${name} ${path} cannot be read: ${reason}`);
  }
}
