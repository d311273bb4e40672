/**
 * Parses label values as numbers, durations or byte sizes, for numeric label filters and `unwrap`.
 */
import { byteSizeError, parseByteSize } from "../../lib/go/byte-size.ts";
import { goDurationError, goDurationSeconds } from "../../lib/go/duration.ts";
import { floatError, parseGoFloat } from "../../lib/go/float.ts";
import type { LabelBuilder } from "./label-builder.ts";
import { parseFloatFast, parseSecondsFast, parseSizeFast } from "./number-fast-path.ts";

export interface Quantity {
  /** Parses common forms directly from bytes. Returns NaN if the caller must use `read` instead. */
  readonly quick: (bytes: Uint8Array, start: number, end: number) => number;
  /** Returns undefined for invalid text. */
  readonly read: (text: string) => number | undefined;
  /** The error message for invalid text. */
  readonly error: (text: string) => string;
}

export const QUANTITIES: Readonly<Record<"number" | "duration" | "bytes", Quantity>> = {
  number: { quick: parseFloatFast, read: parseGoFloat, error: floatError },
  /** Durations are parsed to seconds. */
  duration: { quick: parseSecondsFast, read: goDurationSeconds, error: goDurationError },
  bytes: { quick: parseSizeFast, read: parseByteSize, error: byteSizeError },
};

/** Returns the label's parsed value, its text if it is invalid, or undefined if it is missing. */
export function readQuantity(
  labels: LabelBuilder,
  id: number,
  quantity: Quantity,
): number | string | undefined {
  const quick = labels.readBytes(id, quantity.quick);
  if (!Number.isNaN(quick)) return quick;
  const text = labels.get(id);
  return text === undefined ? undefined : (quantity.read(text) ?? text);
}
