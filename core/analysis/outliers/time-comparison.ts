/** Compares the lines of a time selection with those of a baseline. */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { BadRequest } from "../../model/errors.ts";
import type { FieldValue } from "../../ports/analysis.ts";
import { toStoredPattern } from "../patterns/group-events.ts";
import { type Interval, type LineSet, lengthMs, sum } from "../sampling/line-set.ts";
import {
  type ComparedLine,
  type Comparison,
  chooseSkippingStride,
  chooseStride,
  detectLevel,
  ERROR_LEVELS,
  type SampledField,
  toFieldValue,
} from "./comparison.ts";
import { searchOnset } from "./onset.ts";
import {
  mayDiffer,
  SIGNIFICANT,
  splitCounts,
  type TestResult,
  type Timeline,
  testBurst,
  testOverTime,
} from "./significance.ts";

const WANTED_BUCKETS = 120;
const MAX_BUCKETS = 720;
const MAX_TURNOVER_CANDIDATES = 30;
const LEVEL_PROBES = 10;

/** The part of `baseline` that overlaps the selection is left out. */
export async function compareTimes(
  lineSet: LineSet,
  selection: Interval,
  baseline: Interval,
): Promise<Comparison> {
  const isSelected = ({ startMs }: Interval) =>
    startMs >= selection.startMs && startMs < selection.endMs;
  const allBuckets = createBuckets(selection, baseline);
  const allCounts = await lineSet.countLines(allBuckets);
  // The time before the first line and after the last says nothing about rates.
  const covered = [allCounts.findIndex(Boolean), allCounts.findLastIndex(Boolean) + 1] as const;
  const buckets = allBuckets.slice(...covered);
  const first = Math.max(0, buckets.findIndex(isSelected));
  const end = buckets.findLastIndex(isSelected) + 1;
  const exactTimeline = {
    first,
    end,
    exposures: buckets.map(lengthMs),
    totals: allCounts.slice(...covered),
  };
  const totals = splitCounts(exactTimeline.totals, exactTimeline);

  const baselineStride = chooseSkippingStride(totals.baselineLines);
  const getStride = (bucket: Interval) =>
    isSelected(bucket) ? chooseStride(totals.lines) : baselineStride;
  const strata = [buckets.slice(0, first), buckets.slice(first, end), buckets.slice(end)]
    .filter((part) => part.length > 0 && totals.lines > 0 && totals.baselineLines > 0)
    .map((part) => ({
      startMs: part[0]!.startMs,
      endMs: part.at(-1)!.endMs,
      stride: getStride(part[0]!),
      // The selection is read whole, so that an incident in one chunk is not missed.
      maySkipBlocks: !isSelected(part[0]!),
    }));
  const endsMs = buckets.map(({ endMs }) => endMs);
  const sample = (await lineSet.sample(strata)).map((line): ComparedLine => {
    const bucket = lowerBound(endsMs, line.timeMs + 1, 0, endsMs.length);
    return Object.assign(line, { bucket, isSelected: bucket >= first && bucket < end });
  });
  const exposures = buckets.map((bucket) => lengthMs(bucket) / getStride(bucket));
  const baselineSizes = sample.flatMap((line) => (line.isSelected ? [] : line.clusterSize));
  const samplingDispersion = Math.max(1, sum(baselineSizes) / Math.max(1, baselineSizes.length));
  const sampleTimeline = {
    first,
    end,
    exposures,
    totals: countByBucket(sample),
    samplingDispersion,
  };

  function countByBucket(lines: readonly ComparedLine[]): number[] {
    const counts = new Array<number>(buckets.length).fill(0);
    for (const { bucket } of lines) counts[bucket]!++;
    return counts;
  }

  /** Whether a value with lines in these buckets came and went in the baseline. */
  function isShortLived(seen: readonly number[]): boolean {
    const maxDistance = Math.min(2 * (end - first), buckets.length / 6);
    return seen.every(
      (bucket) => (bucket < first || bucket >= end) && Math.abs(bucket - seen[0]!) <= maxDistance,
    );
  }

  function listShortLived(name: string, field: SampledField): FieldValue[] {
    return [...field]
      .filter(([, lines]) => lines.length > 1 && isShortLived(lines.map(({ bucket }) => bucket)))
      .sort(([, a], [, b]) => b.length - a.length)
      .slice(0, MAX_TURNOVER_CANDIDATES)
      .map(([value, lines]) => toFieldValue(name, value, lines));
  }

  /**
   * Returns the number of lines with which the values of a field come and go in the baseline too, as
   * request IDs and the pods of jobs do.
   */
  function measureTurnover(valueCounts: readonly (readonly number[])[]): number {
    const sizes = valueCounts
      .filter((counts) => isShortLived([...counts.keys()].filter((bucket) => counts[bucket]! > 0)))
      .map((counts) => sum(counts));
    // One such value may be another incident.
    return sizes.sort((a, b) => b - a)[1] ?? 0;
  }

  return {
    isOverTime: true,
    totals,
    sample,
    onset: sample.length > 0 ? await searchOnset(lineSet, buckets, exactTimeline) : undefined,
    testSample(lines) {
      const counts = countByBucket(lines);
      return mayDiffer(counts, sampleTimeline)
        ? testLines(lines, counts, sampleTimeline, 0)
        : { ...splitCounts(counts, sampleTimeline), significance: 0, score: 0 };
    },
    async testExactly(values, getField) {
      const names = new Set(values.map(({ name }) => name));
      const others = [...names].flatMap((name) => listShortLived(name, getField(name)));
      const counts = await lineSet.countValues([...values, ...others], buckets);
      const otherCounts = counts.slice(values.length);
      return values.map(({ name, value }, index) => {
        const turnover = measureTurnover(otherCounts.filter((_, at) => others[at]!.name === name));
        return testLines(getField(name).get(value)!, counts[index]!, exactTimeline, turnover);
      });
    },
    async confirmPatterns(groups) {
      if (samplingDispersion === 1) return groups.map(() => true);
      // The blocks that were not read may have the pattern's earlier bursts.
      const counts = await lineSet.countPatterns(groups.map(toStoredPattern), buckets);
      return groups.map(
        ({ events }, index) =>
          testLines(events, counts[index]!, exactTimeline, 0).significance >= SIGNIFICANT,
      );
    },
  };
}

