/**
 * Implements the two float formats of Go's printf that have a power-of-two exponent, %b and %x, for
 * `printf` in templates. The caller handles the sign, NaN and infinity.
 */
import { binaryParts } from "./float-digits.ts";

/** Formats as a decimal mantissa and a binary exponent, such as `5629499534213120p-51`. */
export function formatBinaryFloat(value: number): string {
  const { mantissa, exponent } = binaryParts(value);
  return `${mantissa}p${formatSigned(exponent, 1)}`;
}

/** A double's fraction has 52 bits, which are 13 hex digits. */
const FRACTION_BITS = 52n;
const FRACTION_DIGITS = 13;

/**
 * Formats as %x does: 3 is `0x1.8p+01`, meaning hexadecimal 1.8 × 2^1. `precision` is the number of
 * digits after the point; undefined means as many as needed. `alternate` is printf's `#` flag,
 * which always writes the point and pads with zeros.
 */
export function formatHexFloat(
  value: number,
  precision: number | undefined,
  alternate: boolean,
): string {
  let { mantissa, exponent } = normalize(value);
  if (precision !== undefined && precision < FRACTION_DIGITS) {
    const droppedBits = BigInt(FRACTION_DIGITS - precision) * 4n;
    [mantissa, exponent] = roundMantissa(mantissa, exponent, droppedBits);
  }
  const whole = mantissa >> FRACTION_BITS;
  const allDigits = (mantissa & ((1n << FRACTION_BITS) - 1n))
    .toString(16)
    .padStart(FRACTION_DIGITS, "0");
  const significantDigits = allDigits.replace(/0+$/, "");
  const digits = significantDigits.padEnd(precision ?? 0, "0").slice(0, precision ?? undefined);
  // With `#`, Go pads to the precision (six by default), counting the `x` and the leading digit.
  const fraction = alternate ? digits.padEnd(Math.max(0, (precision ?? 6) - 2), "0") : digits;
  const point = fraction !== "" || alternate ? "." : "";
  return `0x${whole}${point}${fraction}p${formatSigned(exponent, 2)}`;
}

/** Writes a value as 1.fraction × 2^exponent. The mantissa is the bit 1 and the fraction's bits. */
function normalize(value: number): { mantissa: bigint; exponent: number } {
  let { mantissa, exponent } = binaryParts(value);
  if (mantissa === 0n) return { mantissa, exponent: 0 };
  // A subnormal number has leading zero bits.
  for (; mantissa >> FRACTION_BITS === 0n; exponent--) mantissa <<= 1n;
  return { mantissa, exponent: exponent + Number(FRACTION_BITS) };
}

/** Rounds off the lowest `bits` bits, with ties to even. */
function roundMantissa(mantissa: bigint, exponent: number, bits: bigint): [bigint, number] {
  const unit = 1n << bits;
  const rest = mantissa % unit;
  let rounded = mantissa - rest;
  const isOdd = (rounded >> bits) % 2n === 1n;
  if (2n * rest > unit || (2n * rest === unit && isOdd)) rounded += unit;
  const hasReachedTwo = rounded >> FRACTION_BITS > 1n;
  return hasReachedTwo ? [rounded >> 1n, exponent + 1] : [rounded, exponent];
}

function formatSigned(exponent: number, digits: number): string {
  return `${exponent < 0 ? "-" : "+"}${`${Math.abs(exponent)}`.padStart(digits, "0")}`;
}
