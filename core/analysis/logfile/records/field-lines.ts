/**
 * Writes records as JSON lines, so that the scanner of `| json` can test their fields. A line may
 * lack some fields of `mergeFields`, but never has another value for a requested one.
 */

import { growArray } from "../../../lib/bytes/copy.ts";
import { CsvText } from "../../../lib/bytes/csv-kernel.ts";
import { fromUtf8, utf8, utf8Size } from "../../../lib/bytes/text.ts";
import { DOCKER_START } from "../../../lib/log-format/unwrap.ts";
import { sanitizeName } from "../../../logql/stages/sanitize.ts";
import { LineBounds, type Rows } from "../line-splitter.ts";
import { type ColumnFormat, getColumnRoles } from "./columns.ts";
import { printLeadingFields, type RecordFormat } from "./record.ts";

const TAB = 0x09;
const NEWLINE = 0x0a;
const RETURN = 0x0d;
const SPACE = 0x20;
const QUOTE = 0x22;
const HASH = 0x23;
const COMMA = 0x2c;
const HYPHEN = 0x2d;
const SEMICOLON = 0x3b;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const TILDE = 0x7e;
const DOCKER_BYTES = utf8(DOCKER_START);
/** The offset that a step returns for a record that is not regular enough to be copied as bytes. */
const IRREGULAR = -1;

export class FieldLines {
  /** Valid until the next batch of any CSV file is read or written. */
  text: Uint8Array = new Uint8Array(1 << 16);
  readonly bounds = new LineBounds();
  readonly #format: RecordFormat | undefined;
  readonly #cells: CellCopier | undefined;

  constructor(format: RecordFormat | undefined, labels: ReadonlySet<string>) {
    this.#format = format;
    this.#cells = format?.kind === "columns" ? new CellCopier(format, labels) : undefined;
  }

  /** Replaces the lines with one for each record. The source must have no colour codes. */
  write(source: Uint8Array, { starts, ends, count }: Rows): void {
    const cells = this.#cells;
    cells?.startBatch(source);
    this.#reserve(0);
    this.bounds.count = 0;
    let size = 0;
    for (let row = 0; row < count; row++) {
      const start = starts[row]!;
      const end = ends[row]!;
      let lineEnd = IRREGULAR;
      if (cells !== undefined)
        lineEnd = cells.copy(
          source,
          start,
          end,
          this.#reserve(size + cells.getMaxBytes(end - start)),
          size,
        );
      if (lineEnd === IRREGULAR) {
        const line = utf8(printLeadingFields(fromUtf8(source, start, end), this.#format));
        lineEnd = size + line.length;
        this.#reserve(lineEnd).set(line, size);
      }
      this.bounds.add(this.text, size, lineEnd);
      this.text[lineEnd] = NEWLINE;
      size = lineEnd + 1;
    }
  }

  #reserve(bytes: number): Uint8Array {
    this.text = this.#cells?.kernel?.reserveOutput(bytes) ?? this.text;
    while (bytes >= this.text.length) this.text = growArray(this.text);
    return this.text;
  }
}

/** Copies the requested cells of a record, and its JSON message, without decoding them. */
class CellCopier {
  readonly #format: ColumnFormat;
  readonly #fields: readonly { readonly key: Uint8Array; readonly column: number }[];
  readonly #keyBytes: number;
  /** -1 if the columns have all requested fields, or there is no message. */
  readonly #messageColumn: number;
  readonly #headerSizes: readonly number[];
  readonly #cellStarts: Int32Array;
  #hasTabs = false;
  /** Holds the current batch and the output, if messages are copied. */
  kernel: CsvText | undefined;

