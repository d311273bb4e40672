/**
 * Arbitrary-precision decimal arithmetic for the template functions addf, subf, mulf and divf, so
 * that 0.1 + 0.2 is exactly 0.3.
 */
import { formatFloat } from "../go/float.ts";
import { GoError } from "../go/go-error.ts";

/** Represents the number value × 10^exponent. */
export interface Decimal {
  readonly value: bigint;
  readonly exponent: number;
}

/** The number of decimal places in the result of a division. */
const QUOTIENT_PLACES = 16;

/** Converts a double to the shortest decimal that parses back to it. */
export function toDecimal(number: number): Decimal {
  if (!Number.isFinite(number)) {
    throw new GoError(`Cannot create a Decimal from ${formatFloat(number)}`);
  }
  const [mantissa = "0", exponent = "0"] = number.toExponential().split("e");
  const [whole = "0", fraction = ""] = mantissa.split(".");
  return { value: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length };
}

export function toNumber({ value, exponent }: Decimal): number {
  return Number(`${value}e${exponent}`);
}

export function add(a: Decimal, b: Decimal): Decimal {
  const exponent = Math.min(a.exponent, b.exponent);
  return { value: rescale(a, exponent) + rescale(b, exponent), exponent };
}

export function subtract(a: Decimal, b: Decimal): Decimal {
  return add(a, { ...b, value: -b.value });
}

export function multiply(a: Decimal, b: Decimal): Decimal {
  return { value: a.value * b.value, exponent: a.exponent + b.exponent };
}

/** Divides and rounds to 16 decimal places, with ties away from zero. */
export function divide(a: Decimal, b: Decimal): Decimal {
  if (b.value === 0n) throw new GoError("decimal division by 0");
  const shift = a.exponent - b.exponent + QUOTIENT_PLACES;
  const numerator = shift > 0 ? a.value * 10n ** BigInt(shift) : a.value;
  const denominator = shift < 0 ? b.value * 10n ** BigInt(-shift) : b.value;
  const quotient = numerator / denominator;
  const rest = numerator % denominator;
  const roundsUp = 2n * magnitude(rest) >= magnitude(denominator);
  const haveSameSign = numerator < 0n === denominator < 0n;
  const sign = haveSameSign ? 1n : -1n;
  return { value: roundsUp ? quotient + sign : quotient, exponent: -QUOTIENT_PLACES };
}

function rescale({ value, exponent }: Decimal, to: number): bigint {
  return value * 10n ** BigInt(exponent - to);
}

function magnitude(value: bigint): bigint {
  return value < 0n ? -value : value;
}
