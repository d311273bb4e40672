/** Estimates from the index how much a query would read, and how long that may take. */
import { signal } from "@preact/signals";
import { formatBytes, pluralize } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { fetchData } from "./api.ts";
import type { TimeBounds } from "./time-range.ts";

export interface Cost {
  readonly streams: number;
  readonly bytes: number;
}

/** The cost of the query that awaits confirmation. */
export const costToConfirm = signal<Cost | undefined>(undefined);

/** Smaller reads are dominated by latency and do not indicate throughput. */
const MIN_THROUGHPUT_SAMPLE_BYTES = 20e6;
let bytesPerMs: number | undefined;

export async function estimateCost(
  query: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
): Promise<Cost> {
  const { estimates = [] } = await fetchData<{ estimates?: Cost[] }>(
    "explain",
    { query, start, end, format: "json" },
    signal,
  );
  const sum = (key: keyof Cost) => estimates.reduce((total, estimate) => total + estimate[key], 0);
  return { streams: sum("streams"), bytes: sum("bytes") };
}

/**
 * Records the scan speed for later time estimates. Call this only for a query that scanned all of
 * its estimated bytes.
 */
export function recordThroughput({ bytes }: Cost, ms: number): void {
  if (bytes >= MIN_THROUGHPUT_SAMPLE_BYTES) bytesPerMs = bytes / ms;
}

/** Formats an estimate, for example `3 streams, 3.8 GB, about 12 s`. */
export function formatCost({ streams, bytes }: Cost): string {
  const ms = bytesPerMs && bytes / bytesPerMs;
  const size = `${pluralize(streams, "stream")}, ${formatBytes(bytes)}`;
  if (ms === undefined) return size;
  return ms < 1000 ? `${size}, <1 s` : `${size}, about ${formatDuration(ms)}`;
}