/** Recurring bursts are usually jobs. But whoever selects a burst of errors wants to see them. */
function testLines(
  sampled: readonly ComparedLine[],
  counts: readonly number[],
  timeline: Timeline,
  minDispersion: number,
): TestResult {
  const result = testOverTime(counts, timeline, minDispersion);
  if (result.significance >= SIGNIFICANT) return result;
  const burst = testBurst(counts, timeline, minDispersion);
  return burst.significance > result.significance && areMostlyErrors(sampled) ? burst : result;
}

function areMostlyErrors(sampled: readonly ComparedLine[]): boolean {
  const selected = sampled.filter(({ isSelected }) => isSelected);
  const stride = Math.ceil(selected.length / LEVEL_PROBES);
  const probes = selected.filter((_, index) => index % stride === 0);
  const errors = probes.filter((line) => ERROR_LEVELS.includes(detectLevel(line)));
  return 2 * errors.length > probes.length;
}

/** Buckets have the same length where possible, so that one scan can count them all. */
function createBuckets(selection: Interval, baseline: Interval): Interval[] {
  const before = { startMs: baseline.startMs, endMs: Math.min(baseline.endMs, selection.startMs) };
  const after = { startMs: Math.max(baseline.startMs, selection.endMs), endMs: baseline.endMs };
  const baselineMs = Math.max(0, lengthMs(before)) + Math.max(0, lengthMs(after));
  if (baselineMs === 0) throw new BadRequest("the baseline has no time outside the selected range");
  const selectedMs = lengthMs(selection);
  if (selectedMs === 0) return [];
  const wanted = Math.ceil((WANTED_BUCKETS * selectedMs) / (selectedMs + baselineMs));
  const count = Array.from({ length: wanted }, (_, extra) => wanted + extra).find(
    (candidate) => selectedMs % candidate === 0,
  );
  const stepMs = Math.ceil(Math.max(selectedMs / (count ?? wanted), baselineMs / MAX_BUCKETS));
  const divide = ({ startMs, endMs }: Interval, firstMs = stepMs) => {
    const buckets: Interval[] = [];
    for (let from = startMs, to = startMs + firstMs; from < endMs; from = to, to += stepMs)
      buckets.push({ startMs: from, endMs: Math.min(to, endMs) });
    return buckets;
  };
  return [
    ...divide(before, lengthMs(before) % stepMs || stepMs),
    ...divide(selection),
    ...divide(after),
  ];
}
