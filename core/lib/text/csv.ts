/**
 * Formats CSV that is safe to open in a spreadsheet. Log lines are untrusted, so no cell may run as
 * a formula.
 */

const FORMULA_START = /^[\t\r]|^\s*[=+\-@]/;
/**
 * A spreadsheet that uses `;` as its separator ignores the quotes, and starts a new cell after each
 * `;` or line break.
 */
const BEFORE_INNER_FORMULA = /[;\r\n](?=[" \t]*[=+\-@])/g;

/** Formats a row per RFC 4180, without the line ending. A `'` is put before any formula. */
export function formatCsvRow(cells: readonly string[]): string {
  return cells.map(formatCell).join(",");
}

function formatCell(cell: string): string {
  // A signed number such as `-5` is harmless and stays a number.
  const isFormula = FORMULA_START.test(cell) && Number.isNaN(Number(cell));
  const safe = (isFormula ? `'${cell}` : cell).replace(BEFORE_INNER_FORMULA, "$&'");
  return /[",;\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
