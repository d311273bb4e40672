/**
 * Loki's template functions for arithmetic and for parsing numbers, sizes, durations and JSON, as
 * well as `default`.
 */
import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import { byteSizeError, parseByteSize } from "../go/byte-size.ts";
import { goDurationError, goDurationSeconds } from "../go/duration.ts";
import { GoError } from "../go/go-error.ts";
import { toFloat64, toInt64 } from "./cast.ts";
import { add, type Decimal, divide, multiply, subtract, toDecimal, toNumber } from "./decimal.ts";
import { define, defineVariadic, type FunctionTable, type GoFunction } from "./functions.ts";
import { Int, isArray, isTrue, type JsonObject, Time, type Value } from "./values.ts";

export const NUMBER_FUNCTIONS: FunctionTable = {
  int: define(["any"], ([value]) => new Int(toInt64(value))),
  float64: define(["any"], ([value]) => toFloat64(value)),
  add: defineVariadic([], "any", (_, values) =>
    int64(values.reduce<bigint>((sum, value) => sum + toInt64(value), 0n)),
  ),
  sub: define(["any", "any"], ([a, b]) => int64(toInt64(a) - toInt64(b))),
  mul: defineVariadic(["any"], "any", ([first], values) =>
    int64(
      values.reduce<bigint>(
        (product, value) => wrapToInt64(product * toInt64(value)),
        toInt64(first),
      ),
    ),
  ),
  div: define(["any", "any"], ([a, b]) => int64(toInt64(a) / toNonZeroDivisor(b))),
  mod: define(["any", "any"], ([a, b]) => int64(toInt64(a) % toNonZeroDivisor(b))),
  addf: defineVariadic([], "any", (_, values) => reduceDecimals(toDecimal(0), values, add)),
  subf: defineDecimalOp(subtract),
  mulf: defineDecimalOp(multiply),
  divf: defineDecimalOp(divide),
  max: defineVariadic(["any"], "any", ([first], values) =>
    int64(values.map(toInt64).reduce(maxBigInt, toInt64(first))),
  ),
  min: defineVariadic(["any"], "any", ([first], values) =>
    int64(values.map(toInt64).reduce(minBigInt, toInt64(first))),
  ),
  maxf: defineVariadic(["any"], "any", ([first], values) =>
    Math.max(toFloat64(first), ...values.map(toFloat64)),
  ),
  minf: defineVariadic(["any"], "any", ([first], values) =>
    Math.min(toFloat64(first), ...values.map(toFloat64)),
  ),
  ceil: define(["any"], ([value]) => Math.ceil(toFloat64(value))),
  floor: define(["any"], ([value]) => Math.floor(toFloat64(value))),
  round: defineVariadic(["any", "int"], "float64", ([value, places], [threshold = 0.5]) =>
    round(toFloat64(value), Number(places.value), threshold),
  ),
  bytes: define(["string"], ([text]) => parseByteSize(text) ?? fail(byteSizeError(text))),
  duration: define(["string"], ([text]) => goDurationSeconds(text) ?? fail(goDurationError(text))),
  duration_seconds: define(
    ["string"],
    ([text]) => goDurationSeconds(text) ?? fail(goDurationError(text)),
  ),
  fromJson: define(["string"], ([text]) => fromJson(text)),
  default: defineVariadic(["any"], "any", ([fallback], [value]) =>
    value instanceof Time || isTrue(value) ? value : fallback,
  ),
};

function fail(message: string): never {
  throw new GoError(message);
}

/** Creates an int64, wrapping around on overflow as Go does. */
function int64(value: bigint): Int {
  return new Int(wrapToInt64(value), "int64");
}

function wrapToInt64(value: bigint): bigint {
  return BigInt.asIntN(64, value);
}

function toNonZeroDivisor(value: Value): bigint {
  const number = toInt64(value);
  return number === 0n ? fail("runtime error: integer divide by zero") : number;
}

function defineDecimalOp(operation: (a: Decimal, b: Decimal) => Decimal): GoFunction {
  return defineVariadic(["any"], "any", ([first], values) =>
    reduceDecimals(toDecimal(toFloat64(first)), values, operation),
  );
}

function reduceDecimals(
  start: Decimal,
  values: readonly Value[],
  operation: (a: Decimal, b: Decimal) => Decimal,
): number {
  return toNumber(
    values.reduce<Decimal>((sum, value) => operation(sum, toDecimal(toFloat64(value))), start),
  );
}

/**
 * Like Sprig, rounds up if the dropped fraction is at least `threshold`, and down otherwise. A
 * negative value has a negative fraction, so -2.1 rounds to -3.
 */
function round(value: number, places: number, threshold: number): number {
  const power = 10 ** places;
  const scaled = power * value;
  const fraction = scaled - Math.trunc(scaled);
  return (fraction >= threshold ? Math.ceil(scaled) : Math.floor(scaled)) / power;
}

/** Returns undefined for invalid JSON. */
function fromJson(text: string): Value {
  try {
    const value = JSON.parse(text, HUGE.test(text) ? withoutInfinities : undefined) as Value;
    return exceedsDepth(value, MAX_JSON_DEPTH) ? undefined : (value ?? undefined);
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Matches a number that may overflow a double: a large exponent, or very many digits. */
const HUGE = /\d[eE]\+?\d{3}|\d{300}/;

/** Replaces numbers that overflow a double with null, since Go does not decode them. */
function withoutInfinities(_key: string, value: unknown): unknown {
  return value === Infinity || value === -Infinity ? null : value;
}

/** The depth is limited because values are later traversed recursively. */
const MAX_JSON_DEPTH = 1000;

function exceedsDepth(value: Value, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (levels === 0) return true;
  const parts = isArray(value) ? value : Object.values(value as JsonObject);
  return parts.some((part) => exceedsDepth(part, levels - 1));
}
