/** How Go's fmt writes a float: %e, %f, %g, %x, %b, and %v. */
import { formatExponent, formatFixed, formatV } from "../go/float.ts";
import { binaryText, hexText } from "../go/float-binary.ts";
import { type Digits, roundToDigits, shortestDigits } from "../go/float-digits.ts";

/** A flag of our own, # where it is not that of %#v: numbers keep their point and zeros. */
export const POINT = ".";

/** No double has more digits after the point: what a precision wants beyond are zeros. */
const PLACES_MAX = 1100;

interface Wanted {
  readonly precision: number | undefined;
  readonly flags: string;
}

/** The text of a number that is not negative, undefined when floats have no such verb. */
export function floatText(
  verb: string,
  size: number,
  { precision, flags }: Wanted,
): string | undefined {
  const lower = verb.toLowerCase();
  if (!"efgvxb".includes(lower) || verb === "V" || verb === "B") return undefined;
  if (Number.isNaN(size)) return "NaN";
  if (size === Infinity) return "Inf";
  if (verb === "b") return binaryText(size);
  if (lower === "x") {
    if (verb === "x") return hexText(size, precision, flags.includes("#"));
    const hex = hexText(size, precision, false).toUpperCase();
    return flags.includes("#") ? hex.replace(/^(0X\d)P/, "$1.P") : hex;
  }
  let text: string;
  const places = Math.min(precision ?? 6, PLACES_MAX);
  const zeros = "0".repeat((precision ?? 6) - places);
  if (lower === "f") text = formatFixed(size, places) + zeros;
  else if (lower === "e") {
    const { digits, exponent } = roundToDigits(size, places + 1);
    text = formatExponent("", digits + zeros, exponent);
  } else text = precision === undefined ? formatV(size) : general(size, precision);
  if (flags.includes(verb === "v" ? POINT : "#")) {
    text = withPoint(text, lower === "g" || lower === "v" ? (precision ?? 6) : 0);
  }
  return verb === "E" || verb === "G" ? text.toUpperCase() : text;
}

/** With # a number has its point, and zeros up to so many significant digits. */
function withPoint(text: string, significant: number): string {
  const [, mantissa = "", exponent = ""] = /^([^e]*)(.*)$/.exec(text)!;
  const digits = mantissa.replace(".", "").replace(/^0+(?=.)/, "");
  const point = mantissa.includes(".") ? "" : ".";
  return mantissa + point + "0".repeat(Math.max(0, significant - digits.length)) + exponent;
}

/** %g with a precision: so many significant digits, an exponent when they do not reach the point. */
function general(size: number, precision: number): string {
  const rounded = roundToDigits(size, Math.min(Math.max(precision, 1), PLACES_MAX));
  const shortest = shortestDigits(size);
  const { digits, exponent } =
    shortest.digits.length <= rounded.digits.length ? shortest : withoutZeros(rounded);
  let limit = precision;
  if (limit > digits.length && digits.length >= exponent + 1) limit = digits.length;
  if (exponent < -4 || exponent >= Math.max(limit, 1)) return formatExponent("", digits, exponent);
  return formatFixed(
    Number(`${digits}e${exponent - digits.length + 1}`),
    Math.max(digits.length - 1 - exponent, 0),
  );
}

function withoutZeros({ sign, digits, exponent }: Digits): Digits {
  return { sign, digits: digits.replace(/(?<=.)0+$/, ""), exponent };
}
