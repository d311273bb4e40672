/**
 * Derives labels from the lines of a log file: the log level, values from line prefixes (such as
 * pod and container), and the current step of a CI job, which is tracked through marker lines like
 * `##[group]Run …`.
 */

import { UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { STEP_MARKERS, WRAPPERS } from "../../lib/log-format/formats.ts";
import { messageLevel } from "../../lib/log-format/message-level.ts";
import {
  DOCKER_START,
  JSON_PREFIX,
  stripColours,
  type Unwrapped,
  unwrap,
} from "../../lib/log-format/unwrap.ts";
import type { MetadataColumn } from "../../model/block.ts";
import { DETECTED_LEVEL, LEVELS } from "../../model/levels.ts";
import { MetadataBuilder } from "../../model/metadata-builder.ts";
import { createJsonLevelReader, scanJsonLevels } from "./json-level.ts";
import { type Rows, rowTexts } from "./line-splitter.ts";
import { hasTimedRecords, PieceFinder } from "./record-pieces.ts";
import { type LogRecord, mergeFields, type RecordFormat, readRecord } from "./records/record.ts";

/** A label with all fields of a record as one JSON object. It is set only for queries that read it. */
export const RECORD_LABEL = "record_fields_";
/** Holds the line while a query parses something else in its place. */
export const SAVED_LINE_LABEL = "original_line_";

/** The names of all labels that can be derived from a line. */
export const LINE_LABELS: readonly string[] = [
  DETECTED_LEVEL,
  RECORD_LABEL,
  ...new Set(WRAPPERS.flatMap(({ groups }) => groups.filter((name) => name !== "time"))),
];

/**
 * The labeller's state as plain data, so that another thread can continue from the middle of a log.
 */
export interface LabelState {
  /** The number of bytes searched for step markers so far. */
  readonly probedBytes: number;
  readonly hasSteps: boolean;
  /** The steps that are open at the start of the current buffer, innermost last. */
  readonly steps: readonly string[];
  readonly records?: RecordFormat | undefined;
  /** Whether the log's records start with a time, so that other lines continue them. */
  readonly isTimed?: boolean;
  /** The lines of the record that is open at the start of the current buffer. */
  readonly openLines?: readonly string[];
}

/**
 * If this many leading bytes have no step marker, the file is assumed not to be a CI log, and steps
 * are not tracked.
 */
const PROBE_BYTES = 1 << 20;
const MAX_STEP_NESTING = 16;
/** Substrings that every step marker contains one of. They rule out most lines cheaply. */
const STEP_HINTS = [...new Set(STEP_MARKERS.map(({ hint }) => hint))];
const ANY_STEP_HINT = new RegExp(
  STEP_HINTS.map((hint) => hint.replace(/[[\].]/g, "\\$&")).join("|"),
);

/**
 * Labels the lines of one log, buffer by buffer, and carries the open CI steps from each buffer to
 * the next.
 */
export class LineLabels {
  state: LabelState;

  constructor(state: LabelState = { probedBytes: 0, hasSteps: false, steps: [] }) {
    this.state = state;
  }

  /**
   * Checks whether the log has CI step markers. Call it with each buffer before reading its rows.
   */
  probe(text: Uint8Array): void {
    const { probedBytes, hasSteps } = this.state;
    if (hasSteps || probedBytes >= PROBE_BYTES) return;
    const head = fromUtf8(text, 0, Math.min(text.length, PROBE_BYTES - probedBytes));
    this.state = {
      ...this.state,
      probedBytes: probedBytes + text.length,
      hasSteps: STEP_HINTS.some((hint) => head.includes(hint)),
      isTimed: this.state.isTimed ?? hasTimedRecords(text),
    };
  }

  /** Whether lines can be pieces of records. The lines of CI jobs and of exports stand alone. */
  get hasPieces(): boolean {
    return !this.state.hasSteps && this.state.records === undefined;
  }

  /** Updates the open steps to the end of a buffer. Call it before processing the next buffer. */
  advancePast(text: Uint8Array): void {
    if (this.state.hasSteps)
      this.state = { ...this.state, steps: stepsAfter(this.state.steps, fromUtf8(text)) };
    const finder = this.#findPieces(text);
    if (finder !== undefined) this.state = { ...this.state, openLines: finder.finish() };
  }

  #findPieces(text: Uint8Array): PieceFinder | undefined {
    const { isTimed = false, openLines } = this.state;
    return this.hasPieces ? new PieceFinder(text, isTimed, openLines) : undefined;
  }

  /**
   * Calls `visit` with each row's message and labels. The rows must be in buffer order. A piece of a
   * record gets the level "unknown" if its words would give it another.
   */
  read(
    text: Uint8Array,
    rows: Rows,
    visit: (line: Unwrapped, row: number, record?: LogRecord, pieceLevel?: string) => void,
  ): void {
    const pieces = this.#findPieces(text);
    const { records } = this.state;
    const lineAt = rowTexts(text, rows);
    let { steps } = this.state;
    let scannedTo = 0;
    for (let row = 0; row < rows.count; row++) {
      const line = lineAt(row);
      if (this.state.hasSteps) {
        const start = rows.starts[row]!;
        // A gap longer than a line ending holds lines that were filtered out, which may have step
        // markers.
        if (start > scannedTo + 2) steps = stepsAfter(steps, fromUtf8(text, scannedTo, start));
        steps = stepsAfter(steps, line);
        scannedTo = rows.ends[row]!;
      }
      const unwrapped = withStep(unwrap(line), steps);
      const pieceLevel = findPieceLevel(pieces, line, rows.starts[row]!, unwrapped);
      visit(unwrapped, row, records && readRecord(line, records), pieceLevel);
    }
  }

  /** Returns the labels of all rows as a structured metadata column. */
  column(text: Uint8Array, rows: Rows, { hasRecordLabel = false } = {}): MetadataColumn {
    const column = new MetadataBuilder();
    const addRow = (
      { message, labels }: Unwrapped,
      _row?: number,
      record?: LogRecord,
      pieceLevel?: string,
    ) => {
      const level = record?.level ?? pieceLevel ?? messageLevel(message);
      if (hasRecordLabel && record !== undefined)
        column.add(RECORD_LABEL, mergeFields(message, record));
      if (level !== "") column.add(DETECTED_LEVEL, level);
      for (const [name, value] of labels) column.add(name, value);
      column.endRow();
    };
    const { starts, ends, count } = rows;
    const readLevel = createJsonLevelReader(text);
    if (
      !this.hasPieces ||
      this.state.isTimed ||
      count === 0 ||
      readLevel(starts[0]!, ends[0]!) === undefined
    ) {
      this.read(text, rows, addRow);
      return column.build();
    }
    // Fast path: JSON lines have no prefix, so their levels can be read from the raw bytes.
    const codes = scanJsonLevels(text, rows)?.subarray(0, 2 * count);
    if (codes !== undefined && !codes.includes(UNDECIDED)) return levelColumn(codes);
    const pieces = this.#findPieces(text);
    for (let row = 0; row < count; row++) {
      const code = codes?.[2 * row] ?? UNDECIDED;
      const level = code === UNDECIDED ? readLevel(starts[row]!, ends[row]!) : LEVEL_SYMBOLS[code];
      if (level === undefined) {
        const line = fromUtf8(text, starts[row]!, ends[row]!);
        const unwrapped = unwrap(line);
        addRow(unwrapped, row, undefined, findPieceLevel(pieces, line, starts[row]!, unwrapped));
      } else {
        column.add(DETECTED_LEVEL, level);
        column.endRow();
      }
    }
    return column.build();
  }
}

