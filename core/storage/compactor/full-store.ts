/**
 * Acquires the lease on a store that is too full to write it. Objects are deleted one at a time,
 * without the lease, until it fits: first obsolete lease terms, then unindexed chunks whose marks
 * are due.
 *
 * Acquisition is retried before each deletion and stops if another process holds the lease. So no
 * other compactor is running, and none can start until there is space.
 */
import { Unavailable } from "../../model/errors.ts";
import { Lease, type LeaseDeps, type LeaseHolder, listObsoleteTerms, TERM_MS } from "./lease.ts";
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
  sweeping: SweepOptions,
): Promise<{ readonly lease: Lease | LeaseHolder; readonly deleted: number }> {
  // Skip the marks of a compactor whose lease has only just expired.
  const delayMs = Math.max(sweeping.delayMs, 2 * TERM_MS);
  let deletions: AsyncGenerator<() => Promise<void>> | undefined;
  for (let deleted = 0; ; deleted++) {
    try {
      return { lease: await Lease.take(deps), deleted };
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      deletions ??= safeDeletions({ ...sweeping, delayMs });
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

async function* safeDeletions(sweeping: SweepOptions): AsyncGenerator<() => Promise<void>> {
  const { objects } = sweeping;
  for (const key of await listObsoleteTerms(objects)) yield () => objects.delete(key);
  for await (const chunk of dueChunks(sweeping)) yield () => deleteChunk(chunk, sweeping);
}
