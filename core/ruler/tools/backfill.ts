/**
 * Computes the samples of recording rules for a past time range. It uses range queries whose step
 * is the rule's interval, which give the same samples as evaluating the rule once per interval.
 */
import { formatV } from "../../lib/go/float.ts";
import { labelsKey, labelValue } from "../../lib/labels/labels.ts";
import { escapeLabelValue } from "../../lib/text/escape-label-value.ts";
import { BadRequest } from "../../model/errors.ts";
import { METRIC_NAME } from "../../model/labels.ts";
import type { MatrixSeries, QueryResult } from "../../model/result.ts";
import { msToNs } from "../../model/time.ts";
import type { RangeRequest } from "../../ports/query-service.ts";
import { recordedSeries } from "../evaluation/series.ts";
import type { Rule } from "../rules/group.ts";

export interface Recording {
  readonly rule: Rule;
  readonly intervalMs: number;
}

/** Both bounds are inclusive. */
export interface BackfillRange {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** The maximum number of samples per metric, all of which are held in memory. */
const MAX_POINTS = 10_000_000;

export function* splitRange(
  { firstMs, lastMs }: BackfillRange,
  lengthMs: number,
): Generator<BackfillRange> {
  for (let atMs = firstMs; atMs <= lastMs; atMs += lengthMs)
    yield { firstMs: atMs, lastMs: Math.min(lastMs, atMs + lengthMs - 1) };
}

/**
 * Returns the series that a rule would have recorded in the range. Samples fall on multiples of the
 * rule's interval, because a frontend would align them that way anyway.
 */
export async function evaluateRange(
  { rule, intervalMs: stepMs }: Recording,
  { firstMs, lastMs }: BackfillRange,
  runQuery: (request: RangeRequest) => Promise<QueryResult>,
): Promise<MatrixSeries[]> {
  const start = msToNs(Math.ceil(firstMs / stepMs) * stepMs);
  const end = msToNs(Math.floor(lastMs / stepMs) * stepMs);
  if (start > end) return [];
  const result = await runQuery({
    kind: "range",
    query: rule.expr,
    start,
    end,
    stepMs,
    interval: 0n,
    // The request type requires `limit` and `direction`, but they apply only to log queries.
    limit: 1,
    direction: "forward",
  });
  if (result.kind !== "matrix") throw new BadRequest("rule result is not a vector or scalar");
  // Only the resulting labels are used, so the value is a placeholder. The last 0 means no series
  // limit.
  const named = recordedSeries(
    rule,
    result.series.map(({ labels }) => ({ labels, value: 0 })),
    0,
  );
  return result.series.map((series, index) => ({ ...series, labels: named[index]!.labels }));
}

/** Formats one metric. OpenMetrics requires the points of each series to be contiguous. */
export async function* formatOpenMetrics(
  fragments: AsyncIterable<MatrixSeries>,
): AsyncGenerator<string> {
  const bySeries = new Map<string, MatrixSeries[]>();
  let count = 0;
  let name = "";
  for await (const fragment of fragments) {
    name = labelValue(fragment.labels, METRIC_NAME);
    count += fragment.times.length;
    if (count > MAX_POINTS)
      throw new BadRequest(
        `${name} has more than ${MAX_POINTS} samples: use a shorter time range, or --remote-write`,
      );
    const key = labelsKey(fragment.labels);
    const before = bySeries.get(key) ?? [];
    // One rule's fragments arrive in time order, so an overlap must come from another rule.
    if (before.some(({ times }) => times.at(-1)! >= fragment.times[0]!))
      throw new BadRequest(`two rules record the same series of ${name}`);
    bySeries.set(key, [...before, fragment]);
  }
  if (name !== "") yield `# TYPE ${name} gauge\n`;
  for (const { labels, times, values } of [...bySeries.values()].flat()) {
    const pairs = labels
      .filter(([key]) => key !== METRIC_NAME)
      .map(([key, value]) => `${key}="${escapeLabelValue(value)}"`);
    const series = pairs.length === 0 ? name : `${name}{${pairs.join(",")}}`;
    yield times.map((ms, index) => `${series} ${formatV(values[index]!)} ${ms / 1000}\n`).join("");
  }
}
