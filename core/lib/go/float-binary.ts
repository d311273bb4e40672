/** Doubles in powers of two, as Go's %b and %x print them. Of numbers that are not negative. */
import { binaryParts } from "./float-digits.ts";

/** `5629499534213120p-51` */
export function binaryText(value: number): string {
  const { mantissa, exponent } = binaryParts(value);
  return `${mantissa}p${signed(exponent, 1)}`;
}

/** Bits behind the point of a double. */
const FRACTION_BITS = 52n;

/**
 * `0x1.8p+00`: one digit, as many as are needed or wanted behind the point, and the power of two. `full`
 * is the flag `#`, which fills up with zeros.
 */
export function hexText(value: number, precision: number | undefined, full: boolean): string {
  let { mantissa, exponent } = binaryParts(value);
  if (mantissa === 0n) exponent = 0;
  else {
    for (; mantissa >> FRACTION_BITS === 0n; exponent--) mantissa <<= 1n;
    exponent += Number(FRACTION_BITS);
  }
  if (precision !== undefined && precision < 13) {
    [mantissa, exponent] = rounded(mantissa, exponent, BigInt(13 - precision) * 4n);
  }
  const whole = mantissa >> FRACTION_BITS;
  const all = (mantissa & ((1n << FRACTION_BITS) - 1n)).toString(16).padStart(13, "0");
  const needed = all.replace(/0+$/, "");
  const digits = needed.padEnd(precision ?? 0, "0").slice(0, precision ?? undefined);
  // Go counts six digits without a precision, and the `x` and the first digit among them.
  const shown = full ? digits.padEnd(Math.max(0, (precision ?? 6) - 2), "0") : digits;
  const point = shown !== "" || full ? "." : "";
  return `0x${whole}${point}${shown}p${signed(exponent, 2)}`;
}

/** Without the last `bits`; ties go to the even neighbour. */
function rounded(mantissa: bigint, exponent: number, bits: bigint): [bigint, number] {
  const unit = 1n << bits;
  const rest = mantissa % unit;
  let kept = mantissa - rest;
  const isOdd = (kept >> bits) % 2n === 1n;
  if (2n * rest > unit || (2n * rest === unit && isOdd)) kept += unit;
  return kept >> FRACTION_BITS > 1n ? [kept >> 1n, exponent + 1] : [kept, exponent];
}

function signed(exponent: number, digits: number): string {
  return `${exponent < 0 ? "-" : "+"}${`${Math.abs(exponent)}`.padStart(digits, "0")}`;
}
