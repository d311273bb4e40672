/**
 * Reads the symbol table of an index file, which lists each distinct label name and value in byte
 * order. Series refer to symbols by number. Strings are decoded on first use.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import type { IndexVersion } from "./layout.ts";
import { verifySection } from "./section.ts";
import { SLICE_BYTES, TextRegion } from "./strings.ts";

/** A cache slot holds a pointer and the number of its symbol. */
const SLOT_BYTES = 12;
/** For a file on disk, only this many symbols stay decoded. */
const MAX_SLOTS_ON_DISK = 16_384;

export class SymbolTable {
  readonly count: number;
  readonly #refsAreOffsets: boolean;
  /** The offset of each symbol's length prefix, relative to `#base`. */
  readonly #lengthOffsets: Uint32Array;
  readonly #base: number;
  readonly #texts: TextRegion;
  readonly #isInMemory: boolean;
  readonly #cache: (string | undefined)[];
  readonly #cachedIndexes: Uint32Array;
  #cachedBytes = 0;

  /** `offset` is that of the symbol table section. */
  constructor(bytes: ReadableBytes, offset: number, version: IndexVersion) {
    const window = new ByteWindow(bytes);
    const { start, end } = verifySection(window, offset, "symbol table");
    this.#refsAreOffsets = version === 1;
    this.#base = start;
    this.#texts = new TextRegion(window, start, end);
    this.count = window.seek(start, 4).u32();
    let next = window.position;
    if (this.count > end - next)
      throw new Corrupt(`${this.count} symbols claimed in ${end - next} bytes`);
    this.#lengthOffsets = new Uint32Array(this.count);
    for (let index = 0; index < this.count && next <= end; index++) {
      this.#lengthOffsets[index] = next - start;
      next = window.uvarintAt(next) + window.position;
    }
    if (next !== end)
      throw new Corrupt(`${this.count} symbols end at ${next}, their table at ${end}`);
    this.#isInMemory = bytes instanceof Uint8Array;
    const slots = this.#isInMemory ? this.count : Math.min(this.count, MAX_SLOTS_ON_DISK);
    this.#cache = new Array<string | undefined>(slots);
    this.#cachedIndexes = new Uint32Array(slots);
  }

  /** The approximate memory used in addition to the file's bytes. */
  get heldBytes(): number {
    const arrayBytes = this.#lengthOffsets.byteLength + SLOT_BYTES * this.#cache.length;
    return arrayBytes + this.#cachedBytes + this.#texts.heldBytes;
  }

  /** The memory that a text takes for as long as the caller keeps it, beyond `heldBytes`. */
  measureKept(text: string): number {
    return this.#isInMemory ? 0 : SLICE_BYTES + text.length;
  }

  text(reference: number): string {
    const index = this.indexOf(reference);
    const slot = this.#isInMemory ? index : index % MAX_SLOTS_ON_DISK;
    const cached = this.#cache[slot];
    if (cached !== undefined && this.#cachedIndexes[slot] === index) return cached;
    const text = this.textAt(index);
    this.#cachedBytes += cached === undefined ? SLICE_BYTES : -this.measureKept(cached);
    this.#cachedBytes += this.measureKept(text);
    this.#cache[slot] = text;
    this.#cachedIndexes[slot] = index;
    return text;
  }

  /** Returns the symbol with this number, without caching it. */
  textAt(index: number): string {
    return this.#texts.textAt(this.#base + this.#lengthOffsets[index]!);
  }

  /**
   * Returns the number of a symbol. A reference is that number, or in version 1 the file offset of
   * its length prefix.
   */
  indexOf(reference: number): number {
    const index = this.#refsAreOffsets ? this.#indexAt(reference) : reference;
    if (!(index < this.count)) throw new Corrupt(`symbol ${reference} of ${this.count}`);
    return index;
  }

  /** Returns the number of the symbol at a file offset, or `count` if no symbol starts there. */
  #indexAt(offset: number): number {
    const target = offset - this.#base;
    const low = lowerBound(this.#lengthOffsets, target, 0, this.count);
    return this.#lengthOffsets[low] === target ? low : this.count;
  }
}
