/** Groups lines by pattern, and stack traces by their fault. */
import { utf8 } from "../../lib/bytes/text.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { groupBy } from "../../model/maps.ts";
import { groupByPattern, type LinePrefix, toLinePrefix } from "./group-lines.ts";
import type { TraceName } from "./trace-name.ts";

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
  for (const events of groupBy(all, ({ trace }) => trace?.key).values()) {
    const traces = events.flatMap(({ trace }) => trace ?? []);
    if (traces.length === 0) {
      for (const [pattern, lines] of await groupByPattern(events, pacer))
        groups.push({ pattern, events: lines });
      continue;
    }
    const exceptions = traces.map(({ exception }) => toLinePrefix(utf8(exception)));
    let pattern = coverPatterns(await groupByPattern(exceptions, pacer));
    if (traces.some(({ isPreceded }) => isPreceded)) pattern = pattern.replace(/^(<_>)?/, "<_>");
    if (traces.some(({ isFollowed }) => isFollowed)) pattern = pattern.replace(/(<_>)?$/, "<_>");
    groups.push({ pattern, frame: traces[0]!.frame, events });
  }
  return groups;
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
