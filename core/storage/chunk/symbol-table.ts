/**
 * The symbols of a chunk that is being built: the distinct names and values of its structured
 * metadata, numbered by first use. They are kept as UTF-8 in one buffer. Most are trace IDs, which
 * as strings would take three times the memory and lengthen every garbage collection.
 */
import { Interner } from "../../lib/bytes/interner.ts";
import { TextBuffer } from "../../lib/bytes/text-buffer.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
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

/** The symbol that is being interned. */
const KEY = new TextBuffer();
/** For each symbol that it has room for, an interner holds a hash, an offset and two slots. */
const INDEX_BYTES_PER_SYMBOL = 16;

export class SymbolTable {
  /** Created on first use, since many chunks have no metadata. */
  #interner: Interner | undefined;

  get count(): number {
    return this.#interner?.count ?? 0;
  }

  /** UTF-8 bytes of all symbols. */
  get size(): number {
    return this.#interner?.offsets[this.count] ?? 0;
  }

  get memoryBytes(): number {
    if (this.#interner === undefined) return 0;
    const { bytes, hashes } = this.#interner;
    return bytes.length + INDEX_BYTES_PER_SYMBOL * hashes.length;
  }

  intern(symbol: string): number {
    const size = KEY.encode(symbol);
    this.#interner ??= new Interner();
    return this.#interner.intern(KEY.view, 0, size, 0);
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
    if (this.#interner === undefined) return new Uint8Array(0);
    const { count, view, offsets } = this.#interner;
    const out = new ByteWriter(this.size + 2 * count);
    for (let id = 0; id < count; id++) {
      out.uvarint(offsets[id + 1]! - offsets[id]!);
      out.copy(view, offsets[id]!, offsets[id + 1]!);
    }
    return out.view();
  }
}
