/** Helpers for Maps and functions that serve as caches. */

/**
 * A full Map evicts this fraction of its capacity at once. Finding the oldest key steps over all
 * that were deleted before it, which takes 40 µs in a Map of 60,000.
 */
export const EVICTED_FRACTION = 1 / 16;

/** Deletes the oldest entries if there are more than `maxSize`. */
export function evictOldest(map: Map<unknown, unknown>, maxSize: number): void {
  if (map.size <= maxSize) return;
  const keptSize = maxSize - Math.floor(EVICTED_FRACTION * maxSize);
  for (const oldest of map.keys()) {
    if (map.size <= keptSize) return;
    map.delete(oldest);
  }
}

/** Caches the latest result of a pure function, for callers that mostly repeat their argument. */
export function cacheLast<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  let last: { readonly key: Key; readonly value: Value } | undefined;
  return (key) => {
    if (last === undefined || last.key !== key) last = { key, value: compute(key) };
    return last.value;
  };
}
