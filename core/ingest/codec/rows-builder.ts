/**
 * Collects the log entries (rows) that a push decoder reads into one columnar block per stream.
 * Lines are not copied: a row stores start and end offsets into a text buffer.
 *
 * Each stream lists its metadata names and values in a table of "symbols", which may contain
 * duplicates.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { LimitExceeded } from "../../model/errors.ts";
import { setTime, setTimeHalves } from "./timestamp-column.ts";

const INITIAL_ROWS = 256;

/**
 * Limits on the lines and metadata pairs of a push. Empty ones are tiny on the wire but not in
 * memory.
 */
const MAX_ROWS = 1 << 22;
const MAX_PAIRS = 1 << 22;
/** The limit on symbols, summed over the streams of a push. */
const MAX_SYMBOLS = 1 << 20;
/** The number of symbols that a push may append without looking for an equal one. */
const MAX_UNCHECKED_SYMBOLS = 1 << 15;
const MAX_NAME_CHARS = 1 << 18;
/** The limit on streams in a push, including empty ones, which take only two bytes. */
export const MAX_STREAMS = 100_000;

const MAX_CACHED_NAMES = 10_000;

/** The metadata counters and name cache that all builders of one push share. */
export class PushMetadata {
  pairs = 0;
  symbols = 0;
  uncheckedSymbols = 0;
  readonly #names = new Map<string, string>();

  /** Normalizes a name to a valid label name, as Loki 3 does, so that queries can refer to it. */
  normalizeName(text: string): string {
    const cached = this.#names.get(text);
    if (cached !== undefined) return cached;
    if (text.length > MAX_NAME_CHARS)
      throw tooMany("characters in one metadata name", MAX_NAME_CHARS);
    if (this.#names.size === MAX_CACHED_NAMES) this.#names.clear();
    const name = metadataName(text);
    this.#names.set(text, name);
    return name;
  }
}

/**
 * For each row, add its metadata pairs and then the row itself. Call `take` to finish a stream. All
 * streams of a push get views of the same column arrays, which avoids allocations per stream.
 */
export class RowsBuilder {
  #times: BigInt64Array<ArrayBuffer>;
  /** A view of `#times` as 32-bit halves, with the low half first. */
  #timeHalves: Uint32Array<ArrayBuffer>;
  #starts: Uint32Array;
  #ends: Uint32Array;
  #rows = 0;
  #streamFirstRow = 0;

  // Metadata is rare, so its columns are created only for streams that have some.
  /** Symbols are per stream, because consumers iterate over all of a stream's symbols. */
  #symbols: string[] = [];
  /** The UTF-8 size of each symbol. */
  #symbolSizes: number[] = [];
  readonly #symbolIndexes = new Map<string, number>();
  readonly #pairs = new PairList();
  /** The index of each row's first pair within the stream, up to the last row with metadata. */
  readonly #firstPairByRow: number[] = [];
  /** The number of its elements that belong to the current stream. */
  #rowsWithFirstPair = 0;
  #streamFirstPair = 0;
  /** The map last passed to `addSharedPairs`, cached together with its symbol indexes. */
  #shared: ReadonlyMap<string, string> | undefined;
  #sharedSymbols: number[] = [];
  readonly #pushMetadata: PushMetadata;

  constructor(rows = INITIAL_ROWS, push = new PushMetadata()) {
    this.#pushMetadata = push;
    // The columns share one buffer, since creating a buffer costs more than decoding a row.
    const buffer = new ArrayBuffer(16 * rows);
    this.#times = new BigInt64Array(buffer, 0, rows);
    this.#timeHalves = new Uint32Array(buffer, 0, 2 * rows);
    this.#starts = new Uint32Array(buffer, 8 * rows, rows);
    this.#ends = new Uint32Array(buffer, 12 * rows, rows);
  }

  /** The number of rows in the current stream. */
  get rows(): number {
    return this.#rows - this.#streamFirstRow;
  }

