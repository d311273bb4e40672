/** A line with its surrounding context. Long stack traces are folded. */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { isStackFrame, readableText } from "./classify.ts";

export interface TextLine {
  readonly text: string;
  /** The one-based line number in its file. */
  readonly number?: number | undefined;
  /** Counts the non-blank lines of its source. The lines of a multi-line entry share a position. */
  readonly position: number;
}

const TEXT_MAX = 500;
/** The limit on following lines, not counting stack frames and chained exceptions. */
const PLAIN_MAX = 7;
const AFTER_MAX = 20;
/** Frames kept at each end of a trace: some languages print the innermost first, others last. */
const FIRST_FRAMES = 3;
const LAST_FRAMES = 2;

/** Returns a truncated copy, because a substring would keep the whole read buffer in memory. */
export function copyText(text: string): string {
  return fromUtf8(utf8(text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text));
}

export function copyLine({ text, number, position }: TextLine): TextLine {
  return { text: copyText(readableText(text).split("\n", 1)[0]!), number, position };
}

export class Excerpt {
  readonly before: readonly TextLine[];
  readonly line: TextLine;
  readonly after: TextLine[] = [];
  readonly timeMs: number | undefined;
  #plain = 0;
  #frames = 0;

  constructor(before: readonly TextLine[], line: TextLine, timeMs: number | undefined) {
    this.before = before.map(copyLine);
    this.line = copyLine(line);
    this.timeMs = timeMs;
    for (const text of line.text.split("\n", 1000).slice(1))
      if (text.trim() !== "") this.append({ text, position: line.position });
  }

  get isComplete(): boolean {
    return this.#plain >= PLAIN_MAX || this.after.length >= AFTER_MAX;
  }

  append(next: TextLine): void {
    if (this.isComplete) return;
    const line = copyLine(next);
    this.after.push(line);
    if (!isStackFrame(line.text) && !(this.#frames > 0 && line.text.startsWith("    "))) {
      // What follows a trace may still name the exception, but little after that belongs to it.
      if (!line.text.startsWith("Caused by")) this.#plain += this.#frames > FIRST_FRAMES ? 3 : 1;
      this.#frames = 0;
      return;
    }
    const folded = ++this.#frames - FIRST_FRAMES - LAST_FRAMES;
    if (folded <= 1) return;
    const { position } = this.after.at(-LAST_FRAMES - 2)!;
    this.after.splice(-LAST_FRAMES - 2, 2, { text: `    … ${folded} more lines`, position });
  }
}
