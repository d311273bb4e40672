/**
 * The query frontend's results cache. A range query is divided into time splits, each with its own
 * cache entry. An entry holds extents: disjoint time ranges with their series. Only the gaps
 * between extents are sent to queriers. For log queries, only splits without matching lines are
 * cached. An entry is valid only while its inputs are unchanged (see input-digests.ts).
 */

import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { printLabelPolicy } from "../../lib/labels/label-policy.ts";
import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import type { LabelPolicy } from "../../model/label-policy.ts";
import type { Limits } from "../../model/limits.ts";
import type { MatrixSeries } from "../../model/result.ts";
import { resultSeries } from "../../model/result.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { Cache } from "../../ports/cache.ts";
import type { Clock } from "../../ports/clock.ts";
import type { QueryOutput, QueryRequest, RangeRequest } from "../../ports/query-service.ts";
import { floorTo } from "../engine/plan/steps.ts";
import { getSplitIndex } from "../engine/plan/time-splits.ts";
import { CacheGeneration, type GenerationLookup } from "./cache-generation.ts";
import { fetchInputDigests, type InputSelector } from "./input-digests.ts";
import { concatSeries, resultEntries } from "./merge.ts";
import type { QuerierApi, RequestContext } from "./querier-api.ts";

export interface CacheOptions {
  readonly api: QuerierApi;
  readonly clock: Clock;
  /** Undefined where `cache_results` is off. */
  readonly results?: Cache | undefined;
  readonly generation?: GenerationLookup;
  /** The label policy under which results are computed. */
  readonly policy?: LabelPolicy;
}

/**
 * Returns the prefix that gives each label policy its own cache entries. It must start the key,
 * where no tenant or query text can imitate it.
 */
export function policyKeyPrefix({ policy }: CacheOptions): string {
  return policy === undefined ? "" : `lokits-policy:${printLabelPolicy(policy)} `;
}

/** Unix nanoseconds, both inclusive. */
export interface TimeRange {
  readonly start: bigint;
  readonly end: bigint;
}

interface Extent extends TimeRange {
  readonly series: readonly MatrixSeries[];
}

interface SplitQuery {
  readonly request: RangeRequest & QueryRequest;
  /**
   * The time splits in ascending order. Each has its own cache entry, even if several share a
   * request.
   */
  readonly splits: readonly TimeRange[];
  /** The length at whose multiples the splits were cut. */
  readonly size: bigint;
  readonly selectors: readonly InputSelector[];
  readonly step: bigint;
  readonly isLog: boolean;
  readonly limits: Limits;
}

/**
 * Keeps these cache keys apart from those of Loki's frontends, which may share the memcached. An
 * external cache survives upgrades, so increment the version whenever a release changes query
 * results.
 */
const CACHE_KEY_PREFIX = "lokits-results:3:";
/** An entry's decoded extents and their clipped copies take this many times its size. */
const DECODED_SIZE_FACTOR = 3;

/**
 * Returns the cached extents, the gaps to query, and a function that caches new responses. Returns
 * undefined if the query bypasses the cache.
 */
export async function lookUpSplits(
  query: SplitQuery,
  context: RequestContext,
  options: CacheOptions,
) {
  const { request, splits, step, isLog, limits } = query;
  const { tenants, memory } = context;
  const { results: cache, clock, api } = options;
  if (!cache || request.interval > 0n || request.isFresh || request.shards) return undefined;
  const splitMs = limits.splitQueriesByIntervalMs;
  const cacheableUntil = clock.now() - msToNs(limits.maxCacheFreshnessMs);
  const generation = new CacheGeneration((await options.generation?.(tenants)) ?? "");
  const prefix = policyKeyPrefix(options) + CACHE_KEY_PREFIX;
  const keys = splits.map(({ start }) => {
    // The key includes the step and its alignment, which determine the timestamps of the samples.
    const grid = isLog ? "lines" : `${request.stepMs} ${start % step}`;
    return `${prefix}${tenants.join("|")} ${generation.number} ${grid} ${getSplitIndex(start, splitMs)} ${splitMs} ${request.query}`;
  });
  const cacheable = splits
    .map(({ start, end }) => ({ start, end: minBigInt(end, cacheableUntil) }))
    .filter(({ start, end }) => start <= end);
  const [cached, digests] = await Promise.all([
    cache.get(keys),
    fetchInputDigests(cacheable, query, api, { ...context, generation }),
  ]);
  const entries = cached.map((bytes, index) => {
    memory.reserve(DECODED_SIZE_FACTOR * (bytes?.length ?? 0));
    // A frontend whose clock is ahead may have cached steps that the digest does not cover.
    return decodeExtents(bytes, digests[index]).filter(({ end }) => end <= cacheableUntil);
  });
  return {
    generation,
    hits: splits.flatMap((split, index) =>
      entries[index]!.flatMap((extent) => clipExtent(extent, split)),
    ),
    /** The uncached ranges in ascending order. None crosses a split boundary. */
    gaps: splits.flatMap((split, index) => {
      const gaps = findGaps(split, step, entries[index]!);
      // A log split is cached or queried only as a whole.
      return isLog && gaps.length > 0 ? [split] : gaps;
    }),
    /** Caches the response for one gap, or for adjacent gaps together. */
    store(range: TimeRange, { result, warnings }: QueryOutput): void {
      const lines = resultEntries(result);
      // Skip results that may be incomplete or stale: those with warnings, those from another cache
      // generation, and log results that stopped at their limit.
      if (
        warnings.length > 0 ||
        !generation.matchesAllResponses ||
        (isLog && lines.length >= request.limit)
      )
        return;
      // Do not cache recent steps, which may still receive lines.
      const lastCacheableStep = range.start + floorTo(cacheableUntil - range.start, step);
      const end = minBigInt(range.end, lastCacheableStep);
      const extent = { start: range.start, end, series: resultSeries(result) };
      splits.forEach((split, index) => {
        const digest = digests[index];
        if (!digest) return;
        const [newExtent] = clipExtent(extent, split);
        if (newExtent === undefined || (isLog && newExtent.end < split.end)) return;
        // A split with matching lines is not cached.
        if (lines.some(({ time }) => time >= split.start && time <= split.end)) return;
        entries[index] = insertExtent(entries[index]!, newExtent, step);
        void cache.put(keys[index]!, encodeExtents(entries[index], digest));
      });
    },
  };
}

