/** Reads LOKITS_FAST_PATHS, with which tests switch off fast paths and lower their thresholds. */
import { configureFastPaths } from "../../core/model/fast-paths.ts";

/** Configures the calling thread. Throws if the variable is invalid. */
export function applyFastPathVariable(): void {
  try {
    configureFastPaths(process.env["LOKITS_FAST_PATHS"] ?? "");
  } catch (cause) {
    const { message } = cause as Error;
    throw new Error(`invalid value for the variable LOKITS_FAST_PATHS: ${message}`, { cause });
  }
}
