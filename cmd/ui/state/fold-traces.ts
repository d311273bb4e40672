/** Folds the lines of a stack trace that were sent as separate entries into one that reads from the top. */
import { mayBeFrame, TraceLocator } from "../../../core/analysis/patterns/trace-locator.ts";
import { statedLevel } from "../../../core/lib/log-format/message-level.ts";
import { isStackFrame, normalizeLine } from "../../../core/lib/log-format/stack-trace.ts";
import {
  isRecord,
  mayStartTrace,
  RUBY_EXCEPTION,
} from "../../../core/lib/log-format/trace-syntax.ts";
import { LEVEL_LABELS } from "../../../core/model/line-level.ts";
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
const NAMES_EXCEPTION = /Error|Exception|Traceback|panic/;
/** A syntax error starts with its frame, and Python prints the exception last. */
const PYTHON_SYNTAX_ERROR = /^(?:Syntax|Indentation|Tab)Error: /;
const finished = new WeakSet<Line>();

/** The lines are in time order. A trace takes the place of its first line. */
export function foldTraces(lines: readonly Line[], isOldestFirst: boolean): readonly Line[] {
  const all = toStreamLines(lines);
  if (!lines.some((_, row) => mayBeFrame(all, row))) return lines;
  for (const stream of Map.groupBy(lines, getStreamKey).values())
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
  const source = toStreamLines(lines);
  const interruptions = new Set<Line>();
  // Examining every line would take too long, so only those near a frame are.
  for (let frame = 0, examined = 0; frame < lines.length; frame++) {
    if (!mayBeFrame(source, frame)) continue;
    const end = Math.min(lines.length, frame + MAX_INTERRUPTION_LINES);
    for (let row = Math.max(examined, frame - MAX_INTERRUPTION_LINES); row < end; row++)
      if (isInterruption(lines, row)) interruptions.add(lines[row]!);
    examined = end;
  }
  for (const line of interruptions) folds.delete(line);
  return lines.filter((line) => !interruptions.has(line));
}

/** A logger's error may introduce the exception that follows it, but no other part of a trace. */
function isInterruption(lines: readonly Line[], row: number): boolean {
  const text = normalizeLine(lines[row]!.text);
  if (!isRecord(text)) return false;
  const next = findNextPlainText(lines, row);
  // Ruby prints a cause exactly like a new exception, which is the more likely one here.
  if (RUBY_EXCEPTION.test(next)) return false;
  if (!mayStartTrace(text)) return true;
  if (NAMES_EXCEPTION.test(text)) return false;
  const isHarmless = ["trace", "debug", "info"].includes(statedLevel(text));
  return isHarmless || (/^\s/.test(next) && isStackFrame(next));
}

/** Returns the next line that is not a logger's record, or "" if there is none nearby. */
function findNextPlainText(lines: readonly Line[], row: number): string {
  const following = lines.slice(row + 1, row + MAX_INTERRUPTION_LINES);
  return following.find(({ text }) => !isRecord(normalizeLine(text)))?.text ?? "";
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
    const parts = range ? lines.slice(range.start, range.end) : [];
    if (range === undefined || lacksException(parts)) {
      folds.delete(line);
      continue;
    }
    const isSame = known?.parts?.[0] === parts[0] && known?.parts?.length === parts.length;
    const folded = isSame ? known : joinLines(parts);
    for (const part of parts) folds.set(part, folded);
    if (range.start > EDGE_LINES && range.end < lines.length - EDGE_LINES) finished.add(folded);
    row = range.end - 1;
  }
}

/** Frames without their exception, as a filter leaves them, stay as they are. */
function lacksException(parts: readonly Line[]): boolean {
  return isStackFrame(parts[0]!.text) && !PYTHON_SYNTAX_ERROR.test(parts.at(-1)!.text);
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
