/** Runs the summarizer over batches of log lines, for `lokits summary` and `lokits mcp`. */
import { Summarizer, type Summary } from "../../../core/analysis/summary/summarizer.ts";
import type { LineBatches } from "../../query/read-lines.ts";

/**
 * Summarizes `current`, and compares it with `baseline` (the log of a good run or an earlier
 * period) if given. `scale` is their size ratio, such as 0.25 for 15 minutes against an hour.
 */
export async function summarize(
  current: LineBatches,
  baseline?: LineBatches,
  scale = 1,
): Promise<Summary> {
  const summarizer = new Summarizer();
  for await (const lines of baseline ?? []) summarizer.addBaseline(lines);
  for await (const lines of current) summarizer.add(lines);
  const summary = summarizer.finish(scale);
  if (baseline === undefined || summary.changes !== undefined) return summary;
  return {
    ...summary,
    notes: [...summary.notes, "the baseline has no lines, so nothing was compared"],
  };
}
