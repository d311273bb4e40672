/**
 * Parses many log lines at once with the WebAssembly kernels of core/lib/bytes/kernels/extract.as,
 * without a string or an object for any line.
 *
 * Lines (rows) are first copied into a window. A parser then splits each into a skeleton, which is
 * what remains of the line without its values, and a list of values. Lines of one kind share their
 * skeleton, so the caller reads each distinct one once, and learns where to find a field: its slot
 * in the list. Selected values get dictionary codes, or replace the lines for the next parser.
 *
 * The kernels decide only well-formed lines, and each thread has one window. It is valid until the
 * next `await`.
 */
import type { Block } from "../../model/block.ts";
import { EXTRACT_WASM } from "./kernels.gen.ts";
import { startKernel } from "./wasm-kernel.ts";

/** In place of the start of a line, and as a code: the row was dropped, or has no such value. */
export const ABSENT_ROW = 0;
/** In the same places: the row is left to the TypeScript stages. */
export const UNDECIDED_ROW = 1;

/** What to select from the rows of a skeleton, if not the value in a slot. */
export const SELECTION = { nothing: -1, emptyText: -2, wholeLine: -3, undecided: -4 } as const;

/** Flags in the end of a value. */
export const HAS_ESCAPES = 1 << 30;
const HAS_NON_ASCII = 1 << 29;
export const ADDRESS_MASK = HAS_NON_ASCII - 1;

/** The most values that a pattern or a regex may capture. */
export const MAX_CAPTURES = 64;
export const MAX_ARGUMENT_BYTES = 1 << 16;

/** Lines that are closer than this are copied together with the bytes between them. */
const MAX_GAP_BYTES = 256;

/** The dictionary codes of a window's rows. */
export interface WindowCodes {
  readonly codes: Uint16Array;
  /** The start and flagged end of the value with code c are at 2c and 2c + 1. Values may repeat. */
  readonly values: Int32Array;
}

interface KernelFunctions {
  startWindow(): void;
  readJson(rows: number, entersArrays: boolean): void;
  readLogfmt(rows: number, readsBareKeys: boolean): void;
  readPattern(rows: number, captures: number): void;
  readRegexp(rows: number, entry: number, groups: number): void;
  selectValues(rows: number): void;
  internRanges(rows: number, codes: number): number;
  deriveLines(rows: number): void;
  useDerivedLines(rows: number): void;
  decolorize(rows: number): void;
}

/** Undefined until the first use, and null if the runtime cannot run the kernels. */
let sharedKernel: ExtractKernel | null | undefined;

export function getExtractKernel(): ExtractKernel | null {
  if (sharedKernel === undefined) {
    const exports = startKernel(EXTRACT_WASM);
    sharedKernel = exports === undefined ? null : new ExtractKernel(exports);
  }
  return sharedKernel;
}

export class ExtractKernel {
  /** The whole memory, in which lines, skeletons and values have their addresses. */
  readonly text: Uint8Array;
  readonly view: DataView;
  /** The bounds of each row's current line. Setting a start to ABSENT_ROW drops the row. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly functions: KernelFunctions;
  /** The parameters of `readPattern` and `readRegexp`. */
  readonly argument: Uint8Array;
  rows = 0;
  readonly #shapes: Uint16Array;
  readonly #codes: Uint16Array;
  readonly #slots: Int32Array;
  readonly #distinct: Int32Array;
  readonly #textStart: number;
  readonly #textLimit: number;
  #textEnd = 0;

  constructor(exports: WebAssembly.Exports) {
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
    this.#shapes = new Uint16Array(buffer, constant("SHAPES"), maxRows);
    this.#codes = new Uint16Array(buffer, constant("CODES"), maxRows);
    this.#slots = new Int32Array(buffer, constant("SLOTS"), maxCodes);
    this.#distinct = new Int32Array(buffer, constant("DISTINCT"), 2 * maxCodes);
    this.#textStart = constant("TEXT");
    this.#textLimit = this.#textStart + constant("TEXT_BYTES");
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
    let index = first;
    while (index < last) {
      const from = starts[rows[index]!]!;
      const shift = this.#textEnd - from;
      const next = this.#addBounds(starts, ends, rows.subarray(index, last), shift);
      if (next > 0) {
        index += next;
        const to = ends[rows[index - 1]!]!;
        this.text.set(text.subarray(from, to), this.#textEnd);
        this.#textEnd = to + shift;
      } else if (this.#textEnd === this.#textStart) {
        // The line is longer than a window.
        this.starts[this.rows++] = UNDECIDED_ROW;
        index++;
      } else break;
    }
    return index;
  }

  /** Adds the bounds of the leading rows that fit and lie together. Returns their number. */
  #addBounds(starts: Uint32Array, ends: Uint32Array, rows: Uint32Array, shift: number): number {
    const limit = this.#textLimit - shift;
    const windowStarts = this.starts;
    const windowEnds = this.ends;
    const firstRow = this.rows;
    let end = starts[rows[0]!]!;
    let count = 0;
    for (; count < rows.length; count++) {
      const start = starts[rows[count]!]!;
      if (start < end || start - end > MAX_GAP_BYTES) break;
      end = ends[rows[count]!]!;
      if (end > limit) break;
      windowStarts[firstRow + count] = start + shift;
      windowEnds[firstRow + count] = end + shift;
    }
    this.rows += count;
    return count;
  }

  /** Call it after a parser. The codes stay valid until the next one, the values until `intern…`. */
  internSkeletons(): WindowCodes {
    return this.#intern(this.#shapes);
  }

  /** `slots` has a slot or a SELECTION for the code of each skeleton. */
  select(slots: readonly number[]): void {
    this.#slots.set(slots);
    this.functions.selectValues(this.rows);
  }

  /** Call it after `select`. The result is valid until the next call. */
  internSelected(): WindowCodes {
    return this.#intern(this.#codes);
  }

  #intern(codes: Uint16Array): WindowCodes {
    const count = this.functions.internRanges(this.rows, codes.byteOffset);
    return { codes: codes.subarray(0, this.rows), values: this.#distinct.subarray(0, 2 * count) };
  }
}
