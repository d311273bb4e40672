/**
 * A compact alternative to `HeadBlock` (the open block of a chunk) for a chunk's first rows. It holds
 * only their encoded bytes, without columns. At high cardinality most streams have a few lines in
 * memory, for which a HeadBlock would need several times as much.
 *
 * Appending allocates nothing but a larger buffer. What a quiet stream allocates outlives the young
 * generation, and only a full garbage collection would free it.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { growArray } from "../../lib/bytes/copy.ts";
import { joinHalves, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { EMPTY_TAIL, splitRows } from "./decode-rows.ts";
import { HeadBlock, writePairs } from "./head.ts";
import { PAIR_SIZE, type WrittenFormat } from "./layout.ts";
import type { SymbolTable } from "./symbol-table.ts";

/** Above these limits a HeadBlock is used. */
const MAX_ROWS = 96;
const MAX_SIZE = 16 << 10;
/** After a row that is out of order, only a head of up to this many rows becomes small again. */
const MAX_CONVERTED_ROWS = 4;
const GROWTH_FACTOR = 1.5;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** Scratch buffers, copied after each use. An encoded pair takes less than twice `PAIR_SIZE`. */
const scratch = new ByteWriter(2 * MAX_SIZE);
const pairsScratch = new Uint8Array(2 * MAX_SIZE);

export class SmallHead {
  rows = 0;
  /** Counted like `HeadBlock.size`. */
  size = 0;
  /** The first and last timestamp, as signed halves. */
  #minLow = 0;
  #minHigh = 0;
  #maxLow = 0;
  #maxHigh = 0;
  /** It is only appended to, so snapshots share it. */
  #buffer = NO_BYTES;
  #length = 0;
  readonly #format: WrittenFormat;
  #symbols: SymbolTable;

  constructor(format: WrittenFormat, symbols: SymbolTable) {
    this.#format = format;
    this.#symbols = symbols;
  }

  /**
   * Converts a HeadBlock to a SmallHead. Returns it unchanged if it is too large, or will have too
   * many rows once the caller has appended `upcomingRows` more.
   */
  static fromHead(
    head: HeadBlock,
    { format, symbols }: { readonly format: WrittenFormat; readonly symbols: SymbolTable },
    upcomingRows: number,
  ): SmallHead | HeadBlock {
    if (head.rows + upcomingRows > MAX_CONVERTED_ROWS || head.size > MAX_SIZE) return head;
    const small = new SmallHead(format, symbols);
    const bounds = toLanes(BigInt64Array.of(head.minTime, head.maxTime));
    small.rows = head.rows;
    small.size = head.size;
    small.#minLow = bounds[0]! | 0;
    small.#minHigh = bounds[1]! | 0;
    small.#maxLow = bounds[2]! | 0;
    small.#maxHigh = bounds[3]! | 0;
    small.#buffer = head.payload().slice();
    small.#length = small.#buffer.length;
    return small;
  }

  get minTime(): bigint {
    return joinHalves(this.#minLow, this.#minHigh);
  }

  get maxTime(): bigint {
    return joinHalves(this.#maxLow, this.#maxHigh);
  }

  get memoryBytes(): number {
    return this.#buffer.length;
  }

  hasRoomFor(rows: number): boolean {
    return this.rows + rows <= MAX_ROWS;
  }

  /**
   * Returns false, having changed nothing, unless the row is the newest and fits the limits.
   * `symbols` is the table of the earlier rows, if any of them has metadata.
   */
  tryAppend(block: Block, row: number, symbols: SymbolTable): boolean {
    const { starts, ends, metadata } = block;
    const lineSize = ends[row]! - starts[row]!;
    const hasMetadata = metadata !== undefined && this.#format >= 4;
    const pairCount = hasMetadata ? metadata.pairStarts[row + 1]! - metadata.pairStarts[row]! : 0;
    const size = this.size + lineSize + PAIR_SIZE * pairCount;
    if (this.rows >= MAX_ROWS || size > MAX_SIZE) return false;
    const { lanes, text } = getViews(block);
    const low = lanes[2 * row]!;
    const high = lanes[2 * row + 1]! | 0;
    if (this.rows === 0) {
      this.#minLow = low | 0;
      this.#minHigh = high;
    } else if (high < this.#maxHigh || (high === this.#maxHigh && low <= this.#maxLow >>> 0)) {
      return false;
    }
    scratch.reset();
    scratch.varint64From(lanes, row);
    scratch.uvarint(lineSize);
    scratch.copy(text, starts[row]!, ends[row]!);
    if (hasMetadata) {
      const pairs = symbols.internRow(metadata, row);
      scratch.slice(pairsScratch, 0, writePairs(pairsScratch, 0, pairs));
    } else if (this.#format >= 4) scratch.u16(EMPTY_TAIL);
    const length = this.#length + scratch.size;
    const capacity = this.#buffer.length;
    if (length > capacity)
      this.#buffer = growArray(this.#buffer, Math.max(length, Math.ceil(GROWTH_FACTOR * capacity)));
    scratch.copyTo(this.#buffer, this.#length);
    this.#length = length;
    if (symbols !== this.#symbols) this.#symbols = symbols;
    this.#maxLow = low | 0;
    this.#maxHigh = high;
    this.size = size;
    this.rows++;
    return true;
  }

  /** Returns a copy that later rows do not change. Nothing may be appended to it. */
  snapshot(): SmallHead {
    const copy = new SmallHead(this.#format, this.#symbols);
    copy.rows = this.rows;
    copy.size = this.size;
    copy.#minLow = this.#minLow;
    copy.#minHigh = this.#minHigh;
    copy.#maxLow = this.#maxLow;
    copy.#maxHigh = this.#maxHigh;
    copy.#buffer = this.#buffer;
    copy.#length = this.#length;
    return copy;
  }

  /** Returns a copy, because a view would permanently add an ArrayBuffer object to the buffer. */
  payload(): Uint8Array {
    return this.#buffer.slice(0, this.#length);
  }

  /** Returns the rows in time order. Caching them would undo the memory saving. */
  block(): Block {
    const tail = this.#format >= 4 ? "sized-pairs" : "none";
    const { list: symbols } = this.#symbols;
    return splitRows(this.payload(), { maxRows: this.rows, tail, symbols });
  }

  /** The handle has just the rows that the head has now. */
  handle(): BlockHandle {
    const snapshot = this.snapshot();
    const { minTime, maxTime, rows, size: bytes } = snapshot;
    const read = () => snapshot.block();
    return { minTime, maxTime, rows, bytes, read };
  }

  toHeadBlock(symbols: SymbolTable): HeadBlock {
    const head = new HeadBlock(this.#format, symbols);
    if (this.rows === 0) return head;
    const block = this.block();
    for (let row = 0; row < block.rows; row++) head.append(block, row);
    return head;
  }
}
