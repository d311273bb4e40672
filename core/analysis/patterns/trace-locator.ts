/**
 * Finds the stack trace around a line whose shipper sent each line as an entry. Running the detector
 * on all lines would cost more than reading them, so it runs only near lines that may be frames.
 */

import { findStackTraces, MAX_TRACE_LINES } from "../../lib/log-format/stack-trace.ts";
import { introduces } from "../../lib/log-format/trace-syntax.ts";

/** Consecutive lines of one stream, oldest first. */
export interface StreamLines {
  readonly count: number;
  /** Returns a byte or character of a line, or NaN past its end. */
  getCode(row: number, offset: number): number;
  getText(row: number): string;
  getTimeMs(row: number): number;
}

/** `end` is exclusive. */
export interface LineRange {
  readonly start: number;
  readonly end: number;
}

/** The most lines of a trace before, between or after its frames. */
const MAX_MESSAGE_LINES = 10;
/** A trace is printed at once. The margin is for timestamps in whole seconds. */
const MAX_PAUSE_MS = 1000;
/** A frame belongs to a trace even if the program or its shipper stalled. */
const MAX_FRAME_PAUSE_MS = 5000;
const MAX_PATH_LENGTH = 200;
const BARE_EXCEPTION = /^(?:(?:Caused by: )?[\w.$]*(?:Error|Exception)(?:: |$)|Traceback \()/;
const SPACE = 0x20;

export class TraceLocator {
  readonly #lines: StreamLines;
  /** The last lines that were examined, because callers ask in ascending order. */
  #region: LineRange & { readonly traces: readonly LineRange[] } = { start: 0, end: 0, traces: [] };

  constructor(lines: StreamLines) {
    this.#lines = lines;
  }

  find(row: number): LineRange | undefined {
    if (row < this.#region.start || row >= this.#region.end) {
      const [before, after] = [this.#extend(row, -1), this.#extend(row, 1)];
      if (before.farthestFrame < 0 && after.farthestFrame < 0) return undefined;
      const texts = Array.from({ length: after.edge + 1 - before.edge }, (_, index) =>
        this.#lines.getText(before.edge + index),
      );
      const traces = findStackTraces(texts).map(({ start, end }) => ({
        start: before.edge + start,
        end: before.edge + end,
      }));
      // The last lines of a region can be the first of a trace beyond it.
      const end = 1 + Math.max(row, Math.min(after.farthestFrame, row + MAX_TRACE_LINES / 2));
      this.#region = { start: row, end, traces };
    }
    return this.#region.traces.find(({ start, end }) => start <= row && row < end);
  }

  /** Finds what a filter for errors leaves of a trace: the logger's message and the exceptions. */
  findWithoutFrames(row: number): LineRange | undefined {
    const lines = this.#lines;
    const continues = (next: number) =>
      next > 0 &&
      next < lines.count &&
      Math.abs(next - row) <= MAX_MESSAGE_LINES &&
      !startsRecord(lines, next) &&
      lines.getTimeMs(next) - lines.getTimeMs(next - 1) <= MAX_PAUSE_MS &&
      BARE_EXCEPTION.test(lines.getText(next));
    let [start, end] = [row, row + 1];
    while (continues(start)) start--;
    while (continues(end)) end++;
    const isTrace = end - start > 1 && introduces(lines.getText(start), lines.getText(start + 1));
    return isTrace ? { start, end } : undefined;
  }

  /** Walks to the last row that can be in one trace with `row`. */
  #extend(row: number, step: 1 | -1) {
    const lines = this.#lines;
    let farthestFrame = -1;
    let edge = row;
    for (let others = 0; ; edge += step) {
      if (mayBeFrame(lines, edge)) {
        farthestFrame = edge;
        others = 0;
      } else if (++others > MAX_MESSAGE_LINES) break;
      const later = Math.max(edge, edge + step);
      if (later === 0 || later === lines.count || Math.abs(edge - row) >= MAX_TRACE_LINES) break;
      if (startsRecord(lines, later)) break;
      const isNextToFrame = mayBeFrame(lines, later) || mayBeFrame(lines, later - 1);
      const pauseMs = Math.abs(lines.getTimeMs(later) - lines.getTimeMs(later - 1));
      if (pauseMs > (isNextToFrame ? MAX_FRAME_PAUSE_MS : MAX_PAUSE_MS)) break;
    }
    return { edge, farthestFrame };
  }
}

type Codes = Pick<StreamLines, "getCode">;

/** Frames are indented, except in Ruby's logs. A panic of Rust may have none. */
export function mayBeFrame(lines: Codes, row: number): boolean {
  if (startsRecord(lines, row)) return false;
  let end = 0;
  while (end < MAX_PATH_LENGTH && lines.getCode(row, end) > SPACE) end++;
  if (end === 0) return hasText(lines, row, 0, " ") || hasText(lines, row, 0, "\t");
  return (end > 3 && hasText(lines, row, end - 3, ":in ")) || hasText(lines, row, 0, "thread '");
}

/** Whether a line starts like JSON or a date, so that it continues no trace. */
function startsRecord(lines: Codes, row: number): boolean {
  return (
    hasText(lines, row, 0, '{"') || hasText(lines, row, 0, "20") || hasText(lines, row, 0, "[20")
  );
}

function hasText(lines: Codes, row: number, offset: number, text: string): boolean {
  for (let index = 0; index < text.length; index++)
    if (lines.getCode(row, offset + index) !== text.charCodeAt(index)) return false;
  return true;
}
