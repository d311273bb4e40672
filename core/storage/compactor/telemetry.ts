/** Reports retention and deletes in the log and the metrics. */
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { FinishedRequest } from "./delete-run.ts";
import type { RemovalStats } from "./removal-stats.ts";
import type { RetentionReport } from "./retention.ts";

interface TelemetryDeps {
  readonly meter: Meter;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly dryRun?: boolean;
}

const METRIC_PREFIX = "loki_compactor_apply_retention";
/** The metric prefix in Loki 2.9. */
const LEGACY_METRIC_PREFIX = "loki_boltdb_shipper_apply_retention";

export function reportRetention(
  report: RetentionReport & {
    readonly removals: RemovalStats;
    readonly withheldRemovals: RemovalStats;
  },
  { meter, logger, clock, dryRun, tookMs }: TelemetryDeps & { readonly tookMs: number },
): void {
  for (const [user, fromMs] of report.oldestMs) {
    if (!Number.isFinite(fromMs)) continue;
    meter.gauge("lokits_retention_oldest_kept_timestamp_seconds", fromMs / 1000, { user });
  }
  meter.gauge("lokits_retention_unconfirmed", report.unconfirmedReductions.length);
  const { lines, bytes } = report.withheldRemovals.total;
  for (const change of report.unconfirmedReductions) {
    logger.log("error", "retention would keep less than before and is not confirmed", {
      change,
      would_lose_lines: lines,
      would_lose_bytes: bytes,
      hint: "run lokits compact --config.file FILE --confirm, or restart with -compactor.retention-confirm=true (compactor.retention_confirm: true); that setting counts once, and again only after a pass without it",
    });
  }
  const status = report.failures.length === 0 ? "success" : "failure";
  meter.count(`${METRIC_PREFIX}_operation_total`, 1, { status });
  if (status === "success") {
    meter.gauge(`${METRIC_PREFIX}_operation_duration_seconds`, tookMs / 1000);
    for (const name of [METRIC_PREFIX, LEGACY_METRIC_PREFIX]) {
      meter.gauge(`${name}_last_successful_run_timestamp_seconds`, clock.nowMs() / 1000);
    }
  }
  const { chunks } = report.removals.total;
  if (report.isFirst) {
    // The first policy needs no confirmation, so its effect is logged.
    const verb = dryRun ? "would be" : "is";
    const level = report.removals.total.lines > 0 ? "warn" : "info";
    logger.log(level, `retention ${verb} applied to this bucket for the first time`, {
      ...report.removals.total,
    });
  }
  if (chunks === 0 && report.modified + report.deleted === 0) return;
  logger.log("info", dryRun ? "retention would be applied" : "applied retention", {
    modified: report.modified,
    deleted: report.deleted,
    ...report.removals.total,
  });
}

/** Logs and counts a finished delete request and the lines that it removed. */
export function reportProcessed(
  { request, receipt }: FinishedRequest,
  { meter, logger }: TelemetryDeps,
): void {
  const { tenant: user, id, part, query } = request;
  meter.count("loki_compactor_delete_requests_processed_total", 1, { user });
  meter.count("loki_compactor_deleted_lines", receipt.linesRemoved, { user });
  logger.log("info", "delete request processed", { user, id, part, query, ...receipt });
}
