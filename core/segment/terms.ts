/** What the builder and the reader of the term index share. A term is words joined by single spaces. */
import { hashGram, mix } from "./hash.ts";

/** The first term numbers are markers: their postings list rows that the other terms do not fully describe. */
export const MARKERS = {
  /** Hex letters that look like part of an id were left out. */
  hex: 0,
  /** A rare term was split into its words. */
  split: 1,
  /** A rare word is only in the gram filter. */
  dropped: 2,
  /** The line has U+212A or U+017F, which fold to ASCII letters. */
  folding: 3,
  /** See `RowGroup.escapedRows`. */
  escaped: 4,
} as const;
export const MARKER_COUNT = 5;

/** A list's address is its page times this, plus its offset. A page's last list may run past it. */
export const PAGE_BYTES = 1 << 15;

/** The gram filter is a Bloom filter of all grams of this size in dropped words. */
export const FILTER_GRAM = 5;
const FILTER_HASHES = 3;

export function addGrams(filter: Uint8Array, text: DataView, start: number, end: number): void {
  for (let at = start; at + FILTER_GRAM <= end; at++) {
    let hash = hashGram(text, at, FILTER_GRAM);
    for (let round = 0; round < FILTER_HASHES; round++, hash = mix(hash, round)) {
      filter[(hash >>> 3) % filter.length]! |= 1 << (hash & 7);
    }
  }
}

export function mayHaveGrams(filter: Uint8Array, word: DataView): boolean {
  for (let at = 0; at + FILTER_GRAM <= word.byteLength; at++) {
    let hash = hashGram(word, at, FILTER_GRAM);
    for (let round = 0; round < FILTER_HASHES; round++, hash = mix(hash, round)) {
      if ((filter[(hash >>> 3) % filter.length]! & (1 << (hash & 7))) === 0) return false;
    }
  }
  return true;
}
