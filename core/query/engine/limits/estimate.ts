/**
 * Estimates how many bytes a query would read, and enforces the limits on that amount. The estimate
 * needs only the index.
 */

import { mapConcurrent } from "../../../lib/concurrency/map-concurrent.ts";
import { printBinarySize } from "../../../lib/go/byte-size.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { Limits } from "../../../model/limits.ts";
import { msToNs } from "../../../model/time.ts";
import type { LogSource, Select, StreamVolume } from "../../../ports/log-source.ts";
import type { IndexStats } from "../../../ports/query-service.ts";
import type { Plan } from "../plan/plan.ts";
import { getSplitIndex } from "../plan/time-splits.ts";

/** The streams and time range of one scan. */
export type ScanSelection = Pick<Select, "matchers" | "from" | "through">;

/** Returns the plan's scans in execution order. */
export function listScans(plan: Plan): readonly ScanSelection[] {
  if (plan.kind === "log") return plan.from < plan.through ? [plan] : [];
  return plan.root.kind === "constant" ? [] : plan.scans;
}

type EstimateDeps = Pick<Select, "tenant" | "signal"> & { readonly source: LogSource };

/** Returns the number of streams, chunks, entries and bytes that a scan would read. */
export async function estimateScanSize(
  { matchers, from, through }: ScanSelection,
  { source, tenant, signal }: EstimateDeps,
): Promise<IndexStats> {
  const select = { tenant, matchers, from, through, ...(signal && { signal }) };
  return totalVolume(await source.volume({ ...select, sumsBy: [] }));
}

export function totalVolume(volumes: readonly StreamVolume[]): IndexStats {
  const sum = { streams: volumes.length, chunks: 0, bytes: 0, entries: 0 };
  for (const { chunks, bytes, entries } of volumes) {
    sum.chunks += chunks;
    sum.bytes += bytes;
    sum.entries += entries;
  }
  // The volumes can be fractional, so allow for floating-point error before rounding down.
  for (const key of ["chunks", "bytes", "entries"] as const) sum[key] = Math.floor(sum[key] + 1e-6);
  return sum;
}

/** Throws LimitExceeded if the scans exceed `max_query_bytes_read` or `max_querier_bytes_read`. */
export async function checkBytesRead(
  selections: readonly ScanSelection[],
  limits: Limits,
  deps: EstimateDeps,
): Promise<void> {
  const { maxQueryBytesRead, maxQuerierBytesRead, splitQueriesByIntervalMs: splitMs } = limits;
  if (maxQueryBytesRead <= 0 && maxQuerierBytesRead <= 0) return;
  const measure = async (scan: ScanSelection) => ({
    ...scan,
    ...(await estimateScanSize(scan, deps)),
  });

  /**
   * Applies `max_querier_bytes_read` to each time split, as Loki does. The range is bisected, so
   * that parts within the limit need no further estimates.
   */
  async function checkSplits(scan: ScanSelection & IndexStats): Promise<void> {
    if (scan.bytes <= maxQuerierBytesRead) return;
    const first = getSplitIndex(scan.from, splitMs);
    const last = getSplitIndex(scan.through - 1n, splitMs);
    if (first >= last) throw createSplitTooLargeError(scan.bytes, maxQuerierBytesRead);
    // Cut at the split boundary nearest to the middle of the range.
    const middle = ((first + last + 1n) / 2n) * msToNs(splitMs);
    await checkSplits(await measure({ ...scan, through: middle }));
    await checkSplits(await measure({ ...scan, from: middle }));
  }

  const scans = await mapConcurrent(selections, 1, measure);
  const bytes = scans.reduce((sum, scan) => sum + scan.bytes, 0);
  checkTotalBytes(bytes, maxQueryBytesRead);
  if (maxQuerierBytesRead > 0) for (const scan of scans) await checkSplits(scan);
}

/** Throws LimitExceeded if `bytes` exceeds the limit. A limit of 0 disables the check. */
export function checkTotalBytes(bytes: number, maxBytes: number): void {
  if (maxBytes <= 0 || bytes <= maxBytes) return;
  const query = printBinarySize(bytes);
  const limit = printBinarySize(maxBytes);
  throw new LimitExceeded(
    "max_query_bytes_read",
    `the query would read too many bytes (query: ${query}, limit: ${limit}); ` +
      "consider adding more specific stream selectors or reduce the time range of the query",
    { atFrontend: true },
  );
}

function createSplitTooLargeError(bytes: number, maxBytes: number): LimitExceeded {
  const query = printBinarySize(bytes);
  const limit = printBinarySize(maxBytes);
  return new LimitExceeded(
    "max_querier_bytes_read",
    `query too large to execute on a single querier: (query: ${query}, limit: ${limit}); consider adding more ` +
      "specific stream selectors, reduce the time range of the query, or adjust parallelization settings",
    { atFrontend: true },
  );
}
