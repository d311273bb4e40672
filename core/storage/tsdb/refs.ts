/**
 * Set operations on ascending lists of series references, the integers that identify series within
 * a TSDB index file.
 */

import { truncateArray } from "../../lib/bytes/copy.ts";
import { lowerBound } from "../../lib/bytes/lower-bound.ts";

export type Refs = Uint32Array;

export const NO_REFS: Refs = new Uint32Array(0);

/**
 * Binary search replaces a linear scan when one list is more than this many times as long as the
 * other.
 */
const BINARY_SEARCH_RATIO = 16;

export function intersect(a: Refs, b: Refs): Refs {
  const [short, long] = a.length <= b.length ? [a, b] : [b, a];
  const common = new Uint32Array(short.length);
  let count = 0;
  forEachMembership(short, long, (reference, isMember) => {
    if (isMember) common[count++] = reference;
  });
  return truncateArray(common, count);
}

/** The references of `from` that are not in `excluded`. */
export function subtract(from: Refs, excluded: Refs): Refs {
  if (excluded.length === 0) return from;
  const rest = new Uint32Array(from.length);
  let count = 0;
  forEachMembership(from, excluded, (reference, isMember) => {
    if (!isMember) rest[count++] = reference;
  });
  return truncateArray(rest, count);
}

export function union(lists: readonly Refs[]): Refs {
  if (lists.length <= 1) return lists[0] ?? NO_REFS;
  const all = new Uint32Array(lists.reduce((sum, list) => sum + list.length, 0));
  let position = 0;
  for (const list of lists) {
    all.set(list, position);
    position += list.length;
  }
  all.sort();
  let count = 0;
  for (let index = 0; index < all.length; index++) {
    if (index === 0 || all[index] !== all[index - 1]) all[count++] = all[index]!;
  }
  return truncateArray(all, count);
}

/** Calls `visit` for each of `refs`, saying whether it also occurs in `others`. */
function forEachMembership(
  refs: Refs,
  others: Refs,
  visit: (reference: number, isMember: boolean) => void,
) {
  const useBinarySearch = others.length > BINARY_SEARCH_RATIO * refs.length;
  let position = 0;
  for (let index = 0; index < refs.length; index++) {
    const reference = refs[index]!;
    if (useBinarySearch) position = lowerBound(others, reference, position, others.length);
    else while (position < others.length && others[position]! < reference) position++;
    visit(reference, others[position] === reference);
  }
}

/**
 * A bitset of references, for testing many lists against the same set in constant time per
 * reference.
 */
export class RefSet {
  readonly #bits: Uint8Array;
  readonly #size: number;

  constructor(refs: Refs) {
    this.#size = (refs.at(-1) ?? -1) + 1;
    this.#bits = new Uint8Array((this.#size + 7) >>> 3);
    for (const reference of refs) this.#bits[reference >>> 3]! |= 1 << (reference & 7);
  }

  intersects(refs: Refs): boolean {
    for (let index = 0; index < refs.length; index++) {
      const reference = refs[index]!;
      if (reference < this.#size && (this.#bits[reference >>> 3]! & (1 << (reference & 7))) !== 0)
        return true;
    }
    return false;
  }
}
