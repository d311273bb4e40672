/** Volumes as Loki's index endpoints give them: bytes by label set or by label name, largest first. */
import { comparePrinted } from "../../../lib/labels/compare-printed.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { numbersByValue } from "../../../lib/labels/stream-numbers.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import type { Label, Labels } from "../../../model/labels.ts";
import type { Limits } from "../../../model/limits.ts";
import { getOrInsert } from "../../../model/maps.ts";
import { ALL_LABEL } from "../../../model/matcher.ts";
import type { QueryResult } from "../../../model/result.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { msToNs, nsToMs } from "../../../model/time.ts";
import type { StreamVolume } from "../../../ports/log-source.ts";
import type { VolumeRequest } from "../../../ports/query-service.ts";

interface Sum {
  readonly labels: Labels;
  bytes: number;
}

/** Inclusive bounds in Unix nanoseconds. */
export interface VolumeRange {
  readonly start: bigint;
  readonly end: bigint;
  /** As `Select.wholeKb`. */
  readonly wholeKb?: boolean;
}

/** A longer range is not split by day. Loki rejects it unless its limits are raised. */
const DAYS_MAX = 32;
const DAY_NS = msToNs(DAY_MS);
/** The index has millisecond resolution, so adjacent ranges must be a millisecond apart. */
const MS = msToNs(1);

/**
 * Sizes over several days are summed day by day, as in Loki, which counts a stream and a chunk that
 * crosses midnight once for each day, in whole KiB. Within a day they are as exact as the chunks allow.
 */
export function splitRangeByDay({ start, end }: VolumeRange): readonly VolumeRange[] {
  const midnightAfter = (time: bigint) => (time / DAY_NS + 1n) * DAY_NS;
  if (start < 0n || end < midnightAfter(start) || end - start > msToNs(DAYS_MAX * DAY_MS)) {
    return [{ start, end }];
  }
  const days: VolumeRange[] = [];
  for (let from = start; from <= end; from = midnightAfter(from)) {
    const next = midnightAfter(from);
    days.push({ start: from, end: end < next ? end : next - MS, wholeKb: true });
  }
  return days;
}

type VolumeReader = (range: VolumeRange) => Promise<readonly StreamVolume[]>;

/**
 * Steps at least this long use whole KiB, to match Loki. In shorter steps, rounding would erase
 * small streams.
 */
const LONG_STEP_MS = 3_600_000;

/**
 * Returns a vector at the end of the range or, with a step, a matrix. Its first point is at the
 * start, and the others are aligned to the step.
 */
export async function computeVolume(
  request: VolumeRequest,
  limits: Limits,
  readVolumes: VolumeReader,
): Promise<QueryResult> {
  const { start, end, stepMs } = request;
  if (stepMs === undefined) {
    const volumes: StreamVolume[] = [];
    for (const day of splitRangeByDay({ start, end }))
      for (const one of await readVolumes(day)) volumes.push(one);
    const found = rank(volumes, request, limits);
    const timeMs = nsToMs(end);
    return {
      kind: "vector",
      samples: found.map((sum) => ({ labels: sum.labels, timeMs, value: Math.round(sum.bytes) })),
    };
  }
  const series = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
  const step = msToNs(stepMs);
  const wholeKb = stepMs >= LONG_STEP_MS;
  for (let at = start, next = start; at < end; at = next) {
    next = (at / step + 1n) * step;
    const through = next < end ? next - MS : end;
    for (const sum of rank(
      await readVolumes({ start: at, end: through, wholeKb }),
      request,
      limits,
    )) {
      const empty = () => ({ labels: sum.labels, times: [], values: [] });
      const points = getOrInsert(series, printLabels(sum.labels), empty);
      points.times.push(nsToMs(request.atStepEnd ? through : at));
      points.values.push(Math.round(sum.bytes));
    }
  }
  return { kind: "matrix", series: [...series.values()] };
}

