/** Turns a corrupt or unreachable object into a query warning instead of a failure. */
import { Corrupt, StoreUnreachable } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";
import { type AffectedRange, withAffectedRange } from "../../model/warnings.ts";

/**
 * Returns the error if it means that an object is corrupt or the store is unreachable. Rethrows any
 * other error.
 */
export function asUnreadableError(error: unknown): Corrupt | StoreUnreachable {
  if (error instanceof Corrupt || error instanceof StoreUnreachable) return error;
  throw error;
}

/**
 * Adds a query warning for an unreadable object. An outage warning omits the object's name, so that
 * it appears only once.
 */
export function warnUnreadable(
  stats: ScanStats | undefined,
  object: string,
  error: unknown,
  range: AffectedRange | undefined,
): void {
  const { message } = asUnreadableError(error);
  const cause = error instanceof StoreUnreachable ? message : `${object}: ${message}`;
  addWarning(stats, withAffectedRange(cause, range));
}
