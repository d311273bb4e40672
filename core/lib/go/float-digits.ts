/**
 * Converts doubles to decimal digits for the Go-compatible float formatters. JavaScript's `toFixed`
 * and `toPrecision` cannot be used for that, because they round a tie away from zero (2.5 to 3),
 * whereas Go rounds it to the even digit (2.5 to 2).
 */

/** A number in scientific notation: -1250 has the sign "-", the digits "125" and the exponent 3. */
export interface Digits {
  readonly sign: "" | "-";
  readonly digits: string;
  readonly exponent: number;
}

/**
 * Returns the fewest digits that parse back to the same double. Go and JavaScript choose the same
 * ones.
 */
export function shortestDigits(value: number): Digits {
  const [mantissa = "0", exponent = "0"] = Math.abs(value).toExponential().split("e");
  return { sign: signPrefix(value), digits: mantissa.replace(".", ""), exponent: Number(exponent) };
}

/** Rounds to `count` significant digits. */
export function roundToDigits(value: number, count: number): Digits {
  const sign = signPrefix(value);
  if (value === 0) return { sign, digits: "0".repeat(count), exponent: 0 };
  const shortest = shortestDigits(value);
  let { exponent } = shortest;
  if (shortest.digits === "1") {
    // The double nearest to a power of ten can be just below it, as 1e23 is.
    const digitsBelow = scaleAndRound(value, count - exponent).toString();
    if (digitsBelow.length === count) return { sign, digits: digitsBelow, exponent: exponent - 1 };
  }
  let digits = scaleAndRound(value, count - 1 - exponent).toString();
  if (digits.length > count) {
    // Rounding added a digit, as when 9.99 becomes 10.0.
    exponent += 1;
    digits = digits.slice(0, count);
  }
  return { sign, digits, exponent };
}

/** Formats with `places` decimals and no exponent, such as `-1.50`. */
export function roundToPlaces(value: number, places: number): string {
  const digits = scaleAndRound(value, places)
    .toString()
    .padStart(places + 1, "0");
  if (places === 0) return signPrefix(value) + digits;
  return `${signPrefix(value)}${digits.slice(0, -places)}.${digits.slice(-places)}`;
}

function signPrefix(value: number): "" | "-" {
  return value < 0 || Object.is(value, -0) ? "-" : "";
}

/** Rounds |value| × 10^power to an integer exactly, which toFixed does not do at ties. */
function scaleAndRound(value: number, power: number): bigint {
  const { mantissa, exponent } = binaryParts(Math.abs(value));
  let numerator = mantissa;
  let denominator = 1n;
  if (power >= 0) numerator *= 10n ** BigInt(power);
  else denominator = 10n ** BigInt(-power);
  if (exponent >= 0) numerator <<= BigInt(exponent);
  else denominator <<= BigInt(-exponent);
  const quotient = numerator / denominator;
  const twiceRemainder = 2n * (numerator % denominator);
  const roundsUp =
    twiceRemainder > denominator || (twiceRemainder === denominator && quotient % 2n === 1n);
  return roundsUp ? quotient + 1n : quotient;
}

/** Splits a double's magnitude into mantissa × 2^exponent. */
export function binaryParts(value: number): { mantissa: bigint; exponent: number } {
  const view = new DataView(new ArrayBuffer(8));
  view.setFloat64(0, value);
  const bits = view.getBigUint64(0);
  const biasedExponent = Number(bits >> 52n) & 0x7ff;
  const fraction = bits & (2n ** 52n - 1n);
  // A zero exponent field marks a subnormal number, which has no implicit leading bit. 1075 is the
  // exponent bias, 1023, plus the 52 fraction bits.
  return biasedExponent === 0
    ? { mantissa: fraction, exponent: -1074 }
    : { mantissa: fraction | (2n ** 52n), exponent: biasedExponent - 1075 };
}
