/**
 * Digests show whether two chunks have the same entries in a time range, without reading their
 * lines. Time is divided into fixed-width intervals (cells) that are aligned across chunks, and the
 * hashes of the entries in each cell are summed. Times are whole milliseconds.
 */
export interface Digests {
  /** The width of a cell, a power of two. Cell c starts at c × widthMs. */
  readonly widthMs: number;
  readonly firstCell: number;
  /**
   * Running totals: `sums[2i]` and `sums[2i + 1]` are the two halves of the digest of the first i
   * cells.
   */
  readonly sums: Int32Array;
}

/** A 64-bit sum of hashes, as two 32-bit halves that are added independently. */
export interface Digest {
  readonly a: number;
  readonly b: number;
}

/** What a querier needs to compare the ingesters' copies of a stream. */
export interface CopySummary extends Digest {
  /** The stream's position in the ring. Different streams may share it. */
  readonly token: number;
  /** The number of replicas that come before this one. The owner has rank 0. */
  readonly rank: number;
  /** The rows of the chunks in range, or -1 if the copy has no digest and so equals no other. */
  readonly rows: number;
  /** The digest of the lines that the copy has just got, which others may get a moment later. */
  readonly latest?: Digest | undefined;
}

/** Whether a copy has exactly the lines of another, and those of its latest append. */
export function isOneAppendAhead({ a, b, rows, latest }: CopySummary, other: CopySummary): boolean {
  if (latest === undefined || rows < 0 || other.rows < 0) return false;
  return ((other.a + latest.a) | 0) === a && ((other.b + latest.b) | 0) === b;
}

const NO_LINES: Digest = { a: 0, b: 0 };
const NUMBERS_PER_SUMMARY = 7;
export const SUMMARY_BYTES = NUMBERS_PER_SUMMARY * Int32Array.BYTES_PER_ELEMENT;

/** One ingester's summaries, by position. A query may have 100,000, so they are no objects. */
export class CopySummaries {
  readonly length: number;
  readonly #numbers: Int32Array;

  /** The buffer has `SUMMARY_BYTES` for each summary. */
  constructor(buffer: ArrayBufferLike, length = buffer.byteLength / SUMMARY_BYTES) {
    this.length = length;
    this.#numbers = new Int32Array(buffer, 0, NUMBERS_PER_SUMMARY * length);
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#numbers.buffer, 0, this.#numbers.byteLength);
  }

  /** A shorter list shares the buffer. */
  withLength(length: number): CopySummaries {
    if (length <= this.length) return new CopySummaries(this.#numbers.buffer, length);
    const longer = new CopySummaries(new ArrayBuffer(SUMMARY_BYTES * length));
    longer.#numbers.set(this.#numbers);
    return longer;
  }

  set(position: number, { token, rank, rows, a, b, latest = NO_LINES }: CopySummary): void {
    let offset = NUMBERS_PER_SUMMARY * position;
    this.#numbers[offset++] = token;
    this.#numbers[offset++] = rank;
    this.#numbers[offset++] = rows;
    this.#numbers[offset++] = a;
    this.#numbers[offset++] = b;
    this.#numbers[offset++] = latest.a;
    this.#numbers[offset] = latest.b;
  }

  at(position: number): CopySummary {
    const numbers = this.#numbers;
    const offset = NUMBERS_PER_SUMMARY * position;
    return {
      token: this.token(position),
      rank: this.rank(position),
      rows: this.rows(position),
      a: numbers[offset + 3]!,
      b: numbers[offset + 4]!,
      latest: { a: numbers[offset + 5]!, b: numbers[offset + 6]! },
    };
  }

  token(position: number): number {
    return this.#numbers[NUMBERS_PER_SUMMARY * position]!;
  }

  rank(position: number): number {
    return this.#numbers[NUMBERS_PER_SUMMARY * position + 1]!;
  }

  rows(position: number): number {
    return this.#numbers[NUMBERS_PER_SUMMARY * position + 2]!;
  }

  /** Whether both copies have a digest, and the same. */
  hasEqualDigest(position: number, other: CopySummaries, otherPosition: number): boolean {
    const offset = NUMBERS_PER_SUMMARY * position;
    const otherOffset = NUMBERS_PER_SUMMARY * otherPosition;
    return (
      this.#numbers[offset + 3] === other.#numbers[otherOffset + 3] &&
      this.#numbers[offset + 4] === other.#numbers[otherOffset + 4] &&
      this.rows(position) >= 0 &&
      other.rows(otherPosition) >= 0
    );
  }

  countOwned(): number {
    let count = 0;
    for (let position = 0; position < this.length; position++)
      if (this.rank(position) === 0) count++;
    return count;
  }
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
  // Returns the index in `sums` of the running total at a time, clamped to the covered range.
  const boundaryIndex = (ms: number) =>
    Math.min(sums.length - 2, Math.max(0, 2 * (ms / widthMs - firstCell)));
  const from = boundaryIndex(fromMs);
  const end = boundaryIndex(endMs);
  return { a: (sums[end]! - sums[from]!) | 0, b: (sums[end + 1]! - sums[from + 1]!) | 0 };
}
