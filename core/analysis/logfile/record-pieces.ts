/**
 * Finds the lines of a log file that continue a record, such as the frames of a stack trace. They
 * stay lines of their own, but only one line of a record has its level, so that it is counted once.
 *
 * The records are those that the collector joins. A line is judged by the lines before it alone,
 * so the result does not depend on where a buffer ends.
 */

import { fromUtf8 } from "../../lib/bytes/text.ts";
import { CRI_LINE } from "../../lib/log-format/container-lines.ts";
import { lineLevel } from "../../lib/log-format/line-level.ts";
import {
  continuationLevel,
  isErrorLevel,
  MAX_SEARCHED_LINES,
} from "../../lib/log-format/message-level.ts";
import { RecordGrouper } from "../../lib/log-format/record-grouper.ts";
import { MAX_UNDECIDED_LINES, normalizeLine } from "../../lib/log-format/stack-trace.ts";
import {
  continueRecord,
  openRecord,
  startsWithTime,
  type TimedRecord,
} from "../../lib/log-format/timed-record.ts";
import { findSyntax, isFrame, isRecord, mayShowTrace } from "../../lib/log-format/trace-syntax.ts";
import { dockerMessage } from "../../lib/log-format/unwrap.ts";
import type { Rows } from "./line-splitter.ts";

