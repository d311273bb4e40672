/** Infers the type of a field from its values, so that Grafana can offer comparisons and units. */
import { parseByteSize, printByteSize } from "../../lib/go/byte-size.ts";
import { goDurationSeconds } from "../../lib/go/duration.ts";
import { parseGoFloat } from "../../lib/go/float.ts";

export type FieldType = "string" | "int" | "float" | "boolean" | "duration" | "bytes";

const INTEGER = /^[+-]?\d{1,19}$/;
const BOOLEAN = /^(?:true|false)$/i;
/** Excludes `inf` and `nan`, which Go parses as floats but which are usually words. */
const HAS_DIGIT = /\d/;
/** Longer values are always strings. */
const MAX_TYPED_LENGTH = 64;

/** Returns the narrowest type for a value. It is a size or duration only if it has a unit. */
export function inferFieldType(text: string): FieldType {
  if (BOOLEAN.test(text)) return "boolean";
  if (text.length > MAX_TYPED_LENGTH || !HAS_DIGIT.test(text)) return "string";
  if (INTEGER.test(text)) return "int";
  if (parseGoFloat(text) !== undefined) return "float";
  if (goDurationSeconds(text) !== undefined) return "duration";
  return parseByteSize(text) === undefined ? "string" : "bytes";
}

/** Formats sizes in one notation, as Loki does: `1KB` becomes `1.0kB`. */
export function normalizeFieldValue(text: string): string {
  const isSize = text.endsWith("B") && inferFieldType(text) === "bytes";
  return isSize ? printByteSize(parseByteSize(text)!) : text;
}

/** Returns the narrowest type that can represent values of both types. */
export function mergeFieldTypes(a: FieldType | undefined, b: FieldType): FieldType {
  if (a === undefined || a === b) return b;
  return isNumber(a) && isNumber(b) ? "float" : "string";
}

function isNumber(type: FieldType): boolean {
  return type === "int" || type === "float";
}
