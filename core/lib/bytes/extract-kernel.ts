/**
 * Parses many log lines at once with the WebAssembly kernels of core/lib/bytes/kernels/extract.as,
 * without a string or an object for any line.
 *
 * Lines (rows) are first copied into a window. A parser then gives each an outcome, and puts the
 * values that are wanted into numbered columns. The values of a column get dictionary codes, or
 * replace the lines for the next parser.
 *
 * The kernels decide only well-formed lines, and each thread has one window. It is valid until the
 * next `await`.
 */
import type { Block } from "../../model/block.ts";
import { type KeySelector, type ScannerModule, startScanners } from "./field-scanner.ts";
import { EXTRACT_WASM } from "./kernels.gen.ts";

/** In place of the start of a line, and as a code: the row was dropped, or has no such value. */
export const ABSENT_ROW = 0;
/** In the same places: the row is left to the TypeScript stages. */
export const UNDECIDED_ROW = 1;

/** The options of `readFields`. By default it reads JSON, and a column keeps its first value. */
export const FIELD_OPTIONS = {
  logfmt: 1,
  /** Whitespace may precede the object. */
  skipsIndent: 2,
  /** An error within any array makes the line undecided. */
  checksArrays: 4,
  keepsLast: 8,
  /** A second value makes the cell undecided. */
  keepsNoRepeat: 16,
} as const;

/** The most values that a parser may take from a line. */
export const MAX_COLUMNS = 64;
export const MAX_ARGUMENT_BYTES = 1 << 16;

/** The dictionary codes of a window's rows. */
export interface WindowCodes {
  readonly codes: Uint16Array;
  /** The start and flagged end of the value with code c are at 2c and 2c + 1. Values may repeat. */
  readonly values: Int32Array;
}

interface KernelFunctions {
  startWindow(): void;
  placeLines(first: number, last: number, address: number): number;
  translateCodes(rows: number): void;
  clearColumn(rows: number, column: number): void;
  readFields(rows: number, caller: number, options: number, wanted: number): void;
  readPattern(rows: number, captures: number): void;
  readRegexp(rows: number, entry: number, groups: number): void;
  markPresence(rows: number, column: number): void;
  internCells(rows: number, column: number): number;
  deriveLines(rows: number, column: number, keepsLine: boolean): void;
  useDerivedLines(rows: number): void;
  decolorize(rows: number): void;
}

/** Undefined until the first use, and null if the runtime cannot run the kernels. */
let sharedKernel: ExtractKernel | null | undefined;

export function getExtractKernel(): ExtractKernel | null {
  if (sharedKernel === undefined) {
    const module = startScanners(EXTRACT_WASM);
    sharedKernel = module === undefined ? null : new ExtractKernel(module);
  }
  return sharedKernel;
}

export class ExtractKernel {
  /** The whole memory, in which lines and values have their addresses. */
  readonly text: Uint8Array;
  readonly view: DataView;
  /** The bounds of each row's current line. Setting a start to ABSENT_ROW drops the row. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly functions: KernelFunctions;
  /** The parameters of `readPattern` and `readRegexp`. */
  readonly argument: Uint8Array;
  rows = 0;
  readonly #outcomes: Uint8Array;
  readonly #codes: Uint16Array;
  readonly #module: ScannerModule;
  readonly #distinct: Int32Array;
  readonly #textStart: number;
  readonly #codeTable: Uint16Array;
  #textEnd = 0;

  constructor(module: ScannerModule) {
    const { exports } = module;
    const { buffer } = exports["memory"] as WebAssembly.Memory;
    const constant = (name: string): number => (exports[name] as WebAssembly.Global).value;
    const maxRows = constant("MAX_ROWS");
    const maxCodes = UNDECIDED_ROW + 1 + maxRows;
    this.text = new Uint8Array(buffer);
    this.view = new DataView(buffer);
    this.starts = new Uint32Array(buffer, constant("STARTS"), maxRows);
    this.ends = new Uint32Array(buffer, constant("ENDS"), maxRows);
    this.functions = exports as unknown as KernelFunctions;
    this.argument = new Uint8Array(buffer, constant("ARGUMENT"), MAX_ARGUMENT_BYTES);
    this.#outcomes = new Uint8Array(buffer, constant("OUTCOMES"), maxRows);
    this.#codes = new Uint16Array(buffer, constant("CODES"), maxRows);
    this.#module = module;
    this.#distinct = new Int32Array(buffer, constant("DISTINCT"), 2 * maxCodes);
    this.#textStart = constant("TEXT");
    this.#codeTable = new Uint16Array(buffer, constant("HASH_TABLE"), maxCodes);
  }

  clear(): void {
    this.rows = 0;
    this.#textEnd = this.#textStart;
    this.functions.startWindow();
  }

  /**
   * Appends lines to the window until it is full, starting with `rows[first]`. Returns the index of
   * the first that it left out. An empty window takes one at least.
   */
  addLines({ text, starts, ends }: Block, rows: Uint32Array, first: number): number {
    const last = Math.min(rows.length, first + this.starts.length - this.rows);
    const endRow = this.rows + last - first;
    gatherInto(this.starts, this.rows, starts, rows.subarray(first, last));
    gatherInto(this.ends, this.rows, ends, rows.subarray(first, last));
    let index = first;
    while (index < last) {
      const from = starts[rows[index]!]!;
      const next = this.functions.placeLines(this.rows, endRow, this.#textEnd) - this.rows;
      if (next > 0) {
        this.rows += next;
        index += next;
        const to = ends[rows[index - 1]!]!;
        this.text.set(text.subarray(from, to), this.#textEnd);
        this.#textEnd += to - from;
      } else if (this.#textEnd === this.#textStart) {
        // The line is longer than a window.
        this.starts[this.rows++] = UNDECIDED_ROW;
        index++;
      } else break;
    }
    return index;
  }

  /**
   * Scans the lines into columns that have been cleared. A key's ID, modulo MAX_COLUMNS, is its
   * column. Unless `wanted` is 0, a line is read only until so many columns have a value.
   */
  readFields(selector: KeySelector, options: number, wanted: number): void {
    this.#module.withSelectors(selector, selector, () =>
      this.functions.readFields(this.rows, selector.callerId, options, wanted),
    );
  }

  /** For each row, one of the two markers, or 2 plus the outcome of the last parser. */
  get outcomes(): Uint8Array {
    return this.#outcomes.subarray(0, this.rows);
  }

  /** The result is valid until the next call of this or of `markPresence`. */
  internColumn(column: number): WindowCodes {
    const count = this.functions.internCells(this.rows, column);
    return {
      codes: this.#codes.subarray(0, this.rows),
      values: this.#distinct.subarray(0, 2 * count),
    };
  }

  /** Replaces each code of the column that was interned last by its entry in the table. */
  translateCodes(table: Uint16Array): void {
    this.#codeTable.set(table);
    this.functions.translateCodes(this.rows);
  }

  /** Returns the code 2 for an empty value, and 3 for any other. */
  markPresence(column: number): Uint16Array {
    this.functions.markPresence(this.rows, column);
    return this.#codes.subarray(0, this.rows);
  }
}

/** Writes the values that a column has in the ascending `rows` to `out`, from `offset` on. */
function gatherInto(out: Uint32Array, offset: number, column: Uint32Array, rows: Uint32Array) {
  const first = rows[0]!;
  if (rows[rows.length - 1] === first + rows.length - 1)
    out.set(column.subarray(first, first + rows.length), offset);
  else
    for (let index = 0; index < rows.length; index++) out[offset + index] = column[rows[index]!]!;
}
