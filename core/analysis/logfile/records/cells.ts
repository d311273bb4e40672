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
  for (let start = 0; start <= record.length && cells.length < limit; ) {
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

/**
 * Returns the offset of the newline that ends the CSV record at `start`, or the text's length.
 * Returns -1 if the text ends inside a quoted cell.
 */
export function findRecordEnd(text: Uint8Array, start: number, delimiter: string): number {
  const separator = delimiter.charCodeAt(0);
  for (let offset = start; offset < text.length; offset++) {
    if (text[offset] === NEWLINE) return offset;
    if (text[offset] !== QUOTE || (offset > start && text[offset - 1] !== separator)) continue;
    let close = text.indexOf(QUOTE, offset + 1);
    while (close >= 0 && text[close + 1] === QUOTE) close = text.indexOf(QUOTE, close + 2);
    if (close < 0) return -1;
    const next = text[close + 1] ?? NEWLINE;
    if (next === separator || next === NEWLINE || next === RETURN) offset = close;
  }
  return text.length;
}

/**
 * Returns where the complete records of a text end, and whether each of them is a single line. A
 * last record may continue after the text.
 */
export function measureRecords(text: Uint8Array, delimiter: string) {
  let areSingleLines = true;
  for (let quote = text.indexOf(QUOTE); quote >= 0; ) {
    const start = text.lastIndexOf(NEWLINE, quote) + 1;
    const end = findRecordEnd(text, start, delimiter);
    if (end < 0) return { end: start, areSingleLines };
    areSingleLines &&= text.indexOf(NEWLINE, start) === end;
    quote = text.indexOf(QUOTE, end);
  }
  return { end: text.length, areSingleLines };
}
