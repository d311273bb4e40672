/**
 * Reads the message, level and fields of a line that an export has wrapped, put in columns or
 * prefixed. The line itself stays as it is, for text filters and for output.
 */

import { fromUtf8 } from "../../../lib/bytes/text.ts";
import {
  isJson,
  isObject,
  type JsonObject,
  scanLogfmtPairs,
} from "../../../lib/log-format/line-fields.ts";
import {
  declaredLevel,
  leadingLevel,
  levelByName,
  messageLevel,
  statedLevel,
} from "../../../lib/log-format/message-level.ts";
import { DOCKER_START, JSON_PREFIX, stripColours, unwrap } from "../../../lib/log-format/unwrap.ts";
import { runOnSample } from "../../../logql/stages/run-on-sample.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { DETECTED_LEVEL, LEVELS } from "../../../model/levels.ts";
import { readLineField } from "../read-field.ts";
import { type Field, logfmtFields, parseJson } from "../structured-line.ts";
import { type ColumnFormat, detectColumns, getColumnRoles, readCells } from "./columns.ts";
import { findLineField, findNestedRecord, isEnvelope, MAY_BE_ENVELOPE } from "./envelope.ts";
import { MAX_JSON_DEPTH } from "./json-document.ts";
import {
  createCellReader,
  createObjectReader,
  findProduct,
  getProduct,
  type Product,
} from "./products.ts";

/** Plain data, so that other threads read the log alike. */
export type RecordFormat =
  | ColumnFormat
  | { readonly kind: "envelope"; readonly product?: string | undefined }
  | { readonly kind: "prefixed"; readonly hasGrafanaHeader?: boolean };

export interface LogRecord {
  /** What the program logged. */
  readonly message: string;
  /** "" if the record has none. */
  readonly level: string;
  /** JSON objects with the fields that parsing the line would miss. The first of a name counts. */
  readonly listFields: () => readonly string[];
}

const SAMPLE_BYTES = 1 << 16;
const SAMPLE_LINES = 50;
/** The share of lines that makes a format the file's. Lambda adds three plain lines to each call. */
const MIN_SHARE = 0.1;
const MAX_NESTED_ENVELOPES = 2;
/** Objects whose members are the labels of the wrapped line. */
const LABEL_FIELDS = ["labels", "fields", "structuredMetadata", "attributes"];
/** Consoles show levels in their user's language. */
const CONSOLE_LEVELS: readonly (readonly [RegExp, string])[] = [
  [/^informa/i, "info"],
  [/^(?:warnung|avertissement|advertencia|av?viso)$/i, "warn"],
  [/^(?:fehler|erreur|errore)$/i, "error"],
  [/^(?:kritisch|critique|cr[ií]tico)$/i, "critical"],
];
const PARSE_JSON: LogExpr = {
  kind: "log",
  matchers: [],
  stages: [{ kind: "json", extractions: [] }],
};
const ANY_PREFIX = new RegExp(JSON_PREFIX);
const KNOWN_PREFIX = new RegExp(`${JSON_PREFIX}\\{`);
const GRAFANA_HEADER = /^(?:(?:Common labels|Line limit|Total bytes processed): |$)/;

/**
 * Returns undefined for a log whose lines need no more than `unwrap`. `isSplit` means that the
 * lines are the records of a JSON document.
 */
export function detectRecordFormat(head: Uint8Array, isSplit: boolean): RecordFormat | undefined {
  const columns = isSplit ? undefined : detectColumns(head);
  if (columns !== undefined) return columns;
  const sampleEnd = head.indexOf(0x0a, SAMPLE_BYTES);
  const lines = fromUtf8(head, 0, sampleEnd < 0 ? head.length : sampleEnd).split(
    /\r?\n/,
    SAMPLE_LINES,
  );
  const objects = new Map(lines.map((line) => [line, parseObject(line)]));
  // Lines with the same fields come from the same product, so one of each kind is tested.
  const kinds = new Map(
    [...objects.values()].filter(isObject).map((object) => [Object.keys(object).join(), object]),
  );
  const fields = Array.from(kinds.values(), createObjectReader);
  const product = findProduct(({ matches }) => fields.some((field) => matches?.(field, isSplit)));
  if (isSplit || product !== undefined) return { kind: "envelope", product };
  if (lines[0] && GRAFANA_HEADER.test(lines[0]))
    return { kind: "prefixed", hasGrafanaHeader: true };
  const isCommon = (test: (line: string) => boolean) =>
    lines.filter(test).length >= MIN_SHARE * lines.length;
  const isDocker = (line: string) => line.startsWith(DOCKER_START) && unwrap(line).message !== line;
  if (isCommon((line) => isEnvelope(objects.get(line) ?? {}) && !isDocker(line)))
    return { kind: "envelope" };
  const hasNewPrefix = (line: string) =>
    !line.startsWith("{") && findJsonStart(line) > 0 && !KNOWN_PREFIX.test(stripColours(line));
  return isCommon(hasNewPrefix) ? { kind: "prefixed" } : undefined;
}

