/** Summarizes the fields of the loaded lines, with the frequency of each value. */
import type { Line } from "./line.ts";
import { extractFields, type Field } from "./line-fields.ts";

export interface FieldSummary {
  readonly name: string;
  readonly origin: Field["origin"];
  /** The number of lines that have the field. */
  readonly count: number;
  /** Most frequent first. */
  readonly values: readonly (readonly [value: string, count: number])[];
}

/** The limit on distinct values tracked per field. Further values only add to its count. */
const MAX_VALUES = 1000;
/** A field that few lines have is often just text with an equals sign. */
const RARE_SHARE = 0.03;

interface FieldCounts {
  origin: Field["origin"];
  count: number;
  readonly values: Map<string, number>;
}

/**
 * Returns one summary per field. Stream labels come first, then other fields, then those with only
 * one value, then rare ones. Each group is sorted by name.
 */
export function summarizeFields(lines: readonly Line[]): readonly FieldSummary[] {
  const fields = new Map<string, FieldCounts>();
  for (const line of lines) {
    for (const { name, value, origin } of extractFields(line)) {
      // To a filter, an empty field is the same as none.
      if (value === "") continue;
      let field = fields.get(name);
      if (field === undefined) {
        field = { origin, count: 0, values: new Map() };
        fields.set(name, field);
      }
      // A filter on the text's fields also sees labels and metadata.
      if (field.origin !== origin) field.origin = "text";
      field.count++;
      const valueCount = field.values.get(value);
      if (valueCount !== undefined || field.values.size < MAX_VALUES) {
        field.values.set(value, (valueCount ?? 0) + 1);
      }
    }
  }
  const rank = ({ origin, count, values }: FieldCounts) => {
    if (origin !== "stream" && count < RARE_SHARE * lines.length) return 3;
    if (values.size === 1) return 2;
    return origin === "stream" ? 0 : 1;
  };
  return [...fields]
    .sort(([a, left], [b, right]) => rank(left) - rank(right) || (a < b ? -1 : 1))
    .map(([name, { origin, count, values }]) => ({
      name,
      origin,
      count,
      values: [...values].sort(([, a], [, b]) => b - a),
    }));
}
