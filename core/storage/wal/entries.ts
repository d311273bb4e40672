/**
 * Encodes and decodes the log entries ("rows") in a write-ahead log record. Each row is a timestamp
 * (in Loki's records, a delta from the first entry's, `base`), the length-prefixed line, a count of metadata
 * pairs, and their names and values. Deltas are computed in 32-bit halves, because a BigInt per row
 * would dominate the cost.
 *
 * In memory, row i has the metadata pairs from `pairStarts[i]` up to `pairStarts[i + 1]`, each being two
 * indexes into `symbols`.
 */
import { getViews } from "../../lib/bytes/block-views.ts";
import { areRangesEqual, growArray, toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { RowRange } from "../../model/row-range.ts";

/** Writes the streams of one record. */
export class RowWriter {
  readonly #out: ByteWriter;
  readonly #metadataWriter = new MetadataWriter();

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  /** Writes a stream's row count and rows. */
  write({ batch, first, end }: RowRange): void {
    const { starts, ends, encodedRows: encoded } = batch;
    const out = this.#out;
    // Each timestamp is viewed as two 32-bit words, low word first.
    const { lanes: timeWords, text } = getViews(batch);
    out.uvarint(end - first);
    if (encoded !== undefined) {
      out.copy(text, encoded.offsets[first]!, encoded.offsets[end]!);
      return;
    }
    const { metadata } = batch;
    if (metadata !== undefined) this.#metadataWriter.useSymbols(metadata.symbols);
    for (let row = first; row < end; row++) {
      out.varint64From(timeWords, row);
      out.uvarint(ends[row]! - starts[row]!);
      out.copy(text, starts[row]!, ends[row]!);
      if (metadata === undefined) out.u8(0);
      else this.#metadataWriter.write(out, metadata, row);
    }
  }
}

const NO_BOUNDS = new Int32Array(0);

/**
 * Writes structured metadata. Each string is UTF-8-encoded once; later uses copy its bytes from
 * earlier in the output, combining adjacent strings into one copy.
 */
class MetadataWriter {
  /**
   * The start and end offset of each symbol in the output. The end is 0 until the symbol is first
   * written.
   */
  #bounds: Int32Array = NO_BOUNDS;
  /** Streams of one batch may alternate with others, and its table may be large. */
  readonly #boundsBySymbols = new Map<readonly string[], Int32Array>();

  useSymbols(symbols: readonly string[]): void {
    const create = () => new Int32Array(2 * symbols.length + 2);
    this.#bounds = this.#boundsBySymbols.getOrInsertComputed(symbols, create);
  }

  write(out: ByteWriter, { symbols, pairStarts, pairs }: MetadataColumn, row: number): void {
    const bounds = this.#bounds;
    const end = 2 * pairStarts[row + 1]!;
    out.uvarint(pairStarts[row + 1]! - pairStarts[row]!);
    for (let index = 2 * pairStarts[row]!; index < end;) {
      // All out-of-range symbols share one extra slot, and are written as the empty string.
      const symbol = Math.min(pairs[index++]!, symbols.length);
      let copyEnd = bounds[2 * symbol + 1]!;
      if (copyEnd === 0) {
        bounds[2 * symbol] = out.size;
        out.string(symbols[symbol] ?? "");
        bounds[2 * symbol + 1] = out.size;
        continue;
      }
      // Extend the copy while the next symbol's bytes directly follow it in the output.
      while (
        index < end &&
        pairs[index]! < symbols.length &&
        bounds[2 * pairs[index]!] === copyEnd
      ) {
        copyEnd = bounds[2 * pairs[index]! + 1]!;
        index++;
      }
      out.append(out, bounds[2 * symbol], copyEnd);
    }
  }
}

/** What the rows of one record have in common. */
export interface RowEncoding {
  readonly baseLow: number;
  readonly baseHigh: number;
  readonly hasMetadata: boolean;
}

export function createRowEncoding(base: bigint, options: { metadata: boolean }): RowEncoding {
  const [baseLow, baseHigh] = splitInt64(base);
  return { baseLow, baseHigh, hasMetadata: options.metadata };
}

const INITIAL_ROWS = 128;
/** A reader recognizes this many metadata names, and the latest value of each. */
const MAX_KNOWN_NAMES = 48;

/** A name and its latest value: where each is encoded, and its index among the symbols. */
interface KnownPair {
  nameOffset: number;
  name: number;
  valueOffset: number;
  value: number;
}

/** Reads the rows of several streams into one batch, whose lines point into the given bytes. */
export class RowReader {
  /** The number of rows so far. */
  rows = 0;
  readonly #cursor: ByteCursor;
  readonly #view: DataView;
  #timeWords: Uint32Array;
  #starts: Uint32Array;
  #ends: Uint32Array;
  #pairStarts: Uint32Array;
  #pairs: Uint32Array;
  /** Most symbols are unique IDs. They are decoded together, and may contain duplicates. */
  readonly #symbols = new ByteWriter();
  readonly #symbolSizes: number[] = [];
  readonly #known: KnownPair[] = [];
  readonly #skipsMetadata: boolean;

  constructor(bytes: Uint8Array, rows = INITIAL_ROWS, skipsMetadata = false) {
    this.#skipsMetadata = skipsMetadata;
    this.#cursor = new ByteCursor(bytes);
    this.#view = toDataView(bytes);
    // The columns share one buffer, since creating a buffer costs more than decoding a row.
    const columns = new Uint32Array(9 * rows + 1);
    this.#timeWords = columns.subarray(0, 2 * rows);
    this.#starts = columns.subarray(2 * rows, 3 * rows);
    this.#ends = columns.subarray(3 * rows, 4 * rows);
    this.#pairStarts = columns.subarray(4 * rows, 5 * rows + 1);
    this.#pairs = columns.subarray(5 * rows + 1);
  }

  /** Reads a row count and the rows, and returns where they end. Throws Corrupt. */
  read(offset: number, encoding: RowEncoding): number {
    const cursor = this.#cursor;
    cursor.offset = offset;
    const count = cursor.uvarint();
    // A row takes at least two bytes.
    if (count > cursor.remaining / 2)
      throw new Corrupt(`${count} entries in ${cursor.remaining} bytes`);
    this.readRows(cursor.offset, count, encoding);
    return cursor.offset;
  }

  readRows(offset: number, count: number, { baseLow, baseHigh, hasMetadata }: RowEncoding): void {
    const cursor = this.#cursor;
    cursor.offset = offset;
    const end = this.rows + count;
    if (end > this.#starts.length) this.#grow(Math.max(end, 4 * this.#starts.length));
    const timeWords = this.#timeWords;
    for (let row = this.rows; row < end; row++) {
      cursor.varint64Into(timeWords, row);
      const low = timeWords[2 * row]! + baseLow;
      timeWords[2 * row] = low;
      const carry = low > 0xffffffff ? 1 : 0;
      timeWords[2 * row + 1] = timeWords[2 * row + 1]! + baseHigh + carry;
      const size = cursor.uvarint();
      this.#starts[row] = cursor.offset;
      cursor.skip(size);
      this.#ends[row] = cursor.offset;
      const pairs = hasMetadata ? cursor.uvarint() : 0;
      if (!this.#skipsMetadata) this.#readPairs(row, pairs);
      else for (let left = 2 * pairs; left > 0; left--) cursor.skip(cursor.uvarint());
    }
    this.rows = end;
  }

  take(): Block {
    const { rows } = this;
    const text = this.#cursor.bytes;
    const times = new BigInt64Array(this.#timeWords.buffer, 0, rows);
    const starts = this.#starts.subarray(0, rows);
    const ends = this.#ends.subarray(0, rows);
    if (this.#symbolSizes.length === 0) return { rows, times, text, starts, ends };
    const metadata = {
      symbols: decodeSymbols(this.#symbols.view(), this.#symbolSizes.length),
      symbolSizes: this.#symbolSizes,
      pairStarts: this.#pairStarts.subarray(0, rows + 1),
      pairs: this.#pairs.subarray(0, 2 * this.#pairStarts[rows]!),
    };
    return { rows, times, text, starts, ends, metadata };
  }

  #grow(rows: number): void {
    this.#timeWords = growArray(this.#timeWords, 2 * rows);
    this.#starts = growArray(this.#starts, rows);
    this.#ends = growArray(this.#ends, rows);
    this.#pairStarts = growArray(this.#pairStarts, rows + 1);
  }

  #readPairs(row: number, count: number): void {
    const first = 2 * this.#pairStarts[row]!;
    const end = first + 2 * count;
    if (end > this.#pairs.length) {
      if (count > this.#cursor.remaining) throw new Corrupt(`a row has ${count} metadata pairs`);
      this.#pairs = growArray(this.#pairs, 2 * end);
    }
    // A name mostly follows the one that it followed before, although some rows lack some names.
    for (let position = first, slot = -1; position < end; position += 2) {
      slot = this.#readName(slot + 1);
      const pair = this.#known[slot]!;
      const start = this.#cursor.offset;
      const textSize = this.#skipSymbol();
      if (pair.value < 0 || !this.#isRepeat(pair.valueOffset, start)) {
        pair.valueOffset = start;
        pair.value = this.#addSymbol(start, textSize);
      }
      this.#pairs[position] = pair.name;
      this.#pairs[position + 1] = pair.value;
    }
    this.#pairStarts[row + 1] = end >>> 1;
  }

  /** Returns the name's position among the known ones, which are searched from `guess` on. */
  #readName(guess: number): number {
    const known = this.#known;
    const start = this.#cursor.offset;
    const textSize = this.#skipSymbol();
    for (let left = known.length, slot = guess; left > 0; left--, slot++) {
      if (slot === known.length) slot = 0;
      if (this.#isRepeat(known[slot]!.nameOffset, start)) return slot;
    }
    const slot = Math.min(known.length, MAX_KNOWN_NAMES - 1);
    known[slot] = {
      nameOffset: start,
      name: this.#addSymbol(start, textSize),
      valueOffset: 0,
      value: -1,
    };
    return slot;
  }

  /** Passes a symbol, and returns the size of its text. */
  #skipSymbol(): number {
    const textSize = this.#cursor.uvarint();
    this.#cursor.skip(textSize);
    return textSize;
  }

  /** Compares an earlier symbol with the one just passed. Other sizes already differ in the prefix. */
  #isRepeat(earlier: number, start: number): boolean {
    return areRangesEqual(this.#view, earlier, this.#view, start, this.#cursor.offset - start);
  }

  #addSymbol(start: number, textSize: number): number {
    this.#symbols.copy(this.#view, start, this.#cursor.offset);
    return this.#symbolSizes.push(textSize) - 1;
  }
}

function splitInt64(value: bigint): [low: number, high: number] {
  return [Number(BigInt.asUintN(32, value)), Number(BigInt.asUintN(32, value >> 32n))];
}
