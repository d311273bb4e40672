/**
 * The symbols of a chunk that is being built: the distinct names and values of its structured
 * metadata, numbered by first use. They are kept in their stored encoding. Most are trace IDs, which
 * as strings would take three times the memory and lengthen every garbage collection.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { uvarintSize, writeUvarint } from "../../lib/bytes/varint.ts";
import type { MetadataColumn } from "../../model/block.ts";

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
  target: undefined as SymbolTable | undefined,
  generation: 0,
  slots: new Int32Array(0),
};
const MAX_GENERATION = 2 ** 30;

function startTranslation(source: readonly string[], target: SymbolTable): void {
  translation.source = source;
  translation.target = target;
  if (++translation.generation < MAX_GENERATION && translation.slots.length >= 2 * source.length)
    return;
  translation.generation = 1;
  translation.slots = new Int32Array(4 * source.length);
}

const INITIAL_SLOTS = 64;
const MAX_LOAD = 3 / 4;
/** A slot has the symbol's offset plus one, or 0 if it is free, then its index and its hash. */
const SLOT_SIZE = 3;
const MIN_CAPACITY = 256;
const NO_SLOTS = new Int32Array(0);
const NO_BYTES: Uint8Array = new Uint8Array(0);

export class SymbolTable {
  #bytes = NO_BYTES;
  #length = 0;
  #count = 0;
  #size = 0;
  #slots: Int32Array = NO_SLOTS;

  get count(): number {
    return this.#count;
  }

  /** UTF-8 bytes of all symbols. */
  get size(): number {
    return this.#size;
  }

  get memoryBytes(): number {
    return this.#bytes.length + this.#slots.byteLength;
  }

  intern(symbol: string): number {
    const keySize = encodeKey(symbol);
    if (SLOT_SIZE * this.#count >= MAX_LOAD * this.#slots.length)
      this.#slots = growSlots(this.#slots);
    const index = this.#findOrReserve(keySize);
    if (index === this.#count) this.#append(keySize);
    return index;
  }

  /**
   * Interns a row's metadata and returns alternating name and value indexes. The result is valid
   * until the next call.
   */
  internRow({ symbols, pairStarts, pairs }: MetadataColumn, row: number): Uint32Array {
    if (symbols !== translation.source || this !== translation.target)
      startTranslation(symbols, this);
    const { slots, generation } = translation;
    const first = pairStarts[row]!;
    const count = pairStarts[row + 1]! - first;
    const interned = ROW_BUFFERS[count] ?? new Uint32Array(2 * count);
    for (let position = 0; position < interned.length; position++) {
      const symbol = pairs[2 * first + position]!;
      if (slots[2 * symbol + 1] === generation) interned[position] = slots[2 * symbol]!;
      else {
        const text = symbols[symbol];
        interned[position] = slots[2 * symbol] = this.intern(text ?? "");
        if (text !== undefined) slots[2 * symbol + 1] = generation;
      }
    }
    return interned;
  }

  /** Returns a copy of the symbols, uncompressed. The caller writes their count separately. */
  encode(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  /** Returns the index of `key`. A new key gets a slot with the next index. */
  #findOrReserve(keySize: number): number {
    const slots = this.#slots;
    const hash = hashKey(keySize);
    let slot = firstSlot(slots, hash);
    for (; slots[slot] !== 0; slot = nextSlot(slots, slot)) {
      if (slots[slot + 2] === hash && equalsKey(this.#bytes, slots[slot]! - 1, keySize))
        return slots[slot + 1]!;
    }
    slots[slot] = this.#length + 1;
    slots[slot + 1] = this.#count;
    slots[slot + 2] = hash;
    return this.#count;
  }

  #append(keySize: number): void {
    const offset = this.#length;
    const end = offset + keySize;
    if (end > this.#bytes.length)
      this.#bytes = growArray(this.#bytes, Math.max(MIN_CAPACITY, 2 * end));
    const bytes = this.#bytes;
    const source = key;
    for (let position = 0; position < keySize; position++)
      bytes[offset + position] = source[position]!;
    this.#length = end;
    this.#size += keySize - prefixSize(source);
    this.#count++;
  }
}

/** Its length fits into a prefix of one byte. */
const MAX_SHORT_SYMBOL = 0x7f;
const SHORT_KEY = new Uint8Array(1 + MAX_SHORT_SYMBOL);
/** The symbol that is being interned, with its length prefix. */
let key: Uint8Array = SHORT_KEY;

/** Sets `key`, and returns its size. */
function encodeKey(symbol: string): number {
  const { length } = symbol;
  if (length <= MAX_SHORT_SYMBOL) {
    let bits = 0;
    for (let index = 0; index < length; index++) {
      const code = symbol.charCodeAt(index);
      SHORT_KEY[1 + index] = code;
      bits |= code;
    }
    SHORT_KEY[0] = length;
    key = SHORT_KEY;
    if (bits < 0x80) return 1 + length;
  }
  const text = utf8(symbol);
  key = new Uint8Array(uvarintSize(text.length) + text.length);
  key.set(text, writeUvarint(key, 0, text.length));
  return key.length;
}

/** Symbols of different sizes already differ in their prefixes. */
function equalsKey(bytes: Uint8Array, offset: number, keySize: number): boolean {
  const source = key;
  for (let position = 0; position < keySize; position++)
    if (bytes[offset + position] !== source[position]) return false;
  return true;
}

function prefixSize(encoded: Uint8Array): number {
  let size = 1;
  while (encoded[size - 1]! >= 0x80) size++;
  return size;
}

/** A random seed keeps clients from choosing symbols that collide. No result depends on it. */
const HASH_SEED = (Math.random() * 2 ** 32) | 0;

function hashKey(keySize: number): number {
  const source = key;
  let hash = HASH_SEED;
  for (let position = 0; position < keySize; position++) {
    hash = Math.imul(hash ^ source[position]!, 0x2c1b3c6d);
    hash ^= hash >>> 15;
  }
  return hash;
}

function firstSlot(slots: Int32Array, hash: number): number {
  return SLOT_SIZE * (hash & (((slots.length / SLOT_SIZE) | 0) - 1));
}

function nextSlot(slots: Int32Array, slot: number): number {
  return slot + SLOT_SIZE === slots.length ? 0 : slot + SLOT_SIZE;
}

function growSlots(old: Int32Array): Int32Array {
  const slots = new Int32Array(Math.max(SLOT_SIZE * INITIAL_SLOTS, 2 * old.length));
  for (let oldSlot = 0; oldSlot < old.length; oldSlot += SLOT_SIZE) {
    if (old[oldSlot] === 0) continue;
    let slot = firstSlot(slots, old[oldSlot + 2]!);
    while (slots[slot] !== 0) slot = nextSlot(slots, slot);
    for (let field = 0; field < SLOT_SIZE; field++) slots[slot + field] = old[oldSlot + field]!;
  }
  return slots;
}
