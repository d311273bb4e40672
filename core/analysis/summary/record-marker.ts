/** Marks the lines of a file that continue a record, and gives its first line the whole text. */
import { MAX_TRACE_LINES } from "../../lib/log-format/stack-trace.ts";
import { RecordPieces } from "../logfile/record-pieces.ts";
import type { SummaryLine } from "./summarizer.ts";

export class RecordMarker {
  readonly #pieces = new RecordPieces(undefined);
  /** The lines of the last record, which the next batch may continue. */
  #open: SummaryLine[] = [];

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

  /** Returns the lines of the last record. */
  finish(): SummaryLine[] {
    const ended: SummaryLine[] = [];
    this.#moveTo(ended);
    return ended;
  }

  #moveTo(ended: SummaryLine[]): void {
    const lines = this.#open;
    if (lines.length > 1)
      lines[0] = { ...lines[0]!, record: lines.map(({ line }) => line).join("\n") };
    for (const line of lines) ended.push(line);
    lines.length = 0;
  }
}
