/**
 * Collects the log entries (rows) that a push decoder reads into one block for all streams.
 * Lines are not copied: a row stores start and end offsets into a text buffer.
 *
 * Metadata names and values are listed in a table of "symbols", which may contain duplicates.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { Block } from "../../model/block.ts";
import { LimitExceeded } from "../../model/errors.ts";
import { setTime, setTimeHalves } from "./timestamp-column.ts";

const INITIAL_ROWS = 256;

/**
 * Limits on the lines and metadata pairs of a push. Empty ones are tiny on the wire but not in
 * memory.
 */
const MAX_ROWS = 1 << 22;
const MAX_PAIRS = 1 << 22;
/** The limit on the symbols of a push. */
const MAX_SYMBOLS = 1 << 20;
/** The number of symbols that a push may append without looking for an equal one. */
const MAX_UNCHECKED_SYMBOLS = 1 << 15;
const MAX_NAME_CHARS = 1 << 18;
/** The limit on streams in a push, including empty ones, which take only two bytes. */
export const MAX_STREAMS = 100_000;

const MAX_CACHED_NAMES = 10_000;

/** For each row, add its metadata pairs and then the row itself. */
export class RowsBuilder {
  /** The number of rows so far. */
  rows = 0;
  #times: BigInt64Array<ArrayBuffer>;
  /** A view of `#times` as 32-bit halves, with the low half first. */
  #timeHalves: Uint32Array<ArrayBuffer>;
  #starts: Uint32Array;
  #ends: Uint32Array;
  #pairStarts: Uint32Array;
  readonly #symbols: string[] = [];
  /** The UTF-8 size of each symbol. */
  readonly #symbolSizes: number[] = [];
  readonly #symbolIndexes = new Map<string, number>();
  readonly #pairs = new PairList();
  /** The map last passed to `addSharedPairs`, cached together with its symbol indexes. */
  #shared: ReadonlyMap<string, string> | undefined;
  #sharedSymbols: number[] = [];
  /** The counts that the limits of a push apply to. `truncate` does not lower them. */
  #pairCount = 0;
  #uncheckedSymbolCount = 0;
  readonly #names = new Map<string, string>();

  constructor(rows = INITIAL_ROWS) {
    // The columns share one buffer, since creating a buffer costs more than decoding a row.
    const buffer = new ArrayBuffer(20 * rows + 4);
    this.#times = new BigInt64Array(buffer, 0, rows);
    this.#timeHalves = new Uint32Array(buffer, 0, 2 * rows);
    this.#starts = new Uint32Array(buffer, 8 * rows, rows);
    this.#ends = new Uint32Array(buffer, 12 * rows, rows);
    this.#pairStarts = new Uint32Array(buffer, 16 * rows, rows + 1);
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

  /** Adds a metadata pair to the next row, given the symbol indexes of its name and value. */
  addSymbolPair(name: number, value: number): void {
    this.#countPairs(1);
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
    this.#countPairs(symbols.length / 2);
    for (let at = 0; at < symbols.length; at += 2) this.#pairs.add(symbols[at]!, symbols[at + 1]!);
  }

  /** Returns the rows, whose offsets point into `text`. The builder must not be used afterwards. */
  take(text: Uint8Array): Block {
    const { rows } = this;
    const times = this.#times.subarray(0, rows);
    const starts = this.#starts.subarray(0, rows);
    const ends = this.#ends.subarray(0, rows);
    if (this.#pairs.count === 0) return { rows, times, text, starts, ends };
    const metadata = {
      symbols: this.#symbols,
      symbolSizes: this.#symbolSizes,
      pairStarts: this.#pairStarts.subarray(0, rows + 1),
      pairs: this.#pairs.view(),
    };
    return { rows, times, text, starts, ends, metadata };
  }

  /** Discards all but the first rows. */
  truncate(rows: number): void {
    this.rows = rows;
    this.#pairs.count = this.#pairStarts[rows]!;
  }

  #countPairs(count: number): void {
    this.#pairCount += count;
    if (this.#pairCount > MAX_PAIRS) throw tooMany("metadata pairs", MAX_PAIRS);
  }

  #appendRow(start: number, end: number): number {
    const row = this.rows;
    if (row === MAX_ROWS) throw tooMany("lines", MAX_ROWS);
    if (row === this.#starts.length) this.#grow();
    this.#starts[row] = start;
    this.#ends[row] = end;
    this.#pairStarts[row + 1] = this.#pairs.count;
    this.rows = row + 1;
    return row;
  }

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

  internName(name: string): number {
    return this.internSymbol(this.normalizeName(name));
  }

  internSymbol(text: string): number {
    const cached = this.#symbolIndexes.get(text);
    if (cached !== undefined) return cached;
    if (this.#symbolIndexes.size === MAX_SYMBOLS)
      throw tooMany("distinct metadata names and values", MAX_SYMBOLS);
    this.#symbolIndexes.set(text, this.#symbols.length);
    return this.#pushSymbol(text);
  }

  appendName(name: string): number {
    return this.appendSymbol(this.normalizeName(name));
  }

  /**
   * Like `internSymbol`, for callers that recognize most repetitions themselves. What remains is
   * mostly unique IDs, for which a lookup is wasted.
   */
  appendSymbol(text: string): number {
    if (this.#uncheckedSymbolCount === MAX_UNCHECKED_SYMBOLS) return this.internSymbol(text);
    this.#uncheckedSymbolCount++;
    return this.#pushSymbol(text);
  }

  #pushSymbol(text: string): number {
    this.#symbolSizes.push(utf8Size(text));
    return this.#symbols.push(text) - 1;
  }

  #grow(): void {
    const rows = this.#starts.length * 2;
    const times = new BigInt64Array(rows);
    times.set(this.#times);
    this.#times = times;
    this.#timeHalves = new Uint32Array(times.buffer);
    this.#starts = growArray(this.#starts, rows);
    this.#ends = growArray(this.#ends, rows);
    this.#pairStarts = growArray(this.#pairStarts, rows + 1);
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

  view(): Uint32Array {
    return this.#symbolPairs.subarray(0, 2 * this.count);
  }
}
