/** Adds up the size and entries of chunks within a time, as an index knows them. */

import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type { StreamVolume } from "../../../ports/log-source.ts";
import type { Window } from "../../tsdb/chunk-list.ts";

/** Of chunks that weigh less whole KiB are more than a twentieth off. */
export const SMALL_BYTES = 10 * 1024;

/** A chunk that lies partly outside counts by its share of time. */
export function weigh(
  chunks: readonly Omit<ChunkRef, "checksum">[],
  { fromMs, throughMs, wholeKb }: Window & { readonly wholeKb?: boolean | undefined },
): Omit<StreamVolume, "stream"> {
  let entries = 0;
  let kb = 0;
  for (const ref of chunks) {
    const share = shareOf(ref, fromMs, throughMs);
    entries += wholeKb ? Math.floor(ref.entries * share) : ref.entries * share;
    // Rounding would leave nothing of a chunk below one KiB.
    kb += wholeKb && ref.kb >= 1 ? Math.floor(ref.kb * share) : ref.kb * share;
  }
  return { chunks: chunks.length, entries, bytes: 1024 * kb };
}

/** KiB as an index keeps them: rounded half away from zero. */
export function kbOf(bytes: number): number {
  return Math.round(bytes / 1024);
}

/** The part of a span of time that lies within another. */
export function shareOf(ref: Window, from: number, through: number): number {
  const span = ref.throughMs - ref.fromMs;
  if (span === 0) return 1;
  const left = span - Math.max(0, from - ref.fromMs) - Math.max(0, ref.throughMs - through);
  return Math.max(0, left) / span;
}
