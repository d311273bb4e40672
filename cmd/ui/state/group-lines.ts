/**
 * Groups lines by pattern, for the search screen's sidebar and the overview's messages. A pattern is
 * a template that similar lines share, such as `paid by card <_>`.
 *
 * The server's own patterns are of no use here. They absorb similar ones, so no filter selects their lines.
 */
import { createRegexBuilder, groupEvents } from "../../../core/analysis/patterns/group-events.ts";
import { toLinePrefix } from "../../../core/analysis/patterns/group-lines.ts";
import { nameJoinedTrace } from "../../../core/analysis/patterns/trace-name.ts";
import type { Line } from "./line.ts";
import { MAX_PARSED_LENGTH } from "./line-fields.ts";
import type { ExampleTrace } from "./trace-patterns.ts";

export interface Pattern {
  readonly pattern: string;
  /** Selects the lines. For a stack trace, these are the entries with its exception. */
  readonly regex: string;
  readonly lines: readonly Line[];
  readonly trace?: ExampleTrace | undefined;
}

/** Enough to tell that a line is longer than the part that is clustered. */
const MAX_ENCODED_CHARACTERS = 1000;
const encoder = new TextEncoder();

/** Returns the patterns of the lines, the most frequent first. A stack trace has that of its exception. */
export async function groupLines(lines: readonly Line[], maxPatterns: number): Promise<Pattern[]> {
  const events = lines.map((line) => {
    const name = nameJoinedTrace(line.text.slice(0, MAX_PARSED_LENGTH));
    // The exception of a folded trace is an entry of its own.
    const trace = name && line.parts ? { ...name, isPreceded: false, isFollowed: false } : name;
    const start = encoder.encode(line.text.slice(0, MAX_ENCODED_CHARACTERS));
    return { ...toLinePrefix(start), trace, line };
  });
  const groups = await groupEvents(events, { step: async () => {} });
  const buildRegex = createRegexBuilder(groups);
  return groups
    .sort((a, b) => b.events.length - a.events.length)
    .slice(0, maxPatterns)
    .map((group) => {
      const { trace, line } = group.events[0]!;
      return {
        pattern: group.pattern,
        regex: buildRegex(group),
        lines: group.events.map(({ line }) => line),
        trace: trace && { ...trace, line, isException: true },
      };
    });
}
