/**
 * Gives a stack trace one row in a list of patterns that was made from single lines. The frames are
 * usually not among those lines, so the surroundings of one example of a pattern are fetched.
 */
import { nameJoinedTrace, type TraceName } from "../../../core/analysis/patterns/trace-name.ts";
import { fetchLines } from "./fetch-lines.ts";
import { foldTraces, getSourceLabels } from "./fold-traces.ts";
import type { Line } from "./line.ts";
import { formatSelector } from "./query-edit.ts";

export interface ExampleTrace extends TraceName {
  readonly line: Line;
  /** Whether the example is the entry with the exception. */
  readonly isException: boolean;
}

const SECOND_NS = 1_000_000_000n;
const LINES_PER_SIDE = 300;

export async function fetchTraceAround(
  example: Line,
  signal: AbortSignal,
): Promise<ExampleTrace | undefined> {
  const joined = nameJoinedTrace(example.text);
  if (joined) return { ...joined, line: example, isException: true };
  const labels = getSourceLabels(example.labels.stream);
  // JSON and logfmt keep a trace in a field.
  if (/^(\{|\w+=)/.test(example.text) || Object.keys(labels).length === 0) return undefined;
  const time = BigInt(example.time);
  const request = { query: formatSelector(labels), limit: LINES_PER_SIDE };
  const [before, after] = await Promise.all([
    fetchLines({ ...request, start: time - SECOND_NS, end: time, direction: "backward" }, signal),
    fetchLines({ ...request, start: time, end: time + SECOND_NS, direction: "forward" }, signal),
  ]);
  const line = foldTraces([...before.reverse(), ...after], true).find(({ parts }) =>
    parts?.some((part) => part.time === example.time && part.text === example.text),
  );
  const name = line && nameJoinedTrace(line.text);
  return name && { ...name, line, isException: name.exception === example.text.trimEnd() };
}

/** Keeps the row of each trace's exception, or else its first row, and drops those of its other lines. */
export function keepOneRowPerTrace<
  Row extends { readonly pattern: string; readonly trace?: ExampleTrace | undefined },
>(rows: readonly Row[]): Row[] {
  const traces = rows.flatMap(({ trace }) => trace ?? []);
  const parts = traces.flatMap(({ line }) => line.parts ?? []);
  return rows.filter(({ pattern, trace }) => {
    if (trace === undefined) return !parts.some(({ text }) => matchesPattern(pattern, text));
    const same = traces.filter(({ key }) => key === trace.key);
    return same.some(({ isException }) => isException) ? trace.isException : trace === same[0];
  });
}

/** As in a detected pattern, a wildcard stands for one word. */
function matchesPattern(pattern: string, text: string): boolean {
  const [first = "", ...literals] = pattern.split("<_>");
  if (!text.startsWith(first)) return false;
  let offset = first.length;
  for (const literal of literals) {
    const start = literal === "" ? text.length : text.indexOf(literal, offset);
    if (start < 0 || text.slice(offset, start).includes(" ")) return false;
    offset = start + literal.length;
  }
  return offset === text.length;
}
