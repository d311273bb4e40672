/**
 * Formats a floating-point number for `printf` in templates, with the same output as Go. The letter
 * after the `%`, which Go calls the verb, selects the notation. For 1536:
 *
 *     %f       1536.000000            fixed point
 *     %e       1.536000e+03           scientific
 *     %g, %v   1536                   compact: scientific only if very large or very small
 *     %x       0x1.8p+10              hexadecimal, times a power of two
 *     %b       6755399441055744p-42   an integer, times a power of two
 *
 * The caller, printf.ts, parses the format string and adds the sign and the padding.
 */
import { formatExponent, formatFixed, formatV } from "../go/float.ts";
import { formatBinaryFloat, formatHexFloat } from "../go/float-binary.ts";
import { roundToDigits } from "../go/float-digits.ts";

/** No double has more digits than this, so a higher precision only adds zeros. */
const MAX_DIGITS = 1100;
const DEFAULT_PRECISION = 6;
/** Compact notation writes 0.0001 in full, but 0.00001 as `1e-05`. */
const MIN_FIXED_POINT_EXPONENT = -4;

interface FloatOptions {
  /** The 2 in `%.2f`: the digits after the point, or the significant digits in compact notation. */
  readonly precision: number | undefined;
  /** Whether to write the point even if no digit follows it, as printf's `#` flag requests. */
  readonly keepsPoint: boolean;
}

type FloatFormatter = (magnitude: number, options: FloatOptions) => string;

const FORMATTERS_BY_VERB: Readonly<Record<string, FloatFormatter>> = {
  f: formatFixedPoint,
  F: formatFixedPoint,
  e: formatScientific,
  E: (magnitude, options) => formatScientific(magnitude, options).toUpperCase(),
  g: formatCompact,
  G: (magnitude, options) => formatCompact(magnitude, options).toUpperCase(),
  v: formatCompact,
  x: (magnitude, { precision, keepsPoint }) => formatHexFloat(magnitude, precision, keepsPoint),
  X: formatUpperCaseHex,
  b: formatBinaryFloat,
};

/** Formats a non-negative number. Returns undefined for a verb that is not for floats, like `s`. */
export function formatFloatVerb(
  verb: string,
  magnitude: number,
  options: FloatOptions,
): string | undefined {
  const format = FORMATTERS_BY_VERB[verb];
  if (format === undefined) return undefined;
  if (Number.isNaN(magnitude)) return "NaN";
  if (magnitude === Infinity) return "Inf";
  return format(magnitude, options);
}

function formatFixedPoint(
  magnitude: number,
  { precision = DEFAULT_PRECISION, keepsPoint }: FloatOptions,
): string {
  const places = Math.min(precision, MAX_DIGITS);
  const text = formatFixed(magnitude, places) + "0".repeat(precision - places);
  return keepsPoint ? ensurePoint(text) : text;
}

function formatScientific(
  magnitude: number,
  { precision = DEFAULT_PRECISION, keepsPoint }: FloatOptions,
): string {
  const places = Math.min(precision, MAX_DIGITS);
  const { digits, exponent } = roundToDigits(magnitude, places + 1);
  const text = formatExponent("", digits + "0".repeat(precision - places), exponent);
  return keepsPoint ? ensurePoint(text) : text;
}

/** Drops trailing zeros unless `keepsPoint` is set, so 1.5 is either `1.5` or `1.50000`. */
function formatCompact(magnitude: number, { precision, keepsPoint }: FloatOptions): string {
  const text =
    precision === undefined ? formatV(magnitude) : formatRounded(magnitude, Math.max(precision, 1));
  return keepsPoint ? padWithZeros(ensurePoint(text), precision ?? DEFAULT_PRECISION) : text;
}

/** With three significant digits, 12.345 is `12.3`, 1.5 is `1.5` and 1234 is `1.23e+03`. */
function formatRounded(magnitude: number, significantDigits: number): string {
  const { digits: paddedDigits, exponent } = roundToDigits(
    magnitude,
    Math.min(significantDigits, MAX_DIGITS),
  );
  const digits = paddedDigits.replace(/0+$/, "") || "0";
  if (exponent < MIN_FIXED_POINT_EXPONENT || exponent >= significantDigits)
    return formatExponent("", digits, exponent);
  const places = digits.length - 1 - exponent;
  const roundedValue = Number(`${digits}e${-places}`);
  return formatFixed(roundedValue, Math.max(places, 0));
}

/** In Go, `%#X` only adds the point, whereas `%#x` also pads with zeros. */
function formatUpperCaseHex(magnitude: number, { precision, keepsPoint }: FloatOptions): string {
  const text = formatHexFloat(magnitude, precision, false).toUpperCase();
  return keepsPoint && !text.includes(".") ? text.replace("P", ".P") : text;
}

/** Turns `1` into `1.`, and `1e+06` into `1.e+06`. */
function ensurePoint(text: string): string {
  const { mantissa, exponent } = splitAtExponent(text);
  return mantissa.includes(".") ? text : `${mantissa}.${exponent}`;
}

/** With three significant digits, turns `0.05` into `0.0500`, and `1.e+06` into `1.00e+06`. */
function padWithZeros(text: string, significantDigits: number): string {
  const { mantissa, exponent } = splitAtExponent(text);
  const digits = mantissa.replace(".", "").replace(/^0+/, "") || "0";
  const missingZeros = Math.max(0, significantDigits - digits.length);
  return mantissa + "0".repeat(missingZeros) + exponent;
}

function splitAtExponent(text: string): { mantissa: string; exponent: string } {
  const mantissaEnd = text.includes("e") ? text.indexOf("e") : text.length;
  return { mantissa: text.slice(0, mantissaEnd), exponent: text.slice(mantissaEnd) };
}
