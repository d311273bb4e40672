/**
 * A chunk's symbol table: the distinct names and values of its structured metadata, numbered by
 * first use.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { fromUtf8, utf8Size } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { MetadataColumn } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";

/**
 * Decodes `count` strings from a decompressed symbol section. Throws Corrupt if the count is wrong.
 */
export function decodeSymbols(bytes: Uint8Array, count: number): readonly string[] {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const symbols: string[] = [];
  while (symbols.length < count) readBatch(cursor, count, symbols);
  if (cursor.remaining > 0)
    throw new Corrupt(`${cursor.remaining} bytes after the last of ${count} symbols`);
  return symbols;
}

/** Decodes symbols on demand, for readers of few rows. An out-of-range index reads as "". */
export function createSymbolLookup(bytes: Uint8Array, count: number): (index: number) => string {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const offsets = new Uint32Array(count);
  for (let index = 0; index < count; index++) {
    offsets[index] = cursor.offset;
    cursor.skip(cursor.uvarint());
  }
  return (index) => {
    if (index >= count) return "";
    cursor.offset = offsets[index]!;
    return fromUtf8(cursor.take(cursor.uvarint()));
  };
}

/** Bytes decoded per batch. A retained symbol may keep its whole batch alive. */
const BATCH_BYTES = 2048;

/**
 * Decodes about `BATCH_BYTES` as one string, and appends its slices to `symbols`. Calling the UTF-8
 * decoder costs ten times as much as slicing a string, and a chunk with trace IDs can have 100,000
 * symbols.
 */
function readBatch(cursor: ByteCursor, count: number, symbols: string[]): void {
  const { bytes, offset: start } = cursor;
  let end = symbols.length;
  for (; end < count && cursor.offset - start < BATCH_BYTES; end++) cursor.skip(cursor.uvarint());
  const batch = fromUtf8(bytes, start, cursor.offset);
  // If every byte decoded to one character, byte offsets are also string offsets.
  const isSingleByte = batch.length === cursor.offset - start;
  cursor.offset = start;
  while (symbols.length < end) {
    const size = cursor.uvarint();
    const from = cursor.offset;
    cursor.offset += size;
    symbols.push(
      isSingleByte
        ? batch.slice(from - start, cursor.offset - start)
        : fromUtf8(bytes, from, cursor.offset),
    );
  }
}

/** Reusable result buffers for `internRow`, indexed by the number of pairs. */
const ROW_BUFFERS = Array.from({ length: 64 }, (_, pairs) => new Uint32Array(2 * pairs));

/**
 * Caches the mapping from symbol indexes of the incoming block (`source`) to those of a table
 * (`target`). All tables share this cache, because a push typically adds a few rows to each of many
 * tables. Each slot holds a target index and a generation; incrementing `generation` invalidates
 * all slots.
 */
const translation = {
  source: [] as readonly string[],
  target: [] as readonly string[],
  generation: 0,
  slots: new Int32Array(0),
};
const MAX_GENERATION = 2 ** 30;

function startTranslation(source: readonly string[], target: readonly string[]): void {
  translation.source = source;
  translation.target = target;
  if (++translation.generation < MAX_GENERATION && translation.slots.length >= 2 * source.length)
    return;
  translation.generation = 1;
  translation.slots = new Int32Array(4 * source.length);
}

/** The memory of a symbol besides its text: a string header, a list slot and a hash slot. */
const SYMBOL_OVERHEAD_BYTES = 80;
/**
 * The first symbols, which usually include the frequent ones, are found through a Map. That is
 * fast, but its 90 bytes per entry would be too much for the many IDs that may follow.
 */
const MAPPED_SYMBOLS = 64;
/** A table this small is searched without a Map, which would take more memory than its symbols. */
const MAX_SCANNED_SYMBOLS = 16;

/** A table that grows while rows are appended. */
export class SymbolTable {
  readonly #list: string[] = [];
  #indexes: Map<string, number> | undefined;
  #laterIndexes: CompactIndexes | undefined;
  #size = 0;
  readonly #hasRepeats: boolean = false;

  constructor(symbols: readonly string[] = []) {
    for (const symbol of symbols) {
      // A repeated symbol keeps its place in the list, so that indexes do not shift. Lookups find
      // its first occurrence.
      const position = this.#list.length;
      if (this.intern(symbol) === position) continue;
      this.#append(symbol);
      this.#hasRepeats = true;
    }
  }

  /** The live symbol list. It grows as rows are appended, and existing indexes never change. */
  get list(): readonly string[] {
    return this.#list;
  }

  /** UTF-8 bytes of all symbols. */
  get size(): number {
    return this.#size;
  }

  get memoryBytes(): number {
    return this.#size + SYMBOL_OVERHEAD_BYTES * this.#list.length;
  }

