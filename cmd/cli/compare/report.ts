/** Formats the text output of `lokits compare`. */
import { type Comparison, STATUSES } from "./compare-query.ts";
import type { Difference } from "./result-difference.ts";

export const HEADER = formatRow("RESULT", "REFERENCE", "CANDIDATE", "SOURCE");

const MAX_TEXT_CHARS = 300;

export function formatComparison({
  status,
  source,
  query,
  reason,
  entries,
  difference,
  variables = {},
  reference_ms,
  candidate_ms,
}: Comparison): string[] {
  const title = status === "equal" && entries === 0 ? `${source} (empty)` : source;
  const details = [
    status === "equal" ? "" : query.replace(/\s+/g, " "),
    Object.entries(variables)
      .map(([name, value]) => `$${name}=${value}`)
      .join(" "),
    reason ?? "",
    ...(difference ? formatDifference(difference) : []),
  ];
  return [
    formatRow(status, formatMs(reference_ms), formatMs(candidate_ms), title),
    ...details.filter((text) => text !== "").map((text) => `  ${text}`),
  ].map((line) => line.replaceAll("\n", "\\n"));
}

/** Long lines are cut to the part where they begin to differ. */
function formatDifference({ time, labels, reference, candidate }: Difference): string[] {
  let common = 0;
  while (reference && common < reference.length && reference[common] === candidate?.[common])
    common++;
  const start = Math.max(0, common - MAX_TEXT_CHARS / 2);
  const end = start + MAX_TEXT_CHARS;
  const cut = (text: string | null) =>
    text === null
      ? "(missing)"
      : `${start > 0 ? "…" : ""}${text.slice(start, end)}${text.length > end ? "…" : ""}`;
  return [`at ${time} ${labels}`, `reference: ${cut(reference)}`, `candidate: ${cut(candidate)}`];
}

export function formatTotals(comparisons: readonly Comparison[]): string {
  const equal = comparisons.filter(({ status }) => status === "equal");
  const emptyCount = equal.filter(({ entries }) => entries === 0).length;
  const counts = STATUSES.map((name) => {
    const count = comparisons.filter(({ status }) => status === name).length;
    return `${count} ${name}${name === "equal" && emptyCount > 0 ? ` (${emptyCount} empty)` : ""}`;
  }).join(", ");
  if (equal.length === 0) return counts;
  const total = (key: "reference_ms" | "candidate_ms") =>
    formatMs(equal.reduce((sum, comparison) => sum + comparison[key]!, 0));
  return `${counts}\nEqual results took ${total("reference_ms")} on the reference and ${total("candidate_ms")} on the candidate.`;
}

function formatRow(status: string, reference: string, candidate: string, source: string): string {
  return `${status.padEnd(10)}  ${reference.padStart(9)}  ${candidate.padStart(9)}  ${source}`;
}

function formatMs(ms: number | undefined): string {
  if (ms === undefined) return "";
  return ms < 10_000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
}
