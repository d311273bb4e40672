/** Shards keys across several buckets, and merges their listings. */
import { fnv1a } from "../../lib/bytes/fnv1.ts";
import { compareText, utf8 } from "../../lib/bytes/text.ts";
import type { ObjectInfo } from "../../ports/object-store.ts";

/** FNV-1a of 32 bits over the key's bytes, modulo the number of buckets, as in Loki. */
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
    let first = -1;
    for (const [index, head] of heads.entries()) {
      if (head.done) continue;
      const best = first < 0 ? undefined : heads[first]!.value;
      if (best === undefined || compareText(head.value.key, best.key) < 0) first = index;
    }
    if (first < 0) return;
    yield heads[first]!.value;
    heads[first] = await lists[first]!.next();
  }
}
