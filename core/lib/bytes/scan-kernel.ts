/**
 * Scans many log lines at once with WebAssembly SIMD functions (kernels), whose source is
 * scripts/generate/wasm/scan.as. The text is copied into the kernels' fixed memory one window at a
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
  /**
   * Takes a NUL-terminated label name. Produces the start and end offset of that JSON field's
   * value, or zeros if it has none.
   */
  | "jsonField"
  /**
   * Takes field names from `encodeWordTable`. Produces the low and high half of a 64-bit timestamp.
   */
  | "jsonTime"
  | "leadingTime"
  /** Takes level names from `encodeWordTable`. Produces the code of the line's level, and 0. */
  | "jsonLevel";

/**
 * Both results of a line have this value if the kernel could not handle it. Checking the second
 * result is sufficient.
 */
export const UNDECIDED = -1;

/** With fewer rows than this, the overhead of calling a kernel outweighs the gain. */
const MIN_ROWS = 16;

/** The start and end offsets of `count` lines in a text, in ascending order. */
interface Lines {
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly count: number;
}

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
  const kernel = count < MIN_ROWS ? null : getKernel();
  if (kernel === null) return undefined;
  const run = kernel.exports[name] as (count: number, shift: number) => void;
  if (results.length < 2 * count) results = new Int32Array(3 * count);
  kernel.argument.set(argument);
  for (let first = 0; first < count; ) {
    const from = starts[first]!;
    const limit = Math.min(count, first + kernel.starts.length);
    const end = lowerBound(ends, from + kernel.text.length, first, limit);
    if (end === first) {
      // The line is longer than a window.
      results.fill(UNDECIDED, 2 * first, 2 * first + 2);
      first++;
      continue;
    }
    kernel.text.set(text.subarray(from, ends[end - 1]));
    kernel.starts.set(starts.subarray(first, end));
    kernel.ends.set(ends.subarray(first, end));
    run(end - first, kernel.text.byteOffset - from);
    results.set(kernel.results.subarray(0, 2 * (end - first)), 2 * first);
    first = end;
  }
  return results;
}

/**
 * Finds the complete lines of one window, without their line endings. The result is valid until the
 * next call. Undefined if there is no such line, or no kernel.
 */
export function splitWindow(text: Uint8Array, from: number): Lines | undefined {
  const kernel = getKernel();
  if (kernel === null) return undefined;
  const split = kernel.exports["splitLines"] as (end: number, shift: number) => number;
  const window = text.subarray(from, from + kernel.text.length);
  kernel.text.set(window);
  const count = split(kernel.text.byteOffset + window.length, kernel.text.byteOffset - from);
  if (count === 0) return undefined;
  return { starts: kernel.starts.subarray(0, count), ends: kernel.ends.subarray(0, count), count };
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
    text: new Uint8Array(buffer, constant("TEXT"), constant("TEXT_MAX")),
  };
}
