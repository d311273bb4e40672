/** Shards keys across several buckets, and merges their listings. */
import { fnv1a } from "../../lib/bytes/fnv1.ts";
import { compareText, utf8 } from "../../lib/bytes/text.ts";
import type { ObjectInfo } from "../../ports/object-store.ts";

/**
 * Returns the bucket that holds a key. As in Loki, it is chosen by the key's 32-bit FNV-1a hash
 * modulo the number of buckets.
 */
export function selectBucket(key: string, buckets: readonly string[]): string {
  if (buckets.length === 1) return buckets[0]!;
  return buckets[fnv1a(utf8(key)) % buckets.length]!;
}

/** Merges listings that are sorted by key. */
export async function* mergeListings(
  lists: readonly AsyncGenerator<ObjectInfo>[],
): AsyncGenerator<ObjectInfo> {
  if (lists.length === 1) return yield* lists[0]!;
  const heads = await Promise.all(lists.map((list) => list.next()));
  for (;;) {
    let smallestIndex = -1;
    for (const [index, head] of heads.entries()) {
      if (head.done) continue;
      const best = smallestIndex < 0 ? undefined : heads[smallestIndex]!.value;
      if (best === undefined || compareText(head.value.key, best.key) < 0) smallestIndex = index;
    }
    if (smallestIndex < 0) return;
    yield heads[smallestIndex]!.value;
    heads[smallestIndex] = await lists[smallestIndex]!.next();
  }
}
