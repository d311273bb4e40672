/** Adds up the size and entries of chunks within a time, as an index knows them. */
import type { IndexColumns } from "../../index/columns.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { IndexWindow } from "./found.ts";

export interface Weight {
  readonly chunks: number;
  /** Of a chunk that lies partly outside its share of them, and that may be no whole number. */
  readonly entries: number;
  /** Uncompressed; the same. */
  readonly bytes: number;
}

/** Of chunks that weigh less whole KiB are more than a twentieth off. */
export const SMALL_BYTES = 10 * 1024;

/** A chunk that lies partly outside counts by its share of time. */
export function weigh(chunks: readonly Omit<ChunkRef, "checksum">[], bounds: IndexWindow): Weight {
  let [entries, bytes] = [0, 0];
  for (const ref of chunks) {
    const share = shareOf(ref, bounds.fromMs, bounds.throughMs);
    entries += entriesOf(ref.entries * share, bounds);
    bytes += bytesOf(ref.kb, share, bounds);
  }
  return { chunks: chunks.length, entries, bytes };
}

/** Chunks as columns, of one series after the other. */
type Columns = Pick<IndexColumns, "fromMs" | "throughMs" | "kb" | "entries">;

/** The same of the chunks from `first` on, not including `end`, in the order of their start. */
export function weighColumns(
  columns: Columns,
  { first, end }: { first: number; end: number },
  bounds: IndexWindow,
): Weight {
  const { fromMs, throughMs } = bounds;
  let [chunks, entries, bytes] = [0, 0, 0];
  for (let chunk = first; chunk < end; chunk++) {
    const ref = { fromMs: columns.fromMs[chunk]!, throughMs: columns.throughMs[chunk]! };
    if (ref.fromMs >= throughMs) break;
    if (ref.throughMs < fromMs) continue;
    chunks++;
    // Fast path: most chunks lie wholly inside.
    if (ref.fromMs >= fromMs && ref.throughMs <= throughMs) {
      entries += columns.entries[chunk]!;
      bytes += columns.kb[chunk]! * 1024;
      continue;
    }
    const share = shareOf(ref, fromMs, throughMs);
    entries += entriesOf(columns.entries[chunk]! * share, bounds);
    bytes += bytesOf(columns.kb[chunk]!, share, bounds);
  }
  return { chunks, entries, bytes };
}

/** KiB as an index keeps them: rounded half away from zero. */
export function kbOf(bytes: number): number {
  return Math.round(bytes / 1024);
}

function entriesOf(entries: number, { wholeKb }: IndexWindow): number {
  return wholeKb === true ? Math.floor(entries) : entries;
}

/** Of what weighs less than a KiB nothing would be left. */
function bytesOf(kb: number, share: number, { wholeKb }: IndexWindow): number {
  return wholeKb === true && kb >= 1 ? Math.floor(kb * share) * 1024 : kb * share * 1024;
}

/** The part of a span of time that lies within another. */
export function shareOf(
  ref: { fromMs: number; throughMs: number },
  from: number,
  through: number,
): number {
  const span = ref.throughMs - ref.fromMs;
  if (span === 0) return 1;
  const left = span - Math.max(0, from - ref.fromMs) - Math.max(0, ref.throughMs - through);
  return Math.max(0, left) / span;
}
