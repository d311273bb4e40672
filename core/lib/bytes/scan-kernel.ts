/**
 * Scans many log lines at once with WebAssembly SIMD functions (kernels), whose source is
 * core/lib/bytes/kernels/scan.as. The text is copied into the kernels' fixed memory one window at a
 * time, where a window is small enough to stay in the processor's cache. A kernel handles only the
 * common cases. It reports any other line (row) as UNDECIDED, and the caller must process that line
 * in JavaScript.
 */
import { SCAN_WASM } from "./kernels.gen.ts";
import { lowerBound } from "./lower-bound.ts";
import { utf8 } from "./text.ts";
import { startKernel } from "./wasm-kernel.ts";

/** The kernels that take one byte-array argument and produce two 32-bit integers per line. */
export type RowKernel =
  /** Takes needles from `encodeNeedles`. Produces 1 if the line contains one or else 0, and 0. */
  | "searchRows"
  /**
   * Takes field names from `encodeWordTable`. Produces the low and high half of a 64-bit timestamp.
   */
  | "jsonTime"
  | "leadingTime"
  /** Takes level names from `encodeWordTable`. Produces the code of the line's level, and 0. */
  | "jsonLevel"
  /** Takes the tables that levels.as describes. Produces the code of the line's level, and 0. */
  | "keywordLevel";

/**
 * Both results of a line have this value if the kernel could not handle it. Checking the second
 * result is sufficient.
 */
export const UNDECIDED = -1;

/** With fewer rows than this, the overhead of calling a kernel outweighs the gain. */
export const MIN_KERNEL_ROWS = 16;

/** The start and end offsets of `count` lines in a text, in ascending order. */
interface Lines {
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly count: number;
}

/** Writes the bounds of lines between two addresses, and returns their number. */
type LineKernel = (start: number, end: number, addressShift: number) => number;

const NEWLINE = 10;

let results = new Int32Array(0);

/**
 * Runs a kernel on the lines. The results for line i are at indexes 2i and 2i + 1, and are valid
 * until the next call. Returns undefined if there are too few lines or WebAssembly is unavailable.
 */
export function scanRows(
  name: RowKernel,
  argument: Uint8Array,
  text: Uint8Array,
  { starts, ends, count }: Lines,
): Int32Array | undefined {
  const kernel = count < MIN_KERNEL_ROWS ? null : getKernel();
  if (kernel === null) return undefined;
  const run = kernel.exports[name] as (count: number, addressShift: number) => void;
  // Two results per line are needed, and the rest is room to grow.
  if (results.length < 2 * count) results = new Int32Array(3 * count);
  kernel.argument.set(argument);
  for (let firstRow = 0; firstRow < count;) {
    const from = starts[firstRow]!;
    const limit = Math.min(count, firstRow + kernel.starts.length);
    const end = lowerBound(ends, from + kernel.text.length, firstRow, limit);
    if (end === firstRow) {
      // The line is longer than a window.
      results.fill(UNDECIDED, 2 * firstRow, 2 * firstRow + 2);
      firstRow++;
      continue;
    }
    const addressShift = loadWindow(kernel.text, text, from, ends[end - 1]!);
    kernel.starts.set(starts.subarray(firstRow, end));
    kernel.ends.set(ends.subarray(firstRow, end));
    run(end - firstRow, addressShift);
    results.set(kernel.results.subarray(0, 2 * (end - firstRow)), 2 * firstRow);
    firstRow = end;
  }
  return results;
}

/** Like `scanRows`, for the lines with the ascending indexes `rows`. */
export function scanSelectedRows(
  name: RowKernel,
  argument: Uint8Array,
  { text, starts, ends }: Omit<Lines, "count"> & { readonly text: Uint8Array },
  rows: Uint32Array,
): Int32Array | undefined {
  const lines = { starts: gather(starts, rows), ends: gather(ends, rows), count: rows.length };
  return scanRows(name, argument, text, lines);
}

/** Returns an array whose element i is `column[rows[i]]`. It may be longer than `rows`. */
function gather(column: Uint32Array, rows: Uint32Array): Uint32Array {
  const isContiguous = rows.at(-1)! - rows[0]! === rows.length - 1;
  return isContiguous ? column.subarray(rows[0]) : rows.map((row) => column[row]!);
}

/**
 * Finds the lines of a text that contain one of the encoded needles, and reports them in batches that
 * are valid during the call. Returns false if it stopped at a line longer than a window, or if there
 * is no kernel.
 */
export function searchLines(
  needles: Uint8Array,
  text: Uint8Array,
  onLines: (lines: Lines) => void,
): boolean {
  const kernel = getKernel();
  if (kernel === null) return false;
  const search = kernel.exports["searchLines"] as LineKernel;
  const { starts, ends } = kernel;
  // A text that is already in the kernels' memory is searched as one window.
  const windowBytes = text.buffer === kernel.text.buffer ? text.length : kernel.text.length;
  kernel.argument.set(needles);
  for (let from = 0; from < text.length;) {
    const limit = from + windowBytes;
    const end = limit < text.length ? text.lastIndexOf(NEWLINE, limit - 1) + 1 : text.length;
    if (end <= from) return false;
    const addressShift = loadWindow(kernel.text, text, from, end);
    const count = search(from + addressShift, end + addressShift, addressShift);
    if (count > 0) onLines({ starts, ends, count });
    // If the kernel ran out of room for lines, it continues after the last one.
    const newline = count === starts.length ? text.indexOf(NEWLINE, ends[count - 1]) : -1;
    from = newline < 0 ? end : newline + 1;
  }
  return true;
}

