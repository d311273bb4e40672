/**
 * Binary search in a sorted array. Returns the first index in [low, high) whose element is at least
 * `value`, or `high` if there is none.
 */
export function lowerBound(sorted: ArrayLike<number>, value: number, low: number, high: number) {
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
