/**
 * Parses query parameters with Loki's formats, defaults and error messages. Times become 64-bit
 * Unix nanoseconds.
 */

import { parsePromDuration } from "../../lib/go/duration.ts";
import { parseGoFloat } from "../../lib/go/float.ts";
import { parseDecimal } from "../../lib/go/integer.ts";
import { quote } from "../../lib/go/quote.ts";
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import { BadRequest } from "../../model/errors.ts";
import { NS_PER_MS, NS_PER_SECOND } from "../../model/time.ts";
import type {
  ContextSize,
  Direction,
  InstantRequest,
  LinesRequest,
  RangeRequest,
} from "../../ports/query-service.ts";
import type { Form } from "./form.ts";

const HOUR = 3600n * NS_PER_SECOND;
const DEFAULT_LIMIT = 100;
const MAX_POINTS = 11_000n;
/** The default step is chosen to give about this many points. */
const DEFAULT_POINTS = 250;

export interface Bounds {
  readonly start: bigint;
  readonly end: bigint;
}

/**
 * Parses a range query. Parameters are validated in the same order as in Loki, so that the same
 * error is reported first.
 */
export function parseRangeRequest(form: Form, now: bigint): RangeRequest {
  return { ...parseRangeFields(form, { now, readLimit: parseLimit }), ...parseLineOptions(form) };
}

/** Rounds both bounds down to the step, so that a repeated query uses the same timestamps. */
export function alignToStep({
  start,
  end,
  stepMs,
}: RangeRequest): Pick<RangeRequest, "start" | "end"> {
  const step = BigInt(stepMs) * NS_PER_MS;
  return { start: start - (start % step), end: end - (end % step) };
}

/** Parses a streaming request, in which a limit of 0 means all lines. */
export function parseLinesRequest(form: Form, now: bigint): LinesRequest {
  const readLimit = (text: string) => (text === "0" ? Number.POSITIVE_INFINITY : parseLimit(text));
  return { ...parseRangeFields(form, { now, readLimit }), ...parseLineOptions(form) };
}

/**
 * Parses the lokits-only parameters. `cursor=true` requests the first page and becomes an empty
 * cursor. `before` and `after` become `around`, the numbers of context lines.
 */
function parseLineOptions(form: Form): Pick<RangeRequest, "cursor" | "around"> {
  const cursor = form.get("cursor");
  const before = form.get("before");
  const after = form.get("after");
  return {
    ...(cursor === "" ? {} : { cursor: cursor === "true" ? "" : cursor }),
    ...(before === "" && after === "" ? {} : { around: parseContextSize(form) }),
  };
}

/** Parses `before` and `after`, the numbers of context lines to return around a line. */
export function parseContextSize(form: Form, defaultCount = 0): ContextSize {
  const count = (name: string) => {
    const text = form.get(name);
    return text === ""
      ? defaultCount
      : Number(withParameterName(name, () => parseInteger(text, "Atoi")));
  };
  return { before: count("before"), after: count("after") };
}

/** Parses the required `time` of a line, in nanoseconds or any other time format. */
export function parseLineTimestamp(text: string): bigint {
  const time = withParameterName("time", () => parseTime(text));
  if (time === undefined) throw new BadRequest("time is missing, want the nanoseconds of a line");
  return time;
}

function parseRangeFields(
  form: Form,
  { now, readLimit }: { now: bigint; readLimit: (text: string) => number },
): RangeRequest {
  const { start, end } = parseBounds(form, now);
  const limit = readLimit(form.get("limit"));
  const direction = parseDirection(form.get("direction"));
  const step = parseStep(form, { start, end });
  if ((end - start) / step > MAX_POINTS) {
    throw new BadRequest(
      "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter",
    );
  }
  const interval = parseSecondsOrDuration(form.get("interval")) ?? 0n;
  if (interval < 0n) throw new BadRequest("interval must be >= 0");
  const stepMs = Number(step / NS_PER_MS);
  // Loki divides by zero here and responds 500.
  if (stepMs === 0) throw stepNotPositive();
  return {
    kind: "range",
    query: form.get("query"),
    start,
    end,
    stepMs,
    interval,
    limit,
    direction,
  };
}

export function parseInstantRequest(form: Form, now: bigint): InstantRequest {
  const limit = parseLimit(form.get("limit"));
  const time = parseTime(form.get("time")) ?? now;
  const direction = parseDirection(form.get("direction"));
  return { kind: "instant", query: form.get("query"), time, limit, direction };
}

/** Parses `start` and `end`, which may be equal. */
export function parseBounds(form: Form, now: bigint): Bounds {
  const range = parseUnorderedBounds(form, now);
  if (range.end >= range.start) return range;
  throw new BadRequest("end timestamp must not be before or equal to start time");
}

/**
 * Parses `start` and `end` without checking their order. `end` defaults to now, and `start` to
 * `min(end, now) - since`.
 */
