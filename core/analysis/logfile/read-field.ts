/** Reads one named field of a JSON or logfmt line. */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { LogfmtScanner } from "../../logql/stages/logfmt-scan.ts";

/**
 * Reads a field as JSON if the line starts like an object, otherwise as logfmt. `a.b` is a nested
 * field.
 */
export function readLineField(line: string, field: string): string | undefined {
  return /^\s*\{/.test(line) ? jsonField(line, field) : logfmtField(line, field);
}

function jsonField(line: string, field: string): string | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    // Invalid JSON has no fields.
    return undefined;
  }
  // A key that itself contains dots takes precedence over a nested field.
  for (const name of field in Object(value) ? [field] : field.split(".")) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, name))
      return undefined;
    value = (value as Readonly<Record<string, unknown>>)[name];
  }
  if (typeof value === "string") return value;
  if (typeof value !== "number") return undefined;
  return Number.isSafeInteger(value)
    ? String(value)
    : (findNumberText(line, field, value) ?? String(value));
}

const MAX_NUMBER_LENGTH = 64;

/** Returns the number's source text, because nanoseconds exceed the precision of a double. */
function findNumberText(line: string, field: string, value: number): string | undefined {
  for (const name of new Set([field, field.split(".").at(-1)!])) {
    const key = JSON.stringify(name);
    for (
      let keyOffset = line.indexOf(key);
      keyOffset >= 0;
      keyOffset = line.indexOf(key, keyOffset + 1)
    ) {
      const keyEnd = keyOffset + key.length;
      const afterKey = line.slice(keyEnd, keyEnd + MAX_NUMBER_LENGTH);
      const numberText = /^\s*:\s*(-?\d+(?:\.\d+)?)/.exec(afterKey)?.[1];
      if (numberText !== undefined && Number(numberText) === value) return numberText;
    }
  }
  return undefined;
}

function logfmtField(line: string, field: string): string | undefined {
  const text = utf8(line);
  const scan = new LogfmtScanner();
  scan.start(text, 0, text.length);
  while (scan.next()) {
    if (scan.error !== undefined) continue;
    if (fromUtf8(text, scan.keyStart, scan.keyEnd) !== field) continue;
    return scan.escaped ? scan.unescape() : fromUtf8(text, scan.valueStart, scan.valueEnd);
  }
  return undefined;
}
