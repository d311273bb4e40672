/** The time that is searched: as it stands in the address, as people type it, as nanoseconds. */
import { parsePromDuration } from "../../../core/golang/duration.ts";
import type { Zone } from "../../../core/golang/zone.ts";
import { type Near, readTimeWords } from "../../common/time-words.ts";
import { momentText } from "../text/times.ts";

/** Each bound is `now`, `now-1h` or nanoseconds. */
export interface TimeRange {
  readonly from: string;
  readonly to: string;
}

export interface Bounds {
  readonly start: bigint;
  readonly end: bigint;
}

export const LAST_HOUR: TimeRange = { from: "now-1h", to: "now" };

/** What the list below the field offers. */
export const OFFERED: readonly string[] = [
  ...["5m", "15m", "1h", "3h", "12h", "24h", "3d", "7d", "30d"],
  ...["today", "yesterday"],
];

const MINUTE = 60_000_000_000n;
const DAY = 1440n * MINUTE;
/** Around a moment that is named alone. */
const AROUND = 5n * MINUTE;

/** Undefined for a text that is no time. */
export function readRange(
  text: string,
  { zone, now }: { zone: Zone; now: bigint },
): TimeRange | undefined {
  const words = ofLogStamp(text.trim().toLowerCase())
    .replace(/\bnow ?- ?(?=\d)/g, "-")
    .replace(/^(-\w+) to now$/, "$1");
  const back = /^(?:last |-)?(\d+) ?([a-z]+)$/.exec(words);
  if (back !== null) return lastOf(`${back[1]}${UNITS[back[2]!] ?? back[2]}`);
  if (/^(last |-)?(\d+[smhdw])+$/.test(words)) return lastOf(words.replace(/^\D+/, ""));
  // Nobody means the first seconds of 1970.
  if (/^-?\d{1,8}$/.test(words)) return undefined;
  const near: Near = { zone, now, isPast: true };
  const [first = "", second] = words.split(/ (?:to|until|-|–) |(?<=\d) ?– ?(?=\d)/);
  const start = readTimeWords(first, near);
  if (start === undefined) return undefined;
  if (second !== undefined) return between(start, second, near);
  const isDay = !/:|^\d{10,}$|ago|^now/.test(first);
  if (isDay) return range({ start, end: start + DAY });
  return range({ start: start - AROUND, end: start + AROUND });
}

/** `[18/dec/2026:14:05:02 +0000]`, `[mon dec 05 19:15:57 2005]` and `mon, 05 dec 2005 19:15:57 gmt` as people would write it. */
function ofLogStamp(text: string): string {
  return text
    .replace(/^["[]|["\]]$/g, "")
    .replace(/^(\d\d)\/([a-z]{3})\/(\d{4}):/, "$2 $1 $3 ")
    .replace(/^(?:mon|tue|wed|thu|fri|sat|sun),? (?=[a-z]{3} +\d|\d+ [a-z]{3} )/, "")
    .replace(/^(\d\d?) ([a-z]{3}) (\d{4})/, "$2 $1 $3")
    .replace(/^([a-z]{3} +\d\d?) (\d\d:\S+(?: \S+)?) (\d{4})$/, "$1 $3 $2");
}

const UNITS: Readonly<Record<string, string>> = {
  ...{ sec: "s", second: "s", seconds: "s", min: "m", minute: "m", minutes: "m" },
  ...{ hour: "h", hours: "h", day: "d", days: "d", week: "w", weeks: "w" },
};

function lastOf(duration: string): TimeRange | undefined {
  try {
    return parsePromDuration(duration) > 0n ? { from: `now-${duration}`, to: "now" } : undefined;
  } catch {
    return undefined;
  }
}

/** `13:00 to 14:30`: the second clock is that of the first one's day, or of the next. */
function between(start: bigint, text: string, near: Near): TimeRange | undefined {
  if (text === "now") return { from: String(start), to: "now" };
  const isClock = /^\d{1,2}:\d\d/.test(text);
  const end = readTimeWords(text, isClock ? { ...near, now: start, isPast: false } : near);
  if (end === undefined) return undefined;
  if (end > start) return range({ start, end });
  return isClock ? range({ start, end: end + DAY }) : undefined;
}

export function range({ start, end }: Bounds): TimeRange {
  return { from: String(start), to: String(end) };
}

/** Throws for bounds that an address has and no range: they are read before. */
export function boundsOf({ from, to }: TimeRange, now: bigint): Bounds {
  return { start: momentOf(from, now), end: momentOf(to, now) };
}

export function isRange({ from, to }: TimeRange, now = nowNs()): boolean {
  if (![from, to].every((bound) => /^(\d{1,19}$|now)/.test(bound))) return false;
  try {
    return momentOf(from, now) < momentOf(to, now);
  } catch {
    return false;
  }
}

function momentOf(text: string, now: bigint): bigint {
  if (text === "now") return now;
  if (text.startsWith("now-")) return now - parsePromDuration(text.slice(4));
  return BigInt(text);
}

const NAMES: readonly (readonly [suffix: string, one: string])[] = [
  ["s", "second"],
  ["m", "minute"],
  ["h", "hour"],
  ["d", "day"],
  ["w", "week"],
];

/** `Last 1 hour`, `13:00 – 14:30`, `2026-12-18 13:00 – 14:30`. */
export function rangeText(asked: TimeRange, near: { zone: Zone; now: bigint }): string {
  const back = /^now-(\d+)([smhdw])$/.exec(asked.from);
  if (asked.to === "now" && back !== null) {
    const name = NAMES.find(([suffix]) => suffix === back[2])![1];
    return `Last ${back[1]} ${name}${back[1] === "1" ? "" : "s"}`;
  }
  if (asked.to === "now" && asked.from.startsWith("now-")) return `Last ${asked.from.slice(4)}`;
  const { start, end } = boundsOf(asked, near.now);
  const first = momentText(start, near);
  if (asked.to === "now") return `${first} – now`;
  // The day is said once.
  return `${first} – ${momentText(end, { zone: near.zone, now: first.includes(" ") ? start : near.now })}`;
}

/** The range before or after, as long as this one. */
export function moved(asked: TimeRange, steps: number, now: bigint): TimeRange {
  const { start, end } = boundsOf(asked, now);
  const length = (end - start) * BigInt(steps);
  return range({ start: start + length, end: end + length });
}

const STEP_SECONDS = [
  1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200,
];

/** The shortest round time of which the bounds have at most so many. */
export function stepSeconds({ start, end }: Bounds, stepsMax: number): number {
  const least = Number(end - start) / 1e9 / stepsMax;
  return STEP_SECONDS.find((step) => step >= least) ?? 86_400 * Math.ceil(least / 86_400);
}

const CHOSEN_STEPS_MAX = 1500;

/** The steps that the user can choose for a range, in seconds. */
export function allowedSteps({ start, end }: Bounds): number[] {
  const seconds = Number(end - start) / 1e9;
  return [...STEP_SECONDS, 86_400].filter(
    (step) => step <= seconds && seconds / step <= CHOSEN_STEPS_MAX,
  );
}

export function nowNs(): bigint {
  return nsOfSeconds(Date.now() / 1000);
}

/** To the millisecond. */
export function nsOfSeconds(seconds: number): bigint {
  return BigInt(Math.round(seconds * 1000)) * 1_000_000n;
}
