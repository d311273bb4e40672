/**
 * Names the columns of a log: from the header of a CSV file, from the `#Fields:` directive of the
 * W3C format (IIS, CloudFront, Zeek), or from a known layout.
 */

import { fromUtf8, utf8 } from "../../../lib/bytes/text.ts";
import { UTC } from "../../../lib/go/zone.ts";
import { DateParser } from "../date-parser.ts";
import { TIME_FIELDS } from "../time-fields.ts";
import { findRecordEnd, splitCells } from "./cells.ts";
import { normalizeExportedTime } from "./exported-time.ts";
import { createCellReader, findColumn, findProduct, getProduct } from "./products.ts";

export interface ColumnFormat {
  readonly kind: "columns";
  readonly names: readonly string[];
  readonly delimiter: string;
  /** The header and the titles above it, which are not records. */
  readonly headerLines: readonly string[];
  /** Whether lines that start with `#` are directives. */
  readonly hasDirectives?: boolean;
  /** Whether a quoted cell may contain newlines. */
  readonly isCsv?: boolean;
  /** The column of the timestamp, or those of the date and the time of day. */
  readonly timeColumns: readonly number[];
  readonly isUtc?: boolean;
  /** The name of an entry in products.ts. */
  readonly product?: string | undefined;
  /** Further names of columns, by which all logs can be searched alike. */
  readonly aliases: readonly (readonly [name: string, column: number])[];
}

const ALIASES: Readonly<Record<string, RegExp>> = {
  level:
    /^(?:(?:log|detected)[ _.]?)?(?:level|lvl|severity|entrytype|n[ií]vel|niveau|ebene|livello)(?:[ _]?(?:displayname|name|text|level))?$/i,
  message: /^(?:[@_]?(?:message|msg)|line|log|_raw|body|content|text|textPayload)$/i,
  status: /^(?:sc-|elb_|http[ _.]?)?status(?:[ _]?code)?$/i,
  method: /^(?:cs-|http[ _.]?)?method$/i,
  path: /^(?:cs-uri-stem|path|uri)$/i,
};

