/** Formats rows of cells as the lines of a text table. */
import { getDisplayWidth, padToWidth } from "./display-width.ts";

/**
 * Each column is as wide as its widest cell. A title with a leading space right-aligns its column.
 */
export function formatTextTable(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
): string[] {
  const isRightAligned = titles.map((title) => title.startsWith(" "));
  const all = [titles.map((title) => title.trim()), ...rows];
  const widths = titles.map((_, column) =>
    all.reduce((widest, row) => Math.max(widest, getDisplayWidth(row[column]!)), 0),
  );
  return all.map((row) =>
    row
      .map((cell, column) =>
        isRightAligned[column] ? cell.padStart(widths[column]!) : padToWidth(cell, widths[column]!),
      )
      .join("  ")
      .trimEnd(),
  );
}
