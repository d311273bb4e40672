/**
 * Points at a syntax error in a query by printing carets (`^^^`) below it. Positions are measured
 * in terminal columns, so that the carets also line up after wide or invisible characters.
 */
import { getDisplayWidth } from "../../terminal/display-width.ts";

/** Invisible and control characters are shown as a dot, so that a caret can point at them. */
const HIDDEN = /^[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]$/u;

/** One displayed character and its width in terminal columns. */
interface Cell {
  readonly text: string;
  readonly width: number;
  readonly isMarked: boolean;
}

/**
 * Returns the line that contains `start`, and a second line with carets below [start, end). A line
 * wider than `columns` is truncated around that position.
 */
export function lineWithCarets(
  text: string,
  { start, end }: { start: number; end: number },
  columns: number,
): [line: string, carets: string] {
  const lineStart = text.lastIndexOf("\n", start - 1) + 1;
  const lineEnd = text.indexOf("\n", start);
  const line = text.slice(lineStart, lineEnd < 0 ? undefined : lineEnd);
  const cells = toCells(line, { start: start - lineStart, end: end - lineStart });
  const [first, last] = findVisibleRange(cells, columns);
  const shown = cells.slice(first, last);
  const prefix = first > 0 ? "…" : "";
  const suffix = last < cells.length ? "…" : "";
  // No cell is marked if the position is past the end of the line. A single caret then follows the
  // text.
  const firstMarkedIndex = shown.findIndex(({ isMarked }) => isMarked);
  const before = firstMarkedIndex < 0 ? shown : shown.slice(0, firstMarkedIndex);
  const underlined =
    firstMarkedIndex < 0 ? [] : shown.slice(firstMarkedIndex).filter(({ isMarked }) => isMarked);
  const shownText = shown.map((cell) => cell.text).join("");
  const indent = " ".repeat(prefix.length + totalWidth(before));
  const carets = "^".repeat(Math.max(1, totalWidth(underlined)));
  return [prefix + shownText + suffix, indent + carets];
}

function toCells(line: string, { start, end }: { start: number; end: number }): Cell[] {
  const cells: Cell[] = [];
  let offset = 0;
  for (const char of line) {
    const isMarked = offset >= start && offset < end;
    offset += char.length;
    if (char === "\t") cells.push({ text: " ", width: 1, isMarked });
    else if (HIDDEN.test(char)) cells.push({ text: "·", width: 1, isMarked });
    else cells.push({ text: char, width: getDisplayWidth(char), isMarked });
  }
  return cells;
}

/**
 * Returns the cells to display, as the range [first, last). If the line is too wide, this is a
 * window around the first marked cell.
 */
function findVisibleRange(cells: readonly Cell[], columns: number): [first: number, last: number] {
  if (totalWidth(cells) <= columns) return [0, cells.length];
  const firstMarkedIndex = cells.findIndex(({ isMarked }) => isMarked);
  const position = firstMarkedIndex < 0 ? cells.length : firstMarkedIndex;
  // Reserve a column for "…" at each end, and show more text before the position than after it.
  const available = Math.max(8, columns - 2);
  let first = position;
  for (let used = 0; first > 0 && used + cells[first - 1]!.width <= (available * 2) / 3; first--) {
    used += cells[first - 1]!.width;
  }
  let last = first;
  for (let used = 0; last < cells.length && used + cells[last]!.width <= available; last++) {
    used += cells[last]!.width;
  }
  return [first, last];
}

function totalWidth(cells: readonly Cell[]): number {
  return cells.reduce((sum, { width }) => sum + width, 0);
}
