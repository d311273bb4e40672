/** Marks the lines of a file that continue a record, and gives the others the whole text. */
import { MAX_TRACE_LINES } from "../../lib/log-format/stack-trace.ts";
import { RecordPieces } from "../logfile/record-pieces.ts";
import type { SummaryLine } from "./summarizer.ts";

export class RecordMarker {
  readonly #pieces: RecordPieces;
  /** The lines of the last record, which the next batch may continue. */
  #open: SummaryLine[] = [];

  constructor(isTimed: boolean) {
    this.#pieces = new RecordPieces(isTimed);
  }

  /** Returns the lines of the records that have ended, in order. */
  add(lines: readonly SummaryLine[]): SummaryLine[] {
    const ended: SummaryLine[] = [];
    for (const line of lines) {
      const level = this.#pieces.add(line.line);
      if (level === undefined || this.#open.length >= MAX_TRACE_LINES) this.#moveTo(ended);
      if (level === undefined) this.#open.push(line);
      else this.#open.push(level === "" ? { ...line, isPiece: true } : { ...line, level });
    }
    return ended;
  }

  /** Like `add`, for lines that each start a record. Only the last can be continued. */
  addStarts(lines: readonly SummaryLine[]): SummaryLine[] {
    return this.add(lines.slice(-1)).concat(lines.slice(0, -1));
  }

  /** Returns the lines of the last record. */
  finish(): SummaryLine[] {
    const ended: SummaryLine[] = [];
    this.#moveTo(ended);
    return ended;
  }

  #moveTo(ended: SummaryLine[]): void {
    const lines = this.#open;
    if (lines.length === 1) return void ended.push(lines.pop()!);
    const record = lines.map(({ line }) => line).join("\n");
    for (const line of lines.splice(0)) ended.push(line.isPiece ? line : { ...line, record });
  }
}
