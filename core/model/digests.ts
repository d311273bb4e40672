/**
 * What tells whether chunks have the same entries in some time, without their text: the sum of a hash of each entry, for cells
 * of time that all chunks have in common. Times are whole milliseconds, as in an index segment.
 */
export interface Digests {
  /** Milliseconds of a cell, a power of two. Cell c has the times from c × width on. */
  readonly widthMs: number;
  readonly firstCell: number;
  /** Two lanes of 32 bits for each cell and one more: the sums of all cells before it. */
  readonly sums: Int32Array;
}

/** 64 bits. Sums are taken lane by lane. */
export interface Digest {
  readonly a: number;
  readonly b: number;
}

/** The time that the cells cover: its first millisecond, and the first behind it. */
export function timeOf({ widthMs, firstCell, sums }: Digests): { fromMs: number; endMs: number } {
  return { fromMs: firstCell * widthMs, endMs: (firstCell + sums.length / 2 - 1) * widthMs };
}

/** Of the entries in [fromMs, endMs), which are multiples of the width. */
export function digestOf(
  { widthMs, firstCell, sums }: Digests,
  { fromMs, endMs }: { readonly fromMs: number; readonly endMs: number },
): Digest {
  const placeOf = (ms: number) =>
    Math.min(sums.length - 2, Math.max(0, 2 * (ms / widthMs - firstCell)));
  const from = placeOf(fromMs);
  const end = placeOf(endMs);
  return { a: (sums[end]! - sums[from]!) | 0, b: (sums[end + 1]! - sums[from + 1]!) | 0 };
}

/** Of the entries of all, in the widest cells that one of them has. */
export function joinDigests(all: readonly Digests[]): Digests {
  if (all.length === 1) return all[0]!;
  const widthMs = Math.max(...all.map((one) => one.widthMs));
  const times = all.map(timeOf);
  const firstCell = Math.floor(Math.min(...times.map(({ fromMs }) => fromMs)) / widthMs);
  const endCell = Math.ceil(Math.max(...times.map(({ endMs }) => endMs)) / widthMs);
  const sums = new Int32Array(2 * (endCell - firstCell + 1));
  for (const own of all) {
    for (let at = 2; at < own.sums.length; at++) {
      const fromMs = (own.firstCell + (at >> 1) - 1) * own.widthMs;
      const cell = Math.floor(fromMs / widthMs) - firstCell;
      sums[2 * cell + 2 + (at & 1)]! += own.sums[at]! - own.sums[at - 2]!;
    }
  }
  for (let at = 2; at < sums.length; at++) sums[at]! += sums[at - 2]!;
  return { widthMs, firstCell, sums };
}
