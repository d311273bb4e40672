/**
 * Loads the log patterns for the search screen's sidebar. A pattern is a template that similar
 * lines share, such as `paid by card <_>`. They come from the server if it detects patterns, and
 * are otherwise detected in the browser from the loaded lines.
 */
import type { Cluster } from "../../../core/analysis/patterns/cluster.ts";
import { Drain } from "../../../core/analysis/patterns/drain.ts";
import { Tokens } from "../../../core/analysis/patterns/tokens.ts";
import { fetchData } from "./api.ts";
import { type Line, lineTimeMs } from "./line.ts";
import { MAX_PARSED_LENGTH } from "./line-fields.ts";
import { extractSelector } from "./query-edit.ts";
import type { SearchRequest } from "./search.ts";
import { settingToEnable } from "./session.ts";

export interface Pattern {
  readonly pattern: string;
  /** The fraction of all lines that match, from 0 to 1. */
  readonly share: number;
  /** The number of matching lines in each time step. */
  readonly counts: readonly number[];
}

interface PatternSamples {
  readonly pattern: string;
  readonly samples: readonly (readonly [time: number, count: number])[];
}

const STEPS = 20;

export async function loadPatterns(
  { query, start, end, kind }: SearchRequest,
  lines: readonly Line[],
  signal: AbortSignal,
): Promise<{ fromServer: boolean; patterns: Pattern[] }> {
  // The server has patterns only for whole streams, not for filtered lines.
  const usesServer =
    kind === "lines" &&
    settingToEnable("patterns") === undefined &&
    query === extractSelector(query);
  const serverPatterns = usesServer
    ? await fetchData<PatternSamples[]>("patterns", { query, start, end }, signal)
    : [];
  return {
    fromServer: serverPatterns.length > 0,
    patterns: aggregatePatterns(serverPatterns.length > 0 ? serverPatterns : detectPatterns(lines)),
  };
}

function detectPatterns(lines: readonly Line[]): PatternSamples[] {
  // Drain is the pattern detection algorithm. Its own time buckets are not used here.
  const drain = new Drain({ maxBuckets: 1 });
  const tokens = new Tokens();
  const encoder = new TextEncoder();
  const assignments: [Cluster, Line][] = [];
  for (const line of lines) {
    if (line.isMark || line.text === "" || line.text.length > MAX_PARSED_LENGTH) continue;
    const text = encoder.encode(line.text);
    tokens.read(text, 0, text.length);
    assignments.push([drain.add(tokens, text, { start: 0, end: text.length }).cluster, line]);
  }
  // Read the patterns only now, because later lines can make a cluster's pattern more general.
  return assignments.map(([{ pattern }, line]) => ({ pattern, samples: [[lineTimeMs(line), 1]] }));
}

function aggregatePatterns(found: readonly PatternSamples[]): Pattern[] {
  let firstTime = Infinity;
  let lastTime = -Infinity;
  let total = 0;
  for (const [time, count] of found.flatMap(({ samples }) => samples)) {
    firstTime = Math.min(firstTime, time);
    lastTime = Math.max(lastTime, time);
    total += count;
  }
  const patterns = new Map<string, { pattern: string; share: number; counts: number[] }>();
  for (const { pattern, samples } of found) {
    const aggregate = patterns.get(pattern) ?? {
      pattern,
      share: 0,
      counts: Array<number>(STEPS).fill(0),
    };
    patterns.set(pattern, aggregate);
    for (const [time, count] of samples) {
      aggregate.share += count / total;
      const step = Math.floor((STEPS * (time - firstTime)) / (lastTime - firstTime + 1));
      aggregate.counts[step]! += count;
    }
  }
  return [...patterns.values()].sort((a, b) => b.share - a.share);
}
