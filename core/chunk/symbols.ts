/** The symbols of a chunk: every name and value of its structured metadata, once, by number of first use. */
import { grown } from "../bytes/copy.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { fromUtf8, utf8Size } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import type { MetadataColumn } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";

/** The strings of a decompressed symbol section. The count is known from outside of it. */
export function decodeSymbols(bytes: Uint8Array, count: number): readonly string[] {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const symbols: string[] = [];
  while (symbols.length < count) readSome(cursor, count, symbols);
  if (cursor.left > 0) throw new Corrupt(`${cursor.left} bytes after the last of ${count} symbols`);
  return symbols;
}

/** The same one by one, for a reader of few rows. An index past the table reads as "". */
export function symbolLookup(bytes: Uint8Array, count: number): (index: number) => string {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const offsets = new Uint32Array(count);
  for (let index = 0; index < count; index++) {
    offsets[index] = cursor.at;
    cursor.skip(cursor.uvarint());
  }
  return (index) => {
    if (index >= count) return "";
    cursor.at = offsets[index]!;
    return fromUtf8(cursor.take(cursor.uvarint()));
  };
}

/** Bytes of symbols that are decoded in one call. A symbol that somebody keeps may keep as many. */
const PIECE_BYTES = 2048;

/** A chunk with trace ids has a hundred thousand symbols, and a call of the decoder costs ten times what a part of a string does. */
function readSome(cursor: ByteCursor, count: number, symbols: string[]): void {
  const { bytes, at: start } = cursor;
  let end = symbols.length;
  for (; end < count && cursor.at - start < PIECE_BYTES; end++) cursor.skip(cursor.uvarint());
  const piece = fromUtf8(bytes, start, cursor.at);
  // Then each byte has become one character.
  const isPlain = piece.length === cursor.at - start;
  cursor.at = start;
  while (symbols.length < end) {
    const size = cursor.uvarint();
    const from = cursor.at;
    cursor.at += size;
    symbols.push(
      isPlain ? piece.slice(from - start, cursor.at - start) : fromUtf8(bytes, from, cursor.at),
    );
  }
}

/** Scratch: most rows have as many pairs as the one before. */
let interned = new Uint32Array(0);

/** A table that grows while rows are appended. */
export class SymbolTable {
  readonly #list: string[] = [];
  readonly #indexes = new Map<string, number>();
  #size = 0;
  /** The table that rows come with was seen last, and what its indexes are here (+ 1; 0 is not known). */
  #source: readonly string[] = [];
  #translated = new Uint32Array(0);

  constructor(symbols: readonly string[] = []) {
    for (const symbol of symbols) this.#add(symbol);
  }

  /** Live: grows while rows are appended, and never changes an index. */
  get list(): readonly string[] {
    return this.#list;
  }

  /** UTF-8 bytes of all symbols. */
  get size(): number {
    return this.#size;
  }

  intern(symbol: string): number {
    return this.#indexes.get(symbol) ?? this.#add(symbol);
  }

  /** The pairs of a row in indexes of this table, in their order, each name before its value. Good until the next call. */
  internRow({ symbols, firsts, pairs }: MetadataColumn, row: number): Uint32Array {
    if (symbols !== this.#source) {
      this.#source = symbols;
      this.#translated = new Uint32Array(0);
    }
    if (this.#translated.length < symbols.length)
      this.#translated = grown(this.#translated, symbols.length);
    const end = 2 * firsts[row + 1]!;
    if (interned.length !== end - 2 * firsts[row]!)
      interned = new Uint32Array(end - 2 * firsts[row]!);
    for (let at = end - interned.length, out = 0; at < end; at++, out++) {
      interned[out] = this.#translate(pairs[at]!);
    }
    return interned;
  }

  /** The symbols as they are stored, before compression. The count goes before them, uncompressed. */
  encode(): Uint8Array {
    const out = new ByteWriter(this.#size + 2 * this.#list.length + 16);
    for (const symbol of this.#list) out.string(symbol);
    return out.take();
  }

  #translate(index: number): number {
    const known = this.#translated[index];
    if (known !== undefined && known > 0) return known - 1;
    const here = this.intern(this.#source[index] ?? "");
    if (known !== undefined) this.#translated[index] = here + 1;
    return here;
  }

  #add(symbol: string): number {
    const index = this.#list.length;
    this.#list.push(symbol);
    if (!this.#indexes.has(symbol)) this.#indexes.set(symbol, index);
    this.#size += utf8Size(symbol);
    return index;
  }
}
