/** Sorts very many items without keeping the rest of the process waiting: short runs first, then merged two by two. */
import type { Pacer } from "../../concurrency/pacer.ts";

/** Items that are sorted, or merged, between two looks at the clock. */
const RUN = 4096;

/** Items that compare as equal keep their order. */
export async function sortInTurns<T>(
  items: readonly T[],
  compare: (a: T, b: T) => number,
  pacer: Pacer,
): Promise<T[]> {
  let runs: T[][] = [];
  for (let from = 0; from < items.length; from += RUN) {
    runs.push(items.slice(from, from + RUN).sort(compare));
    await pacer.step();
  }
  while (runs.length > 1) {
    const merged: T[][] = [];
    for (let at = 0; at < runs.length; at += 2) {
      const [left, right] = [runs[at]!, runs[at + 1]];
      merged.push(right === undefined ? left : await merge(left, right, compare, pacer));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

async function merge<T>(
  left: readonly T[],
  right: readonly T[],
  compare: (a: T, b: T) => number,
  pacer: Pacer,
): Promise<T[]> {
  const merged: T[] = [];
  let [a, b] = [0, 0];
  while (a < left.length || b < right.length) {
    const isLeft = b === right.length || (a < left.length && compare(left[a]!, right[b]!) <= 0);
    merged.push(isLeft ? left[a++]! : right[b++]!);
    if (merged.length % RUN === 0) await pacer.step();
  }
  return merged;
}