  constructor(format: ColumnFormat, labels: ReadonlySet<string>) {
    const { fields, messageColumns } = getColumnRoles(format);
    const requested = fields.filter(([name]) => labels.has(sanitizeName(name)));
    const hasAll = new Set(requested.map(([name]) => sanitizeName(name))).size === labels.size;
    this.#format = format;
    this.#fields = requested.map(([name, column]) => ({
      key: utf8(`${JSON.stringify(name)}:"`),
      column,
    }));
    this.#keyBytes = this.#fields.reduce((sum, { key }) => sum + key.length, 0);
    this.#messageColumn = hasAll ? -1 : (messageColumns[0] ?? -1);
    this.#headerSizes = format.headerLines.map(utf8Size);
    this.#cellStarts = new Int32Array(
      1 + Math.max(0, this.#messageColumn, ...requested.map(([, column]) => column)),
    );
  }

  startBatch(source: Uint8Array): void {
    if (this.#messageColumn >= 0) this.kernel = CsvText.load(source);
    this.#hasTabs = this.#format.hasDirectives === true && source.includes(TAB);
  }

  getMaxBytes(recordBytes: number): number {
    return this.#keyBytes + (this.#fields.length + 1) * (recordBytes + 2);
  }

  /** Writes the line to `out` at `from`, and returns its end. */
  copy(text: Uint8Array, start: number, end: number, out: Uint8Array, from: number): number {
    const first = text[start]!;
    const mayBeHeader =
      first <= SPACE ||
      first === HASH ||
      first === COMMA ||
      first === SEMICOLON ||
      this.#headerSizes.includes(end - start);
    if (mayBeHeader || text[end - 1] === CLOSE_BRACE) return IRREGULAR;
    const hasTabs = this.#hasTabs && text.subarray(start, end).includes(TAB);
    const separator = hasTabs ? TAB : this.#format.delimiter.charCodeAt(0);
    const cellStarts = this.#cellStarts;
    cellStarts[0] = start;
    for (let column = 1; column < cellStarts.length; column++) {
      const cellEnd = findCellEnd(text, cellStarts[column - 1]!, end, separator);
      if (cellEnd === IRREGULAR || cellEnd === end) return IRREGULAR;
      cellStarts[column] = cellEnd + 1;
    }
    let size = from;
    out[size++] = OPEN_BRACE;
    for (let index = 0; index < this.#fields.length; index++) {
      const { key, column } = this.#fields[index]!;
      const cellEnd = findCellEnd(text, cellStarts[column]!, end, separator);
      if (cellEnd === IRREGULAR) return IRREGULAR;
      size = copyMember(key, text, cellStarts[column]!, cellEnd, out, size);
      if (size === IRREGULAR) return IRREGULAR;
    }
    if (this.#messageColumn >= 0)
      return this.kernel === undefined
        ? IRREGULAR
        : copyMessage(
            this.kernel,
            text,
            cellStarts[this.#messageColumn]!,
            end,
            separator,
            out,
            size,
          );
    if (size > from + 1) size--;
    out[size] = CLOSE_BRACE;
    return size + 1;
  }
}

function findCellEnd(text: Uint8Array, start: number, end: number, separator: number): number {
  let offset = start;
  if (text[offset] !== QUOTE) {
    while (offset < end && text[offset] !== separator) offset++;
    return offset;
  }
  for (offset++; offset < end; offset++) {
    if (text[offset] !== QUOTE) continue;
    if (separator === SPACE && text[offset - 1] === BACKSLASH) continue;
    if (++offset === end || text[offset] === separator) return offset;
    if (separator === SPACE || text[offset] !== QUOTE) break;
  }
  return IRREGULAR;
}

/** Writes `"name":"cell",` for a cell that needs neither trimming nor escapes. */
function copyMember(
  key: Uint8Array,
  text: Uint8Array,
  cellStart: number,
  cellEnd: number,
  out: Uint8Array,
  from: number,
): number {
  const quotes = text[cellStart] === QUOTE ? 1 : 0;
  const start = cellStart + quotes;
  const end = cellEnd - quotes;
  if (start === end || (end === start + 1 && text[start] === HYPHEN)) return from;
  if (text[start] === SPACE || text[end - 1] === SPACE) return IRREGULAR;
  let size = from;
  for (let index = 0; index < key.length; index++) out[size++] = key[index]!;
  for (let offset = start; offset < end; offset++) {
    const byte = text[offset]!;
    if (byte < SPACE || byte > TILDE || byte === QUOTE || byte === BACKSLASH) return IRREGULAR;
    out[size++] = byte;
  }
  out[size++] = QUOTE;
  out[size++] = COMMA;
  return size;
}

/** Writes the JSON object in a quoted cell, without its opening brace. */
function copyMessage(
  kernel: CsvText,
  text: Uint8Array,
  start: number,
  end: number,
  separator: number,
  out: Uint8Array,
  from: number,
): number {
  if (separator === SPACE || text[start] !== QUOTE || text[start + 1] !== OPEN_BRACE)
    return IRREGULAR;
  const copied = kernel.unquote(start + 2, end, separator, from);
  if (copied <= 0) return IRREGULAR;
  let size = from + copied;
  while (out[size - 1] === NEWLINE || out[size - 1] === RETURN || out[size - 1] === SPACE) size--;
  if (out[from] !== QUOTE || out[size - 1] !== CLOSE_BRACE) return IRREGULAR;
  // The fields of Docker's envelope are those of the line inside it.
  for (let index = 1; index < DOCKER_BYTES.length; index++)
    if (out[from + index - 1] !== DOCKER_BYTES[index]) return size;
  return IRREGULAR;
}
