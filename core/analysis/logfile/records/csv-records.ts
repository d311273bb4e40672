/** Finds the records of a CSV file, batch by batch, and notices quotes that break its rules. */

import { CsvText } from "../../../lib/bytes/csv-kernel.ts";
import { LineBounds } from "../line-splitter.ts";
import { findRecordEnd, type RecordShape } from "./cells.ts";
import type { ColumnFormat } from "./columns.ts";

const NEWLINE = 0x0a;
const QUOTE = 0x22;

export class CsvRecords {
  /** The records of the current batch. */
  readonly bounds = new LineBounds();
  /** Whether each of them is a single line. */
  areSingleLines = true;
  /** The first row of the file, counted from 1, whose cells cannot be told apart for certain. */
  firstDoubtfulRow: number | undefined;
  #earlierRows = 0;

  /** Returns where the complete records end. Unless `isLast`, another may continue after the text. */
  split(text: Uint8Array, format: ColumnFormat, isLast: boolean): number {
    const { bounds } = this;
    this.#earlierRows += bounds.count;
    this.areSingleLines = true;
    if (!text.includes(QUOTE)) {
      bounds.split(text);
      return text.length;
    }
    const shape: RecordShape = { cells: 0, hasBareQuote: false, hasOpenQuote: false };
    bounds.count = 0;
    let start = 0;
    const kernel = CsvText.load(text);
    while (start < text.length) {
      const found = kernel?.findRecords(start, format.delimiter.charCodeAt(0));
      if (found !== undefined) {
        bounds.addAll(found);
        this.areSingleLines &&= found.areSingleLines;
        start = found.next;
        continue;
      }
      let end = findRecordEnd(text, start, format.delimiter, shape);
      if (end < 0 && !isLast) break;
      if (end < 0 || isDoubtful(shape, format))
        this.firstDoubtfulRow ??= this.#earlierRows + bounds.count + 1;
      if (end < 0) end = text.indexOf(NEWLINE, start);
      if (end < 0) end = text.length;
      bounds.add(text, start, end);
      this.areSingleLines &&= !text.subarray(start, end).includes(NEWLINE);
      start = end + 1;
    }
    return Math.min(start, text.length);
  }
}

function isDoubtful(shape: RecordShape, { names, delimiter }: ColumnFormat): boolean {
  if (!shape.hasOpenQuote) return shape.hasBareQuote && shape.cells > names.length;
  // Between tabs or bars, quotes are usually just text.
  return shape.cells !== names.length || !"\t|".includes(delimiter);
}
