/**
 * Parses timestamps in a specified format: a promtail format name, a Go layout such as `2006-01-02
 * 15:04:05.000`, or a `strftime` format such as `%Y-%m-%d %H:%M:%S`.
 */

import { parseTimePrefix } from "../../lib/go/time-parse.ts";
import { NAMED_LAYOUTS, tokenizeLayout } from "../../lib/go/time-tokens.ts";
import type { Zone } from "../../lib/go/zone.ts";
import type { TimeCycle } from "./time-cycle.ts";

/** Parses a leading timestamp. Returns Unix nanoseconds and the remaining text, or undefined. */
export type TimePrefixParser = (
  text: string,
) => { readonly ns: bigint; readonly rest: string; readonly cycle?: TimeCycle } | undefined;

export interface TimeFormatOptions {
  /** The time zone for timestamps that do not specify one. */
  readonly zone: Zone;
  /** The reference time in Unix milliseconds, used to infer a missing year or date. */
  readonly referenceMs: number;
}

/** The length of each unit in nanoseconds, as a power of ten. */
const UNIX_UNIT_EXPONENTS: Readonly<Record<string, number>> = {
  Unix: 9,
  UnixMs: 6,
  UnixUs: 3,
  UnixNs: 0,
};

export const FORMAT_NAMES: readonly string[] = [
  ...Object.keys(NAMED_LAYOUTS),
  ...Object.keys(UNIX_UNIT_EXPONENTS),
];

/** Creates a parser for a format name or layout. Returns undefined if `name` is neither. */
export function createTimeParser(
  name: string,
  { zone, referenceMs }: TimeFormatOptions,
): TimePrefixParser | undefined {
  if (Object.hasOwn(UNIX_UNIT_EXPONENTS, name))
    return (text) => parseUnixPrefix(text, UNIX_UNIT_EXPONENTS[name]!);
  const layout = Object.hasOwn(NAMED_LAYOUTS, name) ? NAMED_LAYOUTS[name]! : strftimeToLayout(name);
  const elements = tokenizeLayout(layout).flatMap((token) =>
    "element" in token ? [token.element] : [],
  );
  if (elements.length === 0) return undefined;
  // Go layouts write the year as `2006` or `06`, the month as a form of `Jan` or `1`, and the day
  // as a form of `2`.
  const hasYear = elements.some((element) => /^(20)?06$/.test(element));
  if (hasYear) return (text) => parseTimePrefix(layout, text, zone);
  const hasMonthOrDay = elements.some((element) => /^(?:Jan|0?1$|[0_]*2$)/.test(element));
  if (!hasMonthOrDay) return createTimeOfDayParser(layout, { zone, referenceMs });
  return (text) => {
    const found = parseInferringYear(layout, text, { zone, referenceMs });
    return found && { ns: found.ns, rest: found.rest, cycle: "year" };
  };
}

/**
 * Creates a parser for times without a date. It assumes the day of the reference time, or the day
 * before if the result would be more than 12 hours after the reference.
 */
function createTimeOfDayParser(
  layout: string,
  { zone, referenceMs }: TimeFormatOptions,
): TimePrefixParser {
  const wallMs = referenceMs + 1000 * zone.getOffset(Math.floor(referenceMs / 1000)).seconds;
  const days = [wallMs, wallMs - 86_400_000].map((ms) => new Date(ms).toISOString().slice(0, 10));
  const latest = BigInt(Math.floor(referenceMs)) * 1_000_000n + DAY_NS / 2n;
  return (text) => {
    const onDay = (day: string) => parseTimePrefix(`2006-01-02|${layout}`, `${day}|${text}`, zone);
    let found = onDay(days[0]!);
    if (found !== undefined && found.ns > latest) found = onDay(days[1]!);
    return found && { ns: found.ns, rest: found.rest, cycle: "day" };
  };
}

const MAX_INT64 = 2n ** 63n - 1n;

/**
 * Parses a leading decimal number and multiplies it by 10^`exponent` to get nanoseconds. Any finer
 * digits are dropped.
 */
export function parseUnixPrefix(text: string, exponent: number): ReturnType<TimePrefixParser> {
  const match = /^(-?)(\d{1,19})(?:\.(\d*))?(?![\d.])/.exec(text);
  if (match === null) return undefined;
  const [all, sign, whole, fraction = ""] = match;
  const ns = BigInt(whole! + fraction.slice(0, exponent).padEnd(exponent, "0"));
  if (ns > MAX_INT64) return undefined;
  return { ns: sign === "-" ? -ns : ns, rest: text.slice(all.length) };
}

const DAY_NS = 86_400_000_000_000n;
/** How far a local time can be ahead of the reference: a day of clock skew plus a zone offset. */
const MAX_LOCAL_LEAD_MS = 2 * 86_400_000;

function parseInferringYear(
  layout: string,
  text: string,
  { zone, referenceMs }: TimeFormatOptions,
): ReturnType<TimePrefixParser> {
  const reference = BigInt(Math.floor(referenceMs)) * 1_000_000n;
  // Around New Year, the log's local date can already be in the year after the reference.
  const year = new Date(referenceMs + MAX_LOCAL_LEAD_MS).getUTCFullYear();
  const inYear = (candidate: number) =>
    parseTimePrefix(`2006 ${layout}`, `${candidate} ${text}`, zone);
  const found = inYear(year);
  // The result may be up to a day after the reference, to allow for clock skew and time zones.
  // Failing that, try earlier years. The last 29 February can be eight years back.
  if (found !== undefined && found.ns <= reference + DAY_NS) return found;
  for (let yearsBack = 1; yearsBack <= 8; yearsBack++) {
    const earlier = inYear(year - yearsBack);
    if (earlier !== undefined && earlier.ns <= reference + DAY_NS) return earlier;
  }
  return found;
}

/** Maps `strftime` directives to elements of Go's layouts. */
const STRFTIME_DIRECTIVES: Readonly<Record<string, string>> = {
  Y: "2006",
  y: "06",
  m: "01",
  d: "02",
  e: "_2",
  j: "002",
  b: "Jan",
  h: "Jan",
  B: "January",
  a: "Mon",
  A: "Monday",
  H: "15",
  I: "03",
  M: "04",
  S: "05",
  p: "PM",
  z: "-0700",
  Z: "MST",
  f: "999999999",
  L: "000",
  F: "2006-01-02",
  T: "15:04:05",
  R: "15:04",
  D: "01/02/06",
};

function strftimeToLayout(name: string): string {
  return name.replace(/%([a-zA-Z%])/g, (all, letter: string) =>
    letter === "%" ? "%" : (STRFTIME_DIRECTIVES[letter] ?? all),
  );
}
