/**
 * Finds the stack traces among the consecutive lines of one stream. A trace includes the warning or
 * error with which a logger printed it.
 */
import { STAMPED_DETAIL } from "./message-level.ts";
import {
  AT_FRAMES,
  findSyntax,
  introduces,
  isException,
  isFrame,
  isRecord,
  mayStartTrace,
  type TraceReader,
  type TraceSyntax,
} from "./trace-syntax.ts";

/** A trace is continued in a new group after this many lines. Java prints up to 1,024 frames. */
export const MAX_TRACE_LINES = 2000;
/** The longest message between an exception's name and its frames. */
export const MAX_UNDECIDED_LINES = 50;
/** Only this much of each end of a line is matched, which bounds the time for a line. */
const MATCHED_CHARS = 300;
const COLOR = /\x1b\[[\d;]*m/g;

interface Line<T> {
  readonly item: T;
  readonly text: string;
  readonly followsPause: boolean;
}

/** Emits every added item exactly once and in order: a trace's together, any other alone. */
export class StackTraceGrouper<T> {
  readonly #emit: (group: readonly T[]) => void;
  #trace: { readonly read: TraceReader; items: T[]; previous: string } | undefined;
  /** The lines that may yet turn out to continue the trace, or to start one. */
  #undecided: Line<T>[] = [];

  constructor(emit: (group: readonly T[]) => void) {
    this.#emit = emit;
  }

  /** `followsPause` says that the line was not written together with the one before it. */
  add(item: T, line: string, followsPause = false): void {
    this.#add({ item, text: normalizeLine(line), followsPause });
  }

  /**
   * Returns the lines so far of the trace that the last line belongs to, for a reader that cannot
   * wait for later lines. An exception is taken for the start of a trace before its frames arrive.
   */
  getOpenTrace(): readonly T[] {
    const last = this.#undecided.at(-1);
    if (last === undefined) return this.#trace?.items ?? [];
    if (!isException(last.text)) return [];
    const start = findTraceStart(AT_FRAMES, this.#undecided, last);
    return this.#undecided.slice(start).map(({ item }) => item);
  }

  get isInTrace(): boolean {
    return this.#trace !== undefined;
  }

  /** Emits everything. The next line starts afresh. */
  flush(): void {
    this.#endTrace();
    this.#release(this.#undecided.length);
  }

  #add(line: Line<T>): void {
    if (this.#continueTrace(line)) return;
    this.#endTrace();
    if (isRecord(line.text)) this.#release(this.#undecided.length);
    const syntax = findSyntax(line.text);
    if (syntax !== undefined) {
      this.#startTrace(syntax, line);
      return;
    }
    const undecided = this.#undecided;
    undecided.push(line);
    if (undecided.length > MAX_UNDECIDED_LINES) this.#release(1);
    while (undecided.length > 0 && !mayStartTrace(undecided[0]!.text)) this.#release(1);
  }

  #startTrace(syntax: TraceSyntax, line: Line<T>): void {
    this.#release(findTraceStart(syntax, this.#undecided, line));
    const items = [...this.#undecided.splice(0), line].map(({ item }) => item);
    this.#trace = { read: syntax.createReader(line.text), items, previous: line.text };
  }

  #continueTrace(line: Line<T>): boolean {
    const trace = this.#trace;
    if (trace === undefined) return false;
    const undecided = this.#undecided.map(({ text }) => text);
    const verdict = trace.read(line.text, trace.previous, undecided);
    if (verdict === "end") return false;
    if (verdict === "undecided") {
      if (undecided.length >= MAX_UNDECIDED_LINES || isRecord(line.text) || findSyntax(line.text))
        return false;
      this.#undecided.push(line);
      return true;
    }
    for (const { item } of [...this.#undecided.splice(0), line]) {
      if (trace.items.length >= MAX_TRACE_LINES) this.#emit(trace.items.splice(0));
      trace.items.push(item);
    }
    trace.previous = line.text;
    return true;
  }

  /** The undecided lines stay, because they may start the next trace. */
  #endTrace(): void {
    if (this.#trace !== undefined) this.#emit(this.#trace.items);
    this.#trace = undefined;
  }

  #release(count: number): void {
    if (count > 0) for (const { item } of this.#undecided.splice(0, count)) this.#emit([item]);
  }
}

/** Returns the index in `lines` at which the trace that `evidence` proves starts. */
function findTraceStart<T>(
  syntax: TraceSyntax,
  lines: readonly Line<T>[],
  evidence: Line<T>,
): number {
  const before = lines.map(({ text }) => text);
  const start = syntax.findStart(before, evidence.text);
  const first = lines[start] ?? evidence;
  // Spring Boot leaves a blank line between its message and the exception.
  const record = before[start - 1] === "" ? start - 2 : start - 1;
  return !first.followsPause && introduces(before[record] ?? "", first.text) ? record : start;
}

/** Returns the traces of several lines, each from `start` up to but excluding `end`. */
export function findStackTraces(lines: readonly string[]): { start: number; end: number }[] {
  const traces: { start: number; end: number }[] = [];
  const grouper = new StackTraceGrouper<number>((group) => {
    if (group.length > 1) traces.push({ start: group[0]!, end: group[0]! + group.length });
  });
  for (const [index, line] of lines.entries()) grouper.add(index, line);
  grouper.flush();
  return traces;
}

/** Whether a line is a frame, judged without its neighbours. */
export function isStackFrame(line: string): boolean {
  return isFrame(normalizeLine(line));
}

/** Returns the part of a line that decides its place in a record, without colour codes or an added time. */
export function normalizeLine(line: string): string {
  const ends =
    line.length > 2 * MATCHED_CHARS
      ? line.slice(0, MATCHED_CHARS) + line.slice(-MATCHED_CHARS)
      : line;
  const text = (ends.includes("\x1b") ? ends.replace(COLOR, "") : ends).trimEnd();
  return text[4] === "-" ? text.replace(STAMPED_DETAIL, "") : text;
}