  intern(symbol: string): number {
    if (this.#indexes === undefined) return this.#internByScan(symbol);
    return this.#indexes.get(symbol) ?? this.#internUnmapped(symbol);
  }

  /**
   * Interns a row's metadata and returns alternating name and value indexes. The result is valid
   * until the next call.
   */
  internRow({ symbols, pairStarts, pairs }: MetadataColumn, row: number): Uint32Array {
    if (symbols !== translation.source || this.#list !== translation.target)
      startTranslation(symbols, this.#list);
    const { slots, generation } = translation;
    const first = pairStarts[row]!;
    const count = pairStarts[row + 1]! - first;
    const interned = ROW_BUFFERS[count] ?? new Uint32Array(2 * count);
    for (let position = 0; position < interned.length; position++) {
      const symbol = pairs[2 * first + position]!;
      if (slots[2 * symbol + 1] === generation) interned[position] = slots[2 * symbol]!;
      else {
        const text = symbols[symbol];
        interned[position] = slots[2 * symbol] = this.#internAt(position, text ?? "");
        if (text !== undefined) slots[2 * symbol + 1] = generation;
      }
    }
    return interned;
  }

  /** Encodes the symbols, uncompressed. The caller writes their count separately. */
  encode(): Uint8Array {
    const out = new ByteWriter(this.#size + 2 * this.#list.length + 16);
    for (const symbol of this.#list) out.string(symbol);
    return out.view();
  }

  /**
   * Interns the symbol at a position within a row. The list starts with the symbols of the first
   * row, and later rows usually repeat most of them, which saves a lookup.
   */
  #internAt(position: number, symbol: string): number {
    const isAsInFirstRow = position < this.#list.length && this.#list[position] === symbol;
    return isAsInFirstRow && !this.#hasRepeats ? position : this.intern(symbol);
  }

  #internByScan(symbol: string): number {
    const list = this.#list;
    const index = list.indexOf(symbol);
    if (index >= 0) return index;
    this.#append(symbol);
    if (list.length > MAX_SCANNED_SYMBOLS)
      this.#indexes = new Map(list.map((text) => [text, list.indexOf(text)]));
    return list.length - 1;
  }

  #internUnmapped(symbol: string): number {
    const nextIndex = this.#list.length;
    if (nextIndex < MAPPED_SYMBOLS) {
      this.#indexes!.set(symbol, nextIndex);
    } else {
      this.#laterIndexes ??= new CompactIndexes();
      const index = this.#laterIndexes.findOrReserve(symbol, this.#list);
      if (index < nextIndex) return index;
    }
    this.#append(symbol);
    return nextIndex;
  }

  #append(symbol: string): void {
    this.#list.push(symbol);
    this.#size += utf8Size(symbol);
  }
}

const INITIAL_SLOTS = 128;
const MAX_LOAD = 3 / 4;
/** A random seed keeps clients from choosing symbols that collide. No result depends on it. */
const HASH_SEED = (Math.random() * 2 ** 32) | 0;

/** An open-addressing hash table from symbols to their positive indexes in a list. */
class CompactIndexes {
  /** Each slot has two elements: an index, or 0 if the slot is free, and the symbol's hash. */
  #slots = new Int32Array(2 * INITIAL_SLOTS);
  #count = 0;

  /** Returns the symbol's index. If that is `list.length`, the caller must append the symbol. */
  findOrReserve(symbol: string, list: readonly string[]): number {
    const slots = this.#slots;
    const hash = hashSymbol(symbol);
    const mask = slots.length - 1;
    let slot = (hash << 1) & mask;
    for (; slots[slot] !== 0; slot = (slot + 2) & mask)
      if (slots[slot + 1] === hash && list[slots[slot]!] === symbol) return slots[slot]!;
    slots[slot] = list.length;
    slots[slot + 1] = hash;
    this.#count++;
    if (2 * this.#count > MAX_LOAD * slots.length) this.#grow();
    return list.length;
  }

  #grow(): void {
    const oldSlots = this.#slots;
    const slots = new Int32Array(2 * oldSlots.length);
    const mask = slots.length - 1;
    for (let oldSlot = 0; oldSlot < oldSlots.length; oldSlot += 2) {
      if (oldSlots[oldSlot] === 0) continue;
      let slot = (oldSlots[oldSlot + 1]! << 1) & mask;
      while (slots[slot] !== 0) slot = (slot + 2) & mask;
      slots[slot] = oldSlots[oldSlot]!;
      slots[slot + 1] = oldSlots[oldSlot + 1]!;
    }
    this.#slots = slots;
  }
}

function hashSymbol(symbol: string): number {
  let hash = HASH_SEED;
  for (let position = 0; position < symbol.length; position++) {
    hash = Math.imul(hash ^ symbol.charCodeAt(position), 0x2c1b3c6d);
    hash ^= hash >>> 15;
  }
  return hash;
}