/** 0 is no limit. */
function checkCount(found: readonly Sum[], seriesMax: number): void {
  if (seriesMax <= 0 || found.length <= seriesMax) return;
  throw new LimitExceeded(
    "volume_max_series",
    `the query hit the max number of series limit (limit: ${seriesMax} series)`,
    { status: 500 },
  );
}

/** Returns the largest sums in order, without sorting all of them. */
function rank(volumes: readonly StreamVolume[], request: VolumeRequest, limits: Limits): Sum[] {
  const { aggregateBy, limit: count } = request;
  const group = aggregateBy === "labels" ? sumByLabelName : sumByLabelSet;
  const found = group(volumes, request, limits.volumeMaxSeries);
  checkCount(found, limits.volumeMaxSeries);
  const first: Sum[] = [];
  let last: Sum | undefined;
  for (const sum of found) {
    if (last !== undefined && compareSums(sum, last) >= 0) continue;
    first.push(sum);
    if (first.length < 2 * count) continue;
    first.sort(compareSums).splice(count);
    last = first.at(-1);
  }
  return first.sort(compareSums).slice(0, count);
}

/** Largest first. */
function compareSums(a: Sum, b: Sum): number {
  return b.bytes - a.bytes || comparePrinted(a.labels, b.labels);
}

/** Sums by label name, over the streams that have all target labels. */
function sumByLabelName(volumes: readonly StreamVolume[], { targetLabels }: VolumeRequest): Sum[] {
  const sums = new Map<string, Sum>();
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

function hasAll(labels: Labels, names: readonly string[]): boolean {
  return names.every((name) => labels.some((label) => label[0] === name));
}

/** Sums by the target labels, which a stream must all have, or else by those of the matchers. */
function sumByLabelSet(
  volumes: readonly StreamVolume[],
  request: VolumeRequest,
  seriesMax: number,
): Sum[] {
  const { targetLabels, matchers } = request;
  const wanted = new Set(targetLabels.length > 0 ? targetLabels : matchers.map(({ name }) => name));
  const isWanted = (label: Label) => wanted.size === 0 || wanted.has(label[0]);
  // Fast path: the values of a single label keep their numbers between queries.
  const values = wanted.size === 1 ? numbersByValue(volumes, [...wanted][0]!) : undefined;
  const numberSet = setNumbering(isWanted);
  const groups = new Array<Sum | undefined>(values?.sets.length ?? 0);
  const sums: Sum[] = [];
  // No stream has `__all__`. It selects streams without any wanted label too, and they form one group.
  const hasRest = targetLabels.length === 0 && wanted.has(ALL_LABEL);
  let rest: Sum | undefined;
  volumes.forEach(({ stream, bytes }, at) => {
    const number = values?.numbers[at] ?? numberSet(stream.labels);
    if (number < 0) {
      if (!hasRest) return;
      rest ??= { labels: [], bytes: 0 };
      rest.bytes += bytes;
      return;
    }
    if (groups[number] === undefined) {
      groups[number] = { labels: values?.sets[number] ?? stream.labels.filter(isWanted), bytes: 0 };
      if (values || hasAll(stream.labels, targetLabels)) sums.push(groups[number]);
      // Checking early avoids further work on a request that will be rejected.
      checkCount(sums, seriesMax);
    }
    groups[number].bytes += bytes;
  });
  if (rest !== undefined) sums.push(rest);
  return sums;
}

/** More labels than there can be, so that a set and a label make one number below 2^53. */
const LABELS_MAX = 2 ** 26;

/** Numbers the wanted part of label sets, -1 if it is empty. A text key would cost more than the sum. */
function setNumbering(isWanted: (label: Label) => boolean): (labels: Labels) => number {
  const names = new Map<string, Map<string, number>>();
  const sets = new Map<number, number>();
  let labelCount = 0;
  const extend = (set: number, label: Label) => {
    if (!isWanted(label)) return set;
    const values = getOrInsert(names, label[0], () => new Map());
    const number = getOrInsert(values, label[1], () => labelCount++);
    return getOrInsert(sets, set * LABELS_MAX + number, () => sets.size);
  };
  return (labels) => labels.reduce(extend, -1);
}
