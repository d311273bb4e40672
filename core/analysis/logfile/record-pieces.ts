/**
 * Finds the lines of a log file that continue a record, such as the frames of a stack trace. They
 * stay lines of their own, but get no level, so that a record is counted once.
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { CRI_LINE } from "../../lib/log-format/container-lines.ts";
import { normalizeLine } from "../../lib/log-format/stack-trace.ts";
import {
  continueRecord,
  openRecord,
  startsWithTime,
  type TimedRecord,
} from "../../lib/log-format/timed-record.ts";
import { dockerMessage } from "../../lib/log-format/unwrap.ts";

const NEWLINE = 10;
const SAMPLE_BYTES = 1 << 16;
/** A build log with some timestamps has more lines than this outside of records. */
const MAX_SHARE_OUTSIDE = 0.25;

/** Whether most of a log's first lines belong to records that start with a time. */
export function hasTimedRecords(head: Uint8Array): boolean {
  const lines = fromUtf8(head, 0, Math.min(head.length, SAMPLE_BYTES)).trimEnd().split("\n");
  const pieces = new RecordPieces(undefined);
  let outside = 0;
  for (const line of lines) {
    pieces.add(line);
    if (!pieces.isInRecord) outside++;
  }
  return outside <= MAX_SHARE_OUTSIDE * lines.length;
}

/** Follows the records through consecutive lines. */
export class RecordPieces {
  /** Most records have one line, so the first is only analysed when a second one arrives. */
  #record: TimedRecord | string | undefined;

  constructor(record: TimedRecord | undefined) {
    this.#record = record;
  }

  get isInRecord(): boolean {
    return this.#record !== undefined;
  }

  get record(): TimedRecord | undefined {
    return typeof this.#record === "string" ? openRecord(this.#record) : this.#record;
  }

  /**
   * Takes the next line, and returns undefined unless it continues a record. For a piece, returns
   * the level that it gives to a record without one, or else "".
   */
  add(line: string): string | undefined {
    const text = readProgramText(line);
    if (startsWithTime(text)) {
      this.#record = text;
      return undefined;
    }
    const before = this.record;
    const after = before && continueRecord(before, text);
    this.#record = after;
    if (after === undefined) return undefined;
    return after.level === before!.level ? "" : after.level;
  }
}

/**
 * Answers for selected lines of a buffer, in ascending order. It reads back only to the start of a
 * line's record, so the lines that a filter has skipped mostly stay unread.
 */
export class PieceFinder {
  readonly #text: Uint8Array;
  readonly #pieces: RecordPieces;
  /** The start of the first line that `#pieces` has not seen. */
  #offset = 0;

  /** `record` is the one that is open at the start of the buffer. */
  constructor(text: Uint8Array, record: TimedRecord | undefined) {
    this.#text = text;
    this.#pieces = new RecordPieces(record);
  }

  /** Returns what `RecordPieces.add` does for this line, which starts at `start`. */
  findPieceLevel(line: string, start: number): string | undefined {
    // A row of several lines is a whole record already.
    if (startsWithTime(readProgramText(line)) || line.includes("\n")) return undefined;
    this.#advanceTo(start);
    this.#offset = this.#findNextLine(start);
    return this.#pieces.add(line);
  }

  /** Returns the record that is open at the end of the buffer. */
  finish(): TimedRecord | undefined {
    this.#advanceTo(this.#text.length);
    return this.#pieces.record;
  }

  #advanceTo(end: number): void {
    const text = this.#text;
    let start = end;
    while (start > this.#offset) {
      const stop = start;
      start = stop < 2 ? 0 : text.lastIndexOf(NEWLINE, stop - 2) + 1;
      if (startsWithTime(readProgramText(fromUtf8(text, start, stop)))) break;
    }
    for (let next = start; start < end; start = next) {
      next = this.#findNextLine(start);
      this.#pieces.add(fromUtf8(text, start, next));
    }
  }

  #findNextLine(start: number): number {
    return this.#text.indexOf(NEWLINE, start) + 1 || this.#text.length;
  }
}

/** A container runtime puts a time before every line, which says nothing about records. */
function readProgramText(line: string): string {
  const text = line.endsWith("\n") ? line.slice(0, -1) : line;
  return normalizeLine(dockerMessage(text) ?? text.replace(CRI_LINE, ""));
}
