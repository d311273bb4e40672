/**
 * Recognises JSON that does not have one record on each line, and finds where its records are: in
 * an array, below keys such as `events`, or in objects that follow each other without a newline.
 */
import { isObject, type JsonObject } from "../../../lib/log-format/line-fields.ts";
import { FILE_LEVEL_FIELDS } from "../../../model/levels.ts";
import { MESSAGE_FIELDS } from "../structured-line.ts";
import { TIME_FIELDS } from "../time-fields.ts";
import { findNestedRecord, isEnvelope } from "./envelope.ts";

/** The keys that lead to records. Arrays are passed through, and an empty map stands for a record. */
export type RecordPaths = ReadonlyMap<string, RecordPaths>;

export type JsonLayout =
  /** Not JSON, or JSON that is read line by line. */
  | { readonly kind: "lines" }
  /** The first value has not ended, and more input may follow. */
  | { readonly kind: "incomplete" }
  /** A document in which no records were found. */
  | { readonly kind: "unknown" }
  | { readonly kind: "records"; readonly paths: RecordPaths };

export const MAX_JSON_DEPTH = 128;
const MAX_PATH_LENGTH = 5;
const SAMPLE_ELEMENTS = 20;
const RECORD: RecordPaths = new Map();
const OTLP_RESOURCE: RecordPaths = new Map([["scopeLogs", new Map([["logRecords", RECORD]])]]);
/** Under these keys a timestamp is enough to make a record. Under others it needs a message too. */
const BATCH_KEY = /^(?:(?:log)?events|records|results|entries|logs|hits)$/i;
const TIME_NAME = /time|date|created|published|_at$/i;
const TIME_VALUE = /\d:\d\d|^1\d{9}|^\/Date\(/;
/** Comments and Markdown fences, which people save along with a document. */
const PREAMBLE = /^(?:(?:# |\/\/|```).*\r?\n){1,3}/;
/** No line of a log starts like this, so invalid JSON after it is a damaged document. */
const CERTAIN_DOCUMENT_START = /^(?:\{\r?\n\s+"|\[\s*\{\s*")/;
/** An array of strings that is indented or has JSON in its first string. Its escapes hide fields. */
const STRING_LIST_START = /^\[(?:\r?\n\s+"|\s*"[^"{\n]*\{\\")/;
export const DOCUMENT_START = /^\s*(?:\{\s*(?:["}]|$)|\[\s*(?:[{[\]]|$))/;

/** `isFinal` means that `head` is all the input that will be examined. */
export function detectJsonLayout(
  head: string,
  isFinal: boolean,
  { splitsIndented = false } = {},
): JsonLayout {
  const text = head
    .replace(PREAMBLE, "")
    .replace(/\n```\s*$/, "")
    .trimStart();
  if (STRING_LIST_START.test(text)) {
    const end = parseFirstValue(text)?.end ?? text.length;
    return { kind: text.slice(end).trim() === "" ? "unknown" : "lines" };
  }
  if (!DOCUMENT_START.test(text)) return { kind: "lines" };
  const first = parseFirstValue(text);
  if (first === undefined) return { kind: CERTAIN_DOCUMENT_START.test(text) ? "unknown" : "lines" };
  const { value, end } = first;
  if (end === undefined && !isFinal) return { kind: "incomplete" };
  const rest = text.slice(end ?? text.length);
  // Text after the value shows that it was only the start of an ordinary line.
  if (/^[ \t]*[^\s{[,]/.test(rest)) return { kind: "lines" };
  const isOnlyValue = rest.trim() === "";
  const isIndented = text.slice(0, end).trimEnd().includes("\n");
  const isArray = Array.isArray(value);
  const paths = findRecordPaths(value, isArray || (isIndented && isOnlyValue));
  if (paths !== undefined) return { kind: "records", paths };
  if (isArray) {
    // The splitter reports a first element that is too large or too deep.
    if (value.length <= (end === undefined ? 1 : 0) && isOnlyValue)
      return { kind: "records", paths: RECORD };
    return { kind: isOnlyValue && value.some(isObject) ? "unknown" : "lines" };
  }
  if (
    /^[ \t,]*\{/.test(rest) ||
    (isIndented && (isEnvelope(value as JsonObject) || (splitsIndented && isRecord(value, true))))
  )
    return { kind: "records", paths: RECORD };
  const hasTable = /\[\s*[[{]/.test(text);
  const isUnknown = isOnlyValue && (isIndented || hasTable) && !isRecord(value, true);
  return { kind: isUnknown ? "unknown" : "lines" };
}

/** Returns undefined if the value has no array of records. See `BATCH_KEY` for `isLenient`. */
export function findRecordPaths(
  value: unknown,
  isLenient: boolean,
  depth = 0,
): RecordPaths | undefined {
  if (depth > 2 * MAX_PATH_LENGTH) return undefined;
  if (Array.isArray(value)) {
    const sample = value.slice(0, SAMPLE_ELEMENTS);
    if (sample.some((element) => isRecord(element, isLenient))) return RECORD;
    return sample
      .filter(isObject)
      .map((element) => findRecordPaths(element, isLenient, depth + 1))
      .find(Boolean);
  }
  if (!isObject(value) || hasContent(value)) return undefined;
  if (Array.isArray(value["resourceLogs"])) return new Map([["resourceLogs", OTLP_RESOURCE]]);
  // An object with its own time is an event, unless it is a whole document that has a date.
  if (hasTime(value) && !isLenient) return undefined;
  const paths = new Map<string, RecordPaths>();
  for (const [key, member] of Object.entries(value)) {
    const isBatch = BATCH_KEY.test(key);
    const isEmptyBatch = isBatch && depth === 0 && isEmptyResponse(value);
    const inner = isEmptyBatch ? RECORD : findRecordPaths(member, isLenient || isBatch, depth + 1);
    if (inner !== undefined) paths.set(key, inner);
  }
  return paths.size > 0 ? paths : undefined;
}

function isEmptyResponse(object: JsonObject): boolean {
  return Object.entries(object).every(([name, value]) =>
    Array.isArray(value) ? value.length === 0 : /token$/i.test(name),
  );
}

function isRecord(value: unknown, isLenient: boolean): boolean {
  // Loki's API has `["nanoseconds", "line"]`, and CloudWatch Logs Insights a list of named fields.
  if (Array.isArray(value))
    return (
      (typeof value[0] === "string" && /^\d{19}$/.test(value[0])) ||
      (isObject(value[0]) && "field" in value[0])
    );
  if (!isObject(value)) return false;
  if (findNestedRecord(value) !== undefined) return true;
  return isLenient ? hasTime(value) || hasContent(value) : hasTime(value) && hasContent(value);
}

function hasTime(object: JsonObject): boolean {
  return Object.entries(object).some(
    ([name, value]) =>
      (TIME_FIELDS.has(name.toLowerCase()) || TIME_NAME.test(name)) &&
      typeof value !== "object" &&
      TIME_VALUE.test(String(value)),
  );
}

function hasContent(object: JsonObject): boolean {
  return (
    FILE_LEVEL_FIELDS.some((name) => name in object) ||
    [...MESSAGE_FIELDS, "line"].some((name) => typeof object[name] === "string")
  );
}

/**
 * Parses the object or array that starts the text. If it is cut off or too deep, the part before
 * that is parsed and `end` is undefined. Returns undefined if the text is not JSON.
 */
function parseFirstValue(text: string): { value: unknown; end: number | undefined } | undefined {
  let closers = "";
  /** The text up to here is valid JSON once `closers` is appended. */
  let validEnd = 0;
  let isInString = false;
  for (let offset = 0; offset < text.length && closers.length <= MAX_JSON_DEPTH; offset++) {
    const character = text[offset]!;
    if (character === '"') isInString = !isInString;
    else if (isInString) {
      if (character === "\\") offset++;
      else if (character === "\n") return undefined;
    } else if (character === ",") validEnd = offset;
    else if ("{[]}".includes(character)) {
      const closer = { "{": "}", "[": "]" }[character];
      closers = closer === undefined ? closers.slice(1) : closer + closers;
      validEnd = offset + 1;
      if (closers === "") break;
    } else if (!/[\s\d:+.Eaeflnrstu-]/.test(character)) return undefined;
  }
  try {
    // Only the structure matters here, so trailing commas may be removed from strings too.
    const value: unknown = JSON.parse(
      (text.slice(0, validEnd) + closers).replace(/,\s*(?=[\]}])/g, ""),
    );
    return { value, end: closers === "" ? validEnd : undefined };
  } catch {
    return undefined;
  }
}
