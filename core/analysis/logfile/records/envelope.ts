/**
 * Recognises an envelope: a JSON object in which a collector or an export has wrapped what a program
 * logged, either as a string or as a nested object.
 */
import { isJson, isObject, type JsonObject } from "../../../lib/log-format/line-fields.ts";
import { declaredLevel } from "../../../lib/log-format/message-level.ts";
import { FILE_LEVEL_FIELDS } from "../../../model/levels.ts";
import { MESSAGE_FIELDS } from "../structured-line.ts";

/** Programs do not give their own messages these names. */
const RAW_LINE_FIELDS = ["line", "Line", "log", "_raw", "textPayload", "@message", "_msg"];
/** The fields that may hold the wrapped line, in order of precedence. */
const WRAPPED_LINE_FIELDS = [
  ...new Set([...MESSAGE_FIELDS.slice(0, 4), ...RAW_LINE_FIELDS, ...MESSAGE_FIELDS]),
];
/** Only a collector adds these fields. */
const COLLECTOR_FIELDS = [
  "logStreamName",
  "logStream",
  "ingestionTime",
  "kubernetes",
  "source_type",
];
/** The payloads of Elasticsearch and Google Cloud. */
const PAYLOAD_FIELDS = ["_source", "jsonPayload", "protoPayload"];
/** Those of Splunk, Datadog and Azure. The names are common, so the object must have a message. */
const POSSIBLE_PAYLOAD_FIELDS = ["result", "event", "attributes", "properties"];

/** JSON text that has a level field and does not match this is no envelope. */
export const MAY_BE_ENVELOPE = new RegExp(String.raw`[^]\{|\\u|"(?:${RAW_LINE_FIELDS.join("|")})"`);

export function isEnvelope(object: JsonObject): boolean {
  const field = findLineField(object);
  if (field === undefined) return findNestedRecord(object) !== undefined;
  const line = (object[field] as string).trim();
  if (RAW_LINE_FIELDS.includes(field) || (isJson(line) && line.includes('":'))) return true;
  if (FILE_LEVEL_FIELDS.some((name) => name in object)) return false;
  return COLLECTOR_FIELDS.some((name) => name in object) || declaredLevel(line) !== "";
}

export function findLineField(object: JsonObject): string | undefined {
  return WRAPPED_LINE_FIELDS.find((name) => typeof object[name] === "string");
}

export function findNestedRecord(object: JsonObject): JsonObject | undefined {
  const objectsAt = (names: string[]) => names.map((name) => object[name]).filter(isObject);
  return objectsAt(PAYLOAD_FIELDS)[0] ?? objectsAt(POSSIBLE_PAYLOAD_FIELDS).find(findLineField);
}
