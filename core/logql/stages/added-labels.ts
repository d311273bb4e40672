/**
 * Stores the labels that structured metadata and pipeline stages, such as `| json`, have added to
 * the log entry (row) that is being processed.
 *
 * Most rows are dropped before their values are needed. A parser therefore records only the byte
 * range of a value in the line, and how to decode it (`ValueForm`). It is decoded on first use.
 *
 * Callers name a label by `id`, the integer that NameTable assigns to its name.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { hashText, sanitizeText, ValueCache } from "./decode-text.ts";
import { matchesAt } from "./find-bytes.ts";
import { unescapeText } from "./json-unescape.ts";

/** The categories of a label, also called origins, which say where the label came from. */
export const STREAM = 0;
export const METADATA = 1;
export const PARSED = 2;

/** The form of a value that has already been decoded to a string. */
const DECODED = 0;
/** The form of a raw value without escapes. Decoding turns invalid UTF-8 into spaces. */
export const RAW_SANITIZED = 1;
/** The form of a raw value that is decoded verbatim. */
export const RAW_VERBATIM = 2;
/** The form of a raw value with JSON escapes. An invalid escape makes the value empty. */
export const JSON_ESCAPED = 3;
export type ValueForm = typeof RAW_SANITIZED | typeof RAW_VERBATIM | typeof JSON_ESCAPED;

const INITIAL_CAPACITY = 32;

/**
 * Stores labels in parallel arrays that are reused for every row. A slot is a label's index in
 * those arrays.
 */
export class AddedLabels {
  count = 0;
  #ids = new Int32Array(INITIAL_CAPACITY);
  #values: string[] = [];
  #hashes = new Int32Array(INITIAL_CAPACITY);
  #forms = new Uint8Array(INITIAL_CAPACITY);
  #starts = new Int32Array(INITIAL_CAPACITY);
  #ends = new Int32Array(INITIAL_CAPACITY);
  #categories = new Uint8Array(INITIAL_CAPACITY);
  /** Maps a name ID to its slot + 1, so that 0 means that the label is absent. */
  #slotsById = new Int32Array(256);
  readonly #valueCache = new ValueCache();
  /** The buffer that undecoded values point into. */
  #text: Uint8Array = new Uint8Array(0);

  /**
   * Decodes the values that still point into the old buffer, then switches to `text`. Call this
   * before the line changes.
   */
  switchBuffer(text: Uint8Array): void {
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
   * Whether the value is undecoded and has no escapes, so that it is exactly the bytes
   * [start(slot), end(slot)) of the line's buffer.
   */
  isPlain(slot: number): boolean {
    return this.#forms[slot] === RAW_SANITIZED || this.#forms[slot] === RAW_VERBATIM;
  }

  start(slot: number): number {
    return this.#starts[slot]!;
  }

  end(slot: number): number {
    return this.#ends[slot]!;
  }

  value(slot: number): string {
    if (this.#forms[slot] !== DECODED) this.#decode(slot);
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
    if (slot < 0 || this.#forms[slot] === DECODED || this.#forms[slot] === JSON_ESCAPED) return NaN;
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
    for (let slot = 0; slot < this.count; slot++) this.#slotsById[this.#ids[slot]!] = 0;
    this.count = 0;
    this.#text = text;
  }

  protected setText(id: number, value: string, hash: number, category: number): void {
    const slot = this.#getOrCreateSlot(id);
    this.#values[slot] = value;
    this.#hashes[slot] = hash;
    this.#forms[slot] = DECODED;
    this.#categories[slot] = category;
  }

  /** Sets a parsed label to a byte range of the line, which is decoded on first use. */
  protected setBytes(id: number, form: ValueForm, start: number, end: number): void {
    const slot = this.#getOrCreateSlot(id);
    this.#forms[slot] = form;
    this.#starts[slot] = start;
    this.#ends[slot] = end;
    this.#categories[slot] = PARSED;
  }

  /** Compares an undecoded, unescaped value with `bytes`. */
  protected equalsBytes(slot: number, bytes: Uint8Array): boolean {
    const start = this.#starts[slot]!;
    return this.#ends[slot]! - start === bytes.length && matchesAt(this.#text, bytes, start);
  }

  /** Returns the slot of a name ID, or -1 if that label was not added. */
  protected findSlot(id: number): number {
    return id < this.#slotsById.length ? this.#slotsById[id]! - 1 : -1;
  }

  #getOrCreateSlot(id: number): number {
    const existing = this.findSlot(id);
    if (existing >= 0) return existing;
    const slot = this.count++;
    if (slot >= this.#ids.length) this.#grow();
    if (id >= this.#slotsById.length) this.#growSlots(id);
    this.#ids[slot] = id;
    this.#slotsById[id] = slot + 1;
    return slot;
  }

  /** Removes a label by moving the last label into its slot. */
  protected remove(slot: number): void {
    const last = --this.count;
    this.#slotsById[this.#ids[slot]!] = 0;
    if (slot === last) return;
    this.#ids[slot] = this.#ids[last]!;
    this.#values[slot] = this.#values[last]!;
    this.#hashes[slot] = this.#hashes[last]!;
    this.#forms[slot] = this.#forms[last]!;
    this.#starts[slot] = this.#starts[last]!;
    this.#ends[slot] = this.#ends[last]!;
    this.#categories[slot] = this.#categories[last]!;
    this.#slotsById[this.#ids[slot]!] = slot + 1;
  }

  #decode(slot: number): void {
    const start = this.#starts[slot]!;
    const end = this.#ends[slot]!;
    const form = this.#forms[slot];
    if (form === JSON_ESCAPED) {
      const text = sanitizeText(unescapeText(this.#text, start, end) ?? "");
      this.#values[slot] = text;
      this.#hashes[slot] = hashText(text);
    } else {
      this.#values[slot] =
        form === RAW_VERBATIM
          ? this.#valueCache.getVerbatim(this.#text, start, end)
          : this.#valueCache.getSanitized(this.#text, start, end);
      this.#hashes[slot] = this.#valueCache.hash;
    }
    this.#forms[slot] = DECODED;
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
    this.#slotsById = growArray(this.#slotsById, 2 * Math.max(id, this.#slotsById.length));
  }
}
