/**
 * Computes the responses of Loki's volume endpoints: log bytes summed by label set or by label
 * name, largest first.
 */
import { comparePrinted } from "../../../lib/labels/compare-printed.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { numbersByValue } from "../../../lib/labels/stream-numbers.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { Label, Labels } from "../../../model/labels.ts";
import type { Limits } from "../../../model/limits.ts";
import { ALL_LABEL } from "../../../model/matcher.ts";
import type { QueryResult } from "../../../model/result.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { msToNs, nsToMs } from "../../../model/time.ts";
import type { Select, StreamVolume } from "../../../ports/log-source.ts";
import type { VolumeRequest } from "../../../ports/query-service.ts";

interface VolumeSum {
  readonly labels: Labels;
  bytes: number;
}

/** Inclusive bounds in Unix nanoseconds. */
export interface VolumeRange {
  readonly start: bigint;
  readonly end: bigint;
  /** Count sizes in whole KiB, as Loki does. See `Select.wholeKb`. */
  readonly wholeKb?: boolean;
}

/**
 * A range longer than this is not split by day. By default Loki rejects such a range, so there is
 * no result to match.
 */
const MAX_SPLIT_DAYS = 32;
const DAY_NS = msToNs(DAY_MS);
/** The index has millisecond resolution, so adjacent ranges must be a millisecond apart. */
const ONE_MS_NS = msToNs(1);

/**
 * Splits a range at each UTC midnight. Loki sums sizes day by day in whole KiB, and so counts a
 * stream or chunk that crosses midnight once per day. A range within one day is returned unchanged
 * and is not rounded.
 */
export function splitRangeByDay({ start, end }: VolumeRange): readonly VolumeRange[] {
  const midnightAfter = (time: bigint) => (time / DAY_NS + 1n) * DAY_NS;
  if (start < 0n || end < midnightAfter(start) || end - start > msToNs(MAX_SPLIT_DAYS * DAY_MS)) {
    return [{ start, end }];
  }
  const days: VolumeRange[] = [];
  for (let from = start; from <= end; from = midnightAfter(from)) {
    const next = midnightAfter(from);
    days.push({ start: from, end: end < next ? end : next - ONE_MS_NS, wholeKb: true });
  }
  return days;
}

type VolumeReader = (
  range: VolumeRange,
  sumsBy: Select["sumsBy"],
) => Promise<readonly StreamVolume[]>;

/**
 * Steps at least this long use whole KiB, to match Loki. In shorter steps, rounding would erase
 * small streams.
 */
const LONG_STEP_MS = 3_600_000;

/**
 * Without a step, returns a vector stamped with the end of the range. With a step, returns a matrix
 * with one point per step. The first step begins at `start`, and later ones at multiples of the
 * step.
 */
export async function computeVolume(
  request: VolumeRequest,
  limits: Limits,
  readVolumes: VolumeReader,
): Promise<QueryResult> {
  const { start, end, stepMs } = request;
  const names = listGroupingNames(request);
  const needsAllLabels = request.aggregateBy === "labels" || names.includes(ALL_LABEL);
  const sumsBy = needsAllLabels || names.length === 0 ? undefined : names;
  if (stepMs === undefined) {
    const volumes: StreamVolume[] = [];
    for (const day of splitRangeByDay({ start, end }))
      for (const volume of await readVolumes(day, sumsBy)) volumes.push(volume);
    const totals = findLargestSums(volumes, request, limits);
    const timeMs = nsToMs(end);
    return {
      kind: "vector",
      samples: totals.map((sum) => ({ labels: sum.labels, timeMs, value: Math.round(sum.bytes) })),
    };
  }
  const series = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
  const step = msToNs(stepMs);
  const wholeKb = stepMs >= LONG_STEP_MS;
  for (let stepStart = start, next = start; stepStart < end; stepStart = next) {
    next = (stepStart / step + 1n) * step;
    const through = next < end ? next - ONE_MS_NS : end;
    const volumes = await readVolumes({ start: stepStart, end: through, wholeKb }, sumsBy);
    for (const sum of findLargestSums(volumes, request, limits)) {
      const empty = () => ({ labels: sum.labels, times: [], values: [] });
      const points = series.getOrInsertComputed(printLabels(sum.labels), empty);
      points.times.push(nsToMs(request.atStepEnd ? through : stepStart));
      points.values.push(Math.round(sum.bytes));
    }
  }
  return { kind: "matrix", series: [...series.values()] };
}

/** Enforces `volume_max_series`. A limit of 0 disables the check. */
function checkSeriesLimit(totals: readonly VolumeSum[], maxSeries: number): void {
  if (maxSeries <= 0 || totals.length <= maxSeries) return;
  throw new LimitExceeded(
    "volume_max_series",
    `the query hit the max number of series limit (limit: ${maxSeries} series)`,
    { status: 500 },
  );
}

