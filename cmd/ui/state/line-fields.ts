/** Extracts the fields of a line, with the names that LogQL's parsers would give them. */
import { isProsePair } from "../../../core/analysis/patterns/prose-pairs.ts";
import { isJson, scanLogfmtPairs } from "../../../core/lib/log-format/line-fields.ts";
import { nestedLabelName, sanitizeName } from "../../../core/logql/stages/sanitize.ts";
import type { Line } from "./line.ts";

/** A JSON number with 16 or more digits, a fraction or an exponent. */
const LOSSY_NUMBER = /[:,[]\s*-?(\d{16}|\d+[.eE])/;

/**
 * Where a field comes from, which determines how a query must filter on it. `json-or-logfmt` means
 * that the field is JSON in some lines and logfmt in others.
 */
export type Origin = "stream" | "metadata" | "parsed" | "json" | "logfmt" | "json-or-logfmt";

export interface Field {
  readonly name: string;
  readonly value: string;
  readonly origin: Origin;
}

/** Longer lines are not parsed automatically. */
export const MAX_PARSED_LENGTH = 50_000;
const MAX_FIELDS = 200;

/** Returns the line's labels, followed by the fields parsed from its text. */
export function extractFields(line: Line): readonly Field[] {
  const { stream, metadata, parsed } = line.labels;
  const labelFields = [
    ...labelsToFields(stream, "stream"),
    ...labelsToFields(metadata, "metadata"),
    ...labelsToFields(parsed, "parsed").filter(
      ({ name, value }) =>
        !(isProsePair(name, value, line.text) && line.text.includes(`=${value}`)),
    ),
  ];
  const labelNames = new Set(labelFields.map(({ name }) => name));
  return [...labelFields, ...parseFields(line.text).filter(({ name }) => !labelNames.has(name))];
}

function labelsToFields(set: Readonly<Record<string, string>>, origin: Origin): Field[] {
  return Object.entries(set)
    .filter(([name]) => !name.startsWith("__"))
    .map(([name, value]) => ({ name, value, origin }));
}

export function parseFields(text: string): readonly Field[] {
  if (text.length > MAX_PARSED_LENGTH) return [];
  if (isJson(text)) return parseJsonFields(text);
  const pairs = [...new Map(scanLogfmtPairs(text))].slice(0, MAX_FIELDS);
  return pairs
    .map(([name, value]): Field => ({ name: sanitizeName(name), value, origin: "logfmt" }))
    .filter(({ name, value }) => !isProsePair(name, value, text));
}

/**
 * Parses JSON, but keeps numbers as strings if the text has any that would print differently (long
 * IDs, `1.50`). Label filters compare against the original text.
 */
export function parseJsonLossless(text: string): unknown {
  if (!LOSSY_NUMBER.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, context?: { source?: string }) =>
    typeof value === "number" ? (context?.source ?? value) : value,
  );
}

function parseJsonFields(text: string): readonly Field[] {
  const fields: Field[] = [];
  const walk = (value: unknown, name: string): void => {
    if (fields.length >= MAX_FIELDS || value === null || Array.isArray(value)) return;
    if (typeof value === "object") {
      for (const [key, inner] of Object.entries(value)) walk(inner, nestedLabelName(name, key));
    } else if (name !== "") fields.push({ name, value: String(value), origin: "json" });
  };
  try {
    walk(parseJsonLossless(text), "");
  } catch {
    return [];
  }
  return fields;
}
