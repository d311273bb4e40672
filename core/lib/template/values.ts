/** The values of the template language, and their Go type names. */
import { compareText } from "../bytes/text.ts";
import { MONTHS, WEEKDAYS } from "../go/civil-time.ts";
import { printGoDuration } from "../go/duration.ts";
import { formatV } from "../go/float.ts";
import { DEFAULT_LAYOUT, formatTime } from "../go/time-layout.ts";
import type { Zone } from "../go/zone.ts";

/**
 * A template value. `undefined` is a missing value, `null` is Go's nil (JSON null), and a number is
 * a float64. Arrays and objects come from functions such as fromJson.
 */
export type Value =
  undefined | null | boolean | string | number | Int | Time | LabelMap | JsonArray | JsonObject;

export type JsonArray = readonly Value[];
export type JsonObject = { readonly [key: string]: Value };

export type IntType = "int" | "int64" | "uint8" | "time.Month" | "time.Weekday" | "time.Duration";

/** An integer. Months, weekdays and durations have their own string forms. */
export class Int {
  readonly type: IntType;
  readonly value: bigint;

  constructor(value: bigint | number, type: IntType = "int") {
    this.value = typeof value === "number" ? BigInt(value) : value;
    this.type = type;
  }
}

/** A timestamp in Unix nanoseconds, with a zone. */
export class Time {
  readonly ns: bigint;
  readonly zone: Zone;

  constructor(ns: bigint, zone: Zone) {
    this.ns = ns;
    this.zone = zone;
  }
}

/** Access to the labels of a row. */
export interface TemplateData {
  get(name: string): string | undefined;
  all(): ReadonlyMap<string, string>;
}

/** The row that a template runs on. Its members may be getters, which are read only on use. */
export interface TemplateRow {
  readonly line: string;
  /** The entry's time, Unix nanoseconds. */
  readonly timeNs: bigint;
}

/** The top-level `.` of a template. */
export class LabelMap {
  readonly data: TemplateData;

  constructor(data: TemplateData) {
    this.data = data;
  }

  entries(): [string, string][] {
    return [...this.data.all()].sort(([a], [b]) => compareText(a, b));
  }
}

export function isArray(value: Value): value is JsonArray {
  return Array.isArray(value);
}

/** Whether the value is a plain map, such as a result of fromJson. */
export function isObject(value: Value): value is JsonObject {
  if (typeof value !== "object" || value === null || isArray(value)) return false;
  return !(value instanceof Int || value instanceof Time || value instanceof LabelMap);
}

export function sortedEntries(object: JsonObject): [string, Value][] {
  return Object.entries(object).sort(([a], [b]) => compareText(a, b));
}

export function typeName(value: Value): string {
  if (value === undefined || value === null) return "interface {}";
  switch (typeof value) {
    case "boolean":
      return "bool";
    case "string":
      return "string";
    case "number":
      return "float64";
  }
  if (value instanceof Int) return value.type;
  if (value instanceof Time) return "time.Time";
  if (value instanceof LabelMap) return "map[string]string";
  return isArray(value) ? "[]interface {}" : "map[string]interface {}";
}

/** Implements Go's truthiness. A time is always true. */
export function isTrue(value: Value): boolean {
  if (value === undefined || value === null) return false;
  switch (typeof value) {
    case "boolean":
      return value;
    case "string":
      return value !== "";
    case "number":
      return value !== 0;
  }
  if (value instanceof Int) return value.value !== 0n;
  if (value instanceof Time) return true;
  if (value instanceof LabelMap) return value.data.all().size > 0;
  return isArray(value) ? value.length > 0 : Object.keys(value).length > 0;
}

/** Formats a value like Go's %v verb. */
export function printValue(value: Value): string {
  if (value === undefined || value === null) return "<nil>";
  switch (typeof value) {
    case "string":
      return value;
    case "boolean":
      return `${value}`;
    case "number":
      return formatV(value);
  }
  if (value instanceof Int) return printInt(value);
  if (value instanceof Time) return formatTime(value.ns, DEFAULT_LAYOUT, value.zone);
  if (isArray(value)) return `[${value.map(printValue).join(" ")}]`;
  const entries = value instanceof LabelMap ? value.entries() : sortedEntries(value);
  return `map[${entries.map(([key, element]) => `${key}:${printValue(element)}`).join(" ")}]`;
}

function printInt({ type, value }: Int): string {
  if (type === "time.Duration") return printGoDuration(value);
  if (type === "time.Month") return MONTHS[Number(value) - 1] ?? `${value}`;
  if (type === "time.Weekday") return WEEKDAYS[Number(value)] ?? `${value}`;
  return `${value}`;
}
