/**
 * Parses common numbers, durations and sizes (`12`, `0.063`, `59.08ms`, `347MB`) directly from
 * bytes, without creating a string. Each function returns either the same value as the full parser,
 * or NaN to tell the caller to use the full parser.
 */

const DOT = 0x2e;
const MINUS = 0x2d;

/**
 * Integers of up to this many digits are exact as doubles, and so are the POWERS_OF_TEN. Dividing one by
 * the other therefore rounds only once.
 */
const MAX_DIGITS = 15;
const POWERS_OF_TEN = Array.from({ length: MAX_DIGITS + 1 }, (_, power) => 10 ** power);

/**
 * The result of the last scan. For `59.08ms`, `digits` is 5908, `wholePart` is 59, `decimalPlaces` is 2
 * and `unitStart` is the offset of `ms`.
 */
let digits = 0;
let wholePart = 0;
let decimalPlaces = 0;
let unitStart = 0;

/**
 * Scans a decimal number into the variables above. Returns false if it has no digits or too many.
 */
function scanDecimal(bytes: Uint8Array, start: number, end: number): boolean {
  let value = 0;
  let pointOffset = -1;
  let offset = start;
  for (; offset < end; offset++) {
    const byte = bytes[offset]!;
    if (byte >= 0x30 && byte <= 0x39) value = value * 10 + (byte - 0x30);
    else if (byte === DOT && pointOffset < 0) {
      pointOffset = offset;
      wholePart = value;
    } else break;
  }
  const hasPoint = pointOffset >= 0;
  const count = offset - start - (hasPoint ? 1 : 0);
  if (count === 0 || count > MAX_DIGITS) return false;
  digits = value;
  decimalPlaces = hasPoint ? offset - pointOffset - 1 : 0;
  if (!hasPoint) wholePart = value;
  unitStart = offset;
  return true;
}

export function parseFloatFast(bytes: Uint8Array, start: number, end: number): number {
  const isNegative = bytes[start] === MINUS;
  const first = isNegative ? start + 1 : start;
  if (!scanDecimal(bytes, first, end) || unitStart !== end) return Number.NaN;
  const value = digits / POWERS_OF_TEN[decimalPlaces]!;
  return isNegative ? -value : value;
}

const LETTER_N = 0x6e;
const LETTER_U = 0x75;
const LETTER_M = 0x6d;
const LETTER_S = 0x73;
const LETTER_H = 0x68;
const MAX_WHOLE = 1e9;

/** Parses a duration with a single unit, such as `59.08ms`, into seconds. */
export function parseSecondsFast(bytes: Uint8Array, start: number, end: number): number {
  if (!scanDecimal(bytes, start, end)) return Number.NaN;
  const unit = parseDurationUnit(bytes, unitStart, end);
  if (unit === 0 || wholePart >= MAX_WHOLE || decimalPlaces > 9) return Number.NaN;
  const scale = POWERS_OF_TEN[decimalPlaces]!;
  const fraction = digits - wholePart * scale;
  // As in Go's time package, fractions of a nanosecond are truncated.
  const ns = wholePart * unit + Math.trunc(fraction * (unit / scale));
  if (ns > Number.MAX_SAFE_INTEGER) return Number.NaN;
  const rest = ns % 1e9;
  return (ns - rest) / 1e9 + rest / 1e9;
}

/** Returns the unit in nanoseconds, or 0 if it is invalid. */
function parseDurationUnit(bytes: Uint8Array, start: number, end: number): number {
  const first = bytes[start];
  const size = end - start;
  if (size === 1) {
    if (first === LETTER_S) return 1e9;
    if (first === LETTER_M) return 6e10;
    return first === LETTER_H ? 3.6e12 : 0;
  }
  if (bytes[end - 1] !== LETTER_S) return 0;
  if (size === 2) {
    if (first === LETTER_M) return 1e6;
    if (first === LETTER_U) return 1e3;
    return first === LETTER_N ? 1 : 0;
  }
  // Accept both the micro sign (U+00B5) and the Greek letter mu (U+03BC).
  const second = bytes[start + 1];
  const isMicro = (first === 0xc2 && second === 0xb5) || (first === 0xce && second === 0xbc);
  return size === 3 && isMicro ? 1e3 : 0;
}

const SIZE_PREFIXES = "kmgtpe";
const LETTER_I = 0x69;
const LETTER_B = 0x62;
const LOWER_CASE_BIT = 0x20;

/** Parses a size such as `347MB` into bytes. */
export function parseSizeFast(bytes: Uint8Array, start: number, end: number): number {
  if (!scanDecimal(bytes, start, end)) return Number.NaN;
  const unit = parseSizeUnit(bytes, unitStart, end);
  const size = Math.trunc((digits / POWERS_OF_TEN[decimalPlaces]!) * unit);
  return unit === 0 || size >= 2 ** 64 ? Number.NaN : size;
}

/**
 * Returns the unit in bytes, or 0 if it is invalid. The prefix letter, `i` (powers of 1024) and `b`
 * are each optional.
 */
function parseSizeUnit(bytes: Uint8Array, start: number, end: number): number {
  let offset = start;
  let power = 0;
  if (offset < end) {
    power = SIZE_PREFIXES.indexOf(String.fromCharCode(bytes[offset]! | LOWER_CASE_BIT)) + 1;
    if (power > 0) offset++;
  }
  const isBinary = power > 0 && offset < end && (bytes[offset]! | LOWER_CASE_BIT) === LETTER_I;
  if (isBinary) offset++;
  if (offset < end && (bytes[offset]! | LOWER_CASE_BIT) === LETTER_B) offset++;
  if (offset !== end) return 0;
  return (isBinary ? 1024 : 1000) ** power;
}
