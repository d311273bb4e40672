/**
 * Parses and formats two duration syntaxes. Go's has fractions and units up to the hour: `1h30m0s`,
 * `1.5s`. Prometheus's has integers and units from `y` to `ms`, largest first: `1d12h`.
 */
import { GoError } from "./go-error.ts";
import { quote } from "./quote.ts";

const NS_PER_UNIT: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1_000,
  µs: 1_000, // U+00B5, micro sign.
  μs: 1_000, // U+03BC, Greek mu.
  ms: 1_000_000,
  s: 1_000_000_000,
  m: 60_000_000_000,
  h: 3_600_000_000_000,
};

const SECOND_NS = 1_000_000_000n;
const MINUTE_NS = 60n * SECOND_NS;
const HOUR_NS = 60n * MINUTE_NS;
const MAX_NS = 2n ** 63n - 1n;
const INT64_DIGITS = 19;

/** Returns nanoseconds. Throws a GoError such as `time: invalid duration "x"`. */
export function parseGoDuration(text: string): bigint {
  const result = parseOrExplain(text);
  if (typeof result === "string") throw new GoError(result);
  return result;
}

/** Returns the value of Go's `Duration.Seconds`, or undefined for invalid input. Never throws. */
export function goDurationSeconds(text: string): number | undefined {
  const fast = fastNanoseconds(text);
  if (fast !== undefined) return toSeconds(fast);
  const result = parseOrExplain(text);
  if (typeof result === "string") return undefined;
  return Number(result / SECOND_NS) + Number(result % SECOND_NS) / 1e9;
}

/** Returns the error message for a text that goDurationSeconds rejected. */
export function goDurationError(text: string): string {
  const result = parseOrExplain(text);
  return typeof result === "string" ? result : "";
}

/** Formats nanoseconds as Go does, for example `1h0m0s`, `1.5s`, `150ms` or `0s`. */
export function printGoDuration(ns: bigint): string {
  const magnitude = ns < 0n ? -ns : ns;
  const sign = ns < 0n ? "-" : "";
  if (magnitude === 0n) return "0s";
  if (magnitude < 1_000n) return `${sign}${magnitude}ns`;
  if (magnitude < 1_000_000n) return `${sign}${formatDecimal(magnitude, 3)}µs`;
  if (magnitude < SECOND_NS) return `${sign}${formatDecimal(magnitude, 6)}ms`;
  const seconds = `${formatDecimal(magnitude % MINUTE_NS, 9)}s`;
  if (magnitude < MINUTE_NS) return sign + seconds;
  const minutes = `${(magnitude % HOUR_NS) / MINUTE_NS}m${seconds}`;
  return magnitude < HOUR_NS ? sign + minutes : `${sign}${magnitude / HOUR_NS}h${minutes}`;
}

/** Formats value / 10^places without trailing zeros. */
function formatDecimal(value: bigint, places: number): string {
  const digits = value.toString().padStart(places + 1, "0");
  const fraction = digits.slice(-places).replace(/0+$/, "");
  const whole = digits.slice(0, -places);
  return fraction === "" ? whole : `${whole}.${fraction}`;
}

/** Captures the integer digits, the fraction and the unit of a duration such as `1.5s`. */
const SINGLE_TERM = /^(\d{1,9})(?:\.(\d{1,9}))?(ns|us|µs|ms|s|m|h)$/;

/** Fast path: one number and one unit, small enough that a double holds every nanosecond. */
function fastNanoseconds(text: string): number | undefined {
  const match = SINGLE_TERM.exec(text);
  if (match === null) return undefined;
  const unit = NS_PER_UNIT[match[3]!]!;
  const whole = Number(match[1]) * unit;
  if (match[2] === undefined) return whole <= Number.MAX_SAFE_INTEGER ? whole : undefined;
  const value = whole + Math.trunc(Number(match[2]) * (unit / 10 ** match[2].length));
  return value <= Number.MAX_SAFE_INTEGER ? value : undefined;
}

/** Converts whole seconds and the remainder separately, so that the result rounds as in Go. */
function toSeconds(ns: number): number {
  const rest = ns % 1e9;
  return (ns - rest) / 1e9 + rest / 1e9;
}

/** Matches one term, such as `1.5h`. Captures its integer digits, point, fraction and unit. */
const TERM = /^(\d*)(?:(\.)(\d*))?([^.\d]*)/;

