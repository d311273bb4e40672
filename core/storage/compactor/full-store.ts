/**
 * Acquires the compactor's lease when the store is too full to write the lease object. Objects are
 * deleted one at a time until the write succeeds: first superseded lease objects ("terms"), then
 * unindexed chunks whose deletion delay has passed.
 *
 * Deleting without the lease is safe here. Acquisition is retried before each deletion and stops if
 * another process holds the lease, so no other compactor is running, and none can start until there
 * is space.
 */
import { Unavailable } from "../../model/errors.ts";
import { Lease, type LeaseHolder } from "./lease.ts";
import type { LeaseDeps } from "./lease-terms.ts";
import { listObsoleteTerms, TERM_MS } from "./lease-terms.ts";
import { deleteChunk, dueChunks, type SweepOptions } from "./sweep.ts";

/** Detects the out-of-space errors of disks and object stores. */
export function isStoreFull(error: unknown): boolean {
  return (
    error instanceof Unavailable && /\b(ENOSPC|EDQUOT|XMinioStorageFull)\b/.test(error.message)
  );
}

/**
 * Returns the lease or its holder, and the number of deleted objects. Throws Unavailable if nothing
 * can be deleted.
 */
export async function acquireLeaseOnFullStore(
  deps: LeaseDeps,
  sweepOptions: SweepOptions,
): Promise<{ readonly lease: Lease | LeaseHolder; readonly deleted: number }> {
  // Leave recent marks alone: they may come from a compactor whose lease has only just expired.
  const delayMs = Math.max(sweepOptions.delayMs, 2 * TERM_MS);
  let deletions: AsyncGenerator<() => Promise<void>> | undefined;
  for (let deleted = 0; ; deleted++) {
    try {
      return { lease: await Lease.acquire(deps), deleted };
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      deletions ??= safeDeletions({ ...sweepOptions, delayMs });
      const next = await deletions.next();
      if (next.done === true) {
        throw new Unavailable("store is full, and no space can be freed: no marked chunk is due", {
          cause: error,
        });
      }
      await next.value();
    }
  }
}

/**
 * Yields one function per object that is safe to delete. Calling the function deletes the object.
 */
async function* safeDeletions(sweepOptions: SweepOptions): AsyncGenerator<() => Promise<void>> {
  const { objects } = sweepOptions;
  for (const key of await listObsoleteTerms(objects)) yield () => objects.delete(key);
  for await (const chunk of dueChunks(sweepOptions)) yield () => deleteChunk(chunk, sweepOptions);
}
