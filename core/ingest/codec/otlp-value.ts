/**
 * Converts OpenTelemetry (OTLP) log bodies and attributes to text, and limits their number in a
 * push. They can be any JSON-like value, whereas Loki stores only text. Values other than strings
 * are written as Go's encoding/json writes them.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { formatFloat } from "../../lib/go/float.ts";
import { quoteJsonWithoutHtmlEscapes } from "../../lib/go/json-text.ts";
import { tooMany } from "./rows-builder.ts";

/** A decoded value. Integers are bigints, so that 64-bit values keep their precision. */
export type OtlpValue =
  null | string | boolean | bigint | number | Uint8Array | readonly OtlpValue[] | OtlpMap;

/** If a key is repeated, the last value wins. */
export type OtlpMap = ReadonlyMap<string, OtlpValue>;

/** The maximum nesting depth of arrays and maps. */
export const MAX_OTLP_DEPTH = 64;

/** The maximum number of attributes and array items in one push. */
const MAX_VALUES = 1 << 22;
/** The same limit for one record, resource or scope, whose values are in memory together. */
const MAX_RECORD_VALUES = 1 << 18;
/**
 * The limit on the characters in one array or map. Escaping may make its JSON six times as long.
 */
const MAX_STRUCTURED_TEXT = 1 << 22;

/**
 * Enforces the limits on values during decoding, before a flood of empty values can exhaust memory.
 */
export class ValueLimiter {
  /** The number in the whole push so far. */
  values = 0;
  #recordValues = 0;

  /** Resets the per-record count. Call it when a record, resource or scope is complete. */
  resetRecordCount(): void {
    this.#recordValues = 0;
  }

  add(): void {
    if (this.#recordValues++ === MAX_RECORD_VALUES)
      throw tooMany("attributes and values in one record", MAX_RECORD_VALUES);
    this.addCached(1);
  }

  /** Counts values that are known to be within the limit for one record. */
  addCached(count: number): void {
    this.values += count;
    if (this.values > MAX_VALUES) throw tooMany("attributes and values", MAX_VALUES);
  }
}

/** Formats a value as a log line or attribute text. */
export function printOtlpValue(value: OtlpValue): string {
  if (value === null) return "";
  if (typeof value === "string") return value;
  if (typeof value === "boolean" || typeof value === "bigint") return String(value);
  if (typeof value === "number") return printDouble(value);
  if (value instanceof Uint8Array) return value.toBase64();
  if (textLength(value) > MAX_STRUCTURED_TEXT)
    throw tooMany("characters in one array or map", MAX_STRUCTURED_TEXT);
  return printJson(value);
}

function textLength(value: OtlpValue): number {
  if (typeof value === "string" || value instanceof Uint8Array) return value.length;
  let length = 0;
  if (value instanceof Map)
    for (const [key, inner] of value) length += key.length + textLength(inner);
  else if (Array.isArray(value)) for (const inner of value) length += textLength(inner);
  return length;
}

/**
 * Calls `use` for each leaf of nested maps. For example, the name `a` with the value `{b: 1}` gives
 * `a_b` and 1.
 */
export function flattenOtlp(
  name: string,
  value: OtlpValue,
  use: (name: string, value: OtlpValue) => void,
): void {
  if (!(value instanceof Map)) {
    use(name, value);
    return;
  }
  for (const [key, inner] of value) flattenOtlp(`${name}_${key}`, inner, use);
}

function printJson(value: OtlpValue): string {
  if (value === null) return "null";
  if (typeof value === "number") return Number.isFinite(value) ? printDouble(value) : "null";
  if (typeof value === "string") return quoteJsonWithoutHtmlEscapes(value);
  if (value instanceof Uint8Array) return `"${(value).toBase64()}"`;
  if (value instanceof Map) {
    const sorted = [...value].sort(([a], [b]) => compareText(a, b));
    const members = sorted.map(
      ([key, inner]) => `${quoteJsonWithoutHtmlEscapes(key)}:${printJson(inner)}`,
    );
    return `{${members.join(",")}}`;
  }
  if (Array.isArray(value)) return `[${value.map(printJson).join(",")}]`;
  return String(value);
}

/** Formats a double, using exponent notation for very small and very large values as JSON does. */
function printDouble(value: number): string {
  const magnitude = Math.abs(value);
  if (!Number.isFinite(value)) return formatFloat(value);
  if (magnitude !== 0 && (magnitude < 1e-6 || magnitude >= 1e21)) return String(value);
  return Object.is(value, -0) ? "-0" : formatFloat(value);
}