function findPieceLevel(
  pieces: PieceFinder | undefined,
  line: string,
  start: number,
  { message }: Unwrapped,
): string | undefined {
  const level = pieces?.findPieceLevel(line, start);
  return level === "" && messageLevel(message) !== "" ? "unknown" : level;
}

const LEVEL_SYMBOLS = [DETECTED_LEVEL, ...LEVELS];
/** The cached sequence 0, 1, 2, …, which serves as `pairStarts` when each row has exactly one label. */
let sequence = new Uint32Array(0);

/**
 * Builds the metadata column for rows whose only label is the level. `codes` holds [index into
 * LEVEL_SYMBOLS, 0] for each row. In the result, `pairs` holds [name, value] indexes into
 * `symbols`, and `pairStarts[row]` is the row's first pair.
 */
function levelColumn(codes: Int32Array): MetadataColumn {
  const rows = codes.length / 2;
  if (sequence.length <= rows) sequence = new Uint32Array(2 * rows).map((_, row) => row);
  const pairs = new Uint32Array(codes.length);
  // Shifting by one turns each [level, 0] into [0, level], and symbol 0 is the label's name.
  pairs.set(codes.subarray(0, -1), 1);
  return { symbols: LEVEL_SYMBOLS, pairStarts: sequence.subarray(0, rows + 1), pairs };
}