/** Whether the line describes the export, and is not one of its events. */
export function isHeader(line: string, format: RecordFormat): boolean {
  if (format.kind === "columns") return readCells(line, format, 0) === undefined;
  return (
    format.kind === "prefixed" && format.hasGrafanaHeader === true && GRAFANA_HEADER.test(line)
  );
}

/** Returns undefined for a line that is not in the format. */
export function readRecord(line: string, format: RecordFormat): LogRecord | undefined {
  if (format.kind === "columns") return readColumns(line, format);
  if (format.kind === "envelope")
    return format.product === undefined
      ? readEnvelope(line, 1)
      : readProductJson(line, getProduct(format.product));
  return isHeader(line, format) ? readHeader(line) : readPrefixed(line);
}

/** Returns one JSON object with the line's own fields, followed by those of its record. */
export function mergeFields(line: string, record: LogRecord): string {
  const fields = record.listFields();
  const objects = isJson(line) ? [line, ...fields] : fields;
  const members = objects.map((object) => object.slice(1, -1).trim());
  return `{${members.filter(Boolean).join(",")}}`;
}

/** Like `mergeFields`, but may stop after the fields of a JSON message, which it leaves unparsed. */
export function printLeadingFields(line: string, format: RecordFormat | undefined): string {
  if (format === undefined) return line.replace(ANY_PREFIX, "");
  const isPlainObject = (text: string) => looksLikeObject(text) && unwrap(text).message === text;
  if (format.kind === "envelope" && isPlainObject(line)) {
    const object = parseObject(line) ?? {};
    const { payload } = getProduct(format.product);
    const field = payload && isObject(object[payload]) ? undefined : findLineField(object);
    const message = field === undefined ? "" : (object[field] as string).trimEnd();
    if (isPlainObject(message)) return `${line.slice(0, -1)},${message.slice(1)}`;
  }
  const record = readRecord(line, format);
  if (record !== undefined) return mergeFields(unwrap(line).message, record);
  return isPlainObject(line) ? line : "{}";
}

/** Returns the names of the fields that a record can have without spelling them out. */
export function listImpliedNames(format: RecordFormat): string[] {
  if (format.kind === "columns") return [...format.names, ...format.aliases.map(([name]) => name)];
  return format.kind === "envelope" ? Object.values(getProduct(format.product).aliases ?? {}) : [];
}

/** Returns a field of the line's record by name. Unlike `listFields`, this includes the time column. */
export function readRecordField(
  line: string,
  format: RecordFormat | undefined,
  name: string,
): string | undefined {
  if (format?.kind === "columns" && format.names.includes(name))
    return readCells(line, format)?.[format.names.indexOf(name)];
  const record = format && readRecord(line, format);
  return record && readLineField(mergeFields(line, record), name);
}

function readProductJson(
  line: string,
  { payload, aliases = {}, level }: Product,
): LogRecord | undefined {
  const object = parseObject(line);
  if (object === undefined) return undefined;
  const field = createObjectReader(object);
  const values = new Map<string, string>();
  for (const [name, alias] of Object.entries(aliases)) {
    const value = field(name);
    if (value) values.set(alias, value);
  }
  const event = payload && object[payload];
  const record = isObject(event) ? readMessage(printJson(event), 1) : readEnvelope(line, 1, object);
  return {
    message: record?.message ?? values.get("message") ?? line,
    level: level?.(field) ?? (record?.level || messageLevel(line)),
    listFields: () => [...(record?.listFields() ?? []), printFields([...values])],
  };
}

function readEnvelope(
  line: string,
  depth: number,
  object = parseObject(line),
): LogRecord | undefined {
  if (object === undefined) return undefined;
  const field = findLineField(object);
  const nested = field === undefined ? findNestedRecord(object) : undefined;
  const text = field === undefined ? nested && printJson(nested) : (object[field] as string);
  if (text === undefined) return undefined;
  const inner = readMessage(text, depth);
  const labels = LABEL_FIELDS.map((name) => object[name]).filter(isObject);
  const stored = [...labels.map((set) => set[DETECTED_LEVEL]), object["status"]]
    .map(toLevel)
    .find(Boolean);
  return {
    message: isEnvelope(object) ? inner.message : line,
    level: chooseLevel(declaredLevel(line) || stored, inner) || messageLevel(line),
    listFields: () => [...inner.listFields(), ...labels.map(printJson)],
  };
}

/** Without a level, a search would take one from the words of the line, such as `Error code`. */
function readHeader(line: string): LogRecord {
  return { message: "", level: messageLevel(line) && "unknown", listFields: () => [] };
}