/** Returns the largest sums in order, without sorting all of them. */
function findLargestSums(
  volumes: readonly StreamVolume[],
  request: VolumeRequest,
  limits: Limits,
): VolumeSum[] {
  const { aggregateBy, limit: count } = request;
  const group = aggregateBy === "labels" ? sumByLabelName : sumByLabelSet;
  const totals = group(volumes, request, limits.volumeMaxSeries);
  checkSeriesLimit(totals, limits.volumeMaxSeries);
  // Whenever this list reaches twice the limit, it is cut back to the limit. Later sums must then
  // rank above `cutoff`, the last one kept.
  const largest: VolumeSum[] = [];
  let cutoff: VolumeSum | undefined;
  for (const sum of totals) {
    if (cutoff !== undefined && compareSums(sum, cutoff) >= 0) continue;
    largest.push(sum);
    if (largest.length < 2 * count) continue;
    largest.sort(compareSums).splice(count);
    cutoff = largest.at(-1);
  }
  return largest.sort(compareSums).slice(0, count);
}

/** Largest first. */
function compareSums(a: VolumeSum, b: VolumeSum): number {
  return b.bytes - a.bytes || comparePrinted(a.labels, b.labels);
}

/** Sums by label name, over the streams that have all target labels. */
function sumByLabelName(
  volumes: readonly StreamVolume[],
  { targetLabels }: VolumeRequest,
): VolumeSum[] {
  const sums = new Map<string, VolumeSum>();
  for (const { stream, bytes } of volumes) {
    if (!hasAll(stream.labels, targetLabels)) continue;
    for (const label of stream.labels) {
      const sum = sums.get(label[0]);
      if (sum === undefined) sums.set(label[0], { labels: [[label[0], ""]], bytes });
      else sum.bytes += bytes;
    }
  }
  const names = targetLabels.length > 0 ? new Set(targetLabels) : sums.keys();
  return [...names].flatMap((name) => sums.get(name) ?? []);
}

function listGroupingNames({ targetLabels, matchers }: VolumeRequest): readonly string[] {
  return targetLabels.length > 0 ? targetLabels : matchers.map(({ name }) => name);
}

function hasAll(labels: Labels, names: readonly string[]): boolean {
  return names.every((name) => labels.some((label) => label[0] === name));
}

/**
 * Sums bytes by the target labels, skipping streams that lack any of them. Without target labels,
 * it groups by the labels that the matchers name.
 */
function sumByLabelSet(
  volumes: readonly StreamVolume[],
  request: VolumeRequest,
  maxSeries: number,
): VolumeSum[] {
  const { targetLabels } = request;
  const groupingNames = new Set(listGroupingNames(request));
  const isGroupingLabel = (label: Label) => groupingNames.size === 0 || groupingNames.has(label[0]);
  // Fast path for grouping by a single label: `numbers[i]` is the group ID of `volumes[i]`, and
  // `sets[id]` holds that group's labels. Both are cached between queries.
  const values =
    groupingNames.size === 1 ? numbersByValue(volumes, [...groupingNames][0]!) : undefined;
  const getGroupId = createGroupIdLookup(isGroupingLabel);
  const groups = new Array<VolumeSum | undefined>(values?.sets.length ?? 0);
  const sums: VolumeSum[] = [];
  // With the pseudo-label `__all__`, streams that have none of the grouping labels form one extra
  // group.
  const includesUnlabeled = targetLabels.length === 0 && groupingNames.has(ALL_LABEL);
  let unlabeled: VolumeSum | undefined;
  volumes.forEach(({ stream, bytes }, index) => {
    const groupId = values?.numbers[index] ?? getGroupId(stream.labels);
    if (groupId < 0) {
      if (!includesUnlabeled) return;
      unlabeled ??= { labels: [], bytes: 0 };
      unlabeled.bytes += bytes;
      return;
    }
    if (groups[groupId] === undefined) {
      groups[groupId] = {
        labels: values?.sets[groupId] ?? stream.labels.filter(isGroupingLabel),
        bytes: 0,
      };
      // A group that lacks a target label stays out of the result. On the fast path, every group
      // has the one grouping label.
      if (values || hasAll(stream.labels, targetLabels)) sums.push(groups[groupId]);
      // Checking early avoids further work on a request that will be rejected.
      checkSeriesLimit(sums, maxSeries);
    }
    groups[groupId].bytes += bytes;
  });
  if (unlabeled !== undefined) sums.push(unlabeled);
  return sums;
}

/**
 * An upper bound on distinct labels, used to pack a set ID and a label ID into one safe integer.
 */
const MAX_DISTINCT_LABELS = 2 ** 26;

/**
 * Returns a function that maps a label set to a numeric group ID, based on the grouping labels
 * only, or to -1 if it has none of them. String keys would cost more than the summation itself.
 */
function createGroupIdLookup(
  isGroupingLabel: (label: Label) => boolean,
): (labels: Labels) => number {
  const names = new Map<string, Map<string, number>>();
  const sets = new Map<number, number>();
  let labelCount = 0;
  // Returns the ID of the set formed by adding `label` to the set with the ID `set`. The empty set
  // is -1.
  const extend = (set: number, label: Label) => {
    if (!isGroupingLabel(label)) return set;
    const values = names.getOrInsertComputed(label[0], () => new Map());
    const labelId = values.getOrInsertComputed(label[1], () => labelCount++);
    return sets.getOrInsertComputed(set * MAX_DISTINCT_LABELS + labelId, () => sets.size);
  };
  return (labels) => labels.reduce(extend, -1);
}
