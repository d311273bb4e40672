/** Splits delimited text into records and cells. A quote that is not closed properly is text. */

const NEWLINE = 0x0a;
const RETURN = 0x0d;
const QUOTE = 0x22;

/**
 * Returns up to `limit` cells, without their quotes. CSV doubles a quote inside a cell, whereas logs
 * with spaces between their cells put a backslash before it.
 */
export function splitCells(record: string, delimiter: string, limit = Infinity): string[] {
  const escapedQuote = delimiter === " " ? '\\"' : '""';
  const cells: string[] = [];
  for (let start = 0; start <= record.length && cells.length < limit;) {
    const close = record[start] === '"' ? findClosingQuote(record, start, delimiter) : -1;
    if (close >= 0 && (record[close + 1] ?? delimiter) === delimiter) {
      cells.push(record.slice(start + 1, close).replaceAll(escapedQuote, '"'));
      start = close + 2;
      continue;
    }
    const next = record.indexOf(delimiter, start);
    const end = next < 0 ? record.length : next;
    cells.push(record.slice(start, end));
    start = end + 1;
  }
  return cells;
}

function findClosingQuote(record: string, open: number, delimiter: string): number {
  let quote = record.indexOf('"', open + 1);
  if (delimiter === " ")
    while (quote >= 0 && record[quote - 1] === "\\") quote = record.indexOf('"', quote + 1);
  else while (quote >= 0 && record[quote + 1] === '"') quote = record.indexOf('"', quote + 2);
  return quote;
}

export interface RecordShape {
  cells: number;
  /** Whether a cell that is not quoted contains a quote. */
  hasBareQuote: boolean;
  /** Whether a cell starts with a quote that is not closed at its end. */
  hasOpenQuote: boolean;
}

const UNUSED_SHAPE: RecordShape = { cells: 0, hasBareQuote: false, hasOpenQuote: false };

/**
 * Returns the offset of the newline that ends the CSV record at `start`, or the text's length, and
 * fills in `shape`. Returns -1 if the text ends inside a quoted cell.
 */
export function findRecordEnd(
  text: Uint8Array,
  start: number,
  delimiter: string,
  shape = UNUSED_SHAPE,
): number {
  const separator = delimiter.charCodeAt(0);
  const { length } = text;
  shape.cells = 1;
  shape.hasBareQuote = shape.hasOpenQuote = false;
  for (let offset = start; offset < length; offset++) {
    const byte = text[offset];
    if (byte === NEWLINE) return offset;
    if (byte === separator) shape.cells++;
    if (byte !== QUOTE) continue;
    if (offset > start && text[offset - 1] !== separator) {
      shape.hasBareQuote = true;
      continue;
    }
    const end = skipQuoted(text, offset + 1);
    if (end < 0) return -1;
    const next = end < length ? text[end] : NEWLINE;
    if (next === separator || next === NEWLINE || next === RETURN) offset = end - 1;
    else shape.hasOpenQuote = true;
  }
  return length;
}

/** Returns the offset after the first quote that is not doubled, or -1. JSON has too many for `indexOf`. */
function skipQuoted(text: Uint8Array, start: number): number {
  const { length } = text;
  for (let offset = start; offset < length; offset++)
    if (text[offset] === QUOTE && (++offset === length || text[offset] !== QUOTE)) return offset;
  return -1;
}
