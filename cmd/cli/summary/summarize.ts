/** Feeds a log and its optional baseline to the summarizer, for `summary` and `mcp`. */
import { Summarizer, type Summary } from "../../../core/analysis/summary/summarizer.ts";
import type { Batches } from "./read-lines.ts";

/** `scale` is the size of the log relative to its baseline. */
export async function summarize(current: Batches, baseline?: Batches, scale = 1): Promise<Summary> {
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
