/** Tests how the limits of several tenants combine in a multi-tenant query. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { checkQueryingEnabled } from "./limits/admission.ts";
import { mergeTenantLimits } from "./multi-tenant.ts";

test("a multi-tenant query is rejected if querying is disabled for one of its tenants", () => {
  checkQueryingEnabled(mergeTenantLimits([DEFAULT_LIMITS, DEFAULT_LIMITS]));
  for (const disabled of [{ maxQueryParallelism: 0 }, { tsdbMaxQueryParallelism: 0 }]) {
    const tenants = [DEFAULT_LIMITS, { ...DEFAULT_LIMITS, ...disabled }];
    for (const limits of [tenants, tenants.toReversed()])
      assert.throws(() => checkQueryingEnabled(mergeTenantLimits(limits)), /querying is disabled/);
  }
});

test("a query of several tenants keeps the longest recent period out of each cache", () => {
  const hourMs = 3_600_000;
  const freshness = {
    maxCacheFreshnessMs: hourMs,
    maxStatsCacheFreshnessMs: 2 * hourMs,
    maxMetadataCacheFreshnessMs: 48 * hourMs,
  };
  const tenants = [DEFAULT_LIMITS, { ...DEFAULT_LIMITS, ...freshness }];
  // This asserts that `merged` already has all three values of `freshness`.
  for (const merged of [tenants, tenants.toReversed()].map(mergeTenantLimits))
    assert.deepEqual(merged, { ...merged, ...freshness });
});
