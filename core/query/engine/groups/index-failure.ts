import { Corrupt, StoreUnreachable, Unavailable } from "../../../model/errors.ts";

/**
 * Whether an error means that the index cannot be read, so that the scan should read the chunks
 * instead.
 */
export function isIndexFailure(error: unknown): boolean {
  return (
    error instanceof Corrupt || error instanceof Unavailable || error instanceof StoreUnreachable
  );
}
