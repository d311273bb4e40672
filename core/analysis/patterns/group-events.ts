/** Groups lines by pattern, and stack traces by their fault. */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { groupByPattern, type LinePrefix, toLinePrefix } from "./group-lines.ts";
import { COLOUR_CODE, toPatternRegex } from "./pattern-regex.ts";
import type { TraceName } from "./trace-name.ts";

const ESC = 0x1b;
/** Also matches the part of a code at which a line was cut. */
const COLOURS = new RegExp(String.raw`${COLOUR_CODE}|\x1b[[\d;]*$`, "g");
/** Stands for the rest of a line that was cut. Only a wildcard for any text matches it. */
const ANY_TEXT = '"\n';
const MONTH = "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
const DATE_NAMES = new RegExp(
  String.raw`\b(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)(?=,? (?:\d+ )?${MONTH} )|${MONTH}(?= +\d+,? \d))`,
  "g",
);
const MAX_DATE_END = 48;

export interface LogEvent extends LinePrefix {
  /** Set if the line is a whole stack trace, or stands for the lines of one. */
  readonly trace?: TraceName | undefined;
}

export interface EventGroup<Event> {
  /** That of a trace matches the entry with its exception. */
  readonly pattern: string;
  /** Set for a trace. */
  readonly frame?: string;
  readonly events: Event[];
}

export async function groupEvents<Event extends LogEvent>(
  all: readonly Event[],
  pacer: Pick<Pacer, "step">,
): Promise<EventGroup<Event>[]> {
  const groups: EventGroup<Event>[] = [];
  for (const events of Map.groupBy(all, ({ trace }) => trace?.key).values()) {
    const traces = events.flatMap(({ trace }) => trace ?? []);
    if (traces.length === 0) {
      const lines = events.map((event) => ({ ...maskDateNames(stripColours(event)), event }));
      for (const [pattern, members] of await groupByPattern(lines, pacer))
        groups.push({ pattern, events: members.map(({ event }) => event) });
      continue;
    }
    const exceptions = traces.map(({ exception }) => stripColours(toLinePrefix(utf8(exception))));
    let pattern = coverPatterns(await groupByPattern(exceptions, pacer));
    if (traces.some(({ isPreceded }) => isPreceded)) pattern = pattern.replace(/^(<_>)?/, "<_>");
    if (traces.some(({ isFollowed }) => isFollowed)) pattern = pattern.replace(/(<_>)?$/, "<_>");
    groups.push({ pattern, frame: traces[0]!.frame, events });
  }
  return groups;
}

/** Returns a function that gives the regex for the lines of one of the groups. */
export function createRegexBuilder<Event extends LogEvent>(
  groups: readonly EventGroup<Event>[],
): (group: EventGroup<Event>) => string {
  const texts = new Map(groups.map((group) => [group, group.events.map(getMatchedText)]));
  return (group) => {
    const others = groups.flatMap((other) => (other === group ? [] : texts.get(other)!));
    return toPatternRegex(group.pattern, texts.get(group)!, others);
  };
}

/** Returns a pattern whose literal parts are in the stored lines, which may have colour codes between words. */
export function toStoredPattern({ pattern, events }: EventGroup<LogEvent>): string {
  const isColoured = events.some(({ prefix }) => prefix.includes(ESC));
  return isColoured ? pattern.replace(/<_>|[^\p{L}\d]/gu, "<_>") : pattern;
}

function getMatchedText({ prefix, sizeBytes, trace }: LogEvent): string {
  if (trace)
    return `${trace.isPreceded ? ANY_TEXT : ""}${trace.exception}${trace.isFollowed ? "\n" : ""}`;
  return fromUtf8(prefix) + (prefix.length < sizeBytes ? ANY_TEXT : "");
}

function stripColours({ prefix, sizeBytes }: LinePrefix): LinePrefix {
  if (!prefix.includes(ESC)) return { prefix, sizeBytes };
  const plain = utf8(fromUtf8(prefix).replace(COLOURS, ""));
  return { prefix: plain, sizeBytes: plain.length + sizeBytes - prefix.length };
}

/** A date's weekday and month become numbers, and so wildcards. Otherwise each day has its own patterns. */
function maskDateNames(line: LinePrefix): LinePrefix {
  const start = String.fromCharCode(...line.prefix.subarray(0, MAX_DATE_END));
  const masked = start.replace(DATE_NAMES, "000");
  if (masked === start) return line;
  const prefix = line.prefix.map((byte, index) => masked.charCodeAt(index) || byte);
  return { ...line, prefix };
}

/** Returns the start that the patterns share, or else the most frequent one. */
function coverPatterns(groups: ReadonlyMap<string, readonly unknown[]>): string {
  const patterns = [...groups].sort(([, a], [, b]) => b.length - a.length).map(([text]) => text);
  const first = patterns[0]!;
  if (patterns.length === 1) return first;
  let length = 0;
  while (patterns.every((pattern) => length < pattern.length && pattern[length] === first[length]))
    length++;
  const start = first.slice(0, first.lastIndexOf(" ", length - 1) + 1);
  return /\p{L}/u.test(start) ? `${start}<_>` : first;
}
