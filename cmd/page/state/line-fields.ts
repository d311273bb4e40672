/** What a line says of itself, named as the query's parsers would name it. */
import { isJson, pairsOf } from "../../../core/logfile/line-fields.ts";
import { joinNames, sanitizeName } from "../../../core/logql/stages/sanitize.ts";
import type { Line } from "./line.ts";

/** Where a field comes from, which says how a query filters for it; `both` is JSON in some lines and logfmt in others. */
export type Origin = "stream" | "metadata" | "parsed" | "json" | "logfmt" | "both";

export interface Field {
  readonly name: string;
  readonly value: string;
  readonly origin: Origin;
}

/** Longer lines are opened by hand. */
export const PARSED_LENGTH = 50_000;
const FIELDS_MAX = 200;

/** Labels of the stream first. */
export function fieldsOf(line: Line): readonly Field[] {
  const { stream, metadata, parsed } = line.labels;
  const named = [
    ...fieldsIn(stream, "stream"),
    ...fieldsIn(metadata, "metadata"),
    ...fieldsIn(parsed, "parsed"),
  ];
  const known = new Set(named.map(({ name }) => name));
  return [...named, ...fieldsInText(line.text).filter(({ name }) => !known.has(name))];
}

function fieldsIn(set: Readonly<Record<string, string>>, origin: Origin): Field[] {
  return Object.entries(set)
    .filter(([name]) => !name.startsWith("__"))
    .map(([name, value]) => ({ name, value, origin }));
}

export function fieldsInText(text: string): readonly Field[] {
  if (text.length > PARSED_LENGTH) return [];
  if (isJson(text)) return jsonFields(text);
  const pairs = [...new Map(pairsOf(text))].slice(0, FIELDS_MAX);
  return pairs.map(([name, value]) => ({ name: sanitizeName(name), value, origin: "logfmt" }));
}

/** Numbers that would print otherwise, long ids or `1.50`, stay the text that they are: filters compare that. */
export function parseExactly(text: string): unknown {
  if (!/[:,[]\s*-?(\d{16}|\d+[.eE])/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, context?: { source?: string }) =>
    typeof value === "number" ? (context?.source ?? value) : value,
  );
}

function jsonFields(text: string): readonly Field[] {
  const fields: Field[] = [];
  const walk = (value: unknown, name: string): void => {
    if (fields.length >= FIELDS_MAX || value === null || Array.isArray(value)) return;
    if (typeof value === "object") {
      for (const [key, inner] of Object.entries(value)) walk(inner, joinNames(name, key));
    } else if (name !== "") fields.push({ name, value: String(value), origin: "json" });
  };
  try {
    walk(parseExactly(text), "");
  } catch {
    return [];
  }
  return fields;
}
