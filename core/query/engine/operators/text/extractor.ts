/**
 * Runs the stages that read a line's text on many lines at once, and stores what they find as
 * columns. An extraction is plain data: a list of steps, which read or replace the current line.
 * `| json | line_format "{{.log}}" | logfmt` with a count by level becomes:
 *
 *     parse json, and take the next line from the column `log`
 *     replace the line
 *     parse logfmt, and keep the label `level`
 *
 * Steps know nothing of labels. ../columns/column-pipeline.ts applies their columns to those.
 */
import { toDataView } from "../../../../lib/bytes/copy.ts";
import {
  ABSENT_ROW,
  type ExtractKernel,
  MAX_COLUMNS,
  UNDECIDED_ROW,
  type WindowCodes,
} from "../../../../lib/bytes/extract-kernel.ts";
import { ADDRESS_MASK, HAS_ESCAPES } from "../../../../lib/bytes/field-scanner.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import { decodeText, sanitizeText } from "../../../../logql/stages/decode-text.ts";
import { unescapeText } from "../../../../logql/stages/json-unescape.ts";
import { compileLineFilter, type LineFilter } from "../../../../logql/stages/line-filter.ts";
import { PLACEHOLDER_VALUE } from "../../../../logql/stages/stream-classes.ts";
import type { LineFilterStage } from "../../../../logql/syntax/ast-stages.ts";
import type { Block } from "../../../../model/block.ts";
import { FIRST_VALUE, UNKNOWN } from "../../../../ports/chunk-index.ts";
import {
  ExtractedColumns,
  FILTER_FAILS,
  FILTER_PASSES,
  type GrowingColumn,
  PRESENCE_SUFFIX,
} from "./extracted-columns.ts";
import {
  compileKernelParser,
  type LineFormat,
  type ParserOptions,
  type WindowParser,
} from "./kernel-parsers.ts";

export type ExtractionStep = ReadStep | { readonly kind: "replace" | "decolorize" };

/** A step that yields columns. Equal keys mean equal columns for the same stored lines. */
export type ReadStep = ParseStep | FilterStep;

export interface ParseStep extends ParserOptions {
  readonly kind: "parse";
  readonly key: string;
  readonly format: LineFormat;
  /** The names of the fields that are needed, with PRESENCE_SUFFIX if their values are not. */
  readonly columns: readonly string[];
  /** The one of these fields whose value the next `replace` step makes the line. */
  readonly nextLine?: string;
  /** Set if the lines are distinct already, so that no value is expected to repeat. */
  readonly keepsLongValues?: boolean;
}

/** Later steps skip the rows that fail the filter. */
export interface FilterStep {
  readonly kind: "filter";
  readonly key: string;
  readonly stage: LineFilterStage;
  readonly columns: readonly [];
}

/** Rows of a block, ascending. */
export interface Lines {
  readonly block: Block;
  readonly rows: Uint32Array;
}

/** A window of fewer rows tells too little about how often its values repeat. */
const MIN_SAMPLE_ROWS = 64;
/** The stages handle long values that hardly repeat faster than a dictionary does. */
const MAX_DISTINCT_BYTES_PER_ROW = 64;
/** The limits on the columns that no query has asked for yet. */
const MAX_OTHER_COLUMNS = 32;
const MAX_OTHER_VALUES_PER_ROW = 1 / 8;

const PLACEHOLDER = toDataView(utf8(PLACEHOLDER_VALUE));
const NO_TIMES = new BigInt64Array(0);

export function isReadStep(step: ExtractionStep): step is ReadStep {
  return "key" in step;
}

/** Reads the window, and fills the columns from a row on. Returns whether that decided most rows. */
type StepRunner = (columns: ExtractedColumns, firstRow: number) => boolean;

export class Extractor {
  /** The rows of the windows in which most rows got no outcome, or a needed label no values. */
  undecidedRows = 0;
  readonly #kernel: ExtractKernel;
  readonly #steps: readonly ExtractionStep[];
  readonly #runners: readonly StepRunner[];

