/**
 * Encodes and decodes the log entries ("rows") in a write-ahead log record. Each row is a timestamp
 * delta from the record's first entry (`base`), the length-prefixed line, a count of metadata
 * pairs, and their names and values. Deltas are computed in 32-bit halves, because a BigInt per row
 * would dominate the cost.
 *
 * In memory, row i has the metadata pairs from `pairStarts[i]` up to `pairStarts[i + 1]`, each being two
 * indexes into `symbols`.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { sharedTextCache } from "../../lib/bytes/text-cache.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";

/** Writes the streams of one record. */
export class RowWriter {
  readonly #out: ByteWriter;
  readonly #baseLow: number;
  readonly #baseHigh: number;
  readonly #delta = new Uint32Array(2);
  readonly #metadataWriter = new MetadataWriter();
  /** Caches a view of the last text buffer, which the streams of one push usually share. */
  #text: Uint8Array | undefined;
  #view: DataView | undefined;

  constructor(out: ByteWriter, base: bigint) {
    this.#out = out;
    [this.#baseLow, this.#baseHigh] = splitInt64(base);
  }

  /**
   * Writes a stream's row count and rows. If `selection` is given, only those rows are written, in
   * that order.
   */
  write(rows: Block, selection: Uint32Array | undefined): void {
    const { text, starts, ends, metadata } = rows;
    if (text !== this.#text) {
      this.#text = text;
      this.#view = toDataView(text);
    }
    const out = this.#out;
    const delta = this.#delta;
    // Each timestamp is viewed as two 32-bit words, low word first.
    const timeWords = toLanes(rows.times);
    if (metadata !== undefined) this.#metadataWriter.startStream(metadata);
    const count = selection === undefined ? rows.rows : selection.length;
    out.uvarint(count);
    for (let index = 0; index < count; index++) {
      const row = selection === undefined ? index : selection[index]!;
      const low = timeWords[2 * row]!;
      delta[0] = low - this.#baseLow;
      const borrow = low < this.#baseLow ? 1 : 0;
      delta[1] = timeWords[2 * row + 1]! - this.#baseHigh - borrow;
      out.varint64From(delta, 0);
      out.uvarint(ends[row]! - starts[row]!);
      out.copy(this.#view!, starts[row]!, ends[row]!);
      if (metadata === undefined) out.u8(0);
      else this.#metadataWriter.write(out, metadata, row);
    }
  }
}

/**
 * Writes structured metadata. Each string is UTF-8-encoded once; later uses copy its bytes from
 * earlier in the output, combining adjacent strings into one copy.
 */
class MetadataWriter {
  /**
   * The start and end offset of each symbol in the output. The end is 0 until the symbol is first
   * written.
   */
  #bounds = new Int32Array(64);

  startStream({ symbols }: MetadataColumn): void {
    const size = 2 * symbols.length + 2;
    if (size > this.#bounds.length) this.#bounds = new Int32Array(2 * size);
    else this.#bounds.fill(0, 0, size);
  }

  write(out: ByteWriter, { symbols, pairStarts, pairs }: MetadataColumn, row: number): void {
    const bounds = this.#bounds;
    const end = 2 * pairStarts[row + 1]!;
    out.uvarint(pairStarts[row + 1]! - pairStarts[row]!);
    for (let index = 2 * pairStarts[row]!; index < end; ) {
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

/**
 * Reads one stream's row count and rows. The block's lines point into the cursor's bytes and are
 * not copied.
 */
export function readRows(cursor: ByteCursor, base: bigint, options: { metadata: boolean }): Block {
  const count = cursor.uvarint();
  // A row takes at least two bytes. Checking first keeps a corrupt count from allocating memory.
  if (count > cursor.remaining / 2)
    throw new Corrupt(`${count} entries in ${cursor.remaining} bytes`);
  const times = new BigInt64Array(count);
  const timeWords = toLanes(times);
  const starts = new Uint32Array(count);
  const ends = new Uint32Array(count);
  const metadata = options.metadata ? new MetadataReader(count) : undefined;
  const [baseLow, baseHigh] = splitInt64(base);

  for (let row = 0; row < count; row++) {
    cursor.varint64Into(timeWords, row);
    const low = timeWords[2 * row]! + baseLow;
    timeWords[2 * row] = low;
    const carry = low > 0xffffffff ? 1 : 0;
    timeWords[2 * row + 1] = timeWords[2 * row + 1]! + baseHigh + carry;
    const size = cursor.uvarint();
    starts[row] = cursor.offset;
    cursor.skip(size);
    ends[row] = cursor.offset;
    metadata?.read(cursor, row);
  }
  const block: Block = { rows: count, times, text: cursor.bytes, starts, ends };
  const column = metadata?.column();
  return column === undefined ? block : { ...block, metadata: column };
}

/** Gathers the structured metadata of rows: names and values in one table of symbols. */
class MetadataReader {
  readonly #pairStarts: Uint32Array;
  readonly #symbols = new Map<string, number>();
  readonly #pairs: number[] = [];

  constructor(rows: number) {
    this.#pairStarts = new Uint32Array(rows + 1);
  }

  read(cursor: ByteCursor, row: number): void {
    const pairs = this.#pairs;
    for (let left = 2 * cursor.uvarint(); left > 0; left--) {
      const size = cursor.uvarint();
      cursor.skip(size);
      pairs.push(
        this.#intern(sharedTextCache.read(cursor.bytes, cursor.offset - size, cursor.offset)),
      );
    }
    this.#pairStarts[row + 1] = pairs.length >> 1;
  }

  /** Returns the metadata column, or undefined if no row has metadata. */
  column(): MetadataColumn | undefined {
    if (this.#pairs.length === 0) return undefined;
    return {
      symbols: [...this.#symbols.keys()],
      pairStarts: this.#pairStarts,
      pairs: new Uint32Array(this.#pairs),
    };
  }

  #intern(symbol: string): number {
    const existing = this.#symbols.get(symbol);
    if (existing !== undefined) return existing;
    this.#symbols.set(symbol, this.#symbols.size);
    return this.#symbols.size - 1;
  }
}

function splitInt64(value: bigint): [low: number, high: number] {
  return [Number(BigInt.asUintN(32, value)), Number(BigInt.asUintN(32, value >> 32n))];
}