  /** Adds a row whose line is `text[start, end)`. `nanos` may be negative or above a second. */
  add(seconds: number, nanos: number, start: number, end: number): void {
    const row = this.#appendRow(start, end);
    setTime(this.#timeHalves, row, seconds, nanos);
  }

  /** Adds a row from the 32-bit halves of its unsigned nanoseconds, clamped to 63 bits. */
  addWithTimeHalves(low: number, high: number, start: number, end: number): void {
    const row = this.#appendRow(start, end);
    const overflows = high > 0x7fffffff;
    setTimeHalves(
      this.#timeHalves,
      row,
      overflows ? 0xffffffff : low,
      overflows ? 0x7fffffff : high,
    );
  }

  /**
   * Adds metadata to the next row. Empty values are dropped, since queries treat them as absent.
   */
  addPair(name: string, value: string): void {
    if (value === "") return;
    this.addSymbolPair(this.internName(name), this.internSymbol(value));
  }

  /**
   * Adds a metadata pair to the next row, given the symbol indexes of its name and value. Symbol
   * indexes are valid until the stream ends.
   */
  addSymbolPair(name: number, value: number): void {
    this.#beginPairs(1);
    this.#pairs.add(name, value);
  }

  /** Adds pairs that many consecutive rows share. The map must not change. */
  addSharedPairs(shared: ReadonlyMap<string, string>): void {
    if (shared !== this.#shared) {
      this.#shared = shared;
      this.#sharedSymbols = [];
      for (const [name, value] of shared)
        if (value !== "") this.#sharedSymbols.push(this.internName(name), this.internSymbol(value));
    }
    const symbols = this.#sharedSymbols;
    this.#beginPairs(symbols.length / 2);
    for (let at = 0; at < symbols.length; at += 2) this.#pairs.add(symbols[at]!, symbols[at + 1]!);
  }

  /** Finishes the current stream and returns its rows, whose offsets point into `text`. */
  take(text: Uint8Array): Block {
    const first = this.#streamFirstRow;
    const last = this.#rows;
    const metadata = this.#takeMetadata(first, last);
    this.#streamFirstRow = last;
    this.#streamFirstPair = this.#pairs.count;
    this.#resetSymbols();
    const rows = last - first;
    const times = this.#times.subarray(first, last);
    const starts = this.#starts.subarray(first, last);
    const ends = this.#ends.subarray(first, last);
    if (metadata === undefined) return { rows, times, text, starts, ends };
    return { rows, times, text, starts, ends, metadata };
  }

  /** Discards the rows of the current stream. */
  drop(): void {
    this.#rows = this.#streamFirstRow;
    this.#pairs.count = this.#streamFirstPair;
    this.#resetSymbols();
  }

  /**
   * Counts the pairs against the limit, and records where the next row's pairs begin. Preceding
   * rows without metadata get empty ranges.
   */
  #beginPairs(count: number): void {
    this.#pushMetadata.pairs += count;
    if (this.#pushMetadata.pairs > MAX_PAIRS) throw tooMany("metadata pairs", MAX_PAIRS);
    while (this.#rowsWithFirstPair <= this.rows)
      this.#firstPairByRow[this.#rowsWithFirstPair++] = this.#pairs.count - this.#streamFirstPair;
  }

  #resetSymbols(): void {
    // A stream without metadata has nothing to reset.
    if (this.#rowsWithFirstPair === 0) return;
    this.#rowsWithFirstPair = 0;
    this.#shared = undefined;
    this.#symbols = [];
    this.#symbolSizes = [];
    if (this.#symbolIndexes.size > 0) this.#symbolIndexes.clear();
  }

  #appendRow(start: number, end: number): number {
    const row = this.#rows;
    if (row === MAX_ROWS) throw tooMany("lines", MAX_ROWS);
    if (row === this.#starts.length) this.#grow();
    this.#starts[row] = start;
    this.#ends[row] = end;
    this.#rows = row + 1;
    return row;
  }

  #takeMetadata(first: number, last: number): MetadataColumn | undefined {
    const count = this.#pairs.count - this.#streamFirstPair;
    if (count === 0) return undefined;
    // The end marker and any trailing rows without metadata point past the last pair.
    const pairStarts = new Uint32Array(last - first + 1);
    for (let row = 0; row < pairStarts.length; row++)
      pairStarts[row] = row < this.#rowsWithFirstPair ? this.#firstPairByRow[row]! : count;
    return {
      symbols: this.#symbols,
      symbolSizes: this.#symbolSizes,
      pairStarts,
      pairs: this.#pairs.viewFrom(this.#streamFirstPair),
    };
  }

  internName(name: string): number {
    return this.internSymbol(this.#pushMetadata.normalizeName(name));
  }

  internSymbol(text: string): number {
    const cached = this.#symbolIndexes.get(text);
    if (cached !== undefined) return cached;
    if (this.#pushMetadata.symbols++ === MAX_SYMBOLS)
      throw tooMany("distinct metadata names and values", MAX_SYMBOLS);
    this.#symbolIndexes.set(text, this.#symbols.length);
    return this.#pushSymbol(text);
  }

  appendName(name: string): number {
    return this.appendSymbol(this.#pushMetadata.normalizeName(name));
  }

  /**
   * Like `internSymbol`, for callers that recognize most repetitions themselves. What remains is
   * mostly unique IDs, for which a lookup is wasted.
   */
  appendSymbol(text: string): number {
    if (this.#pushMetadata.uncheckedSymbols === MAX_UNCHECKED_SYMBOLS)
      return this.internSymbol(text);
    this.#pushMetadata.uncheckedSymbols++;
    return this.#pushSymbol(text);
  }

  #pushSymbol(text: string): number {
    this.#symbolSizes.push(utf8Size(text));
    return this.#symbols.push(text) - 1;
  }

  /**
   * Doubles the columns. Finished streams keep their views of the old columns, which no longer
   * change.
   */
  #grow(): void {
    const rows = this.#starts.length * 2;
    const times = new BigInt64Array(rows);
    times.set(this.#times);
    this.#times = times;
    this.#timeHalves = new Uint32Array(times.buffer);
    this.#starts = growArray(this.#starts, rows);
    this.#ends = growArray(this.#ends, rows);
  }
}

/** Creates the 413 error for a per-push limit. */
export function tooMany(what: string, max: number): LimitExceeded {
  return new LimitExceeded(
    `${what} of a push`,
    `push has more than ${max} ${what}, split it into smaller pushes`,
    { status: 413 },
  );
}

// A growable column of metadata pairs, each stored as the symbol indexes of its name and value.

const NO_PAIRS = new Uint32Array(0);
const INITIAL_PAIRS = 64;

/** A growable list of metadata pairs. Each is the symbol indexes of a name and its value. */
export class PairList {
  #symbolPairs: Uint32Array;
  /** The number of pairs. Lowering it truncates the list. */
  count = 0;

  constructor(capacity = 0) {
    this.#symbolPairs = capacity === 0 ? NO_PAIRS : new Uint32Array(2 * capacity);
  }

  add(name: number, value: number): void {
    const at = 2 * this.count++;
    if (at === this.#symbolPairs.length)
      this.#symbolPairs = growArray(this.#symbolPairs, Math.max(2 * INITIAL_PAIRS, 2 * at));
    this.#symbolPairs[at] = name;
    this.#symbolPairs[at + 1] = value;
  }

  /** Returns a view of the pairs from `first` on. */
  viewFrom(first: number): Uint32Array {
    return this.#symbolPairs.subarray(2 * first, 2 * this.count);
  }
}
