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
  ADDRESS_MASK,
  type ExtractKernel,
  HAS_ESCAPES,
  SELECTION,
  UNDECIDED_ROW,
  type WindowCodes,
} from "../../../../lib/bytes/extract-kernel.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import { decodeText, sanitizeText } from "../../../../logql/stages/decode-text.ts";
import { unescapeText } from "../../../../logql/stages/json-unescape.ts";
import { compileLineFilter, type LineFilter } from "../../../../logql/stages/line-filter.ts";
import type { LineFilterStage } from "../../../../logql/syntax/ast-stages.ts";
import type { Block } from "../../../../model/block.ts";
import type { ByteSearch } from "../../../../ports/byte-search.ts";
import { FIRST_VALUE, UNKNOWN } from "../../../../ports/chunk-index.ts";
import { findPackedEntry, type PackedShape } from "../columns/parsers.ts";
import {
  ExtractedColumns,
  FILTER_FAILS,
  FILTER_PASSES,
  type GrowingColumn,
} from "./extracted-columns.ts";
import { compileKernelParser } from "./kernel-parsers.ts";
import { type LineFormat, MAX_SKELETON_BYTES, type Skeleton, SkeletonReader } from "./skeletons.ts";

/** `skip-empty` leaves the rows whose line is empty to the stages. */
export type ExtractionStep = ReadStep | { readonly kind: "replace" | "decolorize" | "skip-empty" };

/** A step that yields columns. Equal keys mean equal columns for the same stored lines. */
export type ReadStep = ParseStep | FilterStep;

export interface ParseStep {
  readonly kind: "parse";
  readonly key: string;
  readonly format: LineFormat;
  /** The labels whose values are needed. */
  readonly labels: readonly string[];
  /** Whether to keep the other values too, as far as they repeat. */
  readonly keepsOthers?: boolean;
  /** The column whose value the next `replace` step makes the line, or that of `unpack`. */
  readonly nextLine?: { readonly column: string } | "entry";
}

/** Later steps skip the rows that fail the filter. */
export interface FilterStep {
  readonly kind: "filter";
  readonly key: string;
  readonly stage: LineFilterStage;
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
const MAX_SKELETONS_PER_ROW = 1 / 4;
/** The limits on the columns that no query has asked for yet. */
const MAX_OTHER_COLUMNS = 32;
const MAX_OTHER_VALUES_PER_ROW = 1 / 8;

const NO_TIMES = new BigInt64Array(0);

let positions = new Uint32Array(0);

/** Returns the numbers from 0 to `count - 1`, as a view of a shared array. */
export function listPositions(count: number): Uint32Array {
  if (positions.length < count) positions = new Uint32Array(2 * count).map((_, index) => index);
  return positions.subarray(0, count);
}

export function isReadStep(step: ExtractionStep): step is ReadStep {
  return "key" in step;
}

/** Reads the window, and fills the columns from a row on. Returns whether that decided most rows. */
type StepRunner = (columns: ExtractedColumns, firstRow: number) => boolean;

export class Extractor {
  /** The rows of the windows in which most rows got no skeleton, or a needed label no values. */
  undecidedRows = 0;
  readonly #kernel: ExtractKernel;
  readonly #steps: readonly ExtractionStep[];
  readonly #runners: readonly StepRunner[];

