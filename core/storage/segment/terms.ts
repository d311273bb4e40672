/** The tokenizer, markers and gram filter shared by the term index's builder and reader. */

import { CLASSES, EQUALS, LETTER, SPACE, TERM } from "./byte-classes.ts";
import { hashGram, mix } from "./hash.ts";

export interface TermSink {
  /** `classes` is the union of the classes of the term's bytes. */
  addTerm(start: number, end: number, classes: number): void;
}

/**
 * Finds the runs of TERM bytes and `=` that have a letter. So that the values of different keys do
 * not multiply, a run is cut at each ` key=`, and both sides keep the key. Every term of a substring
 * of a line therefore lies within a term of that line. Returns the union of the classes of all bytes.
 */
export function findTerms(text: Uint8Array, start: number, end: number, sink: TermSink): number {
  const table = CLASSES;
  let seen = 0;
  let classes = 0;
  let termStart = start;
  for (let at = start; at < end; at++) {
    let kind = 0;
    for (; at < end && ((kind = table[text[at]!]!) & TERM) !== 0; at++) classes |= kind;
    seen |= classes | kind;
    if (at === end) break;
    let next = at + 1;
    let keyClasses = 0;
    if (kind === EQUALS) {
      for (next = at; next > termStart && text[next - 1] !== SPACE && text[next - 1] !== 0x3d; ) {
        keyClasses |= table[text[--next]!]!;
      }
      if (next === termStart || text[next - 1] !== SPACE) continue;
    }
    if ((classes & LETTER) !== 0) sink.addTerm(termStart, at, classes);
    termStart = next;
    classes = keyClasses;
  }
  if ((classes & LETTER) !== 0) sink.addTerm(termStart, end, classes);
  return seen;
}

/** Finds the maximal runs of letters. */
export function findWords(
  text: Uint8Array,
  start: number,
  end: number,
  found: (start: number, end: number) => void,
): void {
  for (let at = start; at < end; at++) {
    const wordStart = at;
    while (at < end && (CLASSES[text[at]!]! & LETTER) !== 0) at++;
    if (at > wordStart) found(wordStart, at);
  }
}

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
