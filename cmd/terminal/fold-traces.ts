/** Shortens stack traces and other long entries for a terminal. */
import { nameJoinedTrace } from "../../core/analysis/patterns/trace-name.ts";
import { labelValue, printLabels } from "../../core/lib/labels/labels.ts";
import { findStackTraces } from "../../core/lib/log-format/stack-trace.ts";
import { DETECTED_LEVEL } from "../../core/model/levels.ts";
import type { OutputEntry } from "./output.ts";

/** Text that is no stack trace is shown up to this many lines. */
const MAX_UNFOLDED_LINES = 6;

/**
 * Returns the lines of `text` that are worth showing, and the number of the others. A trace keeps its
 * exception and its innermost own frame. A line for which `isMatch` holds is never left out.
 * `heading` is the line before `text`, which is shown anyway and may itself be the exception.
 */
export function foldLines(
  heading: string,
  text: string,
  isMatch: (line: string) => boolean,
): { lines: string[]; foldedCount: number } {
  const all = text.trimEnd().split(/\r?\n/);
  const trace = nameJoinedTrace(`${heading}\n${all.join("\n")}`);
  const lines =
    trace === undefined
      ? all.filter((line, row) => row < MAX_UNFOLDED_LINES || isMatch(line))
      : all.filter((line) => line === trace.exception || isMatch(line));
  const foldedCount = all.length - lines.length;
  if (foldedCount <= 1) return { lines: all, foldedCount: 0 };
  if (!trace?.frame || lines.some((line) => line.includes(trace.frame)))
    return { lines, foldedCount };
  return { lines: [...lines, `  at ${trace.frame}`], foldedCount: foldedCount - 1 };
}

/** Joins the traces whose lines are consecutive entries of one stream. */
export function joinSplitTraces(entries: readonly OutputEntry[]): OutputEntry[] {
  const runs: OutputEntry[][] = [];
  let lastStream: string | undefined;
  for (const entry of entries) {
    const stream = printLabels(entry.labels.filter(([name]) => name !== DETECTED_LEVEL));
    if (stream === lastStream) runs.at(-1)!.push(entry);
    else runs.push([entry]);
    lastStream = stream;
  }
  return runs.flatMap((run) => {
    const ranges = findStackTraces(run.map(({ line }) => line));
    for (const { start, end } of ranges.reverse()) {
      const parts = run.slice(start, end);
      const line = parts.map((part) => part.line).join("\n");
      if (nameJoinedTrace(line) === undefined) continue;
      const { labels } =
        parts.find((part) => !/^(unknown)?$/.test(labelValue(part.labels, DETECTED_LEVEL))) ??
        parts[0]!;
      run.splice(start, end - start, { ...parts[0]!, labels, line });
    }
    return run;
  });
}
