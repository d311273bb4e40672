/**
 * Searches the inverted index of a segment's row group for a substring. Its dictionary holds terms
 * (runs of letters, spaces and common punctuation), each with a posting list of the rows that
 * contain it. The search string is split into phrases by the same rule as the lines, and each
 * phrase is looked up as a substring of the dictionary.
 *
 * The result is the rows that certainly match and those that possibly match. To save space, the
 * builder splits or omits some terms, and lists the affected rows under reserved "marker" terms.
 * Such rows may match without being found in the dictionary.
 */

import { isDigit, isLetter } from "../../lib/bytes/ascii.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { IndexAccess, RowMatch, RowSet } from "../../ports/chunk-index.ts";
import { CLASSES, NON_HEX } from "./byte-classes.ts";
import { PLANES, sumPlanes } from "./byte-planes.ts";
import type { GroupEntry } from "./footer.ts";
import { addPostings } from "./postings.ts";
import { intersect, newBitmap, union } from "./row-set.ts";
import type { SectionReader } from "./section-reader.ts";
import { FILTER_GRAM, findTerms, findWords, MARKERS, mayHaveGrams, PAGE_BYTES } from "./terms.ts";

/**
 * The maximum number of phrases looked up per search string, and of words per phrase. The longest
 * are chosen.
 */
const MAX_LOOKUPS = 6;
/** A shorter word is part of so many terms that its rows cost more to list than they rule out. */
const MIN_WORD_BYTES = 3;

/** "k" and "s" also match non-ASCII characters (U+212A and U+017F) when case is ignored. */
const LOWER_K = 0x6b;
const LOWER_S = 0x73;
const NEWLINE = 0x0a;
const NO_MATCH: RowMatch = { possible: "none", certain: "none" };

export interface TermDictionary {
  /** Every term, followed by a newline, with one character per byte. */
  readonly text: string;
  /** A lower-case copy of `text`, made by the first search that ignores case. */
  lowerText?: string;
  /** The end offset of each term in `text`. */
  readonly ends: Uint32Array;
  /** The location of each term's posting list: `page * PAGE_BYTES + offset`. */
  readonly addresses: Uint32Array;
}

function hasMarker({ markers }: StoredPostings, marker: number): boolean {
  return (markers & (1 << marker)) !== 0;
}

/** Returns a superset of the rows with the literal's identifiers, or undefined if it has none. */
type SearchIds = (literal: Uint8Array, access: IndexAccess) => Promise<RowSet> | RowSet | undefined;

export class TermIndex {
  readonly #postings: StoredPostings;
  readonly #searchIds: SearchIds;

  constructor(postings: StoredPostings, searchIds: SearchIds) {
    this.#postings = postings;
    this.#searchIds = searchIds;
  }

  /** Implements `RowGroup.searchLines`. */
  async search(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    const ascii = this.#searchAscii(literal, ignoreCase, access);
    if (!ignoreCase || !(literal.includes(LOWER_K) || literal.includes(LOWER_S)))
      return await ascii;
    const [match, nonAsciiFoldingRows] = await Promise.all([
      ascii,
      this.#postings.rowsWithMarker(MARKERS.folding, access),
    ]);
    return { certain: match.certain, possible: union(match.possible, nonAsciiFoldingRows) };
  }

