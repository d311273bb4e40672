/**
 * Data for the storage screen: fetches the bytes ingested per label value, and defines the response
 * of the retention API.
 */
import { projectDaily } from "../../../core/analysis/cost/projection.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { fetchData } from "./api.ts";
import { fetchLines } from "./fetch-lines.ts";
import { type LabelMap, lineTimeMs } from "./line.ts";
import { formatSelector } from "./query-edit.ts";
import type { Series } from "./search.ts";
import { chooseStepSeconds, type TimeBounds } from "./time-range.ts";

export interface Usage {
  readonly value: string;
  readonly bytes: number;
  /**
   * Bytes in the preceding period of equal length; undefined if the value was not among the
   * largest.
   */
  readonly previousBytes: number | undefined;
  /** The bytes in each time step. */
  readonly steps: readonly number[];
}

export interface RemovalStats {
  readonly chunks: number;
  readonly lines: number;
  readonly bytes: number;
  readonly streams: readonly { stream: string; lines: number; bytes: number }[];
}

/** The response of the `retention` route. */
export interface Retention {
  readonly enabled: boolean;
  readonly period_seconds: number;
  readonly streams: readonly { selector: string; period_seconds: number }[];
  readonly retention_size: number;
  /** Policy changes that are pending until the operator confirms them. */
  readonly waiting: readonly string[];
  /** The data that would expire within the previewed period. */
  readonly would_go?: RemovalStats;
  /** The data that would expire once the pending changes are confirmed. */
  readonly if_confirmed?: RemovalStats;
  /** The expiring lines that are not stored yet, if this process has an ingester. */
  readonly unflushed_lines?: number;
  readonly sizes?: { tenant_bytes: number; store_bytes?: number; free_bytes?: number };
}

interface Volumes {
  readonly result: readonly {
    metric: LabelMap;
    value?: Series["values"][number];
    values?: Series["values"];
  }[];
}

export const VALUES_SHOWN = 50;
const VALUES_COMPARED = 500;

/** Returns usage among the streams that have the labels `parentLabels`, largest first. */
export async function fetchUsageByLabel(
  label: string,
  parentLabels: LabelMap,
  { start, end }: TimeBounds,
  signal: AbortSignal,
): Promise<Usage[]> {
  const step = chooseStepSeconds({ start, end }, 30);
  const fetchVolume = async (name: string, overrides: object) => {
    const request = {
      query: formatSelector(parentLabels),
      targetLabels: label,
      start,
      end,
      limit: VALUES_COMPARED,
      ...overrides,
    };
    const { result } = await fetchData<Volumes>(name, request, signal);
    return new Map(
      result.map(({ metric, value, values }) => [metric[label] ?? "", values ?? [value!]]),
    );
  };
  const [currentPeriod, previousPeriod, overTime] = await Promise.all([
    fetchVolume("index/volume", { limit: VALUES_SHOWN }),
    // This is the period of equal length that ends at `start`.
    fetchVolume("index/volume", { start: 2n * start - end, end: start }),
    fetchVolume("index/volume_range", { step }),
  ]);
  const stepIndex = (seconds: number) =>
    Math.floor(seconds / step) - Math.floor(Number(start) / 1e9 / step);
  return Array.from(currentPeriod, ([value, [sum]]) => {
    const steps = Array<number>(stepIndex(Number(end) / 1e9) + 1).fill(0);
    for (const [seconds, bytes] of overTime.get(value) ?? [])
      steps[stepIndex(seconds)] = Number(bytes);
    const previousBytes = previousPeriod.get(value)?.[0]?.[1];
    // A value that is missing from a complete list had no bytes.
    const isKnown = previousBytes !== undefined || previousPeriod.size < VALUES_COMPARED;
    return {
      value,
      bytes: Number(sum![1]),
      previousBytes: isKnown ? Number(previousBytes ?? 0) : undefined,
      steps,
    };
  });
}

/** Projects a day's bytes from the range, or from the time of its lines if the logs began within it. */
export async function fetchDailyBytes(
  bounds: TimeBounds,
  signal: AbortSignal,
): Promise<number | undefined> {
  const { start, end } = bounds;
  const request = { query: ALL_STREAMS, start: 2n * start - end, end, limit: 1 };
  const [bytes, [first], [last]] = await Promise.all([
    fetchTotalBytes(bounds, signal),
    fetchLines({ ...request, direction: "forward" }, signal),
    fetchLines({ ...request, direction: "backward" }, signal),
  ]);
  if (first === undefined || last === undefined) return undefined;
  return projectDaily(
    bytes,
    BigInt(first.time) < start ? Number(end - start) / 1e6 : lineTimeMs(last) - lineTimeMs(first),
  );
}

/** Estimates the bytes of all streams, using the label name whose streams have the most bytes. */
async function fetchTotalBytes(bounds: TimeBounds, signal: AbortSignal): Promise<number> {
  const { result } = await fetchData<Volumes>(
    "index/volume",
    { ...bounds, query: "{}", aggregateBy: "labels", limit: 1 },
    signal,
  );
  return Number(result[0]?.value?.[1] ?? 0);
}
