/**
 * Keys and values for a bolt file, one after the other in one piece of memory, and their order. Keys of an index begin
 * with one of few rows, so they are ordered by the number of their row and what follows it; bytes are compared where
 * that says nothing.
 */
import { grown } from "../bytes/copy.ts";
import { compareText } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";

export class EntryList {
  readonly #bytes = new ByteWriter(64 * 1024);
  /** Where each key and each value starts; the next key starts where a value ends. */
  #starts = new Uint32Array(2049);
  /** The row of each key, and how many of its bytes that takes. */
  #rows = new Uint32Array(1024);
  #rowSizes = new Uint32Array(1024);
  readonly #rowNumbers = new Map<string, number>();
  #count = 0;
  #order = new Uint32Array();

  /** After `sort`: each key once. */
  get count(): number {
    return this.#order.length;
  }

  /** The key is the row, a zero byte, and what `place` writes; the value is what `value` writes. */
  addTo(row: string, place: (out: ByteWriter) => void, value: (out: ByteWriter) => void): void {
    let number = this.#rowNumbers.get(row);
    if (number === undefined) this.#rowNumbers.set(row, (number = this.#rowNumbers.size + 1));
    this.#add(number, row, place, value);
  }

  /** Both write to the end of what they are given. For lists without rows: a list has either. */
  add(key: (out: ByteWriter) => void, value: (out: ByteWriter) => void): void {
    this.#add(0, "", key, value);
  }

  #add(
    number: number,
    row: string,
    place: (out: ByteWriter) => void,
    value: (out: ByteWriter) => void,
  ): void {
    const entry = this.#count++;
    const at = 2 * entry;
    if (at + 2 >= this.#starts.length) this.#starts = grown(this.#starts);
    if (entry === this.#rows.length) {
      this.#rows = grown(this.#rows);
      this.#rowSizes = grown(this.#rowSizes);
    }
    this.#rows[entry] = number;
    if (number > 0) {
      this.#bytes.text(row);
      this.#bytes.u8(0);
      this.#rowSizes[entry] = this.#bytes.size - this.#starts[at]!;
    }
    place(this.#bytes);
    this.#starts[at + 1] = this.#bytes.size;
    value(this.#bytes);
    this.#starts[at + 2] = this.#bytes.size;
  }

  /** Puts keys in the order of their bytes. Of equal ones the first stays: what is added twice is the same. */
  sort(): void {
    const bytes = this.#bytes.view();
    const starts = this.#starts;
    const compare = (a: number, b: number) => {
      let [left, right] = [starts[2 * a]!, starts[2 * b]!];
      const [leftEnd, rightEnd] = [starts[2 * a + 1]!, starts[2 * b + 1]!];
      while (left < leftEnd && right < rightEnd) {
        const difference = bytes[left++]! - bytes[right++]!;
        if (difference !== 0) return difference;
      }
      return leftEnd - left - (rightEnd - right);
    };
    const hints = this.#hints(bytes);
    const order = new Uint32Array(this.#count);
    for (let entry = 0; entry < order.length; entry++) order[entry] = entry;
    order.sort((a, b) => hints[a]! - hints[b]! || compare(a, b) || a - b);
    this.#order = order.filter((entry, at) => at === 0 || compare(order[at - 1]!, entry) !== 0);
  }

  /** A number for each key, in their order: its row, and the four bytes after that. */
  #hints(bytes: Uint8Array): Float64Array {
    const ranks = new Float64Array(this.#rowNumbers.size + 1);
    const rows = [...this.#rowNumbers].sort(([a], [b]) => compareText(a, b));
    rows.forEach(([, number], rank) => {
      ranks[number] = rank;
    });
    const hints = new Float64Array(this.#count);
    for (let entry = 0; entry < hints.length; entry++) {
      const end = this.#starts[2 * entry + 1]!;
      let at = this.#starts[2 * entry]! + this.#rowSizes[entry]!;
      let hint = ranks[this.#rows[entry]!]!;
      for (const last = at + 4; at < last; at++) hint = 256 * hint + (at < end ? bytes[at]! : 0);
      hints[entry] = hint;
    }
    return hints;
  }

  keySize(at: number): number {
    const entry = 2 * this.#order[at]!;
    return this.#starts[entry + 1]! - this.#starts[entry]!;
  }

  valueSize(at: number): number {
    const entry = 2 * this.#order[at]!;
    return this.#starts[entry + 2]! - this.#starts[entry + 1]!;
  }

  writeKey(at: number, out: ByteWriter): void {
    const entry = 2 * this.#order[at]!;
    out.slice(this.#bytes.view(), this.#starts[entry]!, this.#starts[entry + 1]!);
  }

  /** The key, and the value right after it. */
  write(at: number, out: ByteWriter): void {
    const entry = 2 * this.#order[at]!;
    out.slice(this.#bytes.view(), this.#starts[entry]!, this.#starts[entry + 2]!);
  }
}
