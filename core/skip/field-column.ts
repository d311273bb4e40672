/** Fills the column of one field: each value gets a number the first time that it comes. Values stay bytes. */
import { grown } from "../bytes/copy.ts";
import { fromUtf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { writeNumbers } from "./value-column.ts";

/** More values than these have only fields of numbers, such as durations. */
export const FEW = 255;
const VALUES_MAX = 65_534;
/** Longer ones are texts for people. */
const VALUE_BYTES_MAX = 64;
const QUANTITY = /^[+-]?\d+(\.\d+)?[A-Za-zµ%]{0,3}$/;
/** A value that has one of these would have to be written otherwise than it was found. */
const UNSAFE = /["\\\p{Cc}\uFFFD]/u;

export class FieldColumn {
  name: string;
  readonly #quantitiesMax: number;
  readonly #numbers: Uint16Array;
  /** As they are written: each behind its size, which is one byte. */
  #values = new Uint8Array(1024);
  /** By number, where a value ends. */
  readonly #ends = [0];
  /** By hash, numbers of values; 0 is none. */
  #slots = new Uint16Array(64);
  #areQuantities = true;

  constructor(name: string, rows: number, quantitiesMax = VALUES_MAX) {
    this.name = name;
    this.#quantitiesMax = quantitiesMax;
    this.#numbers = new Uint16Array(rows);
  }

  /** False when the field cannot have a column. */
  set(row: number, text: Uint8Array, start: number, end: number): boolean {
    if (end - start > VALUE_BYTES_MAX) return false;
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hashOf(text, start, end) & mask;
    while (slots[slot] !== 0 && !this.#is(slots[slot]!, text, start, end)) slot = (slot + 1) & mask;
    const number = slots[slot] || this.#add(slot, text, start, end);
    this.#numbers[row] = number;
    return number > 0;
  }

  /** Undefined unless it has just one. */
  onlyValue(): Uint8Array | undefined {
    return this.#ends.length === 2 ? this.#values.subarray(1, this.#ends[1]) : undefined;
  }

  /** A column as FORMAT.md has it. */
  encode(): Uint8Array {
    const [count, size] = [this.#ends.length - 1, this.#ends.at(-1)!];
    const out = new ByteWriter(size + 2 * this.#numbers.length + 8);
    out.uvarint(count);
    out.raw(this.#values.subarray(0, size));
    writeNumbers(out, count > FEW ? this.#numbers : new Uint8Array(this.#numbers));
    return out.view();
  }

  #is(number: number, text: Uint8Array, start: number, end: number): boolean {
    const values = this.#values;
    let own = this.#ends[number - 1]!;
    if (values[own++] !== end - start) return false;
    for (let at = start; at < end; at++) if (values[own++] !== text[at]) return false;
    return true;
  }

  /** 0 for a value that makes it one too many, or cannot be written back. */
  #add(slot: number, text: Uint8Array, start: number, end: number): number {
    if (!isPlainQuantity(text, start, end)) {
      const value = fromUtf8(text, start, end);
      if (UNSAFE.test(value)) return 0;
      this.#areQuantities &&= QUANTITY.test(value);
    }
    const number = this.#ends.length;
    if (number > (this.#areQuantities ? this.#quantitiesMax : FEW)) return 0;
    let own = this.#ends[number - 1]!;
    if (own + 1 + VALUE_BYTES_MAX > this.#values.length) this.#values = grown(this.#values);
    this.#values[own++] = end - start;
    for (let at = start; at < end; at++) this.#values[own++] = text[at]!;
    this.#ends.push(own);
    this.#slots[slot] = number;
    if (2 * number > this.#slots.length) this.#grow();
    return number;
  }

  #grow(): void {
    const slots = new Uint16Array(4 * this.#slots.length);
    const mask = slots.length - 1;
    for (let number = 1; number < this.#ends.length; number++) {
      let slot = hashOf(this.#values, this.#ends[number - 1]! + 1, this.#ends[number]!) & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = number;
    }
    this.#slots = slots;
  }
}

function hashOf(text: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ text[at]!, 0x01000193);
  return hash ^ (hash >>> 15);
}

const [DOT, ZERO, LETTER_A, LOWER] = [0x2e, 0x30, 0x61, 0x20];

/** A part of what QUANTITY takes, without a string: digits, a fraction, a unit in ASCII. Nearly all new values are so. */
function isPlainQuantity(text: Uint8Array, start: number, end: number): boolean {
  let at = digitsEnd(text, start, end);
  if (at === start) return false;
  if (at < end && text[at] === DOT) {
    const dot = at;
    at = digitsEnd(text, dot + 1, end);
    if (at === dot + 1) return false;
  }
  if (end - at > 3) return false;
  while (at < end && ((text[at]! | LOWER) - LETTER_A) >>> 0 < 26) at++;
  return at === end;
}

function digitsEnd(text: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && (text[at]! - ZERO) >>> 0 < 10) at++;
  return at;
}