const FIELDS_DIRECTIVE = /^#Fields(?:: *|\t)(\S.*)/i;
const COLUMN_NAME = /^(?:[\p{L}_@#$][\p{L}\p{M}\w @.:/()[\]%#?&'"*{}+-]{0,99})?$/u;
const TIME_NAME = /time|date|created|^start$|[_ ](?:at|ts)$|zeit|datum|fecha|heure|hora/i;
const SINGLE_COLUMN = /^"?(?:@?message|_raw|textPayload)"?$/i;
const DELIMITERS = [",", ";", "\t", "|", " "];
const MAX_TITLE_LINES = 5;
const MAX_COLUMNS = 1000;
const SAMPLE_RECORDS = 30;
const SAMPLE_BYTES = 1 << 18;
/** The share of the sampled records that must fit a header. */
const FITTING_SHARE = 0.6;
/** With fewer columns, text may look like a header by chance, so a name must confirm it. */
const MIN_UNNAMED_COLUMNS = 4;
const NEWLINE = 0x0a;

/** Returns undefined unless the first lines of a log show that it has columns. */
export function detectColumns(text: Uint8Array): ColumnFormat | undefined {
  const head = text.subarray(0, SAMPLE_BYTES);
  const lines = readRecords(head);
  const firstRecord = lines.findIndex((line) => !line.startsWith("#"));
  const directives = firstRecord < 0 ? lines : lines.slice(0, firstRecord);
  const declared = directives.map(parseFieldsDirective).findLast(Boolean);
  if (declared !== undefined) return declared;
  const [firstLine = ""] = lines;
  const product = findProduct(({ layout }) => layout?.[0].test(firstLine));
  if (product !== undefined)
    return describeColumns(getProduct(product).layout![1].split(" "), " ", [], product);
  if (SINGLE_COLUMN.test(firstLine) && lines.some((line) => /^["@_]/.test(line)))
    // No cell ends before its record does, even if it has a comma and no quotes.
    return {
      ...describeColumns(splitCells(firstLine, ","), "\0", []),
      isCsv: true,
      headerLines: [firstLine],
    };
  for (const [index, line] of lines.slice(0, MAX_TITLE_LINES + 1).entries()) {
    for (const delimiter of DELIMITERS) {
      const names = splitCells(line, delimiter, MAX_COLUMNS).map((name) => name.trim());
      if (names.filter(Boolean).length < 2 || !names.every((name) => COLUMN_NAME.test(name)))
        continue;
      const isCsv = delimiter !== " ";
      const rows = (isCsv ? readRecords(head, delimiter) : lines)
        .slice(index + 1)
        .map((record) => splitCells(record, delimiter, MAX_COLUMNS));
      const format = describeColumns(names, delimiter, rows);
      if ((index === 0 || rows.length > 0) && fitsRows(format, rows))
        return { ...format, isCsv, headerLines: lines.slice(0, index + 1) };
    }
    // A line with a time or a level is an event, and so cannot be a title.
    if (/^\W?\d.*\d:\d\d|^\{|error|warn|fatal|fail|info/i.test(line.slice(0, 200))) break;
  }
  return undefined;
}

/** Returns the format that a `#Fields:` line declares. */
export function parseFieldsDirective(line: string): ColumnFormat | undefined {
  const list = FIELDS_DIRECTIVE.exec(line)?.[1]?.trim();
  if (list === undefined) return undefined;
  const format = describeColumns(
    list.split(/[\s,]+/, MAX_COLUMNS),
    list.includes(",") ? "," : " ",
    [],
  );
  // Windows Firewall borrows the format, but writes local time.
  return { ...format, hasDirectives: true, isUtc: !format.names.includes("tcpflags") };
}

interface ColumnRoles {
  /** The first column of a name that is not empty gives the field. */
  readonly fields: ColumnFormat["aliases"];
  readonly messageColumns: readonly number[];
  readonly statusColumns: readonly number[];
  readonly levelColumns: readonly number[];
}

const rolesByFormat = new WeakMap<ColumnFormat, ColumnRoles>();

export function getColumnRoles(format: ColumnFormat): ColumnRoles {
  let roles = rolesByFormat.get(format);
  if (roles !== undefined) return roles;
  const { names, aliases, timeColumns } = format;
  const all = [...names.map((name, column) => [name, column] as const), ...aliases];
  const find = (wanted: string, list: ColumnFormat["aliases"] = all) =>
    list.flatMap(([name, column]) => (name === wanted ? column : []));
  // The timestamp belongs to the entry. As a field, it would give every line its own series.
  const timeName = timeColumns.map((column) => names[column]).join();
  const omitted = TIME_FIELDS.has(timeName.toLowerCase()) ? ["message", timeName] : ["message"];
  roles = {
    fields: all.filter(
      ([name, column], index) =>
        !omitted.includes(name) && (index < names.length || names[column] !== name),
    ),
    messageColumns: find("message"),
    statusColumns: find("status"),
    levelColumns: find("level", aliases),
  };
  rolesByFormat.set(format, roles);
  return roles;
}

/** Returns undefined for a header, a directive or a blank line. */
export function readCells(
  record: string,
  format: ColumnFormat,
  limit = MAX_COLUMNS,
): string[] | undefined {
  const { hasDirectives, headerLines, delimiter } = format;
  if (isBlank(record) || (hasDirectives && record.startsWith("#")) || headerLines.includes(record))
    return undefined;
  // A directive has spaces between its names even if the records have tabs.
  return splitCells(record, hasDirectives && record.includes("\t") ? "\t" : delimiter, limit);
}

/** Returns the timestamp of the record that starts in text[start, end), or "". */
export function readTimeCell(
  text: Uint8Array,
  start: number,
  end: number,
  format: ColumnFormat,
): string {
  const { timeColumns, isCsv, delimiter, isUtc } = format;
  const count = Math.max(-1, ...timeColumns) + 1;
  const recordEnd = isCsv && count > 1 ? findRecordEnd(text, start, delimiter) : end;
  const record = fromUtf8(text, start, Math.max(end, recordEnd)).replace(/\r$/, "");
  const time = joinCells(readCells(record, format, count) ?? [], timeColumns);
  return normalizeExportedTime(time, isUtc);
}

function joinCells(cells: readonly string[], columns: readonly number[]): string {
  return columns
    .map((column) => cells[column] ?? "")
    .join(" ")
    .trim();
}

function isBlank(record: string): boolean {
  return /^[\s,;]*$/.test(record);
}

/** Returns the first lines that are not blank. With a delimiter, it returns CSV records. */
function readRecords(head: Uint8Array, delimiter?: string): string[] {
  const records: string[] = [];
  for (let start = 0; start < head.length && records.length < SAMPLE_RECORDS;) {
    let end = delimiter === undefined ? -1 : findRecordEnd(head, start, delimiter);
    if (end < 0) end = head.indexOf(NEWLINE, start);
    if (end < 0) end = head.length;
    const record = fromUtf8(head, start, end).replace(/\r$/, "");
    if (!isBlank(record)) records.push(record);
    start = end + 1;
  }
  return records;
}

function describeColumns(
  header: readonly string[],
  delimiter: string,
  rows: readonly string[][],
  product = findProduct(({ matches }) => matches?.(createCellReader(header, rows[0] ?? []), true)),
): ColumnFormat {
  const known = getProduct(product);
  // Windows Event Viewer leaves its last column unnamed.
  const lacksLastName = rows.length > 0 && rows.every(({ length }) => length === header.length + 1);
  const names =
    lacksLastName && delimiter !== " " && !header.includes("message")
      ? [...header, "message"]
      : header;
  const aliases = Object.entries(ALIASES).flatMap(([alias, pattern]) =>
    names.flatMap((name, column) => (pattern.test(name) ? [[alias, column] as const] : [])),
  );
  for (const [name, alias] of Object.entries(known.aliases ?? {})) {
    const column = findColumn(names, name);
    if (column >= 0) aliases.push([alias, column]);
  }
  const timeColumns = findTimeColumns(names, rows, known.timeFields);
  const isUtc = known.isUtc || timeColumns.some((column) => /utc/i.test(names[column]!));
  return {
    kind: "columns",
    names,
    delimiter,
    headerLines: [],
    timeColumns,
    isUtc,
    aliases,
    product,
  };
}

function findTimeColumns(
  names: readonly string[],
  rows: readonly string[][],
  preferred: readonly string[] = [],
): number[] {
  const columnsWhere = (test: (name: string) => boolean) =>
    names.flatMap((name, column) => (test(name.toLowerCase()) ? [[column]] : []));
  const dateAndTime = [/^dat(?:e|um)$/i, /^(?:time|(?:uhr)?zeit)$/i].map((pattern) =>
    names.findIndex((name) => pattern.test(name)),
  );
  const parser = new DateParser({ zone: UTC, referenceSeconds: 0 });
  parser.guessesDayOrder = true;
  const holdsTimes = (columns: number[], required = /./) =>
    isMostly(rows, (cells) => {
      const time = joinCells(cells, columns);
      const text = utf8(normalizeExportedTime(time));
      return (
        required.test(time) &&
        (parser.read(text, 0, text.length) || parser.readNumber(text, 0, text.length))
      );
    });
  const usual = columnsWhere((name) => TIME_FIELDS.has(name));
  const named = [
    ...preferred.flatMap((field) => columnsWhere((name) => name === field.toLowerCase())),
    ...(dateAndTime.includes(-1) ? [] : [dateAndTime]),
    ...usual,
    ...columnsWhere((name) => TIME_NAME.test(name)),
  ];
  const unnamed = columnsWhere(() => names.length >= MIN_UNNAMED_COLUMNS && rows.length > 0);
  // The values of a usual column may need --time-format.
  return (
    named.find((columns) => holdsTimes(columns)) ??
    unnamed.find((columns) => holdsTimes(columns, /:\d\d.{0,16}$/)) ??
    usual[0] ??
    []
  );
}

function fitsRows(
  { names, delimiter, timeColumns, aliases, product }: ColumnFormat,
  rows: readonly string[][],
): boolean {
  const timeName = names[timeColumns[0] ?? -1]?.toLowerCase() ?? "";
  const hasExactWidth = rows.length > 0 && isMostly(rows, ({ length }) => length === names.length);
  if (delimiter === " ")
    return (
      hasExactWidth &&
      names.length >= MIN_UNNAMED_COLUMNS &&
      TIME_NAME.test(timeName) &&
      isMostly(rows, (cells) => /\d{4}/.test(joinCells(cells, timeColumns)))
    );
  // An export without results is only a header.
  if (rows.length === 0 && product !== undefined) return true;
  return TIME_FIELDS.has(timeName) || (hasExactWidth && timeColumns.length + aliases.length > 0);
}

function isMostly(rows: readonly string[][], test: (cells: string[]) => boolean): boolean {
  return rows.filter(test).length >= FITTING_SHARE * rows.length;
}
