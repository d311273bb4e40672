/** Executes a logical plan to a complete result. */
import { compareText } from "../bytes/text.ts";
import { Pacer } from "../concurrency/pacer.ts";
import type { Labels } from "../model/labels.ts";
import type { Limits } from "../model/limits.ts";
import type { QueryResult, ResultEntry } from "../model/result.ts";
import type { LineEntry } from "../ports/query-service.ts";
import { LogQuery } from "./operators/log-query.ts";
import { lineMemory } from "./operators/ordered-rows.ts";
import { LeafRun } from "./operators/range/leaf.ts";
import { limitedLeaves } from "./operators/range/series-limit.ts";
import { fromLeaves } from "./operators/vector/result.ts";
import { planMetricScan } from "./plan/physical.ts";
import type { LogPlan, MetricPlan, Plan } from "./plan/plan.ts";
import { spansPieces } from "./plan/time-splits.ts";
import { Budget } from "./runtime/budget.ts";
import type { QueryContext } from "./runtime/context.ts";

/** Rejects with BadRequest, LimitExceeded, an error of a source, or the signal's reason. */
export function runPlan(plan: Plan, limits: Limits, context: QueryContext): Promise<QueryResult> {
  return plan.kind === "log" ? runLogs(plan, limits, context) : runMetrics(plan, limits, context);
}

async function runLogs(plan: LogPlan, limits: Limits, context: QueryContext): Promise<QueryResult> {
  const query = new LogQuery(plan, limits, context, { ignoresRest: true });
  return await fromLines(plan, query.lines(), query.budget);
}

export type ResultLine = LineEntry & { readonly labels: { readonly key: string } };

/** Groups lines, which come in query order, into the streams of a result. */
export async function fromLines(
  plan: LogPlan,
  batches: AsyncIterable<readonly ResultLine[]> | Iterable<readonly ResultLine[]>,
  budget?: Budget,
): Promise<QueryResult> {
  const streams = new Map<string, { labels: Labels; entries: ResultEntry[] }>();
  let count = 0;
  let limitTime: bigint | undefined;
  for await (const batch of batches) {
    for (const entry of batch) {
      const { time, line } = entry;
      const { key, labels, metadata, parsed } = entry.labels;
      budget?.hold(lineMemory(entry));
      let stream = streams.get(key);
      if (stream === undefined) streams.set(key, (stream = { labels, entries: [] }));
      stream.entries.push({ time, line, metadata, parsed });
      if (++count === plan.limit) limitTime = time;
    }
  }
  const keys = [...streams.keys()];
  if (!plan.log.stages.some(({ kind }) => kind === "sort")) {
    const { from: start, through: end, direction, splitMs } = plan;
    keys.sort(compareText);
    // Loki reverses the streams when it merges the time splits of a backward query.
    if (direction === "backward" && spansPieces({ start, end, direction }, splitMs, limitTime))
      keys.reverse();
  }
  return { kind: "streams", streams: keys.map((key) => streams.get(key)!) };
}

async function runMetrics(
  plan: MetricPlan,
  limits: Limits,
  context: QueryContext,
): Promise<QueryResult> {
  const { steps } = plan;
  const budget = new Budget(limits.maxQueryMemoryBytes, context.memory);
  const leaves = context.partialSeries ? plan.leaves : limitedLeaves(plan);
  const runs = leaves.map((leaf) => new LeafRun(leaf, steps, (bytes) => budget.hold(bytes)));
  for (const scan of plan.scans)
    await context.scanner.aggregate(planMetricScan({ scan, leaves, steps }), runs, context);
  const pacer = new Pacer(context.clock, context.signal);
  return await fromLeaves(plan, runs, { budget, context, pacer });
}