function findGaps({ start, end }: TimeRange, step: bigint, extents: readonly Extent[]) {
  const gaps: TimeRange[] = [];
  for (const extent of extents) {
    if (extent.end < start || extent.start > end) continue;
    if (extent.start > start) gaps.push({ start, end: extent.start - step });
    start = extent.end + step;
  }
  return start <= end ? [...gaps, { start, end }] : gaps;
}

/** Adds an extent, keeping the list sorted and disjoint and merging adjacent extents. */
function insertExtent(extents: readonly Extent[], newExtent: Extent, step: bigint): Extent[] {
  const added = findGaps(newExtent, step, extents).flatMap((gap) => clipExtent(newExtent, gap));
  const sorted = [...extents, ...added].sort((a, b) => Number(a.start - b.start));
  return groupAdjacent(sorted, step, Infinity).map((group) => ({
    start: group[0]!.start,
    end: group.at(-1)!.end,
    series:
      group.length === 1
        ? group[0]!.series
        : concatSeries(group.flatMap((extent) => extent.series)),
  }));
}

/** Groups sorted ranges that are adjacent (one step apart), with at most `max` ranges per group. */
export function groupAdjacent<T extends TimeRange>(
  ranges: readonly T[],
  step: bigint,
  max: number,
) {
  const groups: T[][] = [];
  for (const range of ranges) {
    const last = groups.at(-1);
    if (last && last.length < max && last.at(-1)!.end + step === range.start) last.push(range);
    else groups.push([range]);
  }
  return groups;
}

function clipExtent(extent: Extent, range: TimeRange): Extent[] {
  const start = maxBigInt(extent.start, range.start);
  const end = minBigInt(extent.end, range.end);
  if (start > end) return [];
  const fromMs = nsToMs(start);
  const throughMs = nsToMs(end);
  const series = extent.series.flatMap(({ labels, times, values }) => {
    const first = times.findIndex((time) => time >= fromMs);
    const after = times.findLastIndex((time) => time <= throughMs) + 1;
    if (first < 0 || first >= after) return [];
    return [{ labels, times: times.slice(first, after), values: values.slice(first, after) }];
  });
  return [{ start, end, series }];
}

/** JSON has no bigint, NaN or infinity, so those become strings. */
function encodeExtents(extents: readonly Extent[], digest: string): Uint8Array {
  const needsText = (value: unknown) =>
    typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value));
  return utf8(
    JSON.stringify({ digest, extents }, (_, value) => (needsText(value) ? `${value}` : value)),
  );
}

/** An unreadable entry, or one of other inputs, is a miss. */
function decodeExtents(bytes: Uint8Array | undefined, digest: string | undefined): Extent[] {
  if (bytes === undefined) return [];
  try {
    const entry = JSON.parse(fromUtf8(bytes)) as { digest: string; extents: Extent[] };
    if (entry.digest !== digest) return [];
    return entry.extents.map(({ start, end, series }) => ({
      start: BigInt(start),
      end: BigInt(end),
      series: series.map((item) => ({ ...item, values: item.values.map(Number) })),
    }));
  } catch {
    return [];
  }
}
