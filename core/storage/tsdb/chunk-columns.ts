/**
 * The list of chunks that a TSDB index holds for one series (log stream): the time range, checksum,
 * size and entry count of each. Every field is a typed array that is reused for the next series, so
 * that an index with ten million chunks can be written without an object for each.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";

const MAX_INSERTION_SORT_LENGTH = 16;

export class ChunkColumns {
  count = 0;
  fromMs = new Float64Array(64);
  throughMs = new Float64Array(64);
  checksum = new Uint32Array(64);
  kb = new Float64Array(64);
  entries = new Float64Array(64);

  clear(): void {
    this.count = 0;
  }

  /** Appends a chunk. The fields are separate arguments to avoid allocating an object per chunk. */
  add(fromMs: number, throughMs: number, checksum: number, kb: number, entries: number): void {
    const index = this.count++;
    if (index === this.fromMs.length) this.#grow();
    this.fromMs[index] = fromMs;
    this.throughMs[index] = throughMs;
    this.checksum[index] = checksum;
    this.kb[index] = kb;
    this.entries[index] = entries;
  }

  addAll(chunks: readonly ChunkRef[]): void {
    for (const { fromMs, throughMs, checksum, kb, entries } of chunks) {
      this.add(fromMs, throughMs, checksum, kb, entries);
    }
  }

  refs(): ChunkRef[] {
    return Array.from({ length: this.count }, (_, index) => ({
      fromMs: this.fromMs[index]!,
      throughMs: this.throughMs[index]!,
      checksum: this.checksum[index]!,
      kb: this.kb[index]!,
      entries: this.entries[index]!,
    }));
  }

  /** Sorts by start, end and checksum, and removes duplicates, keeping the first of each. */
  sortUnique(): void {
    // Fast path: most series come from one file, in order already.
    if (this.#isOrdered()) return;
    if (this.count <= MAX_INSERTION_SORT_LENGTH) {
      this.#insertionSort();
      return;
    }
    const order = new Uint32Array(this.count);
    for (let index = 0; index < order.length; index++) order[index] = index;
    order.sort((a, b) => this.#compare(a, b) || a - b);
    let count = 1;
    for (let index = 1; index < order.length; index++) {
      if (this.#compare(order[count - 1]!, order[index]!) === 0) continue;
      order[count++] = order[index]!;
    }
    for (const column of [this.fromMs, this.throughMs, this.checksum, this.kb, this.entries]) {
      const before = column.slice(0, this.count);
      for (let index = 0; index < count; index++) column[index] = before[order[index]!]!;
    }
    this.count = count;
  }

  /**
   * Sorts and deduplicates a short list in place. Most such lists have two chunks, and swapping
   * them is cheaper than copying every column.
   */
  #insertionSort(): void {
    let count = 0;
    for (let index = 0; index < this.count; index++) {
      let position = count;
      while (position > 0 && this.#compare(position - 1, index) > 0) position--;
      if (position > 0 && this.#compare(position - 1, index) === 0) continue;
      // Move the chunk into place. This pushes skipped duplicates beyond `count`, where they are
      // cut off.
      for (let from = index; from > position; from--) this.#swap(from - 1, from);
      count++;
    }
    this.count = count;
  }

  #swap(a: number, b: number): void {
    const { fromMs, throughMs, checksum, kb, entries } = this;
    [fromMs[a], fromMs[b]] = [fromMs[b]!, fromMs[a]!];
    [throughMs[a], throughMs[b]] = [throughMs[b]!, throughMs[a]!];
    [checksum[a], checksum[b]] = [checksum[b]!, checksum[a]!];
    [kb[a], kb[b]] = [kb[b]!, kb[a]!];
    [entries[a], entries[b]] = [entries[b]!, entries[a]!];
  }

  #isOrdered(): boolean {
    for (let index = 1; index < this.count; index++) {
      if (this.#compare(index - 1, index) >= 0) return false;
    }
    return true;
  }

  #compare(a: number, b: number): number {
    return (
      this.fromMs[a]! - this.fromMs[b]! ||
      this.throughMs[a]! - this.throughMs[b]! ||
      this.checksum[a]! - this.checksum[b]!
    );
  }

  #grow(): void {
    this.fromMs = growArray(this.fromMs);
    this.throughMs = growArray(this.throughMs);
    this.checksum = growArray(this.checksum);
    this.kb = growArray(this.kb);
    this.entries = growArray(this.entries);
  }
}
