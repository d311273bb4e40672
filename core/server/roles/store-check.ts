/** Makes the reads of a store warn while it is not the one that the data directory has recorded. */

import type { StoreBinding } from "../../ingest/ingester/store-binding.ts";
import { Unavailable } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import { COVERED_OUTAGE_PREFIX, withoutNotes } from "../../model/warnings.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";

const UNCHECKED = "the store has not confirmed its identity yet, so stored lines may be missing";

export function withStoreCheck(
  source: LogSource,
  binding: Pick<StoreBinding, "checkIfCheap" | "isUnchecked" | "mismatch">,
): LogSource {
  return wrapSource(async (read, { stats, signal }) => {
    // Calls in the same turn share one check. The read waits for it only briefly.
    const checked = binding.checkIfCheap(Infinity, signal);
    const hasResponded = await binding.checkIfCheap();
    const before = binding.mismatch;
    const result = await read(source);
    // A result that would pass for complete waits for a slow check. In an outage it either warns
    // anyway, or does not depend on the store.
    const { warnings = [] } = stats ?? {};
    const seemsComplete =
      withoutNotes(warnings).length === 0 &&
      !warnings.some((text) => text.startsWith(COVERED_OUTAGE_PREFIX));
    if (seemsComplete && (!hasResponded || binding.isUnchecked)) {
      await checked;
      // The read has succeeded, so a check that failed before it may succeed now.
      if (binding.isUnchecked && !signal?.aborted) await binding.checkIfCheap(Infinity, signal);
      signal?.throwIfAborted();
    }
    const mismatch =
      before ?? binding.mismatch ?? (seemsComplete && binding.isUnchecked ? UNCHECKED : undefined);
    if (mismatch === undefined) return result;
    if (stats === undefined) throw new Unavailable(mismatch);
    addWarning(stats, mismatch);
    return result;
  });
}
