/** Lists the labels and fields of a line, as a query that parses it would see them. */
import { isProsePair } from "../../../core/analysis/patterns/prose-pairs.ts";
import { readFields } from "../../../core/logql/stages/read-fields.ts";
import type { LabelMap, Line } from "./line.ts";

/** A JSON number with 16 or more digits, a fraction or an exponent. */
const LOSSY_NUMBER = /[:,[]\s*-?(\d{16}|\d+[.eE])/;

/** Where a field comes from: "parsed" by a stage of the query, or found in the "text" by the browser. */
export type Origin = "stream" | "metadata" | "parsed" | "text";

export interface Field {
  readonly name: string;
  readonly value: string;
  readonly origin: Origin;
}

/** Longer lines are not parsed automatically. */
export const MAX_PARSED_LENGTH = 50_000;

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
  const textFields = parseFields(line.text, { ...stream, ...metadata });
  return [...labelFields, ...textFields.filter(({ name }) => !labelNames.has(name))];
}

function labelsToFields(set: Readonly<Record<string, string>>, origin: Origin): Field[] {
  return Object.entries(set)
    .filter(([name]) => !name.startsWith("__"))
    .map(([name, value]) => ({ name, value, origin }));
}

/** A field with the name of one of the labels gets the suffix `_extracted`. */
export function parseFields(text: string, labels: LabelMap = {}): readonly Field[] {
  if (text.length > MAX_PARSED_LENGTH) return [];
  return readFields(text, Object.entries(labels))
    .filter(([name, value]) => !name.startsWith("__") && !isProsePair(name, value, text))
    .map(([name, value]) => ({ name, value, origin: "text" }));
}

/**
 * Parses JSON, but keeps numbers as strings if the text has any that would print differently (long
 * IDs, `1.50`).
 */
export function parseJsonLossless(text: string): unknown {
  if (!LOSSY_NUMBER.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, context?: { source?: string }) =>
    typeof value === "number" ? (context?.source ?? value) : value,
  );
}
