/** A merge sort that yields the event loop, for inputs of any size. */
import type { Pacer } from "../../../lib/concurrency/pacer.ts";

/** Items that are sorted or merged between two checks of the clock. */
const RUN = 4096;

/** The sort is stable. */
export async function sortCooperatively<T>(
  items: readonly T[],
  compare: (a: T, b: T) => number,
  pacer: Pacer,
): Promise<T[]> {
  await pacer.step();
  if (items.length <= RUN) return items.toSorted(compare);
  const left = await sortCooperatively(items.slice(0, items.length >> 1), compare, pacer);
  const right = await sortCooperatively(items.slice(left.length), compare, pacer);
  // Fast path: operators often pass on series that are sorted already.
  if (compare(left.at(-1)!, right[0]!) <= 0) return left.concat(right);
  const merged: T[] = [];
  for (let a = 0, b = 0; merged.length < items.length; ) {
    const isLeft = b === right.length || (a < left.length && compare(left[a]!, right[b]!) <= 0);
    if (merged.push(isLeft ? left[a++]! : right[b++]!) % RUN === 0) await pacer.step();
  }
  return merged;
}
