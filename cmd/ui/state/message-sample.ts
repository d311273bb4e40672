/** Fetches some lines from each part of a time range, for the overview's list of messages. */

import { groupBy } from "../../../core/model/maps.ts";
import { fetchLines } from "./fetch-lines.ts";
import { groupLines } from "./patterns.ts";
import { SAMPLE_LINES } from "./search.ts";
import type { TimeBounds } from "./time-range.ts";
import { fetchTraceAround, keepOneRowPerTrace } from "./trace-patterns.ts";

const SLICES = 5;
/** A trace can take several of these, and its frames cost two requests for each. */
const MAX_PATTERNS = 12;

/** The patterns are ordered by their frequency in `lines`. */
export async function sampleMessages(
  query: string,
  { start, end }: TimeBounds,
  signal: AbortSignal,
) {
  const getBoundary = (index: number) => start + ((end - start) * BigInt(index)) / BigInt(SLICES);
  // Read forward, because a cause tends to be at the start of the range.
  const request = { query, limit: SAMPLE_LINES / SLICES, direction: "forward" } as const;
  const slices = Array.from({ length: SLICES }, (_, index) =>
    fetchLines({ ...request, start: getBoundary(index), end: getBoundary(index + 1) }, signal),
  );
  const lines = (await Promise.all(slices)).flat();
  const byLevel = Array.from(groupBy(lines, ({ level }) => level).values(), groupLines);
  const rows = (await Promise.all(byLevel))
    .flat()
    .sort((a, b) => b.events.length - a.events.length)
    .slice(0, MAX_PATTERNS)
    .map(async ({ pattern, events }) => {
      const example = events[0]!.line;
      return {
        pattern,
        example,
        count: events.length,
        trace: await fetchTraceAround(example, signal),
      };
    });
  return { lines, patterns: keepOneRowPerTrace(await Promise.all(rows)) };
}
