/** Runs the task of a metric query on one part of a log file. */

import { LINE_LABELS } from "../../../analysis/logfile/line-labels.ts";
import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { LineTimestamper } from "../../../analysis/logfile/line-timestamper.ts";
import { joinEvents } from "../../../analysis/logfile/multiline.ts";
import { newScanStats } from "../../../model/stats.ts";
import { sortedByTime } from "../../../storage/chunk/sort.ts";
import { parseBlock } from "../files/file-reader.ts";
import { readsRecords } from "../files/record-selector.ts";
import { aggregateBlocks } from "../operators/partial-aggregate.ts";
import { hasName } from "../plan/label-usage.ts";
import { createBudget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { TextResult, TextTask } from "./tasks.ts";

/** Parses one part of a file and aggregates its lines for a metric query. */
export async function runTextTask(task: TextTask, context: ScanContext): Promise<TextResult> {
  const { plan, stream, text, isMultiline } = task;
  // Detect per-line labels only if the query uses them, because detection doubles the cost of a
  // count.
  const needsLineLabels = plan.consumers.some(({ usage }) =>
    LINE_LABELS.some((name) => hasName(usage.required, name)),
  );
  const hasRecordLabel = plan.consumers.some(({ aggregation }) =>
    readsRecords(aggregation.range.log),
  );
  const timestamper = new LineTimestamper(task.clock);
  const bounds = new LineBounds();
  bounds.split(text);
  if (isMultiline) joinEvents(text, bounds, timestamper);
  const block = parseBlock({ text, timestamper }, bounds, {
    hasLineLabels: needsLineLabels || hasRecordLabel,
    hasRecordLabel,
  });
  const stats = { ...newScanStats(), headLines: block.rows, headBytes: text.length };
  const sorted = sortedByTime(block);
  const blocks = [{ stream, block: sorted }];
  const result = await createBudget(task.maxMemoryBytes, context.memory).use((budget) =>
    aggregateBlocks(blocks, plan, budget, { ...context, stats }),
  );
  return {
    ...result,
    lines: block.rows,
    untimed: task.clock.hasFoundTimestamp ? timestamper.untimed : block.rows,
    span: timestamper.isCertain
      ? { first: sorted.times[0]!, last: sorted.times.at(-1)! }
      : undefined,
  };
}