  constructor(kernel: ExtractKernel, steps: readonly ExtractionStep[]) {
    this.#kernel = kernel;
    this.#steps = steps;
    this.#runners = steps.filter(isReadStep).map((step): StepRunner => {
      if (step.kind === "parse") return new ParseRunner(kernel, step).run;
      const filter = compileLineFilter(step.stage);
      return (columns, firstRow) => runFilter(kernel, filter, columns.outcomes.subarray(firstRow));
    });
  }

  /** Creates empty columns for each step that reads. */
  createColumns(rows: number): ExtractedColumns[] {
    return this.#steps.filter(isReadStep).map(() => new ExtractedColumns(rows));
  }

  /** Extracts the lines into consecutive rows of the columns, from `firstRow` on. */
  extract(pieces: readonly Lines[], columns: readonly ExtractedColumns[], firstRow: number): void {
    const kernel = this.#kernel;
    let nextRow = firstRow;
    const runWindow = () => {
      this.#runSteps(columns, nextRow);
      nextRow += kernel.rows;
      kernel.clear();
    };
    kernel.clear();
    for (const { block, rows } of pieces) {
      for (let next = kernel.addLines(block, rows, 0); next < rows.length;) {
        runWindow();
        next = kernel.addLines(block, rows, next);
      }
    }
    if (kernel.rows > 0) runWindow();
  }

  #runSteps(columns: readonly ExtractedColumns[], firstRow: number): void {
    const { functions, rows } = this.#kernel;
    let index = 0;
    let isDecided = true;
    for (const { kind } of this.#steps) {
      if (kind === "replace") functions.useDerivedLines(rows);
      else if (kind === "decolorize") functions.decolorize(rows);
      else if (!this.#runners[index]!(columns[index++]!, firstRow)) isDecided = false;
    }
    if (!isDecided) this.undecidedRows += rows;
  }
}

function runFilter(kernel: ExtractKernel, filter: LineFilter, codes: Uint8Array): true {
  const { text, starts, ends } = kernel;
  const allRows = new Uint32Array(kernel.rows);
  let count = 0;
  for (let row = 0; row < allRows.length; row++) {
    if (starts[row]! > UNDECIDED_ROW) allRows[count++] = row;
    else codes[row] = starts[row]!;
  }
  const rows = allRows.subarray(0, count);
  const marks = new Uint8Array(count);
  filter.predicate.mark({ rows: kernel.rows, times: NO_TIMES, text, starts, ends }, rows, marks);
  const passingMark = Number(filter.keepsMatches);
  for (let index = 0; index < count; index++) {
    const passes = marks[index] === passingMark;
    codes[rows[index]!] = passes ? FILTER_PASSES : FILTER_FAILS;
    if (!passes) starts[rows[index]!] = ABSENT_ROW;
  }
  return true;
}

class ParseRunner {
  readonly #kernel: ExtractKernel;
  readonly #step: ParseStep;
  readonly #parser: WindowParser;

  constructor(kernel: ExtractKernel, step: ParseStep) {
    this.#kernel = kernel;
    this.#step = step;
    const fields = step.columns.map((name) =>
      name.endsWith(PRESENCE_SUFFIX) ? name.slice(0, -1) : name,
    );
    this.#parser = compileKernelParser(step.format, fields, step)!;
  }

