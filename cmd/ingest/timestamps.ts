/**
 * Reads a line's time from one of its fields: `--timestamp-field` and `--timestamp-format`. Lines are
 * JSON objects or logfmt; formats have the names that promtail gives them (spec promtail §6), or are Go
 * layouts such as `2006-01-02 15:04:05.000`.
 */
import { fromUtf8, utf8 } from "../../core/bytes/text.ts";
import { parseRfc3339 } from "../../core/golang/rfc3339.ts";
import { UTC } from "../../core/golang/zone.ts";
import {
  FORMAT_NAMES,
  numberAhead,
  type ReadAhead,
  timeReader,
} from "../../core/logfile/time-format.ts";
import { LogfmtScan } from "../../core/logql/stages/logfmt-scan.ts";
import { UsageError } from "../common/flags.ts";

/** Reads a text as a moment in Unix nanoseconds; undefined when it is none. */
export type ReadTime = (text: string) => bigint | undefined;

/** Without a format: RFC 3339, or a number whose digits tell the unit. */
export function timeFormat(name: string | undefined, nearMs: number, zone = UTC): ReadTime {
  if (name === undefined) return guessTime;
  const read = timeReader(name, { zone, nearMs });
  if (read === undefined) {
    throw new UsageError(
      `--timestamp-format is "${name}", want a layout such as 2006-01-02 15:04:05 or one of ${FORMAT_NAMES.join(", ")}`,
    );
  }
  return (text) => whole(read(text));
}

function whole(found: ReturnType<ReadAhead>): bigint | undefined {
  return found?.rest === "" ? found.ns : undefined;
}

/** The text of a field: of JSON when the line begins like an object, else of logfmt. `a.b` is b in a. */
export function fieldOf(line: string, field: string): string | undefined {
  return /^\s*\{/.test(line) ? jsonField(line, field) : logfmtField(line, field);
}

function guessTime(text: string): bigint | undefined {
  const digits = /^-?(\d+)(\.\d+)?$/.exec(text)?.[1]?.length;
  if (digits === undefined) return parseRfc3339(text.replace(/^(\S+) (?=\S)/, "$1T"));
  if (digits <= 11) return whole(numberAhead(text, 9));
  if (digits <= 14) return whole(numberAhead(text, 6));
  return whole(numberAhead(text, digits <= 17 ? 3 : 0));
}

function jsonField(line: string, field: string): string | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    // Not an object after all: the line has no such field.
    return undefined;
  }
  for (const name of field in Object(value) ? [field] : field.split(".")) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, name))
      return undefined;
    value = (value as Readonly<Record<string, unknown>>)[name];
  }
  if (typeof value === "string") return value;
  if (typeof value !== "number") return undefined;
  return Number.isSafeInteger(value)
    ? String(value)
    : (digitsOf(line, field, value) ?? String(value));
}

/** The digits as they stand: nanoseconds are more than a JavaScript number holds. */
function digitsOf(line: string, field: string, value: number): string | undefined {
  for (const name of new Set([field, field.split(".").at(-1)!])) {
    const key = JSON.stringify(name);
    for (let at = line.indexOf(key); at >= 0; at = line.indexOf(key, at + 1)) {
      const text = /^\s*:\s*(-?\d+(?:\.\d+)?)/.exec(
        line.slice(at + key.length, at + key.length + 64),
      );
      if (text !== null && Number(text[1]) === value) return text[1];
    }
  }
  return undefined;
}

function logfmtField(line: string, field: string): string | undefined {
  const text = utf8(line);
  const scan = new LogfmtScan();
  scan.start(text, 0, text.length);
  while (scan.next()) {
    if (scan.error !== undefined) continue;
    if (fromUtf8(text, scan.keyStart, scan.keyEnd) !== field) continue;
    return scan.escaped ? scan.unescape() : fromUtf8(text, scan.valueStart, scan.valueEnd);
  }
  return undefined;
}
