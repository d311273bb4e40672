/**
 * Writes records as JSON lines, so that the scanner of `| json` can test their fields. A line may
 * lack some fields of `mergeFields`, but never has another value for a requested one.
 */

import { growArray } from "../../../lib/bytes/copy.ts";
import { type CellPlan, CsvText, encodeCellPlan } from "../../../lib/bytes/csv-kernel.ts";
import { fromUtf8, utf8, utf8Size } from "../../../lib/bytes/text.ts";
import { sanitizeName } from "../../../logql/stages/sanitize.ts";
import { LineBounds, type Rows } from "../line-splitter.ts";
import { type ColumnFormat, getColumnRoles } from "./columns.ts";
import { printLeadingFields, type RecordFormat } from "./record.ts";

const NEWLINE = 0x0a;

export class FieldLines {
  /** Valid until the next batch of any CSV file is read or written. */
  text: Uint8Array = new Uint8Array(1 << 16);
  readonly bounds = new LineBounds();
  readonly #format: RecordFormat | undefined;
  readonly #plan: CellPlan | undefined;

  constructor(format: RecordFormat | undefined, labels: ReadonlySet<string>) {
    this.#format = format;
    this.#plan = format?.kind === "columns" ? planCells(format, labels) : undefined;
  }

  /** Replaces the lines with one for each record. The source must have no colour codes. */
  write(source: Uint8Array, records: Rows): void {
    const csv = this.#plan && CsvText.load(source);
    this.bounds.count = 0;
    if (csv === undefined) this.#printAll(source, records);
    else this.#copyAll(csv, this.#plan!, source, records);
  }

  #printAll(source: Uint8Array, { starts, ends, count }: Rows): void {
    for (let row = 0, size = 0; row < count; row++) {
      const line = this.#print(source, starts[row]!, ends[row]!);
      const end = size + line.length;
      while (end >= this.text.length) this.text = growArray(this.text);
      this.text.set(line, size);
      this.text[end] = NEWLINE;
      this.bounds.add(this.text, size, end);
      size = end + 1;
    }
  }

  /** Copies the requested cells of regular records, and their JSON message, without decoding them. */
  #copyAll(csv: CsvText, plan: CellPlan, source: Uint8Array, records: Rows): void {
    let size = plan.bytes.length;
    csv.reserveOutput(size).set(plan.bytes);
    for (let first = 0; first < records.count; first += csv.starts.length) {
      const count = Math.min(csv.starts.length, records.count - first);
      csv.starts.set(records.starts.subarray(first, first + count));
      csv.ends.set(records.ends.subarray(first, first + count));
      for (let row = 0; row < count; size = csv.ends[row - 1]! + 1) {
        const next = csv.copyRecords(plan, row, count, size);
        if (next > row) {
          row = next;
          continue;
        }
        const line = this.#print(source, csv.starts[row]!, csv.ends[row]!);
        const output = csv.reserveOutput(size + line.length + 1);
        output.set(line, size);
        output[size + line.length] = NEWLINE;
        csv.starts[row] = size;
        csv.ends[row++] = size + line.length;
      }
      this.bounds.addAll({ starts: csv.starts, ends: csv.ends, count });
    }
    this.text = csv.reserveOutput(size);
  }

  #print(source: Uint8Array, start: number, end: number): Uint8Array {
    return utf8(printLeadingFields(fromUtf8(source, start, end), this.#format));
  }
}

function planCells(format: ColumnFormat, labels: ReadonlySet<string>): CellPlan {
  const { fields, messageColumns } = getColumnRoles(format);
  const requested = fields.filter(([name]) => labels.has(sanitizeName(name)));
  const hasAll = new Set(requested.map(([name]) => sanitizeName(name))).size === labels.size;
  return encodeCellPlan({
    separator: format.delimiter.charCodeAt(0),
    prefersTabs: format.hasDirectives === true,
    fields: requested,
    messageColumn: hasAll ? -1 : (messageColumns[0] ?? -1),
    headerSizes: format.headerLines.map(utf8Size),
  });
}
