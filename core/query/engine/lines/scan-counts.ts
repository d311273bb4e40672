/**
 * Executes a count request by reading the text of every matching line. This works for any query,
 * and is the fallback for those that cannot be counted as metric queries.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import { lineLevel } from "../../../lib/log-format/line-level.ts";
import { SOURCES_GROUPING } from "../../../logql/stages/label-set-cache.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { Grouping } from "../../../logql/syntax/ast.ts";
import { DETECTED_LEVEL } from "../../../model/levels.ts";
import type { Limits } from "../../../model/limits.ts";
import { LEVEL_LABELS } from "../../../model/line-level.ts";
import { nsToMs } from "../../../model/time.ts";
import type {
  CountKind,
  Counts,
  FieldCounts,
  LineCounts,
  TopValues,
} from "../../../ports/counts.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { FieldTally, LevelTally, ValueTally } from "../operators/tallies.ts";
import { planLogScan } from "../plan/physical.ts";
import type { LogPlan } from "../plan/plan.ts";
import { createBudget } from "../runtime/budget.ts";
import type { QueryContext } from "../scan/query-context.ts";
import { LogQuery } from "./log-query.ts";
import { groupingForLabels, readUnorderedRows } from "./unordered-rows.ts";

type RowBatch = Pick<MatchedRows, "count" | "labelsOf" | "time" | "line">;
/** Reads the query's rows in any order. They have at least the labels that `output` keeps. */
type ReadRows = (output: Grouping | undefined) => AsyncIterable<RowBatch>;

/** Counts the lines of the log query by value, by level or by field, as the request specifies. */
export function scanCounts(
  request: CountKind,
  plan: LogPlan,
  limits: Limits,
  context: QueryContext,
): Promise<Counts> {
  const budget = createBudget(limits.maxQueryMemoryBytes, context.memory);
  const read: ReadRows = (output) => readRows(plan, output, limits, context);
  switch (request.kind) {
    case "top_values":
      return countValues(read, request, budget);
    case "line_counts":
      return countLevels(read, request, budget);
    case "field_counts":
      return countFields(read, budget);
  }
}

async function* readRows(
  plan: LogPlan,
  output: Grouping | undefined,
  limits: Limits,
  context: QueryContext,
): AsyncGenerator<RowBatch> {
  const { matchers, from, through, direction } = plan;
  const consumer = planLogScan(plan.log);
  const pipeline = new LinePipeline(consumer.log, context, output);
  if (from >= through) return;
  if (pipeline.globalStages.length === 0) {
    const request = { matchers, from, through, direction, consumer };
    for await (const { matches } of readUnorderedRows(pipeline, request, context)) yield matches;
    return;
  }
  // Stages such as `distinct` and `first` need the lines in order.
  for await (const lines of new LogQuery(plan, limits, context, {
    skipsHasMoreCheck: true,
  }).lines()) {
    yield {
      count: lines.length,
      labelsOf: (index) => lines[index]!.labels,
      time: (index) => lines[index]!.time,
      line: (index) => lines[index]!.line,
    };
  }
}

async function countValues(
  read: ReadRows,
  { field, limit }: { field: string; limit: number },
  budget: MemoryReservation,
): Promise<TopValues> {
  const tally = new ValueTally(budget);
  for await (const rows of read(groupingForLabels([field]))) {
    for (let index = 0; index < rows.count; index++) {
      const value = labelValue(rows.labelsOf(index).labels, field);
      if (value !== "") tally.add(value);
    }
  }
  return tally.result(limit);
}

async function countLevels(
  read: ReadRows,
  { by, stepMs }: { by: string; stepMs: number },
  budget: MemoryReservation,
): Promise<LineCounts> {
  const tally = new LevelTally(budget, stepMs);
  // This stays true only if every line has a `detected_level` label.
  let storedLevels = true;
  for await (const rows of read(groupingForLabels([by || DETECTED_LEVEL, ...LEVEL_LABELS]))) {
    for (let index = 0; index < rows.count; index++) {
      const { labels } = rows.labelsOf(index);
      if (labelValue(labels, DETECTED_LEVEL) === "") storedLevels = false;
      const labelLevels = LEVEL_LABELS.map((name) => labelValue(labels, name));
      const level = lineLevel(rows.line(index), labelLevels);
      tally.add(nsToMs(rows.time(index)), level, labelValue(labels, by), 1);
    }
  }
  return { storedLevels, series: tally.result() };
}

async function countFields(read: ReadRows, budget: MemoryReservation): Promise<FieldCounts> {
  const tally = new FieldTally(budget);
  for await (const rows of read(SOURCES_GROUPING)) {
    // Consecutive rows usually have the same fields, and are added together.
    for (let first = 0, end = 0; first < rows.count; first = end) {
      const labels = rows.labelsOf(first);
      while (end < rows.count && rows.labelsOf(end) === labels) end++;
      tally.add(labels.sources, end - first);
    }
  }
  return tally.result();
}
