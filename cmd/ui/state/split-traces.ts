/**
 * Keeps a stack trace that was sent line by line whole under a filter. The server filters entries,
 * so the list fetches the rest of a trace when one of its lines comes into view.
 */
import { signal } from "@preact/signals";
import { quote } from "../../../core/lib/go/quote.ts";
import { isStackFrame } from "../../../core/lib/log-format/stack-trace.ts";
import { addFilter } from "./actions.ts";
import { errorMessage } from "./api.ts";
import { fetchLines } from "./fetch-lines.ts";
import { foldTraces } from "./fold-traces.ts";
import { groupLines } from "./group-lines.ts";
import type { Line } from "./line.ts";
import { notify } from "./notice.ts";
import { extractSelector } from "./query-edit.ts";
import { foldedLines } from "./rows.ts";
import { activeSearch, isSorted, SAMPLE_LINES, searchSignal } from "./search.ts";
import type { TimeBounds } from "./time-range.ts";
import { fetchTraceAround, mayBeInTrace } from "./trace-patterns.ts";

/** The frames of Java, .NET, Node and Python, which need no pattern each. */
const FRAME = String.raw`^\s+(?:at |\.\.\. \d+ |File ")`;
const MAX_EXAMPLES = 3;
const MAX_PATTERNS = 100;
const MAX_TESTED_LENGTH = 2000;

/** The fetched traces, by the timestamp of each of their lines. */
const traces = signal<ReadonlyMap<string, readonly Line[]>>(new Map());
const examined = new WeakSet<Line>();
/** Rows are completed in turn, because neighbours often belong to one trace. */
let queue = Promise.resolve();

activeSearch.subscribe(() => (traces.value = new Map()));

/** Folds the loaded lines, and puts each fetched trace in the place of its lines. */
export function foldAndCompleteTraces(
  lines: readonly Line[],
  isOldestFirst: boolean,
): readonly Line[] {
  const rows = foldTraces(lines, isOldestFirst);
  return traces.value.size === 0 ? rows : [...new Set(rows.map((row) => findTrace(row) ?? row))];
}

function findTrace(row: Line): Line | undefined {
  // Go by the last line, since a filter can leave an unrelated message just before a trace.
  const { time, text, labels } = row.parts?.at(-1) ?? row;
  const isSame = (part: Line) =>
    part.time === time &&
    part.text === text &&
    Object.entries(labels.stream).every(([name, value]) => part.labels.stream[name] === value);
  return traces.value.get(time)?.find(({ parts }) => parts!.some(isSame));
}

export function completeTrace(row: Line, signal: AbortSignal): void {
  const { query = "", kind } = activeSearch.value ?? {};
  const isFiltered = kind === "lines" && !isSorted.value && query !== extractSelector(query);
  if (!isFiltered || !(row.parts || mayBeInTrace(row))) return;
  const complete = async () => {
    if (signal.aborted || examined.has(row) || findTrace(row)) return;
    const trace = (await fetchTraceAround(row.parts?.at(-1) ?? row, searchSignal()))?.line;
    examined.add(row);
    if (trace?.parts === undefined || trace.parts.length === row.parts?.length) return;
    const byTime = new Map(traces.value);
    for (const time of new Set(trace.parts.map((part) => part.time)))
      byTime.set(time, [...(byTime.get(time) ?? []), trace]);
    traces.value = byTime;
  };
  // If the request fails, the row still shows the line that matched.
  queue = queue.then(complete).catch(() => {});
}

/**
 * Hides a pattern. If it is the exception of a split trace, the trace's other lines go too. Other
 * traces lose the frames that they share with it, but the list fetches those again.
 */
export async function hidePattern(
  regex: string,
  { isTrace, bounds }: { isTrace: boolean; bounds?: TimeBounds | undefined },
): Promise<void> {
  const signal = searchSignal();
  try {
    const others = isTrace ? await listOtherLines(regex, signal) : [];
    await addFilter(
      { kind: "regex", regex: [regex, ...others].join("|") },
      { exclude: true, bounds },
    );
  } catch (error) {
    if (!signal.aborted) notify(errorMessage(error));
  }
}

/** Returns regexes for the lines that accompany an exception. */
async function listOtherLines(regex: string, signal: AbortSignal): Promise<string[]> {
  const { query, start, end } = activeSearch.value!;
  const matching = `${extractSelector(query)} |~ ${quote(regex)}`;
  const examples = await fetchLines({ query: matching, start, end, limit: MAX_EXAMPLES }, signal);
  const found = await Promise.all(examples.map((example) => fetchTraceAround(example, signal)));
  const parts = found.flatMap(
    (trace) => trace?.line.parts?.filter(({ text }) => text.trimEnd() !== trace.exception) ?? [],
  );
  if (parts.length === 0) return [];
  const isFrame = new RegExp(FRAME);
  const patterns = await groupLines(
    parts.filter(({ text }) => !isFrame.test(text)),
    MAX_PATTERNS,
  );
  // The logger's message stays if it also occurs without a trace.
  const plainTexts = foldedLines.value
    .slice(0, SAMPLE_LINES)
    .filter(({ parts, text }) => !parts && text.length <= MAX_TESTED_LENGTH && !isStackFrame(text))
    .map(({ text }) => text);
  const occursAlone = (other: string) => plainTexts.some((text) => new RegExp(other).test(text));
  return [
    FRAME,
    ...patterns.map((pattern) => pattern.regex).filter((other) => !occursAlone(other)),
  ];
}
