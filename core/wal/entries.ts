/**
 * The rows of an entries record, from and to columns. Times are written as differences to the first
 * entry of the record; here they are 64-bit sums in 32-bit lanes, since a BigInt a row would cost
 * more than all the rest.
 */
import { viewOf } from "../bytes/copy.ts";
import type { ByteCursor } from "../bytes/cursor.ts";
import { lanesOf } from "../bytes/lanes.ts";
import { TextCache } from "../bytes/text-cache.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import { WrittenSymbols } from "../bytes/written-symbols.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";

/** Writes the count and the rows of one stream: all, or those of a selection in its order. */
export function writeRows(
  out: ByteWriter,
  rows: Block,
  selection: Uint32Array | undefined,
  base: bigint,
): void {
  const { starts, ends, metadata } = rows;
  const text = viewOf(rows.text);
  const lanes = lanesOf(rows.times);
  const [baseLow, baseHigh] = splitLanes(base);
  const delta = new Uint32Array(2);
  const symbols = metadata && new WrittenSymbols(metadata.symbols);
  const count = selection === undefined ? rows.rows : selection.length;
  out.uvarint(count);
  for (let index = 0; index < count; index++) {
    const row = selection === undefined ? index : selection[index]!;
    const low = lanes[2 * row]!;
    delta[0] = low - baseLow;
    delta[1] = lanes[2 * row + 1]! - baseHigh - (low < baseLow ? 1 : 0);
    out.varint64From(delta, 0);
    const start = starts[row]!;
    const end = ends[row]!;
    out.uvarint(end - start);
    out.copy(text, start, end);
    if (metadata === undefined) out.u8(0);
    else writePairs(out, metadata, row, symbols!);
  }
}

function writePairs(
  out: ByteWriter,
  { firsts, pairs }: MetadataColumn,
  row: number,
  symbols: WrittenSymbols,
): void {
  const first = firsts[row]!;
  const end = firsts[row + 1]!;
  out.uvarint(end - first);
  for (let at = 2 * first; at < 2 * end; at++) symbols.write(out, pairs[at]!);
}

/** Reads the count and the rows of one stream. Lines stay where they are in the cursor's bytes. */
export function readRows(cursor: ByteCursor, base: bigint, options: { metadata: boolean }): Block {
  const count = cursor.uvarint();
  // A row takes at least two bytes. Looking now keeps a damaged count from costing memory.
  if (count > cursor.left / 2) throw new Corrupt(`${count} entries in ${cursor.left} bytes`);
  const times = new BigInt64Array(count);
  const lanes = lanesOf(times);
  const starts = new Uint32Array(count);
  const ends = new Uint32Array(count);
  const metadata = options.metadata ? new PairReader(count) : undefined;
  const [baseLow, baseHigh] = splitLanes(base);

  for (let row = 0; row < count; row++) {
    cursor.varint64Into(lanes, row);
    const low = lanes[2 * row]! + baseLow;
    lanes[2 * row] = low;
    lanes[2 * row + 1] = lanes[2 * row + 1]! + baseHigh + (low > 0xffffffff ? 1 : 0);
    const size = cursor.uvarint();
    starts[row] = cursor.at;
    cursor.skip(size);
    ends[row] = cursor.at;
    metadata?.read(cursor, row);
  }
  const block: Block = { rows: count, times, text: cursor.bytes, starts, ends };
  const column = metadata?.column();
  return column === undefined ? block : { ...block, metadata: column };
}

/** Most names and values are those of the row before. */
const TEXTS = new TextCache();

/** Gathers the structured metadata of rows: names and values in one table of symbols. */
class PairReader {
  readonly #firsts: Uint32Array;
  readonly #symbols = new Map<string, number>();
  readonly #pairs: number[] = [];

  constructor(rows: number) {
    this.#firsts = new Uint32Array(rows + 1);
  }

  read(cursor: ByteCursor, row: number): void {
    const pairs = this.#pairs;
    for (let left = 2 * cursor.uvarint(); left > 0; left--) {
      const size = cursor.uvarint();
      cursor.skip(size);
      pairs.push(this.#indexOf(TEXTS.read(cursor.bytes, cursor.at - size, cursor.at)));
    }
    this.#firsts[row + 1] = pairs.length >> 1;
  }

  /** The column, or undefined when no row has any. */
  column(): MetadataColumn | undefined {
    if (this.#pairs.length === 0) return undefined;
    return {
      symbols: [...this.#symbols.keys()],
      firsts: this.#firsts,
      pairs: new Uint32Array(this.#pairs),
    };
  }

  #indexOf(symbol: string): number {
    const known = this.#symbols.get(symbol);
    if (known !== undefined) return known;
    this.#symbols.set(symbol, this.#symbols.size);
    return this.#symbols.size - 1;
  }
}

function splitLanes(value: bigint): [low: number, high: number] {
  return [Number(BigInt.asUintN(32, value)), Number(BigInt.asUintN(32, value >> 32n))];
}
