/**
 * Collects the keys and values of a BoltDB file in one buffer, and sorts them by key.
 *
 * An index key has the form `<row key>\0<range key>`, and many keys share a row key. To save time,
 * the sort compares the rank of the row key and the next four bytes, and compares whole keys only
 * on a tie.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";

export class EntryList {
  readonly #bytes = new ByteWriter(64 * 1024);
  /**
   * Offsets in `#bytes`. Entry i has its key at `[2i]` and its value at `[2i + 1]`, and ends at
   * `[2i + 2]`.
   */
  #starts = new Uint32Array(2049);
  /**
   * For each entry, `#rowKeyIds` holds the ID of its row key, or 0 if it has none. `#rowKeySizes`
   * holds the length of that row key in bytes, including the separator.
   */
  #rowKeyIds = new Uint32Array(1024);
  #rowKeySizes = new Uint32Array(1024);
  readonly #idsByRowKey = new Map<string, number>();
  #count = 0;
  /** The entry numbers in key order, without duplicates. Set by `sort`. */
  #order = new Uint32Array();

  /** The number of distinct keys. Valid after `sort`. */
  get count(): number {
    return this.#order.length;
  }

  /** Adds an entry whose key is the row, a zero byte, and the output of `writeRangeKey`. */
  addToRow(
    row: string,
    writeRangeKey: (out: ByteWriter) => void,
    writeValue: (out: ByteWriter) => void,
  ): void {
    const rowKeyId = this.#idsByRowKey.getOrInsertComputed(row, () => this.#idsByRowKey.size + 1);
    this.#add(rowKeyId, row, writeRangeKey, writeValue);
  }

  /**
   * Adds an entry without a row key; the callbacks append to `out`. A list must not mix entries
   * with and without row keys.
   */
  add(writeKey: (out: ByteWriter) => void, writeValue: (out: ByteWriter) => void): void {
    this.#add(0, "", writeKey, writeValue);
  }

  #add(
    rowKeyId: number,
    row: string,
    writeRangeKey: (out: ByteWriter) => void,
    writeValue: (out: ByteWriter) => void,
  ): void {
    const entry = this.#count++;
    const index = 2 * entry;
    if (index + 2 >= this.#starts.length) this.#starts = growArray(this.#starts);
    if (entry === this.#rowKeyIds.length) {
      this.#rowKeyIds = growArray(this.#rowKeyIds);
      this.#rowKeySizes = growArray(this.#rowKeySizes);
    }
    this.#rowKeyIds[entry] = rowKeyId;
    if (rowKeyId > 0) {
      this.#bytes.text(row);
      this.#bytes.u8(0);
      this.#rowKeySizes[entry] = this.#bytes.size - this.#starts[index]!;
    }
    writeRangeKey(this.#bytes);
    this.#starts[index + 1] = this.#bytes.size;
    writeValue(this.#bytes);
    this.#starts[index + 2] = this.#bytes.size;
  }

  /** Sorts the keys bytewise and drops duplicates, whose values are assumed to be equal. */
  sort(): void {
    const bytes = this.#bytes.view();
    const starts = this.#starts;
    const compare = (a: number, b: number) => {
      let left = starts[2 * a]!;
      let right = starts[2 * b]!;
      const leftEnd = starts[2 * a + 1]!;
      const rightEnd = starts[2 * b + 1]!;
      while (left < leftEnd && right < rightEnd) {
        const difference = bytes[left++]! - bytes[right++]!;
        if (difference !== 0) return difference;
      }
      // One key is a prefix of the other, so the shorter one sorts first.
      return leftEnd - left - (rightEnd - right);
    };
    const prefixes = this.#buildSortPrefixes(bytes);
    const order = new Uint32Array(this.#count);
    for (let entry = 0; entry < order.length; entry++) order[entry] = entry;
    order.sort((a, b) => prefixes[a]! - prefixes[b]! || compare(a, b) || a - b);
    this.#order = order.filter(
      (entry, index) => index === 0 || compare(order[index - 1]!, entry) !== 0,
    );
  }

  /**
   * Returns a number for each key that sorts like the start of the key. It combines the position of
   * the row key in sorted order with the first four bytes of the range key.
   */
  #buildSortPrefixes(bytes: Uint8Array): Float64Array {
    const ranks = new Float64Array(this.#idsByRowKey.size + 1);
    const rows = [...this.#idsByRowKey].sort(([a], [b]) => compareText(a, b));
    rows.forEach(([, rowKeyId], rank) => {
      ranks[rowKeyId] = rank;
    });
    const prefixes = new Float64Array(this.#count);
    for (let entry = 0; entry < prefixes.length; entry++) {
      const end = this.#starts[2 * entry + 1]!;
      let index = this.#starts[2 * entry]! + this.#rowKeySizes[entry]!;
      let prefix = ranks[this.#rowKeyIds[entry]!]!;
      for (const last = index + 4; index < last; index++)
        prefix = 256 * prefix + (index < end ? bytes[index]! : 0);
      prefixes[entry] = prefix;
    }
    return prefixes;
  }

  /**
   * Returns the size in bytes of a key. Here and below, `position` is an index into the sorted
   * entries.
   */
  keySize(position: number): number {
    const entry = 2 * this.#order[position]!;
    return this.#starts[entry + 1]! - this.#starts[entry]!;
  }

  valueSize(position: number): number {
    const entry = 2 * this.#order[position]!;
    return this.#starts[entry + 2]! - this.#starts[entry + 1]!;
  }

  writeKey(position: number, out: ByteWriter): void {
    const entry = 2 * this.#order[position]!;
    out.slice(this.#bytes.view(), this.#starts[entry]!, this.#starts[entry + 1]!);
  }

  /** Writes the key, followed by the value. */
  write(position: number, out: ByteWriter): void {
    const entry = 2 * this.#order[position]!;
    out.slice(this.#bytes.view(), this.#starts[entry]!, this.#starts[entry + 2]!);
  }
}
