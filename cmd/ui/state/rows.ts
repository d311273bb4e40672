/**
 * The state of the list of log lines on the search screen: which rows it shows, which one is
 * current (selected by a click or the keyboard), and which are expanded. It also moves between the
 * rows.
 */
import { computed, signal } from "@preact/signals";
import type { Line } from "./line.ts";
import { matchesLineRef, parseLineRef } from "./line-ref.ts";
import { foldsRepeats } from "./preferences.ts";
import {
  activeSearch,
  canLoadMore,
  isLive,
  isPaused,
  lines,
  loadMore,
  searchPhase,
} from "./search.ts";
import { view } from "./view.ts";

/**
 * Collapses consecutive identical lines, if the user enabled that. Holds the first line of each
 * run, and the length of each run of two or more.
 */
export const collapsedLines = computed(() => {
  const repeats = new Map<Line, number>();
  if (!foldsRepeats.value) return { firstLines: lines.value, repeats };
  const firstLines: Line[] = [];
  for (const line of lines.value) {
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
export const currentRow = computed(() =>
  currentLine.value ? rows.value.indexOf(currentLine.value) : -1,
);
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
  return lineRef && lines.value.find((line) => matchesLineRef(lineRef, line));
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
