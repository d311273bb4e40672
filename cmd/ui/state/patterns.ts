/**
 * Loads the log patterns for the search screen's sidebar. A pattern is a template that similar
 * lines share, such as `paid by card <_>`. They come from the server if it detects patterns, and
 * are otherwise detected in the browser from the loaded lines.
 */
import { groupEvents } from "../../../core/analysis/patterns/group-events.ts";
import { toLinePrefix } from "../../../core/analysis/patterns/group-lines.ts";
import { nameJoinedTrace } from "../../../core/analysis/patterns/trace-name.ts";
import { quote } from "../../../core/lib/go/quote.ts";
import { isStackFrame } from "../../../core/lib/log-format/stack-trace.ts";
import { fetchData } from "./api.ts";
import { fetchLines } from "./fetch-lines.ts";
import { type Line, lineTimeMs } from "./line.ts";
import { MAX_PARSED_LENGTH } from "./line-fields.ts";
import { extractSelector } from "./query-edit.ts";
import type { SearchRequest } from "./search.ts";
import { settingToEnable } from "./session.ts";
import { fetchTraceAround, keepOneRowPerTrace } from "./trace-patterns.ts";

export interface Pattern {
  readonly pattern: string;
  /** Set for a stack trace, whose exception the pattern is. */
  readonly frame?: string | undefined;
  /** The fraction of all lines that match, from 0 to 1. */
  readonly share: number;
  /** The number of matching lines in each time step. */
  readonly counts: readonly number[];
}

interface PatternSamples {
  readonly pattern: string;
  readonly frame?: string | undefined;
  readonly samples: readonly (readonly [time: number, count: number])[];
}

const STEPS = 20;
/** By default the server has no patterns for longer lines. */
const MAX_SERVER_LINE_BYTES = 3000;
const EXCEPTION = /^(?![\s{]|Caused by).*(?:Error|Exception|panic)/;
/** Naming a trace takes three requests. */
const MAX_NAMED_TRACES = 8;
const encoder = new TextEncoder();

export async function loadPatterns(
  request: SearchRequest,
  lines: readonly Line[],
  signal: AbortSignal,
): Promise<{ fromServer: boolean; patterns: Pattern[] }> {
  const { query, start, end, kind } = request;
  // The server has patterns only for whole streams, not for filtered lines.
  const usesServer =
    kind === "lines" &&
    settingToEnable("patterns") === undefined &&
    query === extractSelector(query) &&
    !lines.some(({ text, parts }) => !parts && encodeStart(text).length > MAX_SERVER_LINE_BYTES);
  const serverPatterns = usesServer
    ? await fetchData<PatternSamples[]>("patterns", { query, start, end }, signal)
    : [];
  return {
    fromServer: serverPatterns.length > 0,
    patterns: aggregatePatterns(
      serverPatterns.length > 0
        ? await nameTraces(serverPatterns, request, signal)
        : await detectPatterns(lines),
    ),
  };
}

/** Lines of any length get a pattern, and each stack trace that of its exception. */
export function groupLines(lines: readonly Line[]) {
  const events = lines.map((line) => {
    const name = nameJoinedTrace(line.text.slice(0, MAX_PARSED_LENGTH));
    // The exception of a folded trace is an entry of its own.
    const trace = name && line.parts ? { ...name, isPreceded: false, isFollowed: false } : name;
    return { ...toLinePrefix(encodeStart(line.text)), trace, line };
  });
  return groupEvents(events, { step: async () => {} });
}

function encodeStart(text: string): Uint8Array {
  return encoder.encode(text.slice(0, MAX_SERVER_LINE_BYTES + 1));
}

async function detectPatterns(lines: readonly Line[]): Promise<PatternSamples[]> {
  const groups = await groupLines(lines.filter(({ isMark, text }) => !isMark && text !== ""));
  return groups.map(({ events, ...name }) => ({
    ...name,
    samples: events.map(({ line }) => [lineTimeMs(line), 1]),
  }));
}

/** The server has a pattern for each line of a split trace. */
async function nameTraces(
  patterns: readonly PatternSamples[],
  { query, start, end }: SearchRequest,
  signal: AbortSignal,
): Promise<PatternSamples[]> {
  const others = patterns.filter(
    ({ pattern }) =>
      !/^\s+(at |File ")/.test(pattern) && !isStackFrame(pattern.replaceAll("<_>", "1")),
  );
  if (others.length === patterns.length) return others;
  const exceptions = others
    .filter(({ pattern }) => EXCEPTION.test(pattern))
    .slice(0, MAX_NAMED_TRACES);
  const rows = others.map(async (row) => {
    if (!exceptions.includes(row)) return row;
    const matching = `${query} |> ${quote(row.pattern)}`;
    const [example] = await fetchLines({ query: matching, start, end, limit: 1 }, signal);
    const trace = example && (await fetchTraceAround(example, signal));
    return { ...row, trace, frame: trace?.frame };
  });
  return keepOneRowPerTrace(await Promise.all(rows));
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
  const patterns = new Map<
    string,
    { pattern: string; frame: string | undefined; share: number; counts: number[] }
  >();
  for (const { pattern, frame, samples } of found) {
    const key = `${frame} ${pattern}`;
    const aggregate = patterns.get(key) ?? {
      pattern,
      frame,
      share: 0,
      counts: Array<number>(STEPS).fill(0),
    };
    patterns.set(key, aggregate);
    for (const [time, count] of samples) {
      aggregate.share += count / total;
      const step = Math.floor((STEPS * (time - firstTime)) / (lastTime - firstTime + 1));
      aggregate.counts[step]! += count;
    }
  }
  return [...patterns.values()].sort((a, b) => b.share - a.share);
}
