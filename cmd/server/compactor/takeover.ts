/**
 * Keeps the compactor from deleting another program's logs without confirmation. A default server
 * does not change such a bucket at all, until the operator hands it over or confirms its retention.
 */
import type { Tenant } from "../../../core/model/tenant.ts";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { type PassOptions, runRetention } from "../../../core/storage/compactor/pass.ts";
import { getRetentionRules } from "../../../core/storage/deletes/retention-cutoffs.ts";
import {
  inspectBucket,
  isCompactedByLokits,
  protectExistingData,
  readOrigin,
} from "../../stores/bucket-origin.ts";
import type { PeriodStore } from "../../stores/store-config.ts";
import type { AppSettings } from "../config.ts";

/** Returns the check that the compactor makes at its start and before each piece of work. */
export function createTakeoverCheck(
  { bucketOwner, loaded }: AppSettings,
  store: PeriodStore,
  logger: Logger,
): (options: PassOptions, isPass: boolean) => Promise<boolean> {
  let owner = bucketOwner;
  let hasWarned = false;
  let isProtected = false;
  return async (options, isPass) => {
    if (owner === "unknown") {
      const { isForeign } = await inspectBucket(store, await readOrigin(store.objects));
      owner = isForeign ? "other" : "lokits";
    }
    if (owner === "other") {
      const hasRetention = hasRetentionLimit(options);
      // Any work makes the bucket ours for good, so the operator has until the first pass to react.
      const isHandedOver =
        (hasRetention && isPass && options.retention.confirmsOnce) ||
        loaded.config.bool("compactor.take_over_bucket") ||
        (await isCompactedByLokits(store.objects));
      if (!isHandedOver) {
        if (!hasWarned)
          await (hasRetention ? warnOfRemovals(options, logger) : warnOfOwner(logger));
        hasWarned = true;
        return false;
      }
      owner = "lokits";
    }
    if (!isProtected) await protectExistingData(options);
    isProtected = true;
    return true;
  };
}

function warnOfOwner(logger: Logger): void {
  logger.log(
    "warn",
    "another program wrote this bucket: lokits serves its lines, but compacts and deletes nothing",
    {
      hint: "to hand it over, stop Loki's compactor and start lokits once with -compactor.take-over-bucket",
    },
  );
}

/** `retention_enabled` alone does not count, because the Helm chart always sets it. */
function hasRetentionLimit({ retention, tenantLimits }: PassOptions): boolean {
  // No tenant has the empty name, so it has the default limits.
  const tenants = ["" as Tenant, ...(tenantLimits.overridden?.() ?? [])];
  const hasPeriod = tenants
    .map((tenant) => getRetentionRules(tenantLimits.forTenant(tenant)))
    .some((rules) => [rules, ...rules.streams].some(({ periodMs }) => periodMs > 0));
  return retention.sizeBytes > 0 || (retention.enabled && hasPeriod);
}

async function warnOfRemovals(
  { deletes: _, ...options }: PassOptions,
  logger: Logger,
): Promise<void> {
  const report = await runRetention({
    ...options,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    dryRun: true,
  });
  logger.log(
    "warn",
    "another program wrote this bucket: once retention is confirmed, lokits will rewrite it and will delete these lines",
    {
      ...report?.removals.total,
      ...(report?.failures.length && { unreadable_tables: report.failures.length }),
      hint: "to confirm, stop Loki's compactor and start lokits once with -compactor.retention-confirm",
    },
  );
}
