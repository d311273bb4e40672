/**
 * Delete requests that the compactor processed while an ingester was down with lines in its WAL. The ingester
 * files them again, so that those lines are hidden and removed like any others.
 */
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { Labels } from "../../model/labels.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { filtersByTenant } from "./filter.ts";
import { requestId } from "./request.ts";

export interface ReplayedRange {
  readonly tenant: Tenant;
  readonly labels: Labels;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/** New requests for those of `missed` that select replayed lines. One WAL state always gives the same ids. */
export function repeatedRequests(
  missed: readonly DeleteRequest[],
  replayed: Iterable<ReplayedRange>,
  walWrittenMs: number,
): DeleteRequest[] {
  const filters = filtersByTenant(missed);
  const selecting = new Set<DeleteRequest>();
  for (const { tenant, labels, minTime, maxTime } of replayed) {
    const deletes = filters.get(tenant)?.of(labels, minTime, maxTime);
    for (const request of deletes?.requests ?? []) selecting.add(request);
  }
  const repeated = new Map<string, DeleteRequest>();
  for (const { tenant, query, startMs, endMs, createdMs } of selecting) {
    const id = requestId(tenant, msToNs(walWrittenMs), `${startMs} ${endMs} ${query}`);
    repeated.set(id, { tenant, id, part: 0, query, startMs, endMs, createdMs, status: "received" });
  }
  return [...repeated.values()];
}
