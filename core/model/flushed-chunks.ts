/**
 * The chunks that an ingester has stored recently. After a large flush, every replica reports every
 * chunk to every query, so they are packed into records and become objects only where needed.
 */

import type { ChunkRef } from "./chunk-ref.ts";
import { joinRecords } from "./records.ts";

/** Its sizes are 0 if only its key is known. */
export interface FlushedChunk {
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
}

/** A record has the fingerprint, and then the five fields of the reference as doubles. */
const FIELDS = 6;
export const FLUSHED_BYTES = FIELDS * Float64Array.BYTES_PER_ELEMENT;
const WORDS = FLUSHED_BYTES / Int32Array.BYTES_PER_ELEMENT;
/** The words of the fingerprint, the bounds and the checksum, which make up a chunk's key. */
const KEY_WORDS = 8;

/** An immutable list. */
export class FlushedChunks {
  readonly length: number;
  readonly #numbers: Float64Array;
  readonly #fingerprints: BigUint64Array;
  /** Records are copied and compared as words, because a fingerprint may look like NaN. */
  readonly #words: Int32Array;

  private constructor(buffer: ArrayBuffer) {
    this.length = buffer.byteLength / FLUSHED_BYTES;
    this.#numbers = new Float64Array(buffer);
    this.#fingerprints = new BigUint64Array(buffer);
    this.#words = new Int32Array(buffer);
  }

  static from(chunks: readonly FlushedChunk[]): FlushedChunks {
    const list = new FlushedChunks(new ArrayBuffer(FLUSHED_BYTES * chunks.length));
    const numbers = list.#numbers;
    let offset = 0;
    for (const { fingerprint, ref } of chunks) {
      list.#fingerprints[offset++] = fingerprint;
      numbers[offset++] = ref.fromMs;
      numbers[offset++] = ref.throughMs;
      numbers[offset++] = ref.checksum;
      numbers[offset++] = ref.kb;
      numbers[offset++] = ref.entries;
    }
    return list;
  }

  /** Joins the `bytes` of several lists. Throws Corrupt. */
  static decode(parts: readonly Uint8Array[]): FlushedChunks {
    return new FlushedChunks(joinRecords(parts, FLUSHED_BYTES));
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#numbers.buffer);
  }

  at(position: number): FlushedChunk {
    const offset = FIELDS * position;
    const numbers = this.#numbers;
    const ref = {
      fromMs: numbers[offset + 1]!,
      throughMs: numbers[offset + 2]!,
      checksum: numbers[offset + 3]!,
      kb: numbers[offset + 4]!,
      entries: numbers[offset + 5]!,
    };
    return { fingerprint: this.#fingerprints[offset]!, ref };
  }

  fromMs(position: number): number {
    return this.#numbers[FIELDS * position + 1]!;
  }

  throughMs(position: number): number {
    return this.#numbers[FIELDS * position + 2]!;
  }

  checksum(position: number): number {
    return this.#numbers[FIELDS * position + 3]!;
  }

  hasKey(position: number, fingerprint: bigint, ref: ChunkRef): boolean {
    return (
      (this.checksum(position) | 0) === (ref.checksum | 0) &&
      this.fromMs(position) === ref.fromMs &&
      this.throughMs(position) === ref.throughMs &&
      this.#fingerprints[FIELDS * position] === fingerprint
    );
  }

  haveEqualKeys(one: number, other: number): boolean {
    const words = this.#words;
    for (let word = 0; word < KEY_WORDS; word++)
      if (words[WORDS * one + word] !== words[WORDS * other + word]) return false;
    return true;
  }

  /** Returns the chunks at some ascending positions. */
  select(positions: readonly number[]): FlushedChunks {
    if (positions.length === this.length) return this;
    const list = new FlushedChunks(new ArrayBuffer(FLUSHED_BYTES * positions.length));
    const source = this.#words;
    const target = list.#words;
    for (let index = 0; index < positions.length; index++) {
      const offset = WORDS * positions[index]!;
      for (let word = 0; word < WORDS; word++)
        target[WORDS * index + word] = source[offset + word]!;
    }
    return list;
  }
}

export const NO_FLUSHED_CHUNKS = FlushedChunks.from([]);
