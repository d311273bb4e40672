/** Compares the lines of a time selection with those of a baseline. */
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Interval, type LineSet, lengthMs } from "../sampling/line-set.ts";
import { type ComparedLine, type Comparison, chooseStride } from "./comparison.ts";
import { splitCounts, testOverTime } from "./significance.ts";

const WANTED_BUCKETS = 120;
const MAX_BUCKETS = 720;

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

  const baselineStride = chooseStride(totals.baselineLines);
  const getStride = (bucket: Interval) =>
    isSelected(bucket) ? chooseStride(totals.lines) : baselineStride;
  const strata = [buckets.slice(0, first), buckets.slice(first, end), buckets.slice(end)]
    .filter((part) => part.length > 0 && totals.lines > 0 && totals.baselineLines > 0)
    .map((part) => ({
      startMs: part[0]!.startMs,
      endMs: part.at(-1)!.endMs,
      stride: getStride(part[0]!),
    }));
  const endsMs = buckets.map(({ endMs }) => endMs);
  const sample = (await lineSet.sample(strata)).map((line): ComparedLine => {
    const bucket = lowerBound(endsMs, line.timeMs + 1, 0, endsMs.length);
    return { ...line, bucket, isSelected: bucket >= first && bucket < end };
  });
  const exposures = buckets.map((bucket) => lengthMs(bucket) / getStride(bucket));
  const sampleTimeline = { first, end, exposures, totals: countByBucket(sample) };

  function countByBucket(lines: readonly ComparedLine[]): number[] {
    const counts = buckets.map(() => 0);
    for (const { bucket } of lines) counts[bucket]!++;
    return counts;
  }

  function isShortLived(lines: readonly ComparedLine[]): boolean {
    const { bucket: anyBucket } = lines[0]!;
    const maxDistance = Math.min(end - first, buckets.length / 8);
    return lines.every(
      ({ bucket, isSelected }) => !isSelected && Math.abs(bucket - anyBucket) <= maxDistance,
    );
  }

  return {
    totals,
    sample,
    measureTurnover(groups) {
      const sizes = [...groups]
        .filter((lines) => lines.length > 1 && isShortLived(lines))
        .map(({ length }) => length);
      // One such value may be another incident. Sampling any one line of a value proves nothing.
      const [, secondLargest = 1] = sizes.sort((a, b) => b - a);
      return (secondLargest - 1) * baselineStride;
    },
    testSample: (lines, turnover) =>
      testOverTime(countByBucket(lines), sampleTimeline, turnover / baselineStride),
    async testExactly(values) {
      const counts = await lineSet.countValues(values, buckets);
      return values.map(({ turnover }, index) =>
        testOverTime(counts[index]!, exactTimeline, turnover),
      );
    },
  };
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
