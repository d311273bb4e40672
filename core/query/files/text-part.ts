/** Does a part of a metric query over lines of a log file. */
import { sortedByTime } from "../../chunk/sort.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { joinEvents } from "../../logfile/events.ts";
import { LineClock } from "../../logfile/line-clock.ts";
import { LineBounds } from "../../logfile/line-pieces.ts";
import type { StreamBlock } from "../../model/block.ts";
import { DETECTED_LEVEL } from "../../model/levels.ts";
import { newScanStats } from "../../model/stats.ts";
import { collectPart } from "../collect.ts";
import type { PartTools } from "../exchange/part-source.ts";
import type { TextResult, TextTask } from "../exchange/tasks.ts";
import type { MetricWork } from "../metric-work.ts";
import { Budget } from "../runtime/budget.ts";
import { blockOf } from "./file-lines.ts";

/** Whether an answer may say of what levels its lines are: looking for them takes as long as counting. */
function wantsLevels({ scan }: MetricWork): boolean {
  return scan.reads.some(({ aggregation }) => {
    const { grouping, range } = aggregation;
    const isChosen = grouping !== undefined && !grouping.without;
    const uses = JSON.stringify([grouping, range.log, range.unwrap]).includes(DETECTED_LEVEL);
    return !isChosen || uses;
  });
}

export async function doTextPart(
  { work, stream, text, clock: state, isMultiline, memoryBytesMax }: TextTask,
  { search, clock }: PartTools,
  signal: AbortSignal,
): Promise<TextResult> {
  const stats = newScanStats();
  const times = new LineClock(state);
  const bounds = new LineBounds();
  bounds.split(text);
  if (isMultiline) joinEvents(text, bounds, times);
  const block = sortedByTime(blockOf(text, bounds, times, { hasLevels: wantsLevels(work) }));
  stats.headLines += block.rows;
  stats.headBytes += text.length;
  async function* scan(): AsyncGenerator<StreamBlock> {
    yield { stream, block };
  }
  const context = { scanner: { scan }, search, clock, stats, signal };
  const budget = new Budget(memoryBytesMax);
  const pacer = new Pacer(clock, signal);
  const part = await collectPart(work, { context, pacer, hold: (bytes) => budget.hold(bytes) });
  return { part, stats, lines: block.rows, untimed: state.isKnown ? times.untimed : block.rows };
}