/**
 * Filters a column of dictionary codes. Returns a bitmap of the rows that have `code`, or undefined
 * if there is no kernel.
 */
export function findRowsWithCode(
  codes: Uint8Array | Uint16Array | Uint32Array,
  code: number,
): Int32Array | undefined {
  const kernel = getKernel();
  if (kernel === null) return undefined;
  const filter = kernel.exports["equalCodes"] as (
    count: number,
    codeBytes: number,
    code: number,
  ) => void;
  const codeBytes = codes.BYTES_PER_ELEMENT;
  const bitmap = new Int32Array(Math.ceil(codes.length / 32));
  // The code is too large to occur in this column.
  if (code >= 256 ** codeBytes) return bitmap;
  const windowRows = kernel.text.length / codeBytes;
  for (let firstRow = 0; firstRow < codes.length; firstRow += windowRows) {
    const window = codes.subarray(firstRow, firstRow + windowRows);
    kernel.text.set(new Uint8Array(window.buffer, window.byteOffset, window.byteLength));
    filter(window.length, codeBytes, code);
    bitmap.set(kernel.results.subarray(0, Math.ceil(window.length / 32)), firstRow / 32);
  }
  // The bits past the last row may come from stale data, so they are cleared.
  const rowsInLastWord = codes.length % 32;
  if (rowsInLastWord > 0) bitmap[bitmap.length - 1]! &= ~(-1 << rowsInLastWord);
  return bitmap;
}

/**
 * Finds the complete lines of one window, without their line endings. The result is valid until the
 * next call. Undefined if there is no such line, or no kernel.
 */
export function splitWindow(text: Uint8Array, from: number): Lines | undefined {
  const kernel = getKernel();
  if (kernel === null) return undefined;
  const split = kernel.exports["splitLines"] as LineKernel;
  const end = Math.min(text.length, from + kernel.text.length);
  const addressShift = loadWindow(kernel.text, text, from, end);
  const count = split(from + addressShift, end + addressShift, addressShift);
  if (count === 0) return undefined;
  return { starts: kernel.starts, ends: kernel.ends, count };
}

/**
 * Copies text[from, end) to the window, unless it is in the kernels' memory already. Returns what to
 * add to an offset in the text to get its address.
 */
function loadWindow(window: Uint8Array, text: Uint8Array, from: number, end: number): number {
  if (text.buffer === window.buffer) return text.byteOffset;
  window.set(text.subarray(from, end));
  return window.byteOffset - from;
}

let isReadBufferTaken = false;

/**
 * Returns a buffer that the kernels scan without a copy. There is only one, and its first taker keeps
 * it. Everyone else gets undefined.
 */
export function takeReadBuffer(bytes: number): Uint8Array | undefined {
  const buffer = isReadBufferTaken ? undefined : getKernel()?.readBuffer;
  if (buffer === undefined || bytes > buffer.length) return undefined;
  isReadBufferTaken = true;
  return buffer.subarray(0, bytes);
}

const ENTRY_BYTES = 32;

/**
 * Encodes a lookup table from lower-case ASCII words of up to 30 bytes to one-byte codes. Entries
 * are 32 bytes long and sorted by word length; each starts with its word and ends with its code.
 * They follow a 32-byte header whose byte n is the number of words shorter than n.
 */
export function encodeWordTable(words: readonly (readonly [word: string, code: number])[]) {
  const table = new Uint8Array(ENTRY_BYTES * (words.length + 1));
  const sorted = words.toSorted(([a], [b]) => a.length - b.length);
  for (const [index, [word, code]] of sorted.entries()) {
    // The header counts this word for every greater length.
    table.fill(index + 1, word.length + 1, ENTRY_BYTES);
    table.set(utf8(word), ENTRY_BYTES * (index + 1));
    table[ENTRY_BYTES * (index + 2) - 1] = code;
  }
  return table;
}

/** Null if the runtime does not compile WebAssembly. */
let instance: ReturnType<typeof instantiate> | undefined;

function getKernel() {
  if (instance === undefined) instance = instantiate();
  return instance;
}

function instantiate() {
  const exports = startKernel(SCAN_WASM);
  if (exports === undefined) return null;
  const { buffer } = exports["memory"] as WebAssembly.Memory;
  const constant = (name: string) => (exports[name] as { value: number }).value;
  const rows = constant("ROWS_MAX");
  return {
    exports,
    argument: new Uint8Array(buffer).subarray(constant("ARGUMENT"), constant("STARTS")),
    starts: new Uint32Array(buffer, constant("STARTS"), rows),
    ends: new Uint32Array(buffer, constant("ENDS"), rows),
    results: new Int32Array(buffer, constant("RESULTS"), 2 * rows),
    readBuffer: new Uint8Array(buffer, constant("READ_BUFFER"), constant("READ_BUFFER_BYTES")),
    text: new Uint8Array(buffer, constant("TEXT"), constant("TEXT_MAX")),
  };
}
