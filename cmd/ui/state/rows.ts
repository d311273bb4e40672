/**
 * The state of the list of log lines on the search screen: which rows it shows, which one is
 * current (selected by a click or the keyboard), and which are expanded. It also moves between the
 * rows.
 */

import { computed, signal } from "@preact/signals";
import type { foldTraces } from "./fold-traces.ts";
import type { Line } from "./line.ts";
import { matchesLineRef, parseLineRef } from "./line-ref.ts";
import { foldsRepeats, showsRawLines } from "./preferences.ts";
import {
  activeSearch,
  canLoadMore,
  isLive,
  isPaused,
  isSorted,
  lines,
  loadMore,
  searchPhase,
} from "./search.ts";
import { view } from "./view.ts";

/** The list sets this when it loads, which keeps the detector out of the first download. */
export const traceFolder = signal<typeof foldTraces>((unfolded) => unfolded);

/** The loaded lines with each split stack trace as one. Sorting by a field tears traces apart. */
export const foldedLines = computed(() =>
  showsRawLines.value || isSorted.value
    ? lines.value
    : traceFolder.value(lines.value, isLive.value || activeSearch.value?.oldestFirst === true),
);

/**
 * Collapses consecutive identical lines, if the user enabled that. Holds the first line of each
 * run, and the length of each run of two or more.
 */
export const collapsedLines = computed(() => {
  const repeats = new Map<Line, number>();
  if (!foldsRepeats.value) return { firstLines: foldedLines.value, repeats };
  const firstLines: Line[] = [];
  for (const line of foldedLines.value) {
    const last = firstLines.at(-1);
    const isSame =
      last?.text === line.text &&
      JSON.stringify(last.labels.stream) === JSON.stringify(line.labels.stream);
    if (isSame) repeats.set(last, (repeats.get(last) ?? 1) + 1);
    else firstLines.push(line);
  }
  return { firstLines, repeats };
});

export const rows = computed(() => collapsedLines.value.firstLines);
export const currentLine = signal<Line | undefined>(undefined);
/** The index of the current row, or −1. */
export const currentRow = computed(() => {
  // A line can become part of a trace, and a trace can grow, after it was selected.
  const line = currentLine.value?.parts?.[0] ?? currentLine.value;
  return line ? rows.value.findIndex((row) => row === line || row.parts?.includes(line)) : -1;
});
export const expandedLines = signal<ReadonlySet<Line>>(new Set());
/** Incremented to scroll the current row into view. */
export const scrollRequestCount = signal(0);

activeSearch.subscribe(() => {
  currentLine.value = undefined;
  expandedLines.value = new Set();
});

/** The line that the URL links to. */
export const linkedLine = computed(() => {
  const lineRef = parseLineRef(view.value.line);
  return (
    lineRef &&
    foldedLines.value.find((line) =>
      (line.parts ?? [line]).some((part) => matchesLineRef(lineRef, part)),
    )
  );
});

/**
 * Returns the row that navigation starts from; in a tail without a current row, that is the end.
 */
export function navigationStartRow(): number {
  return currentRow.value < 0 && isLive.value ? rows.value.length : currentRow.value;
}

export function selectLine(line: Line | undefined): void {
  currentLine.value = line;
  if (isLive.value) isPaused.value = true;
}

export function goToRow(to: number): void {
  selectLine(rows.value[Math.max(0, Math.min(to, rows.value.length - 1))]);
  scrollRequestCount.value++;
}

export function toggleExpanded(line: Line): void {
  const open = new Set(expandedLines.value);
  if (!open.delete(line)) open.add(line);
  expandedLines.value = open;
}

/** The number of extra lines loaded when a forward search reaches the end. */
const LOOKAHEAD_LINES = 10_000;

/**
 * Moves to the next or previous matching row, and returns whether it found one. A forward search
 * loads up to `LOOKAHEAD_LINES` more lines before it gives up.
 */
export async function goToNext(matches: (line: Line) => boolean, step: 1 | -1): Promise<boolean> {
  const scan = () => {
    const { value: all } = rows;
    for (let row = navigationStartRow() + step; row >= 0 && row < all.length; row += step) {
      if (!matches(all[row]!)) continue;
      goToRow(row);
      return true;
    }
    return false;
  };
  if (scan()) return true;
  if (step < 0 || !canLoadMore.value || searchPhase.value !== "ready") return false;
  await loadMore(LOOKAHEAD_LINES);
  return scan();
}
