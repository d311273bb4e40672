import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { StoredSpan } from "../../../ports/log-source.ts";

/** An empty stored span, with the members that a test cares about replaced. */
export function createStoredSpan(members: Partial<StoredSpan> = {}): StoredSpan {
  const ref = { fromMs: 0, throughMs: 0, checksum: 0, kb: 0, entries: 0 };
  return {
    kind: "stored",
    chunk: { tenant: SINGLE_TENANT, fingerprint: 0n, ref },
    minTime: 0n,
    maxTime: 0n,
    bytes: 1,
    hasDeletes: false,
    heldBytes: () => 0,
    open: async () => [],
    data: async () => undefined,
    ...members,
  };
}