  async #searchAscii(
    literal: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
  ): Promise<RowMatch> {
    const lookup = this.#searchIds(literal, access);
    if (lookup === undefined) return await this.#searchTerms(literal, ignoreCase, false, access);
    // Check the ID index first. It rules out nearly every group, whose term dictionary then need
    // not be read.
    const rowsWithIds = await lookup;
    if (rowsWithIds === "none") return NO_MATCH;
    const { possible } = await this.#searchTerms(literal, ignoreCase, true, access);
    return { possible: intersect(rowsWithIds, possible), certain: "none" };
  }

  /**
   * Searches for a literal; `ignoreCase` applies to ASCII only. Set `skipHex` to ignore phrases
   * made of hex letters, when the ID index has already narrowed the search.
   */
  async #searchTerms(
    literal: Uint8Array,
    ignoreCase: boolean,
    skipHex: boolean,
    access: IndexAccess,
  ): Promise<RowMatch> {
    const terms: Uint8Array[] = [];
    findTerms(literal, 0, literal.length, {
      addTerm(start, end, classes) {
        if (!skipHex || (classes & NON_HEX) !== 0) terms.push(literal.subarray(start, end));
      },
    });
    const phrases = takeLongest(terms);
    // Matches can be certain only if the whole literal is a single phrase.
    if (phrases[0]?.length === literal.length)
      return await this.#searchPhrase(literal, ignoreCase, access);
    const matches = await Promise.all(
      phrases.map((phrase) => {
        const next = literal[phrase.byteOffset - literal.byteOffset + phrase.length];
        // A digit ends a term, so a word before one is not just anywhere in it.
        const endsTerm =
          next !== undefined && isDigit(next) && phrase.every(isLetter) && !isHex(phrase);
        return endsTerm
          ? this.#searchWord(phrase, ignoreCase, access, Uint8Array.from([...phrase, NEWLINE]))
          : this.#searchPhrase(phrase, ignoreCase, access);
      }),
    );
    return {
      possible: matches.map(({ possible }) => possible).reduce(intersect, "all"),
      certain: "none",
    };
  }

  async #searchPhrase(
    phrase: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
  ): Promise<RowMatch> {
    const words: Uint8Array[] = [];
    findWords(phrase, 0, phrase.length, (start, end) => words.push(phrase.subarray(start, end)));
    // A phrase that is a single word needs only the word search.
    if (words[0]!.length === phrase.length)
      return await this.#searchWord(phrase, ignoreCase, access);
    // A row can contain the phrase without a matching term only if it has one of these markers. The
    // hex marker matters only if the phrase starts or ends with a hex word.
    const relevantMarkers: number[] = [MARKERS.split, MARKERS.dropped];
    if (isHex(words[0]!) || isHex(words.at(-1)!)) relevantMarkers.push(MARKERS.hex);
    const wordsToCheck = relevantMarkers.some((marker) => hasMarker(this.#postings, marker))
      ? dropShortWords(takeLongest(words))
      : [];
    const [certain, marked, matches] = await Promise.all([
      this.#postings.rowsContaining(phrase, ignoreCase, access),
      Promise.all(relevantMarkers.map((marker) => this.#postings.rowsWithMarker(marker, access))),
      Promise.all(wordsToCheck.map((word) => this.#searchWord(word, ignoreCase, access))),
    ]);
    const candidates = matches
      .map(({ possible }) => possible)
      .reduce(intersect, marked.reduce(union));
    return { certain, possible: union(certain, candidates) };
  }

  async #searchWord(
    word: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
    needle = word,
  ): Promise<RowMatch> {
    const lookups = [this.#postings.rowsContaining(needle, ignoreCase, access)];
    if (isHex(word)) lookups.push(this.#postings.rowsWithMarker(MARKERS.hex, access));
    if (hasMarker(this.#postings, MARKERS.dropped))
      lookups.push(this.#postings.rowsWithDroppedWord(word, access));
    const sets = await Promise.all(lookups);
    return { certain: sets[0]!, possible: sets.reduce(union) };
  }
}

/** Keeps the short words unless a longer one can be searched for, which a number cannot. */
function dropShortWords(words: Uint8Array[]): Uint8Array[] {
  const longer = words.filter(({ length }) => length >= MIN_WORD_BYTES);
  return longer.every(isHex) ? words : longer;
}

/** Reads the dictionary and the posting lists of a stored row group. */
export class StoredPostings {
  /** Bit m is set if marker m has rows. */
  readonly markers: number;
  readonly #group: GroupEntry;
  readonly #sections: SectionReader;

  constructor(group: GroupEntry, sections: SectionReader) {
    this.markers = group.markers;
    this.#group = group;
    this.#sections = sections;
  }

  async rowsWithMarker(marker: number, access: IndexAccess): Promise<RowSet> {
    if (!hasMarker(this, marker)) return "none";
    const { addresses } = await this.#loadDictionary(access);
    return await this.#readPostings([addresses[marker]!], access);
  }

  /** Returns the rows in which `word` may be part of a rare word that the dictionary omits. */
  async rowsWithDroppedWord(word: Uint8Array, access: IndexAccess): Promise<RowSet> {
    const { gramFilter } = this.#group;
    if (gramFilter !== null && word.length >= FILTER_GRAM) {
      if (!mayHaveGrams(await this.#sections.readRaw(gramFilter, access), toDataView(word)))
        return "none";
    }
    return await this.rowsWithMarker(MARKERS.dropped, access);
  }

  /** Returns the rows that have a term which contains the needle. */
  async rowsContaining(
    needle: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
  ): Promise<RowSet> {
    const dictionary = await this.#loadDictionary(access);
    const terms = findTermsContaining(dictionary, needle, ignoreCase);
    const addresses = terms.map((term) => dictionary.addresses[term]!);
    return await this.#readPostings(addresses, access);
  }

  async #readPostings(addresses: readonly number[], access: IndexAccess): Promise<RowSet> {
    if (addresses.length === 0) return "none";
    const { postings, rows } = this.#group;
    const offsetsByPage = new Map<number, Set<number>>();
    const createOffsetSet = () => new Set<number>();
    for (const address of addresses) {
      const page = Math.floor(address / PAGE_BYTES);
      offsetsByPage.getOrInsertComputed(page, createOffsetSet).add(address % PAGE_BYTES);
    }
    const bitmap = newBitmap(rows);
    await Promise.all(
      Array.from(offsetsByPage, async ([page, offsets]) => {
        const bytes = await this.#sections.readRaw(postings[page]!, access);
        for (const offset of offsets) addPostings(bitmap, bytes, offset);
      }),
    );
    return bitmap;
  }

  #loadDictionary(access: IndexAccess): Promise<TermDictionary> {
    return this.#sections.readDecoded(this.#group.terms, access, (parts) => {
      const value = decodeDictionary(parts);
      // The size allows for a lower-case copy of the text and two 32-bit numbers per term.
      return { value, bytes: 2 * value.text.length + 8 * value.ends.length };
    });
  }
}

export function decodeDictionary(parts: readonly Uint8Array[]): TermDictionary {
  const ends = sumPlanes(parts, 1);
  return { text: fromUtf8(parts[0]!), ends, addresses: sumPlanes(parts, 1 + PLANES, ends.length) };
}

/** Returns the numbers of the terms that contain the needle. */
function findTermsContaining(
  dictionary: TermDictionary,
  needle: Uint8Array,
  ignoreCase: boolean,
): number[] {
  const { ends } = dictionary;
  // All characters are below U+0100, so toLowerCase() preserves offsets and maps no other character
  // to an ASCII letter.
  const text = ignoreCase
    ? (dictionary.lowerText ??= dictionary.text.toLowerCase())
    : dictionary.text;
  const needleText = needle.reduce((chars, byte) => chars + String.fromCharCode(byte), "");
  const terms: number[] = [];
  let term = 0;
  let offset = text.indexOf(needleText);
  while (offset >= 0 && term < ends.length) {
    term = lowerBound(ends, offset + 1, term, ends.length - 1);
    terms.push(term);
    // Further matches in the same term are skipped.
    offset = text.indexOf(needleText, ends[term]);
    term++;
  }
  return terms;
}

function takeLongest(runs: readonly Uint8Array[]): Uint8Array[] {
  return [...runs].sort((a, b) => b.length - a.length).slice(0, MAX_LOOKUPS);
}

function isHex(word: Uint8Array): boolean {
  return word.every((byte) => (CLASSES[byte]! & NON_HEX) === 0);
}
