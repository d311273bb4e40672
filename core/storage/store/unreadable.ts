/** Turns a corrupt or unreachable object into a query warning instead of a failure. */
import { Corrupt, StoreUnreachable } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";

/** Rethrows any other error. */
export function unreadable(error: unknown): Corrupt | StoreUnreachable {
  if (error instanceof Corrupt || error instanceof StoreUnreachable) return error;
  throw error;
}

/** An outage is reported once, not for each object. */
export function warnUnreadable(stats: ScanStats | undefined, object: string, error: unknown): void {
  const { message } = unreadable(error);
  addWarning(stats, error instanceof StoreUnreachable ? message : `${object}: ${message}`);
}
