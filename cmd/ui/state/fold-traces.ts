/** Folds the lines of a stack trace that were sent as separate entries into one that reads from the top. */
import { mayBeFrame, TraceLocator } from "../../../core/analysis/patterns/trace-locator.ts";
import { isStackFrame } from "../../../core/lib/log-format/stack-trace.ts";
import { isRecord, mayStartTrace } from "../../../core/lib/log-format/trace-syntax.ts";
import { LEVEL_LABELS } from "../../../core/model/line-level.ts";
import { groupBy } from "../../../core/model/maps.ts";
import { type LabelMap, type Line, lineTimeMs } from "./line.ts";

/**
 * The folded line that each line was last part of. Reusing it keeps a row selected and expanded when
 * more lines load, and saves detecting its trace again.
 */
const folds = new WeakMap<Line, Line>();
const streamKeys = new WeakMap<LabelMap, string>();
/** A trace this close to either end of its stream's loaded lines may still grow. */
const EDGE_LINES = 50;
const MAX_INTERRUPTION_LINES = 20;
const CONTINUES_TRACE = /^(?:\s(?!.*Traceback)|Caused by: )/;
/** Python prints the exception after the frames. */
const PYTHON_EXCEPTION = /^[\w.]+(?:Error|Exception)(?::|$)/;
const finished = new WeakSet<Line>();

/** The lines are in time order. A trace takes the place of its first line. */
export function foldTraces(lines: readonly Line[], isOldestFirst: boolean): readonly Line[] {
  const all = toStreamLines(lines);
  if (!lines.some((_, row) => mayBeFrame(all, row))) return lines;
  for (const stream of groupBy(lines, getStreamKey).values())
    foldStream(withoutInterruptions(isOldestFirst ? stream : stream.reverse()));
  const rows: Line[] = [];
  for (const line of lines) {
    const folded = folds.get(line) ?? line;
    if (folded === line || folded.parts![0] === line) rows.push(folded);
  }
  return rows;
}

/** Leaves out the lines that other threads wrote in the middle of a trace. They stay rows of their own. */
function withoutInterruptions(lines: readonly Line[]): Line[] {
  const interruptions = new Set<Line>();
  for (let row = 1; row < lines.length; row++) {
    const { text } = lines[row]!;
    if (!CONTINUES_TRACE.test(text) && !PYTHON_EXCEPTION.test(text)) continue;
    let start = row;
    while (
      start > 0 &&
      row - start < MAX_INTERRUPTION_LINES &&
      isBystander(lines[start - 1]!, lines[row]!)
    )
      start--;
    const before = lines.slice(Math.max(0, start - 3), start).map((line) => line.text);
    const endsPythonFrames =
      /^\s/.test(before.at(-1) ?? "") && before.some((line) => line.includes('File "'));
    if (start > 0 && (CONTINUES_TRACE.test(text) || endsPythonFrames))
      for (const line of lines.slice(start, row)) interruptions.add(line);
  }
  for (const line of interruptions) folds.delete(line);
  return lines.filter((line) => !interruptions.has(line));
}

/** An error may introduce the exception that follows it, but not a frame unless it names one. */
function isBystander({ text }: Line, next: Line): boolean {
  if (!isRecord(text) || /Error|Exception|panic/.test(text)) return false;
  return !mayStartTrace(text) || isStackFrame(next.text);
}

function foldStream(lines: readonly Line[]): void {
  const source = toStreamLines(lines);
  const locator = new TraceLocator(source);
  for (let row = 0; row < lines.length; row++) {
    const line = lines[row]!;
    const known = folds.get(line);
    if (known?.parts?.[0] === line && finished.has(known)) {
      row += known.parts.length - 1;
      continue;
    }
    const range = known || mayBeFrame(source, row) ? locator.find(row) : undefined;
    // Frames without their exception, as a filter leaves them, stay as they are.
    if (range === undefined || isStackFrame(lines[range.start]!.text)) {
      folds.delete(line);
      continue;
    }
    const parts = lines.slice(range.start, range.end);
    const isSame = known?.parts?.[0] === parts[0] && known?.parts?.length === parts.length;
    const folded = isSame ? known : joinLines(parts);
    for (const part of parts) folds.set(part, folded);
    if (range.start > EDGE_LINES && range.end < lines.length - EDGE_LINES) finished.add(folded);
    row = range.end - 1;
  }
}

function joinLines(parts: readonly Line[]): Line {
  const { time, labels } = parts[0]!;
  const level = parts.find((part) => part.level !== "none")?.level ?? "none";
  const text = parts.map((part) => part.text.trimEnd()).join("\n");
  return { time, labels, level, text, parts };
}

function toStreamLines(lines: readonly Line[]) {
  return {
    count: lines.length,
    getCode: (row: number, offset: number) => lines[row]!.text.charCodeAt(offset),
    getText: (row: number) => lines[row]!.text,
    getTimeMs: (row: number) => lineTimeMs(lines[row]!),
  };
}

/** A level label or sharding can put the lines of one trace into several streams. */
export function getSourceLabels(stream: LabelMap): LabelMap {
  const isOwn = ([name]: string[]) => !LEVEL_LABELS.includes(name!) && !name!.endsWith("_shard__");
  return Object.fromEntries(Object.entries(stream).filter(isOwn));
}

function getStreamKey({ labels: { stream } }: Line): string {
  let key = streamKeys.get(stream);
  if (key === undefined) streamKeys.set(stream, (key = JSON.stringify(getSourceLabels(stream))));
  return key;
}
