/** The filters of some blocks (text-filter.ts), be they of a skip file or made when the blocks were cut. */
import type { ByteCursor } from "../bytes/cursor.ts";
import { mayHave, type Wanted } from "./text-filter.ts";

/** By block; undefined for one that has none. */
export type Filters = readonly (Uint8Array | undefined)[];

/** Those of a skip file, by where they lie in it: the collector stops the thread for each view that is kept. */
export class FileFilters {
  readonly #file: Uint8Array;
  readonly #starts: number[] = [];
  readonly #sizes: number[] = [];

  constructor(file: Uint8Array) {
    this.#file = file;
  }

  get length(): number {
    return this.#starts.length;
  }

  /** Passes over that of the next block. Throws Corrupt. */
  read(cursor: ByteCursor): void {
    const size = cursor.uvarint();
    this.#starts.push(cursor.at);
    this.#sizes.push(size);
    cursor.skip(size);
  }

  mayHave(block: number, wanted: Wanted): boolean {
    // A file that was released has no bytes, which would read as filters without a bit.
    if (this.#file.length === 0) return true;
    return mayHave(this.#file, wanted, this.#starts[block], this.#sizes[block]);
  }
}

export type AnyFilters = Filters | FileFilters;

/** Numbers of the blocks that may hold what is wanted. */
export function candidatesOf(filters: AnyFilters, wanted: Wanted): number[] {
  const numbers: number[] = [];
  for (let block = 0; block < filters.length; block++)
    if (isCandidate(filters, block, wanted)) numbers.push(block);
  return numbers;
}

function isCandidate(filters: AnyFilters, block: number, wanted: Wanted): boolean {
  if (filters instanceof FileFilters) return filters.mayHave(block, wanted);
  const filter = filters[block];
  return filter === undefined || mayHave(filter, wanted);
}

/** Bytes of memory. */
export function sizeOfFilters(filters: Filters): number {
  return filters.reduce((sum, filter) => sum + (filter?.length ?? 0), 0);
}
