/** A test helper that fakes a StoredSpan, the engine's handle for a chunk in object storage. */
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import type { StoredSpan } from "../../../ports/log-source.ts";

/** Creates an empty span with the given fields overridden. */
export function createStoredSpan(overrides: Partial<StoredSpan> = {}): StoredSpan {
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
    ...overrides,
  };
}
