/**
 * Definitions shared by the builder and the reader of a segment's term index: the tokenizer, the
 * marker terms, and the Bloom filter for rare words. A term is a run of letters, spaces and common
 * punctuation in a log line.
 */

import { hashGram, mix } from "../../lib/bytes/hash.ts";
import { CLASSES, EQUALS, LETTER, SPACE, TERM } from "./byte-classes.ts";

const EQUALS_SIGN = 0x3d;

export interface TermSink {
  /** `classes` is the union of the classes of the term's bytes. */
  addTerm(start: number, end: number, classes: number): void;
}

/**
 * Reports each run of TERM bytes and `=` that contains a letter. A run is cut at each ` key=`, with
 * the key on both sides, so that combinations of values do not each become a term. For example,
 * `level=warn msg=full` yields `level=warn msg` and `msg=full`.
 *
 * Every term of a substring of a line lies within a term of that line. Returns the union of the
 * classes of all bytes.
 */
export function findTerms(text: Uint8Array, start: number, end: number, sink: TermSink): number {
  const table = CLASSES;
  let lineClasses = 0;
  let classes = 0;
  let termStart = start;
  for (let offset = start; offset < end; offset++) {
    let byteClasses = 0;
    for (; offset < end && ((byteClasses = table[text[offset]!]!) & TERM) !== 0; offset++)
      classes |= byteClasses;
    lineClasses |= classes | byteClasses;
    if (offset === end) break;
    let nextStart = offset + 1;
    let keyClasses = 0;
    if (byteClasses === EQUALS) {
      // Walk back over the key. The term is cut only if a space precedes it.
      for (
        nextStart = offset;
        nextStart > termStart &&
        text[nextStart - 1] !== SPACE &&
        text[nextStart - 1] !== EQUALS_SIGN;
      ) {
        keyClasses |= table[text[--nextStart]!]!;
      }
      if (nextStart === termStart || text[nextStart - 1] !== SPACE) continue;
    }
    if ((classes & LETTER) !== 0) sink.addTerm(termStart, offset, classes);
    termStart = nextStart;
    classes = keyClasses;
  }
  if ((classes & LETTER) !== 0) sink.addTerm(termStart, end, classes);
  return lineClasses;
}

/** Finds the maximal runs of letters. */
export function findWords(
  text: Uint8Array,
  start: number,
  end: number,
  onWord: (start: number, end: number) => void,
): void {
  for (let offset = start; offset < end; offset++) {
    const wordStart = offset;
    while (offset < end && (CLASSES[text[offset]!]! & LETTER) !== 0) offset++;
    if (offset > wordStart) onWord(wordStart, offset);
  }
}

/**
 * Reserved term numbers. Each marker lists the rows with one property that could hide a match from
 * a dictionary lookup.
 */
export const MARKERS = {
  /** Hex letters that look like part of an id were left out. */
  hex: 0,
  /** A rare term was split into its words. */
  split: 1,
  /**
   * A rare word was left out of the dictionary. It is in the Bloom filter, if the row group has
   * one.
   */
  dropped: 2,
  /** The line has U+212A or U+017F, which fold to ASCII letters. */
  folding: 3,
  /** The line has a `\u` escape of a character that can occur in a field name. */
  escaped: 4,
} as const;
export const MARKER_COUNT = 5;

/**
 * The size of a page of posting lists. A list's address is `page * PAGE_BYTES + offset`; the last
 * list of a page may exceed the size.
 */
export const PAGE_BYTES = 1 << 15;

/** The length of the substrings ("grams") of dropped words that are added to the Bloom filter. */
export const FILTER_GRAM = 5;
const FILTER_HASHES = 3;

/** Adds every gram of the word `text[start, end)` to the Bloom filter. */
export function addGrams(filter: Uint8Array, text: DataView, start: number, end: number): void {
  for (let offset = start; offset + FILTER_GRAM <= end; offset++) {
    let hash = hashGram(text, offset, FILTER_GRAM);
    for (let round = 0; round < FILTER_HASHES; round++, hash = mix(hash, round)) {
      // The lowest three bits of the hash select the bit, and the others select the byte.
      filter[(hash >>> 3) % filter.length]! |= 1 << (hash & 7);
    }
  }
}

/** Returns false only if `word` is not a substring of any word in the Bloom filter. */
export function mayHaveGrams(filter: Uint8Array, word: DataView): boolean {
  for (let offset = 0; offset + FILTER_GRAM <= word.byteLength; offset++) {
    let hash = hashGram(word, offset, FILTER_GRAM);
    for (let round = 0; round < FILTER_HASHES; round++, hash = mix(hash, round)) {
      if ((filter[(hash >>> 3) % filter.length]! & (1 << (hash & 7))) === 0) return false;
    }
  }
  return true;
}
