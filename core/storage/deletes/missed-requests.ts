/**
 * Handles delete requests that the compactor processed while an ingester was down. Matching lines
 * in that ingester's WAL escaped deletion, so the ingester resubmits the requests after replay.
 */
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { filtersByTenant } from "./filter.ts";
import { requestId, requestKey } from "./request.ts";

/** The time range of the lines that WAL replay restored to one stream. */
export interface ReplayedRange {
  readonly tenant: Tenant;
  readonly labels: Labels;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/**
 * Returns a new request for each missed request that selects replayed lines. IDs derive from the
 * WAL's write time, so replaying the same WAL again creates no duplicates.
 */
export function repeatedRequests(
  missed: readonly DeleteRequest[],
  replayed: Iterable<ReplayedRange>,
  walWrittenMs: number,
): DeleteRequest[] {
  const filters = filtersByTenant(missed);
  const matching = new Set<DeleteRequest>();
  for (const { tenant, labels, minTime, maxTime } of replayed) {
    const deletes = filters.get(tenant)?.forStream(labels, minTime, maxTime);
    for (const request of deletes?.requests ?? []) matching.add(request);
  }
  const repeated = new Map<string, DeleteRequest>();
  for (const { tenant, query, startMs, endMs, createdMs } of matching) {
    const id = requestId(tenant, msToNs(walWrittenMs), `${startMs} ${endMs} ${query}`);
    repeated.set(id, { tenant, id, part: 0, query, startMs, endMs, createdMs, status: "received" });
  }
  return [...repeated.values()];
}

/**
 * Returns the complete requests that have no incomplete repetition. The others still have lines in
 * the store, which only the repetition removes.
 */
export function withoutPendingRepetitions<T extends DeleteRequest>(
  complete: readonly T[],
  all: readonly DeleteRequest[],
): T[] {
  const names = new Set(complete.map(requestKey));
  const pending = all.filter(
    (other) => other.status === "received" && !names.has(requestKey(other)),
  );
  const contents = new Set(pending.map(formatContent));
  return complete.filter((request) => !contents.has(formatContent(request)));
}

/** Returns a text that a request shares with its repetitions. */
export function formatContent({ tenant, startMs, endMs, createdMs, query }: DeleteRequest): string {
  return `${tenant}/${startMs}/${endMs}/${createdMs}/${query}`;
}
