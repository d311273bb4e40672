/** Splits a JSON or logfmt line into its message and its other fields. */
export interface StructuredLine {
  readonly message: string;
  readonly fields: readonly Field[];
}

export type Field = readonly [name: string, value: string];

export const MESSAGE_FIELDS = [
  "msg",
  "message",
  "MESSAGE",
  "Message",
  "@message",
  "short_message",
  "@m",
  "@mt",
  "event",
  "Output",
  "log",
  "body",
];
/** Lines longer than this are not parsed. */
const MAX_LINE_LENGTH = 1 << 16;
const MAX_FLATTEN_DEPTH = 3;

/** Returns undefined if the line is neither JSON nor logfmt. */
export function parseStructured(line: string): StructuredLine | undefined {
  if (line.length > MAX_LINE_LENGTH) return undefined;
  const fields = line.startsWith("{") ? jsonFields(line) : logfmtFields(line);
  if (fields === undefined) return undefined;
  for (const name of MESSAGE_FIELDS) {
    const index = fields.findIndex((field) => field[0] === name);
    if (index >= 0) return { message: fields.splice(index, 1)[0]![1], fields };
  }
  return { message: "", fields };
}

const CONTAINS_LONG_NUMBER = /[:,[] ?-?\d{16}/;
const LONG_NUMBER = /^-?\d{16}/;
const STRING_OR_NUMBER = /"(?:\\.|[^"\\])*"|-?\d[\d.eE+-]*/g;

/** Returns the fields of a JSON object, with nested names joined by dots. */
export function jsonFields(line: string): Field[] | undefined {
  try {
    const object = parseJson(line) as Record<string, unknown> | undefined;
    return object && flatten(object, "", []);
  } catch {
    // A value is nested too deeply to print.
    return undefined;
  }
}

/** Returns undefined for invalid JSON. Numbers of 16 or more digits become strings. */
export function parseJson(line: string): unknown {
  try {
    const value = JSON.parse(line);
    if (!CONTAINS_LONG_NUMBER.test(line)) return value;
    // Quote long numbers and parse again, because a 64-bit ID would lose digits as a double.
    const quoted = line.replace(STRING_OR_NUMBER, (token) =>
      LONG_NUMBER.test(token) ? `"${token}"` : token,
    );
    return JSON.parse(quoted);
  } catch {
    return undefined;
  }
}

function flatten(
  object: Record<string, unknown>,
  prefix: string,
  fields: Field[],
  depth = 1,
): Field[] {
  for (const name in object) {
    const value = object[name];
    if (typeof value !== "object" || value === null) fields.push([prefix + name, String(value)]);
    else if (Array.isArray(value) || depth === MAX_FLATTEN_DEPTH || Object.keys(value).length === 0)
      fields.push([prefix + name, JSON.stringify(value)]);
    else flatten(value as Record<string, unknown>, `${prefix}${name}.`, fields, depth + 1);
  }
  return fields;
}

/** A logfmt pair. The groups are the name, a quoted value and an unquoted value. */
const PAIR = /([\w.@/-]+)=(?:"((?:\\.|[^"\\])*)"|([^\s"]*))(?:\s+|$)/y;

export function logfmtFields(line: string): Field[] | undefined {
  const fields: Field[] = [];
  for (PAIR.lastIndex = 0; PAIR.lastIndex < line.length;) {
    const match = PAIR.exec(line);
    if (match === null) return undefined;
    fields.push([match[1]!, match[3] ?? unescapeValue(match[2]!)]);
  }
  // A single pair is not enough to treat a line as logfmt.
  return fields.length > 1 ? fields : undefined;
}

function unescapeValue(value: string): string {
  try {
    return value.includes("\\") ? JSON.parse(`"${value}"`) : value;
  } catch {
    return value;
  }
}