const NEWLINE = 10;
const QUOTE = 0x22;
const LETTER_L = 0x6c;
const OPEN_BRACE = 0x7b;
const SAMPLE_BYTES = 1 << 16;
/** A build log with some timestamps has more lines than this outside of records. */
const MAX_SHARE_OUTSIDE = 0.25;
const MAX_SKIPPED_LINES = 1000;
/** The commonest starts of records, which neither a container runtime nor PM2 puts before a line. */
const ISO_RECORD = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d{1,9})?Z? [\w[](?!td)/;
const JSON_RECORD = /^\{"(?!log":)/;

/** Whether most of a log's first lines belong to records that start with a time. */
export function hasTimedRecords(head: Uint8Array): boolean {
  const lines = fromUtf8(head, 0, Math.min(head.length, SAMPLE_BYTES)).trimEnd().split("\n");
  let record: TimedRecord | string | undefined;
  let outside = 0;
  for (const text of lines.map(readProgramText)) {
    if (startsWithTime(text)) record = text;
    else if (record !== undefined)
      record = continueRecord(typeof record === "string" ? openRecord(record) : record, text);
    if (record === undefined) outside++;
  }
  return outside <= MAX_SHARE_OUTSIDE * lines.length;
}

interface Line {
  readonly text: string;
  /** What `RecordPieces.add` returned for the line. */
  pieceLevel: string | undefined;
}

/** Follows the records through consecutive lines. */
export class RecordPieces {
  readonly #isTimed: boolean;
  readonly #grouper: RecordGrouper<Line>;
  /** Most records have one line, so the first is only analysed when a second one arrives. */
  #firstText: string | undefined;
  /** Set while `#firstText` is still the line as it was added. */
  #isFirstRaw = false;
  /**
   * Outside of traces in a log without times, lines that show no trace wait here, because only the
   * last of them have a bearing on one that does.
   */
  #skipped: string[] | undefined;
  /** The lines that the grouper has not emitted. */
  readonly #pending: Line[] = [];
  /** The first line of the last record that had a piece, and that record's level so far. */
  #known: { readonly first: Line; readonly level: string } | undefined;

  /** `openLines` are those of another instance, whose work this one continues. */
  constructor(isTimed: boolean, openLines: readonly string[] = []) {
    this.#isTimed = isTimed;
    this.#grouper = new RecordGrouper((group) => this.#pending.splice(0, group.length), isTimed);
    for (const text of openLines) this.#addText(text);
  }

  /** The last lines that have a bearing on the next one. */
  get openLines(): string[] {
    this.#catchUp();
    return this.#firstText === undefined
      ? this.#pending.map(({ text }) => text)
      : [this.#firstText];
  }

  /**
   * Takes the next line, and returns undefined unless it continues a record. For a piece, returns
   * the record's level if no earlier line has shown it, or else "".
   */
  add(line: string): string | undefined {
    if (isEvidentRecord(line, this.#isTimed)) return this.#startRecord(line, true);
    const text = readProgramText(line);
    const isPlain = !this.#isTimed && !mayShowTrace(text);
    if (isPlain && this.#skipped !== undefined) {
      if (this.#skipped.push(text) > MAX_SKIPPED_LINES)
        this.#skipped = this.#skipped.slice(-MAX_UNDECIDED_LINES - 1);
      return undefined;
    }
    if (!startsRecord(text, this.#isTimed)) this.#catchUp();
    const level = this.#addText(text);
    if (isPlain && !this.#grouper.isInTrace) this.#skipped = [];
    return level;
  }

  #startRecord(text: string, isRaw: boolean): undefined {
    if (this.#pending.length > 0) this.#grouper.flush();
    this.#firstText = text;
    this.#isFirstRaw = isRaw;
    this.#skipped = undefined;
  }

  #catchUp(): void {
    if (this.#isFirstRaw) this.#firstText = readProgramText(this.#firstText!);
    this.#isFirstRaw = false;
    const skipped = this.#skipped;
    if (skipped === undefined) return;
    this.#skipped = undefined;
    if (skipped.length > MAX_UNDECIDED_LINES) {
      this.#grouper.flush();
      this.#firstText = undefined;
    }
    for (const text of skipped.slice(-MAX_UNDECIDED_LINES)) this.#addText(text);
  }

  #addText(text: string): string | undefined {
    if (startsRecord(text, this.#isTimed)) return this.#startRecord(text, false);
    if (this.#firstText !== undefined) this.#group(this.#firstText);
    this.#firstText = undefined;
    const line = this.#group(text);
    const record = this.#grouper.getOpenRecord();
    if (record.length > 1) line.pieceLevel = this.#findPieceLevel(record);
    return line.pieceLevel;
  }

  #group(text: string): Line {
    const line = { text, pieceLevel: undefined };
    this.#pending.push(line);
    this.#grouper.add(line, text);
    return line;
  }

  #findPieceLevel(record: readonly Line[]): string {
    const first = record[0]!;
    if (this.#known?.first === first) {
      if (this.#known.level !== "" || record.length > MAX_SEARCHED_LINES) return "";
      this.#known = { first, level: continuationLevel(record.at(-1)!.text) };
      return this.#known.level;
    }
    const found = lineLevel(record.map(({ text }) => text).join("\n"));
    const level = found === "unknown" ? "" : found;
    this.#known = { first, level };
    // A trace is recognised after its first lines, which have kept the levels of their own words.
    const isShown = record.slice(0, -1).some(({ text, pieceLevel }) => {
      const shown = pieceLevel ?? lineLevel(text);
      return shown === level || isErrorLevel(shown);
    });
    return isShown ? "" : level;
  }
}

/**
 * Answers for selected lines of a buffer, in ascending order. It reads back only to the start of a
 * line's record, so the lines that a filter has skipped mostly stay unread.
 */
export class PieceFinder {
  readonly #text: Uint8Array;
  readonly #isTimed: boolean;
  #pieces: RecordPieces;
  /** The start of the first line that `#pieces` has not seen. */
  #offset = 0;

  /** `openLines` is what `finish` returned for the buffer before. */
  constructor(text: Uint8Array, isTimed: boolean, openLines: readonly string[] | undefined) {
    this.#text = text;
    this.#isTimed = isTimed;
    this.#pieces = new RecordPieces(isTimed, openLines);
  }

  /** Returns what `RecordPieces.add` does for this line, which starts at `start`. */
  findPieceLevel(line: string, start: number): string | undefined {
    // A row of several lines is a whole record already.
    if (isEvidentRecord(line, this.#isTimed) || line.includes("\n")) return undefined;
    if (start !== this.#offset) {
      if (startsRecord(readProgramText(line), this.#isTimed)) return undefined;
      this.#advanceTo(start);
    }
    this.#offset = this.#findNextLine(start);
    return this.#pieces.add(line);
  }

  finish(): string[] {
    this.#advanceTo(this.#text.length);
    return this.#pieces.openLines;
  }

  #advanceTo(end: number): void {
    let start = this.#findFreshStart(end);
    if (start > this.#offset) this.#pieces = new RecordPieces(this.#isTimed);
    for (let next = start; start < end; start = next) {
      next = this.#findNextLine(start);
      this.#pieces.add(fromUtf8(this.#text, start, next));
    }
  }

  /** Returns the start of a line before which nothing has a bearing on the line at `end`. */
  #findFreshStart(end: number): number {
    let start = end;
    // A trace spans only so many lines that are neither indented nor its frames.
    for (let plainLines = 0; start > this.#offset && plainLines <= MAX_UNDECIDED_LINES + 2;) {
      const stop = start;
      start = stop < 2 ? 0 : this.#text.lastIndexOf(NEWLINE, stop - 2) + 1;
      const text = readProgramText(fromUtf8(this.#text, start, stop));
      if (startsRecord(text, this.#isTimed)) break;
      if (this.#isTimed || (mayShowTrace(text) && (isFrame(text) || findSyntax(text))))
        plainLines = 0;
      else if (/^\S/.test(text)) plainLines++;
    }
    return start;
  }

  #findNextLine(start: number): number {
    return this.#text.indexOf(NEWLINE, start) + 1 || this.#text.length;
  }
}

/**
 * Whether all rows match JSON_RECORD, and so each starts a record in a log that is not timed. It
 * reads a few bytes of a row, which is much faster than to test a string. It may miss some.
 */
export function areJsonRecords(text: Uint8Array, { starts, count }: Rows): boolean {
  for (let row = 0; row < count; row++) {
    const start = starts[row]!;
    if (text[start] !== OPEN_BRACE || text[start + 1] !== QUOTE) return false;
    if (text[start + 2] === LETTER_L && text[start + '{"log'.length] === QUOTE) return false;
  }
  return true;
}

/** Whether a line starts a record, whatever precedes it. */
function startsRecord(text: string, isTimed: boolean): boolean {
  return isTimed ? startsWithTime(text) : isRecord(text);
}

/** A quick test of a line as it is. If it fails, the line may still start a record. */
function isEvidentRecord(line: string, isTimed: boolean): boolean {
  return ISO_RECORD.test(line) || (!isTimed && JSON_RECORD.test(line));
}

/** A container runtime puts a time before every line, which says nothing about records. */
function readProgramText(line: string): string {
  const text = line.endsWith("\n") ? line.slice(0, -1) : line;
  return normalizeLine(
    dockerMessage(text) ?? (text[4] === "-" ? text.replace(CRI_LINE, "") : text),
  );
}
