/**
 * Inverts the labels of series into postings lists, in bounded memory. Lists grow in memory until
 * they fill a buffer, and an external sort joins their parts.
 */
import type { MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { ExternalSort, type SortFormat } from "../../lib/spill/external-sort.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";

/** The series that have one label, which is given as the symbols of its name and value. */
export interface PostingsList {
  readonly name: number;
  readonly value: number;
  readonly refs: number[];
}

const LIST_BYTES = 160;
const REF_BYTES = 12;

export class PostingsSorter {
  readonly #maxBytes: number;
  readonly #memory: MemoryReservation;
  readonly #sort: ExternalSort<PostingsList>;
  /** By name and value. */
  readonly #lists = new Map<number, Map<number, PostingsList>>();
  #bytes = 0;

  constructor(scratch: Scratch) {
    this.#maxBytes = scratch.bufferBytes;
    this.#memory = scratch.memory.child();
    this.#sort = new ExternalSort(LIST_FORMAT, scratch);
  }

  /** References must be added in ascending order. */
  add(name: number, value: number, reference: number): void {
    let byValue = this.#lists.get(name);
    if (byValue === undefined) this.#lists.set(name, (byValue = new Map()));
    const list = byValue.get(value);
    if (list === undefined) byValue.set(value, { name, value, refs: [reference] });
    else list.refs.push(reference);
    this.#bytes += list === undefined ? LIST_BYTES + REF_BYTES : REF_BYTES;
    if (this.#bytes >= this.#maxBytes) this.#endBatch();
    else if (this.#bytes > this.#memory.usedBytes) this.#memory.resize(1.25 * this.#bytes);
  }

  /** Yields the lists by name and value. */
  *sorted(): Generator<PostingsList> {
    this.#endBatch();
    let current: PostingsList | undefined;
    // The sort is stable, so the parts of a list arrive in ascending order.
    for (const part of this.#sort.sorted()) {
      if (current !== undefined && LIST_FORMAT.compare(current, part) === 0) {
        for (const reference of part.refs) current.refs.push(reference);
        continue;
      }
      if (current !== undefined) yield current;
      current = part;
    }
    if (current !== undefined) yield current;
  }

  #endBatch(): void {
    this.#memory.resize(0);
    for (const byValue of this.#lists.values())
      for (const list of byValue.values()) this.#sort.add(list);
    this.#lists.clear();
    this.#bytes = 0;
  }
}

const LIST_FORMAT: SortFormat<PostingsList> = {
  compare: (a, b) => a.name - b.name || a.value - b.value,
  measure: ({ refs }) => LIST_BYTES + REF_BYTES * refs.length,
  write(out, { name, value, refs }) {
    out.uvarint(name);
    out.uvarint(value);
    out.uvarint(refs.length);
    for (const reference of refs) out.u32(reference);
  },
  read(cursor) {
    const list: PostingsList = { name: cursor.uvarint(), value: cursor.uvarint(), refs: [] };
    for (let count = cursor.uvarint(); count > 0; count--) list.refs.push(cursor.u32());
    return list;
  },
};
