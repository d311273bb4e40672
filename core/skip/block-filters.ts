/** The filters of some blocks (text-filter.ts), be they of a skip file or made when the blocks were cut. */
import { mayHave, type Wanted } from "./text-filter.ts";

/** By block; undefined for one that has none. */
export type Filters = readonly (Uint8Array | undefined)[];

/** Numbers of the blocks that may hold what is wanted. */
export function candidatesOf(filters: Filters, wanted: Wanted): number[] {
  const numbers: number[] = [];
  for (let block = 0; block < filters.length; block++) {
    const filter = filters[block];
    if (filter === undefined || mayHave(filter, wanted)) numbers.push(block);
  }
  return numbers;
}

/** Bytes of memory. */
export function sizeOfFilters(filters: Filters): number {
  return filters.reduce((sum, filter) => sum + (filter?.length ?? 0), 0);
}
