/** Structured metadata of an open block in format 4: as a column for queries, and as the bytes behind each line. */

import { grown } from "../bytes/copy.ts";
import { uvarintSize, writeUvarint } from "../bytes/varint.ts";
import type { MetadataColumn } from "../model/block.ts";
import type { Pairs } from "./same-entry.ts";
import type { SymbolTable } from "./symbols.ts";

/** Made for the first row that has metadata, and told of every row from then on. */
export class HeadPairs {
  count = 0;
  readonly #symbols: SymbolTable;
  /** Both as in MetadataColumn. */
  #firsts: Uint32Array;
  #pairs: Uint32Array;

  constructor(symbols: SymbolTable, room: { rows: number; pairs: number }) {
    this.#symbols = symbols;
    this.#firsts = new Uint32Array(room.rows + 1);
    this.#pairs = new Uint32Array(2 * room.pairs);
  }

  get memoryBytes(): number {
    return this.#firsts.byteLength + this.#pairs.byteLength;
  }

  add(row: number, pairs: Uint32Array): void {
    const at = 2 * this.count;
    if (at + pairs.length > this.#pairs.length)
      this.#pairs = grown(this.#pairs, Math.max(at + pairs.length, 2 * this.#pairs.length));
    for (let index = 0; index < pairs.length; index++) this.#pairs[at + index] = pairs[index]!;
    this.count += pairs.length >> 1;
    if (row + 1 === this.#firsts.length) this.#firsts = grown(this.#firsts);
    this.#firsts[row + 1] = this.count;
  }

  of(row: number): Pairs {
    const start = 2 * this.#firsts[row]!;
    const end = 2 * this.#firsts[row + 1]!;
    return { symbols: this.#symbols.list, pairs: this.#pairs, start, end };
  }

  /** Views, which stay as they are while more is added. */
  column(rows: number): MetadataColumn {
    return {
      symbols: this.#symbols.list,
      firsts: this.#firsts.subarray(0, rows + 1),
      pairs: this.#pairs.subarray(0, 2 * this.count),
    };
  }
}

/** Bytes that `writePairs` takes at most. */
export function pairsBytesMax(pairs: Uint32Array): number {
  return 16 + 5 * pairs.length;
}

/** Size, count and symbols, as FORMAT.md has them. Gives where they end. */
export function writePairs(text: Uint8Array, start: number, pairs: Uint32Array): number {
  const count = pairs.length >> 1;
  let size = uvarintSize(count);
  for (let index = 0; index < pairs.length; index++) size += uvarintSize(pairs[index]!);
  let at = writeUvarint(text, writeUvarint(text, start, size), count);
  for (let index = 0; index < pairs.length; index++) at = writeUvarint(text, at, pairs[index]!);
  return at;
}
