/** Merges the responses that queriers return for the time splits and shards of one query. */

import { compareText } from "../../lib/bytes/text.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { ResultEntry } from "../../model/result.ts";
import {
  type MatrixSeries,
  type QueryResult,
  type ResultStream,
  streamLabels,
} from "../../model/result.ts";
import { addStats, newScanStats } from "../../model/stats.ts";
import type { LineEntry, QueryOutput, QueryStats } from "../../ports/query-service.ts";
import { applyGlobalStages } from "../engine/lines/global-stages.ts";
import type { SortedBatch } from "../engine/lines/merge.ts";
import { mergeRuns } from "../engine/lines/merge.ts";
import type { LogPlan } from "../engine/plan/plan.ts";

/** The lines of log responses in query order, up to the limit. */
export async function mergeLines(
  responses: readonly QueryOutput[],
  { direction, limit }: Pick<LogPlan, "direction" | "limit">,
): Promise<LineEntry[]> {
  // The merge emits a line once the watermark has passed it. The streams arrive in arbitrary order,
  // so use a watermark before all timestamps: nothing is emitted until every stream is added.
  const watermark = direction === "forward" ? -(2n ** 63n) : 2n ** 63n;
  const runs = responses
    .flatMap(({ result }) => (result.kind === "streams" ? result.streams : []))
    .map((stream) => {
      // Each stream is a run with a single batch, so `pop` returns it once and then undefined.
      const batches = [sortedBatch(stream)];
      const start = stream.entries[0]!.time;
      return { watermark, start, bytes: 0, next: async () => batches.pop() };
    });
  const merged = [];
  for await (const lines of mergeRuns(runs, { direction, limit, size: () => 0 }))
    merged.push(lines);
  return merged.flat();
}

/**
 * Like `mergeLines`, but also applies the query's `sort` stages again. A response is grouped by
 * stream, which loses their order.
 */
export async function mergeSortedLines(
  responses: readonly QueryOutput[],
  plan: Pick<LogPlan, "direction" | "limit" | "log">,
  pacer: Pacer,
): Promise<readonly LineEntry[]> {
  const sorts = plan.log.stages.filter((stage) => stage.kind === "sort");
  const order = { scanned: plan.direction, requested: plan.direction, pacer };
  return await applyGlobalStages(await mergeLines(responses, plan), sorts, order);
}

function sortedBatch({ labels, entries }: ResultStream): SortedBatch<LineEntry> {
  let key: string | undefined;
  let rank: bigint | undefined;
  return {
    count: entries.length,
    time: (index) => entries[index]!.time,
    rank: () => (rank ??= fingerprint(streamLabels(labels, entries[0]!))),
    item: (index) => {
      const { time, line, metadata = [], parsed = [] } = entries[index]!;
      key ??= printLabels(labels);
      return { time, line, labels: { key, labels, metadata, parsed } };
    },
  };
}

/**
 * Concatenates the points of series with equal labels. Earlier time ranges must come first in the
 * input.
 */
export function concatSeries(series: readonly MatrixSeries[]): MatrixSeries[] {
  const merged = new Map<string, { labels: Labels; times: number[]; values: number[] }>();
  for (const { labels, times, values } of series) {
    const all = merged.getOrInsertComputed(printLabels(labels), () => ({
      labels,
      times: [],
      values: [],
    }));
    for (const time of times) all.times.push(time);
    for (const value of values) all.values.push(value);
  }
  return [...merged.keys()].sort(compareText).map((key) => merged.get(key)!);
}

export function resultEntries(result: QueryResult): ResultEntry[] {
  return result.kind === "streams" ? result.streams.flatMap(({ entries }) => entries) : [];
}

/**
 * Builds a response from a merged result, combining the statistics and warnings of the partial
 * responses.
 */
export function buildMergedResponse(
  result: QueryResult,
  responses: readonly QueryOutput[] = [],
  overrides: Partial<QueryStats> = {},
): QueryOutput {
  const sum = { scan: newScanStats(), execMs: 0, queueMs: 0, subqueries: 0, splits: 0, shards: 0 };
  for (const { stats } of responses) {
    addStats(sum.scan, stats.scan);
    sum.execMs = Math.max(sum.execMs, stats.execMs);
    sum.queueMs += stats.queueMs;
    sum.subqueries += stats.subqueries;
    sum.shards += stats.shards;
  }
  return { result, stats: { ...sum, ...overrides }, warnings: sum.scan.warnings };
}
