/**
 * Times in a form that somebody named: as promtail calls it, as a layout of Go's such as
 * `2006-01-02 15:04:05.000`, or as `strftime` has it: `%Y-%m-%d %H:%M:%S`.
 */
import { parseTimeAhead } from "../../lib/go/time-parse.ts";
import { tokensOf } from "../../lib/go/time-tokens.ts";
import type { Zone } from "../../lib/go/zone.ts";

/** Reads a text that begins with a moment: Unix nanoseconds and what stands behind it; undefined when it does not. */
export type ReadAhead = (
  text: string,
) => { readonly ns: bigint; readonly rest: string } | undefined;

export interface TimeFormatOptions {
  /** Holds where a text names no zone. */
  readonly zone: Zone;
  /** Unix milliseconds: a date without a year is the last such day up to about then. */
  readonly nearMs: number;
}

const LAYOUTS: Readonly<Record<string, string>> = {
  ANSIC: "Mon Jan _2 15:04:05 2006",
  UnixDate: "Mon Jan _2 15:04:05 MST 2006",
  RubyDate: "Mon Jan 02 15:04:05 -0700 2006",
  RFC822: "02 Jan 06 15:04 MST",
  RFC822Z: "02 Jan 06 15:04 -0700",
  RFC850: "Monday, 02-Jan-06 15:04:05 MST",
  RFC1123: "Mon, 02 Jan 2006 15:04:05 MST",
  RFC1123Z: "Mon, 02 Jan 2006 15:04:05 -0700",
  RFC3339: "2006-01-02T15:04:05Z07:00",
  RFC3339Nano: "2006-01-02T15:04:05.999999999Z07:00",
};

/** Digits after the point that a number of this unit may have before it is less than a nanosecond. */
const UNITS: Readonly<Record<string, number>> = { Unix: 9, UnixMs: 6, UnixUs: 3, UnixNs: 0 };

export const FORMAT_NAMES: readonly string[] = [...Object.keys(LAYOUTS), ...Object.keys(UNITS)];

/** Undefined when the name is none and no layout either. */
export function timeReader(
  name: string,
  { zone, nearMs }: TimeFormatOptions,
): ReadAhead | undefined {
  const places = UNITS[name];
  if (places !== undefined) return (text) => numberAhead(text, places);
  const layout = LAYOUTS[name] ?? fromPercents(name);
  const elements = tokensOf(layout).flatMap((token) => ("element" in token ? [token.element] : []));
  if (elements.length === 0) return undefined;
  if (elements.some((element) => /^(20)?06$/.test(element)))
    return (text) => parseTimeAhead(layout, text, zone);
  return (text) => withYear(layout, text, { zone, nearMs });
}

const INT64_MAX = 2n ** 63n - 1n;

/** A decimal number of a unit as nanoseconds; digits past the nanosecond are dropped. */
export function numberAhead(text: string, places: number): ReturnType<ReadAhead> {
  const match = /^(-?)(\d{1,19})(?:\.(\d*))?(?![\d.])/.exec(text);
  if (match === null) return undefined;
  const [all, sign, whole, fraction = ""] = match;
  const ns = BigInt(whole! + fraction.slice(0, places).padEnd(places, "0"));
  if (ns > INT64_MAX) return undefined;
  return { ns: sign === "-" ? -ns : ns, rest: text.slice(all.length) };
}

const DAY_NS = 86_400_000_000_000n;

function withYear(
  layout: string,
  text: string,
  { zone, nearMs }: TimeFormatOptions,
): ReturnType<ReadAhead> {
  const near = BigInt(Math.floor(nearMs)) * 1_000_000n;
  const year = new Date(nearMs).getUTCFullYear();
  const inYear = (one: number) => parseTimeAhead(`2006 ${layout}`, `${one} ${text}`, zone);
  const found = inYear(year);
  // A day ahead may be a clock or a zone; more is last year's. The 29th of February may be older yet.
  if (found !== undefined && found.ns <= near + DAY_NS) return found;
  for (let before = 1; before <= 8; before++) {
    const earlier = inYear(year - before);
    if (earlier !== undefined) return earlier;
  }
  return found;
}

/** What `strftime` and `strptime` call the elements of Go's layouts. */
const PERCENTS: Readonly<Record<string, string>> = {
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

function fromPercents(name: string): string {
  return name.replace(/%([a-zA-Z%])/g, (all, letter: string) =>
    letter === "%" ? "%" : (PERCENTS[letter] ?? all),
  );
}
