/**
 * Detects whether chunks have the same entries in a time range without reading their text. It holds
 * sums of entry hashes over time cells that are aligned across chunks. Times are whole
 * milliseconds, as in an index segment.
 */
export interface Digests {
  /** The width of a cell, a power of two. Cell c starts at c × widthMs. */
  readonly widthMs: number;
  readonly firstCell: number;
  /** Prefix sums: for each cell boundary, two 32-bit lanes with the sum of all earlier cells. */
  readonly sums: Int32Array;
}

/** 64 bits. Sums are taken lane by lane. */
export interface Digest {
  readonly a: number;
  readonly b: number;
}

/** Returns the half-open time range that the cells cover. */
export function coveredRange({ widthMs, firstCell, sums }: Digests): {
  fromMs: number;
  endMs: number;
} {
  return { fromMs: firstCell * widthMs, endMs: (firstCell + sums.length / 2 - 1) * widthMs };
}

/** Returns the digest of the entries in [fromMs, endMs). Both must be multiples of the width. */
export function digestRange(
  { widthMs, firstCell, sums }: Digests,
  { fromMs, endMs }: { readonly fromMs: number; readonly endMs: number },
): Digest {
  const boundaryIndex = (ms: number) =>
    Math.min(sums.length - 2, Math.max(0, 2 * (ms / widthMs - firstCell)));
  const from = boundaryIndex(fromMs);
  const end = boundaryIndex(endMs);
  return { a: (sums[end]! - sums[from]!) | 0, b: (sums[end + 1]! - sums[from + 1]!) | 0 };
}

/** Combines digests, at the largest cell width among them. */
export function mergeDigests(all: readonly Digests[]): Digests {
  if (all.length === 1) return all[0]!;
  const widthMs = Math.max(...all.map((digests) => digests.widthMs));
  const times = all.map(coveredRange);
  const firstCell = Math.floor(Math.min(...times.map(({ fromMs }) => fromMs)) / widthMs);
  const endCell = Math.ceil(Math.max(...times.map(({ endMs }) => endMs)) / widthMs);
  const sums = new Int32Array(2 * (endCell - firstCell + 1));
  for (const digests of all) {
    for (let at = 2; at < digests.sums.length; at++) {
      const fromMs = (digests.firstCell + (at >> 1) - 1) * digests.widthMs;
      const cell = Math.floor(fromMs / widthMs) - firstCell;
      sums[2 * cell + 2 + (at & 1)]! += digests.sums[at]! - digests.sums[at - 2]!;
    }
  }
  for (let at = 2; at < sums.length; at++) sums[at]! += sums[at - 2]!;
  return { widthMs, firstCell, sums };
}
