/**
 * Speeds up indexing by tokenizing log lines with WebAssembly SIMD functions (kernels), whose
 * source is core/lib/bytes/kernels/tokenize.as. The index builders find the same terms and ID keys
 * without them, but no fields.
 *
 * A builder copies a batch of lines (a window) into the kernels' memory with `loadRows`, calls
 * `tokenize` or `hashIds`, and reads the result from `words`, a view of that memory as 32-bit
 * integers. The exported constants describe the layout of the result.
 */

import {
  type KeySelector,
  type ScannerModule,
  startScanners,
} from "../../lib/bytes/field-scanner.ts";
import { TOKENIZE_WASM } from "../../lib/bytes/kernels.gen.ts";
import type { Block } from "../../model/block.ts";
import { CLASSES, DIGIT, EQUALS, LETTER, NON_HEX, SPECIAL, TERM } from "./byte-classes.ts";
import { MARKERS } from "./terms.ts";

/**
 * A result is a sequence of lists, each `[end index, tag, ...items]`. These are offsets in a list.
 */
export const LIST_TAG = 1;
export const LIST_ITEMS = 2;
/**
 * The kernels cache strings that repeat, and report each as the index of its cache entry. The first
 * word of an entry is for the builder's own ID of the string. These are the offsets, in words, of
 * the string's size in bytes and of its text.
 */
export const ENTRY_SIZE = 1;
export const ENTRY_TEXT = 2;

/** The first word of a cache entry, until the builder has stored its ID there. */
export const UNRESOLVED = -1;

/** A window ends at a larger gap between two lines, so that little other text is copied. */
const MAX_GAP_BYTES = 1024;
/** The start of the memory holds the byte sets, at this distance from each other. */
const BYTE_SET_BYTES = 32;

interface KernelFunctions {
  classify(byteSet: number, bitmap: number, textEnd: number): void;
  tokenizeRows(rows: number, jsonCaller: number, logfmtCaller: number): void;
  hashIds(rows: number, gram: number, stride: number): void;
  clearCache(): void;
}

/** Undefined until the first use, and null if the runtime cannot run the kernels. */
let sharedKernel: LineKernel | null | undefined;

/** Returns this thread's instance. Its output is valid only until the next `await`. */
export function getLineKernel(): LineKernel | null {
  if (sharedKernel === undefined) {
    const module = startScanners(TOKENIZE_WASM);
    sharedKernel = module === undefined ? null : new LineKernel(module);
  }
  return sharedKernel;
}

export class LineKernel {
  /** Views of the whole memory. */
  readonly words: Int32Array;
  readonly view: DataView;
  readonly #bytes: Uint8Array;
  readonly #functions: KernelFunctions;
  readonly #layout: ReturnType<typeof readLayout>;
  /** The address of the byte set for each combination of byte classes. */
  readonly #byteSets = new Map<number, number>();
  readonly #module: ScannerModule;
  #cacheOwner: number | undefined;
  /** The number of rows in the window, and the address at which its text ends. */
  #rows = 0;
  #textEnd = 0;

