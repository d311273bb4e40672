/**
 * A hash table that assigns integer IDs to byte strings, used to build the dictionaries of an index
 * segment and the symbol table of a chunk.
 */
import { copyBytes, growArray, toDataView } from "./copy.ts";
import { hashBytes } from "./hash.ts";

/**
 * Limits probing so that hash collisions cannot cause quadratic time. Past the limit, a string may
 * be assigned a second ID.
 */
const MAX_PROBES = 128;
/** Below this size the text grows faster, since allocating costs more than the unused bytes. */
const LARGE_TEXT_BYTES = 16 << 10;

/** Numbers byte strings in order of first appearance, without creating an object for each. */
export class Interner {
  count = 0;
  /** Whether probing has ever reached its limit, so that a string may have two IDs. */
  mayHaveDuplicates = false;
  /** String i is `bytes[offsets[i], offsets[i + 1])`. */
  bytes = new Uint8Array(256);
  view = toDataView(this.bytes);
  offsets = new Int32Array(9);
  /** The hash of each string. Its two lowest bits hold the tag that was passed to `intern`. */
  hashes = new Int32Array(8);
  /** An open-addressing table. A slot holds an ID plus one, or 0 if it is empty. */
  #slots = new Int32Array(16);
  /** A hash's top bits select its slot, so this is 32 - log2(slot count). */
  #shift = 28;

  /**
   * Returns the string's ID, assigning the next one if it is new. Equal bytes with different tags
   * (0 to 3) get different IDs.
   */
  intern(text: DataView, start: number, end: number, tag: number): number {
    const hash = hashBytes(text, start, end) | tag;
    const slots = this.#slots;
    let slot = hash >>> this.#shift;
    let probe = 0;
    for (; probe < MAX_PROBES; probe++) {
      const id = slots[slot]! - 1;
      if (id < 0) break;
      if (this.hashes[id] === hash && this.#equals(id, text, start, end)) return id;
      slot = (slot + 1) & (slots.length - 1);
    }
    if (probe === MAX_PROBES) this.mayHaveDuplicates = true;
    slots[slot] = this.count + 1;
    return this.#append(text, start, end, hash);
  }

  size(id: number): number {
    return this.offsets[id + 1]! - this.offsets[id]!;
  }

  #equals(id: number, text: DataView, start: number, end: number): boolean {
    const { view } = this;
    const from = this.offsets[id]!;
    const size = end - start;
    if (this.offsets[id + 1]! - from !== size) return false;
    if (size < 4) {
      for (let offset = 0; offset < size; offset++) {
        if (view.getUint8(from + offset) !== text.getUint8(start + offset)) return false;
      }
      return true;
    }
    for (let offset = 0; offset < size - 4; offset += 4) {
      if (view.getInt32(from + offset, true) !== text.getInt32(start + offset, true)) return false;
    }
    // The last four bytes may overlap the previous word.
    return view.getInt32(from + size - 4, true) === text.getInt32(end - 4, true);
  }

  #append(text: DataView, start: number, end: number, hash: number): number {
    const id = this.count++;
    const from = this.offsets[id]!;
    const to = from + end - start;
    if (to > this.bytes.length) {
      this.bytes = growArray(this.bytes, (to < LARGE_TEXT_BYTES ? 4 : 2) * to);
      this.view = toDataView(this.bytes);
    }
    copyBytes(text, start, end, this.view, from);
    this.offsets[id + 1] = to;
    this.hashes[id] = hash;
    if (this.count === this.hashes.length) this.#grow();
    return id;
  }

  #grow(): void {
    const hashes = growArray(this.hashes, 4 * this.count);
    this.hashes = hashes;
    this.offsets = growArray(this.offsets, hashes.length + 1);
    const slots = new Int32Array(2 * hashes.length);
    this.#slots = slots;
    // Four times as many slots take two more bits of the hash.
    this.#shift -= 2;
    const shift = this.#shift;
    for (let id = 0; id < this.count; id++) {
      let slot = hashes[id]! >>> shift;
      for (let probe = 0; probe < MAX_PROBES && slots[slot] !== 0; probe++) {
        slot = (slot + 1) & (slots.length - 1);
      }
      if (slots[slot] !== 0) this.mayHaveDuplicates = true;
      slots[slot] = id + 1;
    }
  }
}