/** Adds the innermost open step as the `step` label, unless the line's prefix already set one. */
export function withStep(line: Unwrapped, steps: readonly string[]): Unwrapped {
  if (steps.length === 0 || line.labels.some(([name]) => name === "step")) return line;
  return { ...line, labels: [...line.labels, ["step", steps.at(-1)!]] };
}

/** Applies the step markers in `lines`, and returns the steps that are then open. */
export function stepsAfter(open: readonly string[], lines: string): readonly string[] {
  if (!ANY_STEP_HINT.test(lines)) return open;
  let steps = open;
  for (const line of lines.split("\n")) {
    if (!ANY_STEP_HINT.test(line)) continue;
    const message = unwrap(line).message.trimEnd();
    // GitLab ends one section and starts the next on the same line.
    const markers = STEP_MARKERS.flatMap(({ pattern, action }) =>
      Array.from(message.matchAll(pattern), (match) => ({ match, action })),
    );
    for (const { match, action } of markers.sort((a, b) => a.match.index - b.match.index)) {
      if (action === "close") steps = steps.slice(0, -1);
      else if (action === "next") steps = [match[1]!];
      else steps = [...steps.slice(-MAX_STEP_NESTING), match[1]!];
    }
  }
  return steps;
}

/**
 * What a CI system or container runtime added to the first lines of a log: Docker's JSON envelope,
 * line prefixes, and the names of the labels that these provide.
 */
export interface Wrapping {
  readonly isDocker: boolean;
  readonly hasPrefixes: boolean;
  /** Whether a JSON encoder escaped punctuation that it need not have. */
  readonly hasEscapedPunctuation: boolean;
  readonly labels: ReadonlySet<string>;
}

const PREFIXED = new RegExp(JSON_PREFIX);
const SAMPLE_BYTES = 1 << 14;

export function sampleWrapping(head: Uint8Array): Wrapping {
  const sample = fromUtf8(head, 0, Math.min(head.length, SAMPLE_BYTES));
  const lines = sample.split("\n").map(unwrap);
  const labels = new Set(lines.flatMap((line) => line.labels.map(([name]) => name)));
  const hasPrefixes =
    labels.size > 0 ||
    lines.some(({ time }) => time !== undefined) ||
    sample.split("\n").some((line) => line.includes("{") && PREFIXED.test(stripColours(line)));
  if (ANY_STEP_HINT.test(sample)) labels.add("step");
  const hasEscapedPunctuation = /\\(?:\/|u00[2-7])/.test(sample);
  return { isDocker: sample.startsWith(DOCKER_START), hasPrefixes, hasEscapedPunctuation, labels };
}
