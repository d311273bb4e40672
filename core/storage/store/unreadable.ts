/** A damaged or unreachable object costs its own lines, not the query, whose result names it. */
import { Away, Corrupt } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";

/** Rethrows any other error. */
export function unreadable(error: unknown): Corrupt | Away {
  if (error instanceof Corrupt || error instanceof Away) return error;
  throw error;
}

/** An outage is reported once, not for each object. */
export function warnUnreadable(stats: ScanStats | undefined, object: string, error: unknown): void {
  const { message } = unreadable(error);
  addWarning(stats, error instanceof Away ? message : `${object}: ${message}`);
}
