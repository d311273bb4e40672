/** Helpers for building Maps. */
/** Returns the value of a key, first inserting the result of `create` if it is missing. */
export function getOrInsert<K, V>(map: Map<K, V>, key: K, create: () => NoInfer<V>): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}

/** Groups items by key like `Map.groupBy`, which Node 20 lacks. */
export function groupBy<K, V>(items: Iterable<V>, key: (item: V) => K): Map<K, V[]> {
  const groups = new Map<K, V[]>();
  for (const item of items) getOrInsert(groups, key(item), () => []).push(item);
  return groups;
}