function readColumns(line: string, format: ColumnFormat): LogRecord {
  const cells = readCells(line, format);
  if (cells === undefined) return readHeader(line);
  const { fields, messageColumns, statusColumns, levelColumns } = getColumnRoles(format);
  const readCell = (column: number) => {
    const value = cells[column]?.trim();
    return value && value !== "-" ? value : undefined;
  };
  const message = messageColumns.map(readCell).find(Boolean);
  const inner = readMessage(message ?? "", 1);
  const status = statusColumns.map(readCell).find(Boolean);
  // PowerShell has one column with the level's number, and another with its name.
  const levels = levelColumns.map((column) => toLevel(readCell(column)));
  const productLevel = getProduct(format.product).level?.(createCellReader(format.names, cells));
  let level = chooseLevel(productLevel ?? levels.find(Boolean) ?? toLevel(status), inner);
  if (Math.floor(Number(status) / 100) === 5) level ||= "error";
  // Without a column for it, any cell may state the level.
  else level ||= messageLevel(line);
  return {
    message: message === undefined ? line : inner.message,
    level,
    listFields() {
      const values = new Map<string, string>();
      for (const [name, column] of fields) {
        const value = readCell(column);
        if (value !== undefined && !values.has(name)) values.set(name, value);
      }
      // A JSON message may have a `message` of its own, which then counts.
      return [printFields([...values]), ...inner.listFields(), JSON.stringify({ message })];
    },
  };
}

function readPrefixed(line: string): LogRecord | undefined {
  const text = unwrap(line).message.trimEnd();
  const start = findJsonStart(text);
  if (start < 0) return undefined;
  const json = text.slice(start);
  const prefix = text.slice(0, start);
  const stated = statedLevel(prefix);
  // In `INFO received {…}` the object is data. After a tab it is the event, as Lambda writes it.
  const isEvent = (stated === "" || prefix.endsWith("\t")) && declaredLevel(json) !== "";
  if (!isEvent) return { message: text, level: messageLevel(text), listFields: () => [json] };
  return {
    message: json,
    level: mostSevere(stated, declaredLevel(json)),
    listFields: () => [json],
  };
}

/** Reads a line that was inside an envelope or a cell. */
function readMessage(text: string, depth: number): LogRecord {
  const message = unwrap(text).message.trimEnd();
  const leading = isJson(message) ? leadingLevel(message) : undefined;
  if (leading !== undefined && !MAY_BE_ENVELOPE.test(message))
    return {
      message,
      level: leading,
      listFields: () => (parseObject(message) ? [message] : listTextFields(message)),
    };
  const object = parseObject(message);
  if (object !== undefined) {
    const inner =
      depth < MAX_NESTED_ENVELOPES && isEnvelope(object)
        ? readEnvelope(message, depth + 1, object)
        : undefined;
    if (inner !== undefined)
      return { ...inner, listFields: () => [message, ...inner.listFields()] };
    const level = messageLevel(message) || (toLevel(object["status"]) ?? "");
    return { message, level, listFields: () => [message] };
  }
  return (
    readPrefixed(message) ?? {
      message,
      level: messageLevel(message),
      listFields: () => listTextFields(message),
    }
  );
}

function listTextFields(message: string): string[] {
  const pairs = message.includes("=")
    ? (logfmtFields(message) ?? [...scanLogfmtPairs(message)])
    : [];
  if (!looksLikeObject(message)) return [printFields(pairs)];
  // As in a JSON line, the fields before a fault such as `NaN` count.
  const [labels = []] = runOnSample(PARSE_JSON, [{ time: 0n, line: message, labels: [] }]);
  return [printFields([...labels.filter(([name]) => !name.startsWith("__error")), ...pairs])];
}

function looksLikeObject(text: string): boolean {
  return text.startsWith('{"') && text.endsWith("}");
}

/** A collector often calls every line `info`, so its level must not hide a declared error. */
function chooseLevel(outer: string | undefined, inner: LogRecord): string {
  return outer ? mostSevere(outer, declaredLevel(inner.message)) : inner.level;
}

function mostSevere(a: string, b: string): string {
  return LEVELS.indexOf(a) >= LEVELS.indexOf(b) ? a : b;
}

function toLevel(name: unknown): string | undefined {
  if (typeof name !== "string") return undefined;
  return levelByName(name) ?? CONSOLE_LEVELS.find(([pattern]) => pattern.test(name))?.[1];
}

/** Returns the offset of the JSON object that ends the line, or -1. */
function findJsonStart(line: string): number {
  const start = line.endsWith("}") ? line.search(/(?<![^\s:|\]>])\{ ?"/) : -1;
  return start >= 0 && parseObject(line.slice(start)) !== undefined ? start : -1;
}

function parseObject(text: string): JsonObject | undefined {
  return isJson(text) ? (parseJson(text) as JsonObject | undefined) : undefined;
}

function printFields(fields: readonly Field[]): string {
  return `{${fields.map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`).join(",")}}`;
}

/** An object too deep for `| json` has no fields here, because printing it would overflow the stack. */
function printJson(object: JsonObject): string {
  const isTooDeep = (value: unknown, depth: number): boolean =>
    typeof value === "object" &&
    value !== null &&
    (depth > MAX_JSON_DEPTH || Object.values(value).some((member) => isTooDeep(member, depth + 1)));
  return isTooDeep(object, 1) ? "{}" : JSON.stringify(object);
}
