/**
 * Keeps a default server's compactor out of another program's bucket, until the operator hands the
 * bucket over or sets a retention limit.
 */
import type { Tenant } from "../../../core/model/tenant.ts";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import { type PassOptions, runRetention } from "../../../core/storage/compactor/pass.ts";
import { getRetentionRules } from "../../../core/storage/deletes/retention-cutoffs.ts";
import { inspectBucket, isCompactedByLokits, readOrigin } from "../../stores/bucket-origin.ts";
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
  return async (options, isPass) => {
    if (owner === "unknown") {
      const { isForeign } = await inspectBucket(store, await readOrigin(store.objects));
      owner = isForeign ? "other" : "lokits";
    }
    if (owner === "lokits") return true;
    const hasRetention = hasRetentionLimit(options);
    if (hasRetention && !hasWarned) await warnOfRemovals(options, logger);
    hasWarned ||= hasRetention;
    // Any work makes the bucket ours for good, so the operator has until the first pass to react.
    const isHandedOver =
      (hasRetention && isPass) || loaded.config.bool("compactor.take_over_bucket");
    if (isHandedOver || (await isCompactedByLokits(store.objects))) {
      owner = "lokits";
      return true;
    }
    if (!hasWarned) {
      logger.log(
        "warn",
        "another program wrote this bucket: lokits serves its lines, but compacts and deletes nothing",
        {
          hint: "to hand it over, stop Loki's compactor and start lokits once with -compactor.take-over-bucket",
        },
      );
    }
    hasWarned = true;
    return false;
  };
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
    "another program wrote this bucket: the first compaction will rewrite it, and retention will delete these lines",
    {
      ...report?.removals.total,
      ...(report?.failures.length && { unreadable_tables: report.failures.length }),
      hint: "to leave the bucket alone, stop lokits now and start it without a retention limit",
    },
  );
}