  constructor(module: ScannerModule) {
    const { exports } = module;
    this.#module = module;
    const { buffer } = exports.memory as WebAssembly.Memory;
    this.words = new Int32Array(buffer);
    this.view = new DataView(buffer);
    this.#bytes = new Uint8Array(buffer);
    this.#functions = exports as unknown as KernelFunctions;
    this.#layout = readLayout(exports);
    this.words[this.#layout.hexEntry] = MARKERS.hex;
  }

  /**
   * Copies as many of the rows [first, end) as fit into the window, and returns their number. That
   * is 0 if the first line is too long.
   */
  loadRows({ text, starts, ends }: Block, first: number, end: number): number {
    const { textAddress, maxTextBytes, maxRows, boundsIndex } = this.#layout;
    const { words } = this;
    const windowStart = starts[first]!;
    let windowEnd = windowStart;
    let rows = 0;
    for (let row = first; row < end && rows < maxRows; row++, rows++) {
      const gap = starts[row]! - windowEnd;
      if (gap < 0 || gap > MAX_GAP_BYTES || ends[row]! - windowStart > maxTextBytes) break;
      windowEnd = ends[row]!;
      words[boundsIndex + 2 * rows] = textAddress + starts[row]! - windowStart;
      words[boundsIndex + 2 * rows + 1] = textAddress + windowEnd - windowStart;
    }
    this.#bytes.set(text.subarray(windowStart, windowEnd), textAddress);
    this.#rows = rows;
    this.#textEnd = textAddress + windowEnd - windowStart;
    return rows;
  }

  /**
   * Tokenizes the window, and returns the index of the first list. Each row has three lists:
   * - The entries of its terms. The tag is 1 if the line may have a byte of the class SPECIAL.
   * - Its JSON members, whose values are in `view`. The tag is the scanner's outcome.
   * - The same for logfmt.
   *
   * The cache holds the IDs of one builder, so it is cleared when the selectors change.
   */
  tokenize(json: KeySelector, logfmt: KeySelector): number {
    const owner = json.callerId;
    const layout = this.#layout;
    if (owner !== this.#cacheOwner) this.#functions.clearCache();
    this.#cacheOwner = owner;
    this.#classify(TERM | EQUALS, layout.tokenBits);
    this.#classify(LETTER, layout.letterBits);
    this.#classify(NON_HEX, layout.nonHexBits);
    this.#classify(EQUALS, layout.equalsBits);
    this.#classify(SPECIAL, layout.specialBits);
    this.#module.withSelectors(json, logfmt, () =>
      this.#functions.tokenizeRows(this.#rows, json.callerId, logfmt.callerId),
    );
    return layout.outputIndex;
  }

  /** Lists the ID keys of each row in the window, and returns the index of the first list. */
  hashIds(alphabet: number, gram: number, stride: number): number {
    this.#classify(alphabet, this.#layout.tokenBits);
    this.#classify(DIGIT, this.#layout.digitBits);
    this.#functions.hashIds(this.#rows, gram, stride);
    return this.#layout.outputIndex;
  }

  /** Marks the window's bytes that have any of the classes in a bitmap. */
  #classify(classes: number, bitmap: number): void {
    const byteSet = this.#byteSets.get(classes) ?? this.#writeByteSet(classes);
    this.#functions.classify(byteSet, bitmap, this.#textEnd);
  }

  /** Encodes a set as the `classify` kernel describes. It has either all non-ASCII bytes or none. */
  #writeByteSet(classes: number): number {
    const address = BYTE_SET_BYTES * this.#byteSets.size;
    for (let byte = 0; byte < CLASSES.length; byte++) {
      if ((CLASSES[byte]! & classes) === 0) continue;
      if (byte < 0x80) this.#bytes[address + (byte & 15)]! |= 1 << (byte >> 4);
      else this.#bytes[address + 16] = 0xff;
    }
    this.#byteSets.set(classes, address);
    return address;
  }
}

function readLayout(exports: WebAssembly.Exports) {
  const read = (name: string): number => (exports[name] as WebAssembly.Global).value;
  const readWordIndex = (name: string) => read(name) >> 2;
  return {
    maxRows: read("MAX_ROWS"),
    maxTextBytes: read("MAX_TEXT_BYTES"),
    textAddress: read("TEXT"),
    boundsIndex: readWordIndex("BOUNDS"),
    outputIndex: readWordIndex("OUTPUT"),
    hexEntry: readWordIndex("HEX_ENTRY"),
    tokenBits: read("TOKEN_BITS"),
    letterBits: read("LETTER_BITS"),
    nonHexBits: read("NON_HEX_BITS"),
    digitBits: read("DIGIT_BITS"),
    equalsBits: read("EQUALS_BITS"),
    specialBits: read("SPECIAL_BITS"),
  };
}
