/**
 * Keeps the first rows of a chunk as plain block bytes, without the columns of a head. Of very many streams most have
 * a line or two, and the columns of a head would take ten times as much as these.
 */
import { lanesOf } from "../bytes/lanes.ts";
import { ByteWriter } from "../bytes/writer.ts";
import type { Block } from "../model/block.ts";
import { HeadBlock } from "./head.ts";
import type { WrittenFormat } from "./layout.ts";
import { splitRows } from "./rows.ts";
import { SymbolTable } from "./symbols.ts";
import { EMPTY_TAIL } from "./usual-row.ts";

/** More rows or bytes than these are worth columns. */
const ROWS_MAX = 4;
const SIZE_MAX = 1024;

/** Where rows are written; the bytes are copied at once. */
const out = new ByteWriter(2 * SIZE_MAX);

export class FewRows {
  /** What every chunk begins with. */
  static readonly NONE = new FewRows(
    { rows: 0, size: 0, minTime: 0n, maxTime: 0n },
    new Uint8Array(0),
    { format: 4, symbols: new SymbolTable() },
  );

  readonly rows: number;
  /** As of a head. */
  readonly size: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly #payload: Uint8Array;
  readonly #format: WrittenFormat;
  readonly #symbols: SymbolTable;

  /**
   * One row more than `before`, when it is later than those, without metadata, and still few.
   * A head that is made for it and thrown away would be most of what a burst of new streams takes.
   */
  static next(
    before: FewRows,
    { times, text, starts, ends, metadata }: Block,
    row: number,
    kind: Kind,
  ): FewRows | undefined {
    const lineSize = ends[row]! - starts[row]!;
    const size = before.size + lineSize;
    const rows = before.rows + 1;
    if (rows > ROWS_MAX || size > SIZE_MAX) return undefined;
    if (metadata !== undefined && kind.format >= 4) return undefined;
    const maxTime = times[row]!;
    if (rows > 1 && maxTime <= before.maxTime) return undefined;
    out.reset();
    out.raw(before.#payload);
    out.varint64From(lanesOf(times), row);
    out.uvarint(lineSize);
    out.slice(text, starts[row]!, ends[row]!);
    if (kind.format >= 4) out.u16(EMPTY_TAIL);
    const minTime = rows > 1 ? before.minTime : maxTime;
    return new FewRows({ rows, size, minTime, maxTime }, out.take(), kind);
  }

  /** The rows of a head; the head itself when they and the `expected` ones are not few. */
  static of(head: HeadBlock, kind: Kind, expected: number): FewRows | HeadBlock {
    if (head.rows + expected > ROWS_MAX || head.size > SIZE_MAX) return head;
    return new FewRows(head, head.payload().slice(), kind);
  }

  private constructor(
    { rows, size, minTime, maxTime }: Pick<HeadBlock, "rows" | "size" | "minTime" | "maxTime">,
    payload: Uint8Array,
    { format, symbols }: Kind,
  ) {
    this.rows = rows;
    this.size = size;
    this.minTime = minTime;
    this.maxTime = maxTime;
    this.#payload = payload;
    this.#format = format;
    this.#symbols = symbols;
  }

  get memoryBytes(): number {
    return this.#payload.length;
  }

  payload(): Uint8Array {
    return this.#payload;
  }

  /** The rows in time order. Made anew each time: kept, it would be what this class is there to save. */
  block(): Block {
    const tail = this.#format >= 4 ? "sized-pairs" : "none";
    const { list: symbols } = this.#symbols;
    return splitRows(this.#payload, { rowsMax: this.rows, tail, symbols });
  }

  /** A head of these rows, which takes more. */
  opened({ format, symbols }: Kind): HeadBlock {
    const head = new HeadBlock(format, symbols);
    if (this.rows === 0) return head;
    const block = this.block();
    for (let row = 0; row < block.rows; row++) head.append(block, row);
    return head;
  }
}

interface Kind {
  readonly format: WrittenFormat;
  readonly symbols: SymbolTable;
}
