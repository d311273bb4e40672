/**
 * Gives the present date to marks and receipts that a wrong clock has dated in the future. Their
 * chunks would otherwise stay until then, and no delete request would wait for them.
 */
import type { Clock } from "../../ports/clock.ts";
import type { DeleteRequests, RewrittenRequest } from "../../ports/delete-requests.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { formatTimestampedKey, MARKS_PREFIX, parseKeyId } from "./keys.ts";
import { listMarkKeys } from "./marks.ts";

/** The new key keeps the ID of the old one, by which a sweep recognizes a move in progress. */
export async function redateMarks(store: ObjectStore, clock: Clock): Promise<void> {
  for (const key of (await listMarkKeys(store, clock.nowMs())).notDue) {
    const bytes = await store.get(key);
    if (bytes === undefined) continue;
    await store.put(formatTimestampedKey(MARKS_PREFIX, clock.nowMs(), parseKeyId(key)), bytes);
    await store.delete(key);
  }
}

/**
 * Returns the requests that wait for the sweep. Call it after `redateMarks`, since a request waits
 * for the marks up to the date of its receipt.
 */
export async function redateReceipts(
  requests: DeleteRequests,
  clock: Clock,
): Promise<RewrittenRequest[]> {
  const rewritten: RewrittenRequest[] = [];
  for (const request of await requests.rewritten()) {
    const processedMs = Math.min(request.receipt.processedMs, clock.nowMs());
    const receipt = { ...request.receipt, processedMs };
    if (processedMs < request.receipt.processedMs)
      await requests.markRewritten(request, receipt, { replace: true });
    rewritten.push({ ...request, receipt });
  }
  return rewritten;
}
