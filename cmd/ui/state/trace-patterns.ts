/**
 * Gives a stack trace one row in a list of patterns that was made from single lines. The frames are
 * usually not among those lines, so the surroundings of one example of a pattern are fetched.
 */
import { nameJoinedTrace, type TraceName } from "../../../core/analysis/patterns/trace-name.ts";
import { isStackFrame } from "../../../core/lib/log-format/stack-trace.ts";
import { fetchLines } from "./fetch-lines.ts";
import { foldTraces, getSourceLabels } from "./fold-traces.ts";
import type { Line } from "./line.ts";
import { formatSelector } from "./query-edit.ts";

export interface ExampleTrace extends TraceName {
  readonly line: Line;
  /** Whether the example is the entry with the exception. */
  readonly isException: boolean;
}

/** The lines of a trace are written at once, but a shipper may stamp them with a pause. */
const MARGIN_NS = 5_000_000_000n;
const TRACE_WORD = /Error|Exception|^(?:panic|fatal error|Traceback|Caused by|goroutine |thread ')/;
/** JSON and logfmt keep a trace in a field. */
const STRUCTURED = /^(\{|\w+=)/;
const LINES_PER_SIDE = 300;

export function mayBeInTrace({ text }: Line): boolean {
  return (
    !STRUCTURED.test(text) && !text.includes("\n") && (TRACE_WORD.test(text) || isStackFrame(text))
  );
}

export async function fetchTraceAround(
  example: Line,
  signal: AbortSignal,
): Promise<ExampleTrace | undefined> {
  const joined = nameJoinedTrace(example.text);
  if (joined) return { ...joined, line: example, isException: true };
  const labels = getSourceLabels(example.labels.stream);
  if (STRUCTURED.test(example.text) || Object.keys(labels).length === 0) return undefined;
  const time = BigInt(example.time);
  const request = { query: formatSelector(labels), limit: LINES_PER_SIDE };
  const [before, after] = await Promise.all([
    fetchLines({ ...request, start: time - MARGIN_NS, end: time, direction: "backward" }, signal),
    fetchLines({ ...request, start: time, end: time + MARGIN_NS, direction: "forward" }, signal),
  ]);
  const line = foldTraces([...before.reverse(), ...after], true).find(({ parts }) =>
    parts?.some((part) => part.time === example.time && part.text === example.text),
  );
  const name = line && nameJoinedTrace(line.text);
  return name && { ...name, line, isException: name.exception === example.text.trimEnd() };
}

/** Keeps the row of each trace's exception, or else its first row, and drops those of its other lines. */
export function keepOneRowPerTrace<
  Row extends { readonly regex: string; readonly trace?: ExampleTrace | undefined },
>(rows: readonly Row[]): Row[] {
  const traces = rows.flatMap(({ trace }) => trace ?? []);
  const parts = traces.flatMap(({ line }) => line.parts ?? []);
  return rows.filter(({ regex, trace }, index) => {
    if (trace === undefined) return !parts.some(({ text }) => new RegExp(regex).test(text));
    // A sample that ends within a trace has its exception once more, as a single line.
    if (rows.findIndex((row) => row.regex === regex && row.trace?.key === trace.key) < index)
      return false;
    const same = traces.filter(({ key }) => key === trace.key);
    return same.some(({ isException }) => isException) ? trace.isException : trace === same[0];
  });
}
