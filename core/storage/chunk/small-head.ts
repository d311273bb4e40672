/**
 * A compact, immutable alternative to `HeadBlock` (the open block of a chunk) for a chunk's first
 * rows. It holds only their encoded bytes, without columns. At high cardinality most streams have a
 * few lines in memory, for which a HeadBlock would need several times as much.
 *
 * A head and its successors share an append-only buffer, so only the newest may be appended to.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import type { BlockHandle } from "../../ports/log-source.ts";
import { EMPTY_TAIL, splitRows } from "./decode-rows.ts";
import { HeadBlock, writePairs } from "./head.ts";
import { PAIR_SIZE, type WrittenFormat } from "./layout.ts";
import { decodeTail, MAX_TAIL_BYTES } from "./short-tail.ts";
import { SymbolTable } from "./symbols.ts";

/** Above these limits a HeadBlock is used. */
const MAX_ROWS = 48;
const MAX_SIZE = 8192;
/** Rows that arrive in larger batches are appended faster to a HeadBlock. */
export const MAX_SMALL_APPEND_ROWS = 4;
const GROWTH_FACTOR = 1.5;

/** Scratch buffers, copied after each use. An encoded pair takes less than twice `PAIR_SIZE`. */
const scratch = new ByteWriter(2 * MAX_SIZE);
const pairsScratch = new Uint8Array(2 * MAX_SIZE);

export class SmallHead {
  /** The initial head of every chunk. */
  static readonly EMPTY = new SmallHead(
    { rows: 0, size: 0, minTime: 0n, maxTime: 0n },
    new Uint8Array(0),
    { format: 4, symbols: new SymbolTable() },
  );

  readonly rows: number;
  /** Counted like `HeadBlock.size`. */
  readonly size: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly #buffer: Uint8Array;
  readonly #length: number;
  readonly #format: WrittenFormat;
  readonly #symbols: SymbolTable;

  /**
   * Returns a new head with the rows of `previousHead` and the given row. Returns undefined unless the
   * row is the newest and fits the limits. This avoids a temporary HeadBlock,
   * which would dominate the cost of a burst of new streams.
   */
  static tryAppend(
    previousHead: SmallHead,
    block: Block,
    row: number,
    headFormat: HeadFormat,
  ): SmallHead | undefined {
    const { times, starts, ends, metadata } = block;
    const lineSize = ends[row]! - starts[row]!;
    const hasMetadata = metadata !== undefined && headFormat.format >= 4;
    const pairCount = hasMetadata ? metadata.pairStarts[row + 1]! - metadata.pairStarts[row]! : 0;
    const size = previousHead.size + lineSize + PAIR_SIZE * pairCount;
    const rows = previousHead.rows + 1;
    if (rows > MAX_ROWS || size > MAX_SIZE) return undefined;
    const maxTime = times[row]!;
    if (rows > 1 && maxTime <= previousHead.maxTime) return undefined;
    scratch.reset();
    const { lanes, text } = getViews(block);
    scratch.varint64From(lanes, row);
    scratch.uvarint(lineSize);
    scratch.copy(text, starts[row]!, ends[row]!);
    if (hasMetadata) {
      const pairs = headFormat.symbols.internRow(metadata, row);
      scratch.slice(pairsScratch, 0, writePairs(pairsScratch, 0, pairs));
    } else if (headFormat.format >= 4) scratch.u16(EMPTY_TAIL);
    const minTime = rows > 1 ? previousHead.minTime : maxTime;
    const length = previousHead.#length + scratch.size;
    let buffer = previousHead.#buffer;
    if (length > buffer.length) {
      buffer = new Uint8Array(Math.max(length, Math.ceil(GROWTH_FACTOR * buffer.length)));
      buffer.set(previousHead.#buffer);
    }
    buffer.set(scratch.view(), previousHead.#length);
    return new SmallHead({ rows, size, minTime, maxTime }, buffer, headFormat, length);
  }

  /**
   * Converts a HeadBlock to a SmallHead. Returns it unchanged if it is too large, or will have too
   * many rows once the caller has appended `upcomingRows` more.
   */
  static fromHead(
    head: HeadBlock,
    headFormat: HeadFormat,
    upcomingRows: number,
  ): SmallHead | HeadBlock {
    if (head.rows + upcomingRows > MAX_SMALL_APPEND_ROWS || head.size > MAX_SIZE) return head;
    return new SmallHead(head, head.payload().slice(), headFormat);
  }

  private constructor(
    { rows, size, minTime, maxTime }: Pick<HeadBlock, "rows" | "size" | "minTime" | "maxTime">,
    buffer: Uint8Array,
    { format, symbols }: HeadFormat,
    length = buffer.length,
  ) {
    this.rows = rows;
    this.size = size;
    this.minTime = minTime;
    this.maxTime = maxTime;
    this.#buffer = buffer;
    this.#length = length;
    this.#format = format;
    this.#symbols = symbols;
  }

  get memoryBytes(): number {
    return this.#buffer.length;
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

  /** See `ChunkBuilder.peekTail`. */
  peekTail(firstMs: number): Block | undefined {
    if (this.#buffer.length > MAX_TAIL_BYTES) return undefined;
    const symbols = this.#format >= 4 ? this.#symbols.list : undefined;
    return decodeTail({ source: this.#buffer, start: 0, end: this.#length, symbols }, firstMs);
  }

  handle(): BlockHandle {
    const { minTime, maxTime, rows, size: bytes } = this;
    const read = () => this.block();
    return { minTime, maxTime, rows, bytes, read, content: read };
  }

  toHeadBlock({ format, symbols }: HeadFormat): HeadBlock {
    const head = new HeadBlock(format, symbols);
    if (this.rows === 0) return head;
    const block = this.block();
    for (let row = 0; row < block.rows; row++) head.append(block, row);
    return head;
  }
}

interface HeadFormat {
  readonly format: WrittenFormat;
  readonly symbols: SymbolTable;
}