/** Returns nanoseconds, or Go's error message. */
function parseOrExplain(text: string): bigint | string {
  const invalid = () => `time: invalid duration ${timeQuote(text)}`;
  const negative = text.startsWith("-");
  let rest = negative || text.startsWith("+") ? text.slice(1) : text;
  if (rest === "0") return 0n;
  if (rest === "") return invalid();
  // The sum is unsigned. It may reach MAX_NS + 1, the magnitude of the smallest int64.
  let sum = 0n;
  while (rest !== "") {
    const [matched, whole = "", , fraction = "", unitName = ""] = TERM.exec(rest)!;
    if (whole === "" && fraction === "") return invalid();
    // Check the length first, since a line may hold a number with a million digits.
    if (whole.replace(/^0+/, "").length > INT64_DIGITS || BigInt(whole) > MAX_NS + 1n)
      return invalid();
    if (unitName === "") return `time: missing unit in duration ${timeQuote(text)}`;
    const unit = Object.hasOwn(NS_PER_UNIT, unitName) ? NS_PER_UNIT[unitName] : undefined;
    if (unit === undefined) {
      return `time: unknown unit ${timeQuote(unitName)} in duration ${timeQuote(text)}`;
    }
    sum += BigInt(whole) * BigInt(unit) + parseFraction(fraction, unit);
    if (sum > MAX_NS + 1n) return invalid();
    rest = rest.slice(matched.length);
  }
  if (negative) return -sum;
  return sum > MAX_NS ? invalid() : sum;
}

/**
 * Converts the digits after the decimal point to nanoseconds. To match Go exactly, it uses only the
 * digits that fit in 63 bits, and multiplies as doubles.
 */
function parseFraction(digits: string, unit: number): bigint {
  let value = 0n;
  let scale = 1;
  for (const digit of digits) {
    if (value > MAX_NS / 10n) break;
    const next = value * 10n + BigInt(digit);
    if (next > MAX_NS + 1n) break;
    value = next;
    scale *= 10;
  }
  return BigInt(Math.trunc(Number(value) * (unit / scale)));
}

/** Go's time package has its own quoting, with \xNN for each byte that is not printable ASCII. */
function timeQuote(text: string): string {
  return `"${text.replace(/["\\]|[^ -\x7f]+/g, timeEscape)}"`;
}

function timeEscape(text: string): string {
  if (text === '"' || text === "\\") return `\\${text}`;
  let out = "";
  for (const byte of ENCODER.encode(text)) out += `\\x${byte.toString(16).padStart(2, "0")}`;
  return out;
}

const ENCODER = new TextEncoder();

const MS_NS = 1_000_000n;

/** Prometheus's units and their lengths in milliseconds, largest first. A year has 365 days. */
const PROM_UNITS = [
  ["y", 31_536_000_000n],
  ["w", 604_800_000n],
  ["d", 86_400_000n],
  ["h", 3_600_000n],
  ["m", 60_000n],
  ["s", 1_000n],
  ["ms", 1n],
] as const;

/**
 * Returns nanoseconds. Throws a GoError with Prometheus's message: `not a valid duration string:
 * "x"`.
 */
export function parsePromDuration(text: string): bigint {
  if (text === "0") return 0n;
  if (text === "") throw new GoError("empty duration string");
  let sum = 0n;
  let lastUnit = -1;
  for (let rest = text; rest !== "";) {
    const [matched, digits = "", name = ""] = /^(\d*)(\D*)/.exec(rest)!;
    if (digits === "" || name === "" || BigInt(digits) >= 2n ** 64n)
      throw invalidPromDuration(text);
    const index = PROM_UNITS.findIndex(([unit]) => unit === name);
    if (index < 0) throw new GoError(`unknown unit ${quote(name)} in duration ${quote(text)}`);
    if (index <= lastUnit) throw invalidPromDuration(text);
    lastUnit = index;
    sum += BigInt(digits) * PROM_UNITS[index]![1] * MS_NS;
    if (sum > MAX_NS) throw new GoError("duration out of range");
    rest = rest.slice(matched.length);
  }
  return sum;
}

function invalidPromDuration(text: string): GoError {
  return new GoError(`not a valid duration string: ${quote(text)}`);
}

/**
 * Truncates to milliseconds, and uses years and weeks only for exact multiples: `1h30m`, `1d12h`,
 * `382d`.
 */
export function printPromDuration(ns: bigint): string {
  let remainingMs = (ns < 0n ? -ns : ns) / MS_NS;
  if (remainingMs === 0n) return "0s";
  let out = ns < 0n ? "-" : "";
  for (const [name, size] of PROM_UNITS) {
    const mustDivide = name === "y" || name === "w";
    if (remainingMs < size || (mustDivide && remainingMs % size !== 0n)) continue;
    out += `${remainingMs / size}${name}`;
    remainingMs %= size;
  }
  return out;
}
