/**
 * Parses label values as numbers, durations or byte sizes, for numeric label filters and `unwrap`.
 */
import { byteSizeError, parseByteSize } from "../../lib/go/byte-size.ts";
import { goDurationError, goDurationSeconds } from "../../lib/go/duration.ts";
import { floatError, parseGoFloat } from "../../lib/go/float.ts";
import type { LabelBuilder } from "./label-builder.ts";
import { parseFloatFast, parseSecondsFast, parseSizeFast } from "./number-fast-path.ts";

/** The parser for one kind of value: a number, a duration or a byte size. */
export interface Quantity {
  /** Parses common forms directly from bytes. Returns NaN if the caller must use `parse` instead. */
  readonly parseFast: (bytes: Uint8Array, start: number, end: number) => number;
  /** Returns undefined for invalid text. */
  readonly parse: (text: string) => number | undefined;
  /** The error message for invalid text. */
  readonly describeError: (text: string) => string;
}

export const QUANTITIES: Readonly<Record<"number" | "duration" | "bytes", Quantity>> = {
  number: { parseFast: parseFloatFast, parse: parseGoFloat, describeError: floatError },
  /** Durations are parsed to seconds. */
  duration: {
    parseFast: parseSecondsFast,
    parse: goDurationSeconds,
    describeError: goDurationError,
  },
  bytes: { parseFast: parseSizeFast, parse: parseByteSize, describeError: byteSizeError },
};

/** Returns the label's parsed value, its text if it is invalid, or undefined if it is missing. */
export function readQuantity(
  labels: LabelBuilder,
  id: number,
  quantity: Quantity,
): number | string | undefined {
  const value = labels.readBytes(id, quantity.parseFast);
  if (!Number.isNaN(value)) return value;
  const text = labels.get(id);
  return text === undefined ? undefined : (quantity.parse(text) ?? text);
}