export function parseUnorderedBounds(form: Form, now: bigint): Bounds {
  const since = withParameterName("since", () => parseSince(form.get("since")));
  const end = withParameterName("end", () => parseTime(form.get("end"))) ?? now;
  const start = withParameterName("start", () => parseTime(form.get("start")));
  return { start: start ?? (end < now ? end : now) - since, end };
}

/**
 * Returns the step in nanoseconds. The default is a whole number of seconds that gives about 250
 * points.
 */
export function parseStep(form: Form, { start, end }: Bounds): bigint {
  const step = parseSecondsOrDuration(form.get("step"));
  if (step === undefined) {
    const seconds = Math.floor(Number(end - start) / 1e9 / DEFAULT_POINTS);
    return BigInt(Math.max(seconds, 1)) * NS_PER_SECOND;
  }
  if (step <= 0n) throw stepNotPositive();
  return step;
}

export function parseLimit(text: string): number {
  const limit = text === "" ? DEFAULT_LIMIT : Number(parseInteger(text, "Atoi"));
  if (limit <= 0) throw new BadRequest("limit must be a positive value");
  return limit;
}

/** As `parseLimit`, but 0 stands for the default. */
export function parseVolumeLimit(text: string): number {
  const limit = text === "" ? 0 : Number(parseInteger(text, "Atoi"));
  if (limit < 0) throw new BadRequest("limit must be a positive value");
  return limit === 0 ? DEFAULT_LIMIT : limit;
}

function parseDirection(text: string): Direction {
  const direction = text.toLowerCase();
  if (direction === "") return "backward";
  if (direction === "forward" || direction === "backward") return direction;
  throw new BadRequest(`invalid direction '${text}'`);
}

/** The maximum `delay_for` of a tail, in seconds. */
const MAX_TAIL_DELAY_SECONDS = 5;

/** Parses a tail's `delay_for` seconds and returns milliseconds. */
export function parseTailDelay(text: string): number {
  const seconds = text === "" ? 0 : Number(parseInteger(text, "Atoi"));
  if (seconds > MAX_TAIL_DELAY_SECONDS)
    throw new BadRequest(`delay_for can't be greater than ${MAX_TAIL_DELAY_SECONDS}`);
  return Math.max(0, seconds) * 1000;
}

function parseSince(text: string): bigint {
  return text === "" ? HOUR : parsePromDuration(text);
}

function stepNotPositive(): BadRequest {
  return new BadRequest(
    "zero or negative query resolution step widths are not accepted. Try a positive integer",
  );
}

/** Adds the parameter's name to a parse error. */
export function withParameterName<T>(name: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new BadRequest(`could not parse '${name}' parameter: ${error.message}`, { cause: error });
  }
}

const MAX_SECONDS_DIGITS = 10;
const MAX_INT64 = 2n ** 63n - 1n;
/**
 * Parses fractional seconds, whole seconds (up to 10 characters), nanoseconds or RFC 3339. Returns
 * undefined for "". As in Loki, any other text throws the error for an invalid integer.
 */
export function parseTime(text: string): bigint | undefined {
  if (text === "") return undefined;
  if (text.includes(".")) {
    const seconds = parseGoFloat(text);
    if (seconds !== undefined) return floatSecondsToNs(seconds);
  }
  if (/^[+-]?\d+$/.test(text)) {
    const value = parseInteger(text, "ParseInt");
    return text.length <= MAX_SECONDS_DIGITS ? clampToInt64(value * NS_PER_SECOND) : value;
  }
  const timestamp = parseRfc3339(text);
  // The text is not an integer, so this call always throws, with the message that Loki gives.
  if (timestamp === undefined) parseInteger(text, "ParseInt");
  return timestamp;
}

/** The fraction is rounded to milliseconds. */
function floatSecondsToNs(seconds: number): bigint {
  if (!Number.isFinite(seconds)) return seconds > 0 ? MAX_INT64 : -MAX_INT64;
  const whole = Math.trunc(seconds);
  return clampToInt64(
    BigInt(whole) * NS_PER_SECOND + BigInt(Math.round((seconds - whole) * 1000)) * NS_PER_MS,
  );
}

function clampToInt64(value: bigint): bigint {
  if (value > MAX_INT64) return MAX_INT64;
  return value < -MAX_INT64 ? -MAX_INT64 : value;
}

/**
 * Parses a number of seconds or a Prometheus duration into nanoseconds. Returns undefined for "".
 */
function parseSecondsOrDuration(text: string): bigint | undefined {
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

/** Parses a decimal 64-bit integer. Errors have the messages of the given Go strconv function. */
function parseInteger(text: string, goFunction: "Atoi" | "ParseInt"): bigint {
  const value = parseDecimal(text, goFunction);
  if (typeof value === "string") throw new BadRequest(value);
  return value;
}
