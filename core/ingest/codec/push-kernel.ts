/**
 * Runs the push kernel (core/lib/bytes/kernels/push.as), which turns a protobuf push into the rows of
 * the write-ahead log without creating a string for their metadata. It takes a "plain" push: one in
 * the usual layout, all of whose lines are stored as they were sent. For any other, and where
 * WebAssembly is unavailable, the caller uses decode-proto.ts.
 */

import { takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { PUSH_WASM } from "../../lib/bytes/kernels.gen.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { startKernel } from "../../lib/bytes/wasm-kernel.ts";
import { MAX_INSPECTED_BYTES } from "../../lib/log-format/line-fields.ts";
import type { Block, EncodedRows, MetadataColumn } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { DETECTED_LEVEL, LEVELS } from "../../model/levels.ts";
import { BatchStream } from "../../model/push.ts";
import type { RowRange } from "../../model/row-range.ts";
import { decodeRows } from "../../storage/wal/runs.ts";

/** The kernel does not yield, so it takes only pushes of the size that agents send. */
export const MAX_PLAIN_BYTES = 4 << 20;

export interface StreamLabels {
  readonly labels: Labels;
  readonly labelText: string;
}

/** What a plain push must keep to. The bounds are inclusive. */
export interface EntryLimits {
  readonly oldest: bigint;
  readonly newest: bigint;
  readonly lineBytes: number;
  readonly pairs: number;
  readonly metadataBytes: number;
}

/** The level of each row, as an index into `FIXED_LEVELS` followed by `names`. */
export interface RowLevels {
  readonly codes: Uint8Array;
  readonly names: readonly string[];
}

export interface LevelDetector {
  /** The metadata names that may state a level, besides `detected_level`. */
  readonly names: readonly string[];
  /** The argument of levels.as. Without it, the kernel does not look for keywords itself. */
  readonly keywords: Uint8Array | undefined;
  /** Returns the level that the labels of the current stream state. */
  ofStream(): string | undefined;
  /** The offsets are the line's in the message. There is a `lookup` if its metadata may state a level. */
  ofRow(start: number, end: number, lookup?: (name: string) => string | undefined): string;
}

export interface KernelOptions {
  /** Called at the start of each stream. It returns undefined if the push is not plain. */
  readonly readLabels: (sentText: string) => StreamLabels | undefined;
  readonly limits?: EntryLimits;
  /** If it is omitted, no level is added. */
  readonly levels?: RowLevels | LevelDetector | undefined;
  /** The message as the Snappy block that was received, if that is to be forwarded. */
  readonly received?: Uint8Array | undefined;
}

export interface PlainPush {
  readonly streams: readonly PlainStream[];
  readonly batch: PlainBatch;
  /** Whether some line is not later than the one before it in its stream. */
  readonly hasTies: boolean;
}

export class PlainStream extends BatchStream {
  /** The labels as they were sent, and the bounds of the stream's field in the message. */
  readonly sentText: string;
  readonly fieldStart: number;
  readonly fieldEnd: number;

  constructor(rows: RowRange, named: StreamLabels, sentText: string, start: number, end: number) {
    super(rows, named.labels, named.labelText);
    this.sentText = sentText;
    this.fieldStart = start;
    this.fieldEnd = end;
  }
}

/** The kernel's output. Its metadata is decoded only if a tail, a shard or a pattern needs it. */
export class PlainBatch implements Block, EncodedRows {
  readonly rows: number;
  readonly text: Uint8Array;
  readonly times: BigInt64Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly offsets: Uint32Array;
  readonly pairStarts: Uint32Array;
  readonly chunkBytes: Uint32Array;
  readonly sentMetadataBytes: Uint32Array;
  readonly levels: RowLevels | undefined;
  readonly received: Uint8Array | undefined;
  #decoded: Block | undefined;
  #hashes: Int32Array | undefined;

  constructor(text: Uint8Array, rows: number, names?: string[], received?: Uint8Array) {
    const { buffer } = text;
    const timesOffset = (text.length + 7) & ~7;
    const columnBytes = 4 * (rows + 1);
    const first = timesOffset + 8 * rows;
    this.rows = rows;
    this.text = text;
    this.times = new BigInt64Array(buffer, timesOffset, rows);
    this.starts = new Uint32Array(buffer, first, rows);
    this.ends = new Uint32Array(buffer, first + columnBytes, rows);
    this.offsets = new Uint32Array(buffer, first + 2 * columnBytes, rows + 1);
    this.pairStarts = new Uint32Array(buffer, first + 3 * columnBytes, rows + 1);
    this.chunkBytes = new Uint32Array(buffer, first + 4 * columnBytes, rows + 1);
    this.sentMetadataBytes = new Uint32Array(buffer, first + 5 * columnBytes, rows + 1);
    this.levels = names && { names, codes: new Uint8Array(buffer, first + 6 * columnBytes, rows) };
    this.received = received;
  }

  get encodedRows(): EncodedRows {
    return this;
  }

  get metadata(): MetadataColumn | undefined {
    return this.decode().metadata;
  }

  decode(): Block {
    this.#decoded ??= decodeRows(this.text, this.rows);
    return this.#decoded;
  }

  get hashes(): Int32Array {
    if (this.#hashes !== undefined) return this.#hashes;
    const { exports, bytes, words, address } = kernel!;
    const { buffer, byteOffset, byteLength } = this.times;
    bytes.set(new Uint8Array(buffer, 0, byteOffset + byteLength), address.OUTPUT);
    exports.hashRows(this.rows, byteOffset);
    const first = (address.OUTPUT + byteOffset) >> 2;
    this.#hashes = words.slice(first, first + 2 * this.rows);
    return this.#hashes;
  }
}

/** The results of the kernel's callbacks that are not the code of a level. */
const GIVE_UP = -1;
const NO_LEVEL = -2;
const MODE = { omit: 0, given: 1, keywords: 2, ask: 3 } as const;

/** In the order of the codes that levels.as produces. */
export const FIXED_LEVELS: readonly string[] = ["unknown", ...LEVELS];
const MAX_LEVELS = 256;
const VALUE_ENTRY_BYTES = 32;
const NAME_ENTRY_BYTES = 16;
const NO_NAMES: readonly string[] = [];
const NO_LIMITS: EntryLimits = {
  oldest: 0n,
  newest: 2n ** 63n - 1n,
  lineBytes: MAX_PLAIN_BYTES,
  pairs: MAX_PLAIN_BYTES,
  metadataBytes: MAX_PLAIN_BYTES,
};

/** The push that the kernel is reading, for its callbacks. */
let current: KernelCall | undefined;

/** Returns undefined if the push is not plain. The result is in a buffer from the pool. */
export function encodePlainPush(
  message: Uint8Array,
  options: KernelOptions,
): PlainPush | undefined {
  if (kernel === undefined) kernel = instantiate();
  if (kernel === null || message.length > MAX_PLAIN_BYTES) return undefined;
  try {
    current = new KernelCall(kernel, message, options);
    return current.run();
  } finally {
    current = undefined;
  }
}

class KernelCall {
  readonly #kernel: Kernel;
  readonly #message: Uint8Array;
  readonly #options: KernelOptions;
  readonly #detector: LevelDetector | undefined;
  readonly #labels: StreamLabels[] = [];
  readonly #sentTexts: string[] = [];
  /** The levels that follow the fixed ones. */
  readonly #levelNames: string[] = [];

  constructor(kernel: Kernel, message: Uint8Array, options: KernelOptions) {
    const { levels } = options;
    this.#kernel = kernel;
    this.#message = message;
    this.#options = options;
    this.#detector = levels && "ofRow" in levels ? levels : undefined;
  }

  run(): PlainPush | undefined {
    const { exports, bytes, words, address } = this.#kernel;
    const { limits = NO_LIMITS, levels, received } = this.#options;
    const mode = this.#prepareLevels();
    if (mode === undefined) return undefined;
    bytes.set(this.#message, address.MESSAGE);
    const { oldest, newest, lineBytes, pairs, metadataBytes } = limits;
    exports.setLimits(oldest, newest, lineBytes, pairs, metadataBytes);
    const rows = exports.encode(this.#message.length, mode, MAX_INSPECTED_BYTES);
    if (rows <= 0 || (levels && "codes" in levels && levels.codes.length !== rows))
      return undefined;

    const summary = address.SUMMARY >> 2;
    const output = takeBuffer(words[summary + 1]!);
    output.set(bytes.subarray(address.OUTPUT, address.OUTPUT + words[summary + 1]!));
    const text = output.subarray(0, words[summary]);
    const batch = new PlainBatch(text, rows, levels && this.#levelNames, received);
    const streams: PlainStream[] = [];
    for (let word = address.STREAMS >> 2, first = 0; first < rows; word += 3) {
      const range = { batch, first, end: words[word + 2]! };
      const named = this.#labels[streams.length]!;
      const sentText = this.#sentTexts[streams.length]!;
      streams.push(new PlainStream(range, named, sentText, words[word]!, words[word + 1]!));
      first = range.end;
    }
    return { streams, batch, hasTies: words[summary + 2] !== 0 };
  }

  beginStream(start: number, end: number): number {
    const sentText = fromUtf8(this.#message, start, end);
    const named = this.#options.readLabels(sentText);
    if (named === undefined) return GIVE_UP;
    this.#labels.push(named);
    this.#sentTexts.push(sentText);
    const level = this.#detector?.ofStream();
    return level === undefined ? NO_LEVEL : this.#toCode(level);
  }

  askLevel(start: number, end: number, pairs: number): number {
    const lookup = pairs === 0 ? undefined : this.#createLookup(pairs);
    return this.#toCode(this.#detector!.ofRow(start, end, lookup));
  }

  #createLookup(pairs: number): (name: string) => string | undefined {
    const { words, address } = this.#kernel;
    const read = (word: number): string =>
      sharedTextCache.read(this.#message, words[word]!, words[word + 1]!);
    const first = address.CANDIDATES >> 2;
    const names: string[] = [];
    for (let pair = 0; pair < pairs; pair++) names.push(read(first + 4 * pair));
    return (name) => {
      const pair = names.indexOf(name);
      return pair < 0 ? undefined : read(first + 4 * pair + 2);
    };
  }

  /** Fills the kernel's tables, and returns its mode. Returns undefined if they are too small. */
  #prepareLevels(): number | undefined {
    const kernel = this.#kernel;
    const { bytes, address } = kernel;
    const { levels } = this.#options;
    if (levels === undefined) return MODE.omit;
    if ("codes" in levels) {
      if (levels.codes.length > address.ROWS_MAX) return undefined;
      const isComplete = levels.names.every((name) => this.#addLevel(name) !== GIVE_UP);
      const count = FIXED_LEVELS.length + levels.names.length;
      if (!isComplete || levels.codes.some((code) => code >= count)) return undefined;
      bytes.set(levels.codes, address.LEVELS);
      return MODE.given;
    }
    if (levels.names.length >= address.NAMES_MAX) return undefined;
    if (levels.names !== kernel.names) loadNames(kernel, levels.names);
    if (levels.keywords === undefined) return MODE.ask;
    bytes.set(levels.keywords, address.ARGUMENT);
    return MODE.keywords;
  }

  #toCode(level: string): number {
    const fixed = FIXED_LEVELS.indexOf(level);
    if (fixed >= 0) return fixed;
    const other = this.#levelNames.indexOf(level);
    return other >= 0 ? FIXED_LEVELS.length + other : this.#addLevel(level);
  }

  #addLevel(level: string): number {
    const code = FIXED_LEVELS.length + this.#levelNames.length;
    const text = utf8(level);
    if (code === MAX_LEVELS || text.length >= VALUE_ENTRY_BYTES) return GIVE_UP;
    this.#levelNames.push(level);
    loadValue(this.#kernel, code, text);
    return code;
  }
}

function loadValue({ bytes, address }: Kernel, code: number, text: Uint8Array): void {
  bytes.set([text.length, ...text], address.VALUES + VALUE_ENTRY_BYTES * code);
}

function loadNames(kernel: Kernel, names: readonly string[]): void {
  let entry = kernel.address.NAMES;
  for (const name of [DETECTED_LEVEL, ...names]) {
    const text = utf8(name);
    if (text.length === 0) continue;
    kernel.bytes.set([Math.min(text.length, 255), ...text.subarray(0, 15)], entry);
    entry += NAME_ENTRY_BYTES;
  }
  kernel.bytes[entry] = 0;
  kernel.names = names;
}

interface KernelExports {
  readonly memory: WebAssembly.Memory;
  setLimits(from: bigint, to: bigint, line: number, pairs: number, metadata: number): void;
  encode(size: number, mode: number, inspectedBytes: number): number;
  hashRows(count: number, timesOffset: number): void;
}

type Address = "ARGUMENT" | "VALUES" | "NAMES" | "CANDIDATES" | "STREAMS" | "LEVELS" | "SUMMARY";

interface Kernel {
  readonly exports: KernelExports;
  readonly bytes: Uint8Array;
  readonly words: Int32Array;
  /** The kernel's constants. */
  readonly address: Record<Address | "MESSAGE" | "OUTPUT" | "ROWS_MAX" | "NAMES_MAX", number>;
  /** The names that its table holds. */
  names: readonly string[];
}

/** Undefined before the first use, and null if WebAssembly is unavailable. */
let kernel: Kernel | null | undefined;

function instantiate(): Kernel | null {
  const env = {
    beginStream: (start: number, end: number) => current!.beginStream(start, end),
    askLevel: (start: number, end: number, pairs: number) => current!.askLevel(start, end, pairs),
  };
  const found = startKernel(PUSH_WASM, { env });
  if (found === undefined) return null;
  const exports = found as unknown as KernelExports;
  const { buffer } = exports.memory;
  const constants = Object.entries(found).map(([name, item]) => [name, Number(item)]);
  const address = Object.fromEntries(constants);
  const bytes = new Uint8Array(buffer);
  const result = { exports, bytes, words: new Int32Array(buffer), address, names: NO_NAMES };
  for (const [code, level] of FIXED_LEVELS.entries()) loadValue(result, code, utf8(level));
  loadNames(result, NO_NAMES);
  return result;
}
