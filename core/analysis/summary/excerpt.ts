/**
 * Collects an error line and the lines around it, for quoting in a log summary. The caller appends
 * the following lines one at a time until the excerpt is complete. The middle of a long stack trace
 * is replaced by "… N more lines".
 */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { readableText } from "../logfile/line-layout.ts";
import { isStackFrame } from "./classify.ts";

export interface TextLine {
  readonly text: string;
  /** The one-based line number in its file. */
  readonly number?: number | undefined;
  /**
   * The line's index among the non-blank lines of its file or stream. The lines of a multi-line
   * entry share a position.
   */
  readonly position: number;
}

const MAX_TEXT_LENGTH = 500;
/** The limit on following lines, not counting stack frames and chained exceptions. */
const MAX_PLAIN_LINES = 7;
/** The limit on all following lines, including stack frames. */
const MAX_LINES_AFTER = 20;
/** Frames kept at each end of a trace: some languages print the innermost first, others last. */
const FIRST_FRAMES = 3;
const LAST_FRAMES = 2;

/** Returns a truncated copy, because a substring would keep the whole read buffer in memory. */
export function copyText(text: string): string {
  return fromUtf8(
    utf8(text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text),
  );
}

/** Copies a line for long-term storage, keeping only the first line of its message. */
export function copyLine({ text, number, position }: TextLine): TextLine {
  return { text: copyText(readableText(text).split("\n", 1)[0]!), number, position };
}

export class Excerpt {
  readonly before: readonly TextLine[];
  readonly line: TextLine;
  readonly after: TextLine[] = [];
  readonly timeMs: number | undefined;
  #plainLineCount = 0;
  #consecutiveFrames = 0;

  constructor(before: readonly TextLine[], line: TextLine, timeMs: number | undefined) {
    this.before = before.map(copyLine);
    this.line = copyLine(line);
    this.timeMs = timeMs;
    for (const text of line.text.split("\n", 1000).slice(1))
      if (text.trim() !== "") this.append({ text, position: line.position });
  }

  /** Returns the same lines as an excerpt of `after[index]`, without those in between. */
  advance(index: number): Excerpt {
    const [next, ...rest] = this.after.slice(index);
    if (next === undefined) return this;
    const excerpt = new Excerpt([...this.before, this.line], next, this.timeMs);
    excerpt.after.push(...rest);
    return excerpt;
  }

  get isComplete(): boolean {
    return this.#plainLineCount >= MAX_PLAIN_LINES || this.after.length >= MAX_LINES_AFTER;
  }

  /**
   * Adds the next line, unless the excerpt is complete. In a long stack trace, only the first and
   * last frames are kept.
   */
  append(next: TextLine): void {
    if (this.isComplete) return;
    const line = copyLine(next);
    this.after.push(line);
    const continuesFrame = this.#consecutiveFrames > 0 && line.text.startsWith("    ");
    if (!continuesFrame && !isStackFrame(line.text)) {
      // The first line after a long stack trace counts triple, so that the excerpt ends soon after
      // the trace.
      if (!line.text.startsWith("Caused by"))
        this.#plainLineCount += this.#consecutiveFrames > FIRST_FRAMES ? 3 : 1;
      this.#consecutiveFrames = 0;
      return;
    }
    const omittedFrames = ++this.#consecutiveFrames - FIRST_FRAMES - LAST_FRAMES;
    // A marker for a single frame would save no space.
    if (omittedFrames <= 1) return;
    // Merge the two lines before the last frames: the previous marker, if any, and one more frame.
    const markerIndex = -LAST_FRAMES - 2;
    const { position } = this.after.at(markerIndex)!;
    this.after.splice(markerIndex, 2, { text: `    … ${omittedFrames} more lines`, position });
  }
}
