/** Does a part of a metric query over lines of a log file. */
import { sortedByTime } from "../../chunk/sort.ts";
import { joinEvents } from "../../logfile/events.ts";
import { LineClock } from "../../logfile/line-clock.ts";
import { LINE_LABELS } from "../../logfile/line-labels.ts";
import { LineBounds } from "../../logfile/line-pieces.ts";
import { newScanStats } from "../../model/stats.ts";
import type { TextResult, TextTask } from "../exchange/tasks.ts";
import { aggregateBlocks } from "../operators/partial-aggregate.ts";
import type { PipelineContext } from "../operators/pipeline.ts";
import { hasName } from "../plan/label-usage.ts";
import type { MetricScan } from "../plan/physical.ts";
import { Budget } from "../runtime/budget.ts";
import { blockOf } from "./file-lines.ts";

/** Whether the query needs the labels that lines give themselves: looking for them takes as long as counting. */
function wantsLevels({ consumers }: MetricScan): boolean {
  return consumers.some(({ usage }) => LINE_LABELS.some((name) => hasName(usage.required, name)));
}

export async function runTextTask(
  { plan, stream, text, clock: state, isMultiline, memoryBytesMax }: TextTask,
  { search, clock }: PipelineContext,
  signal: AbortSignal,
): Promise<TextResult> {
  const stats = newScanStats();
  const times = new LineClock(state);
  const bounds = new LineBounds();
  bounds.split(text);
  if (isMultiline) joinEvents(text, bounds, times);
  const block = sortedByTime(blockOf(text, bounds, times, { hasLevels: wantsLevels(plan) }));
  stats.headLines += block.rows;
  stats.headBytes += text.length;
  const context = { search, clock, stats, signal };
  const result = await aggregateBlocks(
    [{ stream, block }],
    plan,
    new Budget(memoryBytesMax),
    context,
  );
  return { ...result, lines: block.rows, untimed: state.isKnown ? times.untimed : block.rows };
}
