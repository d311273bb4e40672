/** Selects the chunks of a stream to merge, using only the index. */
import type { ChunkRef } from "../../model/chunk-ref.ts";

/** A group is read into memory whole. It ends at the first gap after this many bytes, or anywhere at the maximum. */
const GROUP_BYTES = 12 << 20;
const GROUP_BYTES_MAX = 48 << 20;

/** Roughly the memory that a decoded chunk takes. */
export function decodedBytes({ kb, entries }: ChunkRef): number {
  return 1024 * (kb + 1) + 32 * entries;
}

/**
 * Returns groups of two or more consecutive chunks, each of which is small or overlaps another.
 * Overlaps come from replicas and interrupted merges. No group spans a chunk that is kept, because
 * queries would have to merge the two.
 */
export function planChunkMerges(
  refs: readonly ChunkRef[],
  day: Pick<ChunkRef, "fromMs" | "throughMs">,
  smallBytes: number,
): ChunkRef[][] {
  // A chunk that crosses midnight is in a second table too. A boltdb-shipper index has no sizes.
  const sorted = refs
    .filter((ref) => ref.fromMs >= day.fromMs && ref.throughMs <= day.throughMs && ref.entries > 0)
    .sort((a, b) => a.fromMs - b.fromMs);
  const groups: ChunkRef[][] = [];
  let bytes = Infinity;
  let endMs = -Infinity;
  for (const [at, ref] of sorted.entries()) {
    // Bounds are rounded outward, so neighbours may seem to share a millisecond.
    const overlapsEarlier = ref.fromMs + 1 < endMs;
    const overlapsLater = (sorted[at + 1]?.fromMs ?? Infinity) + 1 < ref.throughMs;
    endMs = Math.max(endMs, ref.throughMs);
    if (1024 * ref.kb >= smallBytes && !overlapsEarlier && !overlapsLater) {
      bytes = Infinity;
      continue;
    }
    if (bytes + decodedBytes(ref) > (overlapsEarlier ? GROUP_BYTES_MAX : GROUP_BYTES)) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(ref);
    bytes += decodedBytes(ref);
  }
  return groups.filter((group) => group.length > 1);
}
