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
  levelByName,
  messageLevel,
  statedLevel,
} from "../../../lib/log-format/message-level.ts";
import { DOCKER_START, JSON_PREFIX, stripColours, unwrap } from "../../../lib/log-format/unwrap.ts";
import { DETECTED_LEVEL, LEVELS } from "../../../model/levels.ts";
import { readLineField } from "../read-field.ts";
import { type Field, logfmtFields, parseJson } from "../structured-line.ts";
import { TIME_FIELDS } from "../time-fields.ts";
import { type ColumnFormat, detectColumns, readCells } from "./columns.ts";
import { findLineField, findNestedRecord, isEnvelope } from "./envelope.ts";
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
  readonly fields: readonly string[];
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
export function mergeFields(line: string, { fields }: LogRecord): string {
  const objects = isJson(line) ? [line, ...fields] : fields;
  const members = objects.map((object) => object.slice(1, -1).trim());
  return `{${members.filter(Boolean).join(",")}}`;
}

/** Returns a field of the line's record by name. Unlike `fields`, this includes the time column. */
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
    fields: [...(record?.fields ?? []), printFields([...values])],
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
    fields: [...inner.fields, ...labels.map(printJson)],
  };
}

/** Without a level, a search would take one from the words of the line, such as `Error code`. */
function readHeader(line: string): LogRecord {
  return { message: "", level: messageLevel(line) && "unknown", fields: [] };
}

function readColumns(line: string, format: ColumnFormat): LogRecord {
  const cells = readCells(line, format);
  if (cells === undefined) return readHeader(line);
  const values = new Map<string, string>();
  const add = (name: string, column: number) => {
    const value = cells[column]?.trim();
    if (value && value !== "-" && !values.has(name)) values.set(name, value);
  };
  format.names.forEach(add);
  for (const [alias, column] of format.aliases) add(alias, column);
  // The timestamp belongs to the entry. As a field, it would give every line its own series.
  const timeName = format.timeColumns.map((column) => format.names[column]).join();
  if (TIME_FIELDS.has(timeName.toLowerCase())) values.delete(timeName);
  const message = values.get("message");
  values.delete("message");
  const inner = readMessage(message ?? "", 1);
  const status = values.get("status") ?? "";
  // PowerShell has one column with the level's number, and another with its name.
  const levels = format.aliases.map(([alias, column]) =>
    alias === "level" ? toLevel(cells[column]?.trim()) : undefined,
  );
  const productLevel = getProduct(format.product).level?.(createCellReader(format.names, cells));
  let level = chooseLevel(productLevel ?? levels.find(Boolean) ?? toLevel(status), inner);
  if (Math.floor(Number(status) / 100) === 5) level ||= "error";
  // Without a column for it, any cell may state the level.
  else level ||= messageLevel(line);
  return {
    message: message === undefined ? line : inner.message,
    level,
    // A JSON message may have a `message` of its own, which then counts.
    fields: [printFields([...values]), ...inner.fields, JSON.stringify({ message })],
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
  if (!isEvent) return { message: text, level: messageLevel(text), fields: [json] };
  return { message: json, level: mostSevere(stated, declaredLevel(json)), fields: [json] };
}

/** Reads a line that was inside an envelope or a cell. */
function readMessage(text: string, depth: number): LogRecord {
  const message = unwrap(text).message.trimEnd();
  const object = parseObject(message);
  if (object !== undefined) {
    const inner =
      depth < MAX_NESTED_ENVELOPES && isEnvelope(object)
        ? readEnvelope(message, depth + 1)
        : undefined;
    if (inner !== undefined) return { ...inner, fields: [message, ...inner.fields] };
    const level = messageLevel(message) || (toLevel(object["status"]) ?? "");
    return { message, level, fields: [message] };
  }
  const prefixed = readPrefixed(message);
  if (prefixed !== undefined) return prefixed;
  const pairs = message.includes("=")
    ? (logfmtFields(message) ?? [...scanLogfmtPairs(message)])
    : [];
  return { message, level: messageLevel(message), fields: [printFields(pairs)] };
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