  readonly run: StepRunner = (columns, firstRow) => {
    const kernel = this.#kernel;
    const { functions, rows } = kernel;
    const { nextLine, format, columns: wanted } = this.#step;
    const { parse, columns: found } = this.#parser;
    const usedColumns = found.omitted === undefined ? found.names.length : MAX_COLUMNS;
    for (let column = 0; column < usedColumns; column++) functions.clearColumn(rows, column);
    parse(kernel);
    const { outcomes } = kernel;
    columns.outcomes.set(outcomes, firstRow);
    columns.omitted = found.omitted;
    let isDecided =
      !outcomes.includes(UNKNOWN) || 2 * outcomes.filter((code) => code === UNKNOWN).length < rows;
    for (const [column, name] of found.names.entries()) {
      if (wanted.includes(name + PRESENCE_SUFFIX))
        storePresence(
          kernel.markPresence(column),
          columns.getField(name + PRESENCE_SUFFIX),
          firstRow,
        );
      const isWanted = wanted.includes(name);
      if (!isWanted && found.omitted?.has(name) !== false) continue;
      const window = kernel.internColumn(column);
      if (window.values.length === 2 * FIRST_VALUE && !window.codes.includes(UNKNOWN)) continue;
      const isTooLong = !this.#step.keepsLongValues && hasLongUniqueValues(window);
      if (isWanted && isTooLong) isDecided = false;
      const hasRoom = columns.fields.has(name) || columns.fields.size < MAX_OTHER_COLUMNS;
      if (isWanted || (hasRoom && !isTooLong && !exceedsPerRow(window, MAX_OTHER_VALUES_PER_ROW)))
        this.#storeValues(window, columns.getField(name), firstRow, isTooLong);
      else {
        found.omitted!.add(name);
        columns.fields.delete(name);
      }
    }
    if (nextLine !== undefined)
      functions.deriveLines(rows, found.names.indexOf(nextLine), format.kind === "unpack");
    return isDecided;
  };

  #storeValues(window: WindowCodes, column: GrowingColumn, firstRow: number, areUnknown: boolean) {
    const { view } = this.#kernel;
    const { values } = window;
    const codes = createCodeTable(window);
    const count = areUnknown ? 0 : codes.length;
    for (let code = FIRST_VALUE; code < count; code++) {
      const start = values[2 * code]!;
      const end = values[2 * code + 1]!;
      codes[code] =
        end <= ADDRESS_MASK ? column.intern(view, start, end) : this.#decode(column, start, end);
    }
    this.#kernel.translateCodes(codes);
    column.codes.set(window.codes, firstRow);
  }

  /** Interns a value that has escapes or may have invalid UTF-8, as the stages would decode it. */
  #decode(column: GrowingColumn, start: number, flaggedEnd: number): number {
    const decode = (flaggedEnd & HAS_ESCAPES) === 0 ? decodeText : unescapeText;
    const text = decode(this.#kernel.text, start, flaggedEnd & ADDRESS_MASK)!;
    const bytes = utf8("pattern" in this.#step.format ? text : sanitizeText(text));
    return column.intern(toDataView(bytes), 0, bytes.length);
  }
}

function storePresence(codes: Uint16Array, column: GrowingColumn, firstRow: number): void {
  // These are the column's only values, so they get the kernel's codes.
  column.intern(PLACEHOLDER, 0, 0);
  column.intern(PLACEHOLDER, 0, PLACEHOLDER.byteLength);
  column.codes.set(codes, firstRow);
}

/** Returns a table from the window's codes to a column's, in which every value is UNKNOWN. */
function createCodeTable({ values }: WindowCodes): Uint16Array {
  return new Uint16Array(values.length / 2).fill(UNKNOWN, UNDECIDED_ROW);
}

function exceedsPerRow({ codes, values }: WindowCodes, maxValuesPerRow: number): boolean {
  return codes.length >= MIN_SAMPLE_ROWS && values.length / 2 > maxValuesPerRow * codes.length;
}

function hasLongUniqueValues({ codes, values }: WindowCodes): boolean {
  let bytes = 0;
  for (let index = 2 * FIRST_VALUE; index < values.length; index += 2)
    bytes += (values[index + 1]! & ADDRESS_MASK) - values[index]!;
  return bytes > MAX_DISTINCT_BYTES_PER_ROW * Math.max(MIN_SAMPLE_ROWS, codes.length);
}
