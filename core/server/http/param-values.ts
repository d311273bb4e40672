/**
 * Parses timestamps, durations and integers in parameters as Loki does, with Go's error messages.
 */
import { parsePromDuration } from "../../lib/go/duration.ts";
import { parseGoFloat } from "../../lib/go/float.ts";
import { quote } from "../../lib/go/quote.ts";
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS, NS_PER_SECOND } from "../../model/time.ts";

const INT64_MAX = 2n ** 63n - 1n;
/**
 * Parses fractional seconds, whole seconds (up to 10 characters), nanoseconds or RFC 3339. Returns
 * undefined for "".
 */
export function parseTime(text: string): bigint | undefined {
  if (text === "") return undefined;
  if (text.includes(".")) {
    const seconds = parseGoFloat(text);
    if (seconds !== undefined) return fromSeconds(seconds);
  }
  if (/^[+-]?\d+$/.test(text)) {
    const value = parseInteger(text, "ParseInt");
    return text.length <= 10 ? clamp(value * NS_PER_SECOND) : value;
  }
  const timestamp = parseRfc3339(text);
  if (timestamp === undefined) parseInteger(text, "ParseInt");
  return timestamp;
}

/** The fraction is rounded to milliseconds. */
function fromSeconds(seconds: number): bigint {
  if (!Number.isFinite(seconds)) return seconds > 0 ? INT64_MAX : -INT64_MAX;
  const whole = Math.trunc(seconds);
  return clamp(
    BigInt(whole) * NS_PER_SECOND + BigInt(Math.round((seconds - whole) * 1000)) * NS_PER_MS,
  );
}

function clamp(value: bigint): bigint {
  if (value > INT64_MAX) return INT64_MAX;
  return value < -INT64_MAX ? -INT64_MAX : value;
}

/** Nanoseconds of float seconds or of a Prometheus duration. Undefined for "". */
export function parseSecondsOrDuration(text: string): bigint | undefined {
  if (text === "") return undefined;
  const seconds = parseGoFloat(text);
  if (seconds !== undefined) {
    const ns = seconds * 1e9;
    if (Math.abs(ns) < 2 ** 63) return BigInt(Math.trunc(ns));
    throw new BadRequest(`cannot parse ${quote(text)} to a valid duration. It overflows int64`);
  }
  try {
    return parsePromDuration(text);
  } catch (error) {
    throw new BadRequest(`cannot parse ${quote(text)} to a valid duration`, { cause: error });
  }
}

/** Go's strconv of base 10, up to 64 bits. */
export function parseInteger(text: string, goFunction: "Atoi" | "ParseInt"): bigint {
  if (!/^[+-]?\d+$/.test(text)) {
    throw new BadRequest(`strconv.${goFunction}: parsing ${quote(text)}: invalid syntax`);
  }
  const value = BigInt(text.replace("+", ""));
  if (value > INT64_MAX || value < -INT64_MAX - 1n) {
    throw new BadRequest(`strconv.${goFunction}: parsing ${quote(text)}: value out of range`);
  }
  return value;
}
