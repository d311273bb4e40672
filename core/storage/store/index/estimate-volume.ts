/** Estimates the bytes and entries in a time range from the chunk references in an index. */

import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type { StreamVolume } from "../../../ports/log-source.ts";
import type { Window } from "../../tsdb/chunk-list.ts";

/** Below this size, the index's rounding of a chunk to whole KiB can be more than 5 % off. */
export const SMALL_BYTES = 10 * 1024;

/**
 * Sums the chunks, counting each in proportion to its overlap with the range. With `wholeKb`, each
 * chunk's share is rounded down to whole KiB and entries.
 */
export function estimateVolume(
  chunks: readonly Omit<ChunkRef, "checksum">[],
  { fromMs, throughMs, wholeKb }: Window & { readonly wholeKb?: boolean | undefined },
): Omit<StreamVolume, "stream"> {
  let entries = 0;
  let kb = 0;
  for (const ref of chunks) {
    const fraction = overlapFraction(ref, fromMs, throughMs);
    entries += wholeKb ? Math.floor(ref.entries * fraction) : ref.entries * fraction;
    // Do not round a chunk below 1 KiB, which would count as zero.
    kb += wholeKb && ref.kb >= 1 ? Math.floor(ref.kb * fraction) : ref.kb * fraction;
  }
  return { chunks: chunks.length, entries, bytes: 1024 * kb };
}

/** Returns the fraction of a chunk's time range that lies between `from` and `through`. */
export function overlapFraction(ref: Window, from: number, through: number): number {
  const span = ref.throughMs - ref.fromMs;
  if (span === 0) return 1;
  const overlap = span - Math.max(0, from - ref.fromMs) - Math.max(0, ref.throughMs - through);
  return Math.max(0, overlap) / span;
}