  constructor(kernel: ExtractKernel, steps: readonly ExtractionStep[], search: ByteSearch) {
    this.#kernel = kernel;
    this.#steps = steps;
    this.#runners = steps.filter(isReadStep).map((step): StepRunner => {
      if (step.kind === "parse") return new ParseRunner(kernel, step).run;
      const filter = compileLineFilter(step.stage, search);
      return (columns, firstRow) =>
        runFilter(kernel, filter, columns.skeletons.codes.subarray(firstRow));
    });
  }

  /** Creates empty columns for each step that reads. */
  createColumns(rows: number): ExtractedColumns[] {
    return this.#steps.filter(isReadStep).map(({ kind }) => new ExtractedColumns(kind, rows));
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
      for (let next = kernel.addLines(block, rows, 0); next < rows.length; ) {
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
      else if (kind === "skip-empty") skipEmptyLines(this.#kernel);
      else if (!this.#runners[index]!(columns[index++]!, firstRow)) isDecided = false;
    }
    if (!isDecided) this.undecidedRows += rows;
  }
}

function skipEmptyLines({ starts, ends, rows }: ExtractKernel): void {
  for (let row = 0; row < rows; row++)
    if (starts[row] === ends[row] && starts[row] !== ABSENT_ROW) starts[row] = UNDECIDED_ROW;
}

function runFilter(kernel: ExtractKernel, filter: LineFilter, codes: Uint16Array): true {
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
  readonly #labels: ReadonlySet<string>;
  readonly #parse: (kernel: ExtractKernel) => void;
  readonly #skeletons: SkeletonReader;
  /** The columns that were not asked for, and turned out to have many values. */
  readonly #skippedColumns = new Set<string>();

  constructor(kernel: ExtractKernel, step: ParseStep) {
    this.#kernel = kernel;
    this.#step = step;
    this.#labels = new Set(step.labels);
    this.#parse = compileKernelParser(step.format)!;
    this.#skeletons = new SkeletonReader(step.format);
  }

  readonly run: StepRunner = (columns, firstRow) => {
    const kernel = this.#kernel;
    const { nextLine, keepsOthers } = this.#step;
    this.#parse(kernel);
    const skeletons = this.#storeSkeletons(columns.skeletons, firstRow);
    const codes = columns.skeletons.codes.subarray(firstRow, firstRow + kernel.rows);
    let isDecided =
      !codes.includes(UNKNOWN) ||
      2 * codes.filter((code) => code === UNKNOWN).length < codes.length;
    const labelByColumn = new Map<string, string>();
    for (const { labels, columns: names } of skeletons.filter((skeleton) => skeleton !== undefined))
      for (const [slot, label] of labels.entries())
        if (keepsOthers || this.#labels.has(label)) labelByColumn.set(names[slot]!, label);
    for (const [name, label] of labelByColumn) {
      const isNeeded = this.#labels.has(label);
      const hasRoom = columns.fields.has(name) || columns.fields.size < MAX_OTHER_COLUMNS;
      if (!isNeeded && (!hasRoom || this.#skippedColumns.has(name))) continue;
      // The index -1 is SELECTION.nothing.
      kernel.select(skeletons.map((skeleton) => skeleton?.columns.indexOf(name) ?? -1));
      const window = kernel.internSelected();
      const isTooLong = hasLongUniqueValues(window);
      if (isNeeded && isTooLong) isDecided = false;
      if (isNeeded || !(isTooLong || exceedsPerRow(window, MAX_OTHER_VALUES_PER_ROW)))
        this.#storeValues(window, columns.getField(name), firstRow, isTooLong);
      else this.#skippedColumns.add(name);
    }
    if (nextLine === undefined) return isDecided;
    kernel.select(skeletons.map((skeleton) => selectNextLine(skeleton, nextLine)));
    kernel.functions.deriveLines(kernel.rows);
    return isDecided;
  };

  /** Returns the skeleton for each code of the window. */
  #storeSkeletons(column: GrowingColumn, firstRow: number): (Skeleton | undefined)[] {
    const window = this.#kernel.internSkeletons();
    const { values } = window;
    const codes = createCodeTable(window);
    const skeletons = new Array<Skeleton | undefined>(codes.length).fill(undefined);
    const count = exceedsPerRow(window, MAX_SKELETONS_PER_ROW) ? 0 : codes.length;
    for (let code = FIRST_VALUE; code < count; code++) {
      const start = values[2 * code]!;
      const end = values[2 * code + 1]! & ADDRESS_MASK;
      if (end - start > MAX_SKELETON_BYTES) continue;
      codes[code] = column.intern(this.#kernel.view, start, end);
      skeletons[code] = this.#skeletons.read(column, codes[code]!);
    }
    translateCodes(window.codes, codes, column.codes, firstRow);
    return skeletons;
  }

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
    translateCodes(window.codes, codes, column.codes, firstRow);
  }

  /** Interns a value that has escapes or may have invalid UTF-8, as the stages would decode it. */
  #decode(column: GrowingColumn, start: number, flaggedEnd: number): number {
    const decode = (flaggedEnd & HAS_ESCAPES) === 0 ? decodeText : unescapeText;
    const text = decode(this.#kernel.text, start, flaggedEnd & ADDRESS_MASK)!;
    const bytes = utf8("pattern" in this.#step.format ? text : sanitizeText(text));
    return column.intern(toDataView(bytes), 0, bytes.length);
  }
}

function selectNextLine(
  skeleton: Skeleton | undefined,
  source: NonNullable<ParseStep["nextLine"]>,
) {
  if (skeleton === undefined) return SELECTION.undecided;
  if (source === "entry")
    return findPackedEntry(skeleton.shape as PackedShape) ?? SELECTION.wholeLine;
  const slot = skeleton.columns.indexOf(source.column);
  return slot < 0 ? SELECTION.emptyText : slot;
}

/** Returns a table from the window's codes to a column's, in which every value is UNKNOWN. */
function createCodeTable({ values }: WindowCodes): Uint16Array {
  return new Uint16Array(values.length / 2).fill(UNKNOWN, UNDECIDED_ROW);
}

function translateCodes(codes: Uint16Array, table: Uint16Array, out: Uint16Array, first: number) {
  for (let row = 0; row < codes.length; row++) out[first + row] = table[codes[row]!]!;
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
