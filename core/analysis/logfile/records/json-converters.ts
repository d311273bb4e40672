/**
 * Makes each record of a batch a self-contained JSON object. A record inherits what its batch says
 * about it, and lists of names and values become ordinary fields.
 */
import { isObject, type JsonObject } from "../../../lib/log-format/line-fields.ts";
import { levelByName } from "../../../lib/log-format/message-level.ts";
import { BadRequest } from "../../../model/errors.ts";
import { parseJson } from "../structured-line.ts";

/** The members of an object, with their values as JSON text. */
export type Members = ReadonlyMap<string, string>;

type Converter = (record: string) => string;

/** Inherited fields are repeated in every record, so their size is limited. */
const MAX_INHERITED_LENGTH = 1 << 16;
const MAX_INHERITED_STRINGS = 16;
const MAX_INHERITED_STRING_LENGTH = 600;
/** These describe an API response, and not the records in it. */
const RESPONSE_FIELD = /^(?:status|kind|apiVersion|queryLanguage|_scroll_id)$|token$/i;
/** OpenTelemetry has four severity numbers for each level, starting at 1. */
const OTLP_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"];

/**
 * Returns the converter for the records under `key`, or undefined if they stay as they are. `outer`
 * has the members of the enclosing objects, outermost first.
 */
export function createConverter(key: string, outer: readonly Members[]): Converter | undefined {
  if (outer.length === 0) return undefined;
  const inherit = (name: string): JsonObject => {
    const text = outer.findLast((members) => members.has(name))?.get(name) ?? "{}";
    if (text.length > MAX_INHERITED_LENGTH)
      throw new BadRequest(
        `the ${name} of a batch is larger than 64 KiB; --plain reads the file as lines`,
      );
    return asObject(parseJson(text));
  };
  if (key === "logRecords" && outer.length > 1) {
    const scope = inherit("scope");
    const shared = {
      scope_name: scope["name"],
      ...fromKeyValues(inherit("resource")["attributes"]),
      ...fromKeyValues(scope["attributes"]),
    };
    return (text) => {
      const record = parseJson(text);
      return isObject(record) ? JSON.stringify(fromOtlp(record, shared)) : text;
    };
  }
  const labels = inherit("stream");
  const strings = outer
    .flatMap((members) => [...members])
    .filter(isInheritedString)
    .slice(-MAX_INHERITED_STRINGS)
    .map(([name, value]) => [`${JSON.stringify(name)}:`, value] as const);
  return (text) => {
    if (text.startsWith("[")) return fromList(text, labels);
    if (strings.length === 0 || !text.startsWith('{"')) return text;
    const added = strings.filter(([name]) => !text.includes(name));
    return `${text.slice(0, -1)}${added.map(([name, value]) => `,${name}${value}`).join("")}}`;
  };
}

/** Lists the members that the records of a batch repeat, given those that precede the records. */
export function listInherited(members: Members, key: string): string[] {
  if (key === "scopeLogs" || key === "logRecords") return ["resource", "scope"];
  if (key === "values") return ["stream"];
  return [...members]
    .filter(isInheritedString)
    .slice(-MAX_INHERITED_STRINGS)
    .map(([name]) => name);
}

function isInheritedString([name, value]: readonly [string, string]): boolean {
  return (
    value.startsWith('"') &&
    name.length + value.length <= MAX_INHERITED_STRING_LENGTH &&
    !RESPONSE_FIELD.test(name)
  );
}

/** Converts an entry of Loki's API, or a row of CloudWatch Logs Insights. */
function fromList(text: string, labels: JsonObject): string {
  const list = asArray(parseJson(text));
  const [timestamp, line, structuredMetadata] = list;
  if (typeof line === "string")
    return JSON.stringify({ labels, line, structuredMetadata, timestamp });
  const cells = list.map(asObject);
  if (cells.length === 0 || cells.some(({ field }) => typeof field !== "string")) return text;
  // Insights writes UTC without saying so.
  const pairs = cells.map(({ field, value }) => [
    field,
    field === "@timestamp" && typeof value === "string"
      ? value.replace(/:\d\d\.\d+$/, "$&Z")
      : value,
  ]);
  return JSON.stringify(Object.fromEntries(pairs));
}

function fromOtlp(record: JsonObject, shared: JsonObject): JsonObject {
  const body = fromAnyValue(record["body"]);
  const own = {
    time: formatNanos(record["timeUnixNano"]) ?? formatNanos(record["observedTimeUnixNano"]),
    level: readSeverity(record),
    body: isObject(body) ? undefined : body,
    event_name: record["eventName"],
    trace_id: record["traceId"],
    span_id: record["spanId"],
  };
  const fields = new Map(
    Object.entries(own).filter(([, value]) => value !== undefined && value !== ""),
  );
  const sources = {
    body: asObject(body),
    attributes: fromKeyValues(record["attributes"]),
    resource: shared,
  };
  for (const [source, values] of Object.entries(sources)) {
    for (const [name, value] of Object.entries(values))
      fields.set(fields.has(name) ? `${source}.${name}` : name, value);
  }
  return Object.fromEntries(fields);
}

function readSeverity({ severityText, severityNumber }: JsonObject): unknown {
  if (typeof severityText === "string" && levelByName(severityText)) return severityText;
  if (typeof severityNumber === "number")
    return OTLP_LEVELS[(severityNumber - 1) >> 2] ?? severityText;
  const name = typeof severityNumber === "string" ? severityNumber.toLowerCase() : "";
  return OTLP_LEVELS.find((level) => name.includes(level)) ?? severityText;
}

/** Returns undefined for 0, which means that the time is unknown. */
function formatNanos(nanos: unknown): string | undefined {
  if (typeof nanos !== "string" || !/^\d{10,19}$/.test(nanos)) return undefined;
  return new Date(Number(nanos.slice(0, -6))).toISOString().replace("Z", `${nanos.slice(-6)}Z`);
}

function fromKeyValues(list: unknown): JsonObject {
  const pairs = asArray(list)
    .map(asObject)
    .filter(({ key }) => typeof key === "string");
  return Object.fromEntries(pairs.map(({ key, value }) => [key, fromAnyValue(value)]));
}

function fromAnyValue(anyValue: unknown): unknown {
  if (!isObject(anyValue)) return anyValue;
  const [type, value] = Object.entries(anyValue)[0] ?? [];
  if (type === "kvlistValue") return fromKeyValues(asObject(value)["values"]);
  if (type === "arrayValue") return asArray(asObject(value)["values"]).map(fromAnyValue);
  const isSmallInteger =
    type === "intValue" && typeof value === "string" && /^-?\d{1,15}$/.test(value);
  return isSmallInteger ? Number(value) : value;
}

function asObject(value: unknown): JsonObject {
  return isObject(value) ? value : {};
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
