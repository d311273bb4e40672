/**
 * The labels that structured metadata and stages added to the current row. Parsed values are
 * decoded lazily, since most rows are dropped first.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { cleanText, hashText, ValueCache } from "./decode-text.ts";
import { matchesAt } from "./find-bytes.ts";
import { unescapeText } from "./json-unescape.ts";

/** Where a label came from. */
export const STREAM = 0;
export const METADATA = 1;
export const PARSED = 2;

/** How a raw value is decoded. READY means it is already a string. */
const READY = 0;
/** No escapes; invalid UTF-8 becomes a space. */
export const CLEAN = 1;
/** Decoded verbatim. */
export const EXACT = 2;
/** Contains JSON escapes. An invalid escape makes the value empty. */
export const JSON_ESCAPED = 3;
export type ValueForm = typeof CLEAN | typeof EXACT | typeof JSON_ESCAPED;

const START_SIZE = 32;

/**
 * Stores labels in parallel arrays that are reused for every row. A slot is a label's index in
 * those arrays.
 */
export class AddedLabels {
  count = 0;
  #ids = new Int32Array(START_SIZE);
  #values: string[] = [];
  #hashes = new Int32Array(START_SIZE);
  #forms = new Uint8Array(START_SIZE);
  #starts = new Int32Array(START_SIZE);
  #ends = new Int32Array(START_SIZE);
  #categories = new Uint8Array(START_SIZE);
  /** Maps a name ID to its slot + 1. */
  #slots = new Int32Array(256);
  readonly #valueCache = new ValueCache();
  /** The buffer that undecoded values point into. */
  #text: Uint8Array = new Uint8Array(0);

  /** Decodes pending values. Must be called before the line changes. */
  moveTo(text: Uint8Array): void {
    for (let slot = 0; slot < this.count; slot++) this.value(slot);
    this.#text = text;
  }

  id(slot: number): number {
    return this.#ids[slot]!;
  }

  category(slot: number): number {
    return this.#categories[slot]!;
  }

  /**
   * Whether the value is undecoded and has no escapes, so that it is exactly the line's bytes from
   * `start(slot)` to `end(slot)`.
   */
  isPlain(slot: number): boolean {
    return this.#forms[slot] === CLEAN || this.#forms[slot] === EXACT;
  }

  start(slot: number): number {
    return this.#starts[slot]!;
  }

  end(slot: number): number {
    return this.#ends[slot]!;
  }

  value(slot: number): string {
    if (this.#forms[slot] !== READY) this.#decode(slot);
    return this.#values[slot]!;
  }

  /** Returns the value's hash. Call `value(slot)` first, which computes it. */
  hash(slot: number): number {
    return this.#hashes[slot]!;
  }

  /** Returns where a label came from: STREAM, METADATA or PARSED. */
  getOrigin(id: number): number {
    const slot = this.findSlot(id);
    return slot >= 0 ? this.#categories[slot]! : STREAM;
  }

  /**
   * Returns the hash of a label's value, which must already be decoded, or 0 for a stream label.
   */
  getHash(id: number): number {
    const slot = this.findSlot(id);
    return slot >= 0 ? this.#hashes[slot]! : 0;
  }

  /** Applies `read` to an undecoded, unescaped value; otherwise returns NaN. */
  readBytes(id: number, read: (bytes: Uint8Array, start: number, end: number) => number): number {
    const slot = this.findSlot(id);
    if (slot < 0 || this.#forms[slot] === READY || this.#forms[slot] === JSON_ESCAPED) return NaN;
    return read(this.#text, this.#starts[slot]!, this.#ends[slot]!);
  }

  /** Sets or overwrites a label, with the origin PARSED. */
  set(id: number, value: string): void {
    this.setText(id, value, hashText(value), PARSED);
  }

  /** Whether a parser or `label_format` has already set the label. */
  isParsed(id: number): boolean {
    const slot = this.findSlot(id);
    return slot >= 0 && this.#categories[slot] === PARSED;
  }

  /** Removes all labels, to start a new row whose line is in `text`. */
  protected clear(text: Uint8Array): void {
    for (let slot = 0; slot < this.count; slot++) this.#slots[this.#ids[slot]!] = 0;
    this.count = 0;
    this.#text = text;
  }

  protected setText(id: number, value: string, hash: number, category: number): void {
    const slot = this.#slotFor(id);
    this.#values[slot] = value;
    this.#hashes[slot] = hash;
    this.#forms[slot] = READY;
    this.#categories[slot] = category;
  }

  /** Sets a parsed label to a byte range of the line, which is decoded on first use. */
  protected setBytes(id: number, form: ValueForm, start: number, end: number): void {
    const slot = this.#slotFor(id);
    this.#forms[slot] = form;
    this.#starts[slot] = start;
    this.#ends[slot] = end;
    this.#categories[slot] = PARSED;
  }

  /** Compares an undecoded, unescaped value with `bytes`. */
  protected hasBytes(slot: number, bytes: Uint8Array): boolean {
    const start = this.#starts[slot]!;
    return this.#ends[slot]! - start === bytes.length && matchesAt(this.#text, bytes, start);
  }

  /** Returns the slot of a name ID, or -1 if that label was not added. */
  protected findSlot(id: number): number {
    return id < this.#slots.length ? this.#slots[id]! - 1 : -1;
  }

  #slotFor(id: number): number {
    const existing = this.findSlot(id);
    if (existing >= 0) return existing;
    const slot = this.count++;
    if (slot >= this.#ids.length) this.#grow();
    if (id >= this.#slots.length) this.#growSlots(id);
    this.#ids[slot] = id;
    this.#slots[id] = slot + 1;
    return slot;
  }

  /** Removes a label by moving the last label into its slot. */
  protected remove(slot: number): void {
    const last = --this.count;
    this.#slots[this.#ids[slot]!] = 0;
    if (slot === last) return;
    this.#ids[slot] = this.#ids[last]!;
    this.#values[slot] = this.#values[last]!;
    this.#hashes[slot] = this.#hashes[last]!;
    this.#forms[slot] = this.#forms[last]!;
    this.#starts[slot] = this.#starts[last]!;
    this.#ends[slot] = this.#ends[last]!;
    this.#categories[slot] = this.#categories[last]!;
    this.#slots[this.#ids[slot]!] = slot + 1;
  }

  #decode(slot: number): void {
    const start = this.#starts[slot]!;
    const end = this.#ends[slot]!;
    const form = this.#forms[slot];
    if (form === JSON_ESCAPED) {
      const text = cleanText(unescapeText(this.#text, start, end) ?? "");
      this.#values[slot] = text;
      this.#hashes[slot] = hashText(text);
    } else {
      this.#values[slot] =
        form === EXACT
          ? this.#valueCache.exact(this.#text, start, end)
          : this.#valueCache.clean(this.#text, start, end);
      this.#hashes[slot] = this.#valueCache.hash;
    }
    this.#forms[slot] = READY;
  }

  #grow(): void {
    this.#ids = growArray(this.#ids);
    this.#hashes = growArray(this.#hashes);
    this.#starts = growArray(this.#starts);
    this.#ends = growArray(this.#ends);
    this.#forms = growArray(this.#forms);
    this.#categories = growArray(this.#categories);
  }

  #growSlots(id: number): void {
    this.#slots = growArray(this.#slots, 2 * Math.max(id, this.#slots.length));
  }
}
