/**
 * Computes layout details of the log line list: where to mark a long pause between lines, whether
 * timestamps need a date, and which label to show so that streams can be told apart.
 */
import { computed } from "@preact/signals";
import { formatDate } from "../text/format-time.ts";
import { zone } from "../text/time-zone.ts";
import { lineTimeMs } from "./line.ts";
import { collapsedLines, rows } from "./rows.ts";
import { activeSearch, isSorted, lines, SAMPLE_LINES } from "./search.ts";

const HALF_DAY_NS = 12n * 3_600_000_000_000n;

const MIN_GAP_MS = 60_000;
/** A gap is shown if it spans at least this fraction of the range. */
const MIN_GAP_FRACTION = 1 / 20;
const MAX_SOURCE_WIDTH = 24;

/** Returns the milliseconds without lines before a row, or 0 if the gap is too short to show. */
export function gapMsBefore(row: number): number {
  if (isSorted.value) return 0;
  const request = activeSearch.value;
  const previousLine = rows.value[row - 1];
  // After a collapsed row, the interval contains the hidden repeats, so it is not a gap.
  if (
    request === undefined ||
    previousLine === undefined ||
    collapsedLines.value.repeats.has(previousLine)
  )
    return 0;
  const ms = Math.abs(lineTimeMs(rows.value[row]!) - lineTimeMs(previousLine));
  const thresholdMs = Math.max(
    MIN_GAP_MS,
    MIN_GAP_FRACTION * Number((request.end - request.start) / 1_000_000n),
  );
  return ms >= thresholdMs ? ms : 0;
}

/** Whether the time of day alone would be ambiguous. */
export const timestampsNeedDate = computed(() => {
  const { start = 0n, end = 0n } = activeSearch.value ?? {};
  return (
    end - start > HALF_DAY_NS && formatDate(start, zone.value) !== formatDate(end - 1n, zone.value)
  );
});

/**
 * The list's source column, which tells streams apart. It shows the label with the most distinct
 * values among the first lines. The name is "" if no label varies; the width is in characters.
 */
export const sourceColumn = computed(() => {
  const valuesByLabel = new Map<string, Set<string>>();
  const streams = new Set(lines.value.slice(0, SAMPLE_LINES).map(({ labels }) => labels.stream));
  for (const stream of streams) {
    for (const [name, value] of Object.entries(stream)) {
      valuesByLabel.set(name, (valuesByLabel.get(name) ?? new Set<string>()).add(value));
    }
  }
  // The level has a column of its own.
  valuesByLabel.delete("level");
  const [mostVaried] = [...valuesByLabel].sort(([, a], [, b]) => b.size - a.size);
  const [name, labelValues] = mostVaried ?? ["", new Set<string>()];
  if (labelValues.size <= 1) return { name: "", width: 0 };
  const longestValue = Math.max(...Array.from(labelValues, (value) => value.length));
  return { name, width: Math.min(MAX_SOURCE_WIDTH, longestValue) };
});
