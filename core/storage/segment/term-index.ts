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

interface Dictionary {
  /** Every term, followed by a newline, with one character per byte. */
  readonly text: string;
  lowerText?: string;
  /** The end offset of each term in `text`. */
  readonly ends: Uint32Array;
  /** The location of each term's posting list: `page * PAGE_BYTES + offset`. */
  readonly addresses: Uint32Array;
}

export class TermIndex {
  readonly #group: GroupEntry;
  readonly #sections: SectionReader;

  constructor(group: GroupEntry, sections: SectionReader) {
    this.#group = group;
    this.#sections = sections;
  }

  /**
   * Searches for a literal; `ignoreCase` applies to ASCII only. Set `skipHex` to ignore phrases
   * made of hex letters, when the ID index has already narrowed the search.
   */
  async search(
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
    if (phrases[0]?.length === literal.length)
      return await this.#searchPhrase(literal, ignoreCase, access);
    const matches = await Promise.all(
      phrases.map((phrase) => this.#searchPhrase(phrase, ignoreCase, access)),
    );
    return {
      possible: matches.map(({ possible }) => possible).reduce(intersect, "all"),
      certain: "none",
    };
  }

  /** Returns the rows that have one of the MARKERS. */
  async rowsWithMarker(marker: number, access: IndexAccess): Promise<RowSet> {
    if (!this.#hasMarker(marker)) return "none";
    const { addresses } = await this.#loadDictionary(access);
    return await this.#readPostings([addresses[marker]!], access);
  }

  #hasMarker(marker: number): boolean {
    return (this.#group.markers & (1 << marker)) !== 0;
  }

  async #searchPhrase(
    phrase: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
  ): Promise<RowMatch> {
    const words: Uint8Array[] = [];
    findWords(phrase, 0, phrase.length, (start, end) => words.push(phrase.subarray(start, end)));
    if (words[0]!.length === phrase.length)
      return await this.#searchWord(phrase, ignoreCase, access);
    // A row can contain the phrase without a matching term only if it has one of these markers. The
    // hex marker matters only if the phrase starts or ends with a hex word.
    const relevantMarkers: number[] = [MARKERS.split, MARKERS.dropped];
    if (isHex(words[0]!) || isHex(words.at(-1)!)) relevantMarkers.push(MARKERS.hex);
    const wordsToCheck = relevantMarkers.some((marker) => this.#hasMarker(marker))
      ? takeLongest(words)
      : [];
    const [certain, marked, matches] = await Promise.all([
      this.#rowsContaining(phrase, ignoreCase, access),
      Promise.all(relevantMarkers.map((marker) => this.rowsWithMarker(marker, access))),
      Promise.all(wordsToCheck.map((word) => this.#searchWord(word, ignoreCase, access))),
    ]);
    const candidates = matches
      .map(({ possible }) => possible)
      .reduce(intersect, marked.reduce(union));
    return { certain, possible: union(certain, candidates) };
  }

  async #searchWord(word: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    const lookups = [this.#rowsContaining(word, ignoreCase, access)];
    if (isHex(word)) lookups.push(this.rowsWithMarker(MARKERS.hex, access));
    if (this.#hasMarker(MARKERS.dropped)) lookups.push(this.#searchDropped(word, access));
    const sets = await Promise.all(lookups);
    return { certain: sets[0]!, possible: sets.reduce(union) };
  }

  /**
   * Returns the rows in which `word` may be part of a rare word that the dictionary omits. A Bloom
   * filter of the omitted words may rule them all out.
   */
  async #searchDropped(word: Uint8Array, access: IndexAccess): Promise<RowSet> {
    const { gramFilter } = this.#group;
    if (gramFilter !== null && word.length >= FILTER_GRAM) {
      if (!mayHaveGrams(await this.#sections.readRaw(gramFilter, access), toDataView(word)))
        return "none";
    }
    return await this.rowsWithMarker(MARKERS.dropped, access);
  }

  async #rowsContaining(
    needle: Uint8Array,
    ignoreCase: boolean,
    access: IndexAccess,
  ): Promise<RowSet> {
    return await this.#readPostings(
      findPostingAddresses(await this.#loadDictionary(access), needle, ignoreCase),
      access,
    );
  }

  async #readPostings(addresses: readonly number[], access: IndexAccess): Promise<RowSet> {
    if (addresses.length === 0) return "none";
    const { postings, rows } = this.#group;
    const offsetsByPage = new Map<number, Set<number>>();
    for (const address of addresses) {
      const page = Math.floor(address / PAGE_BYTES);
      offsetsByPage.set(page, (offsetsByPage.get(page) ?? new Set()).add(address % PAGE_BYTES));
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

  #loadDictionary(access: IndexAccess): Promise<Dictionary> {
    return this.#sections.readDecoded(this.#group.terms, access, (parts) => {
      const text = fromUtf8(parts[0]!);
      const ends = sumPlanes(parts, 1);
      const addresses = sumPlanes(parts, 1 + PLANES, ends.length);
      return { value: { text, ends, addresses }, bytes: 2 * text.length + 8 * ends.length };
    });
  }
}

/** The posting list addresses of the terms that contain the needle. */
function findPostingAddresses(
  dictionary: Dictionary,
  needle: Uint8Array,
  ignoreCase: boolean,
): number[] {
  const { ends, addresses } = dictionary;
  // All characters are below U+0100, so toLowerCase() preserves offsets and maps no other character
  // to an ASCII letter.
  const text = ignoreCase
    ? (dictionary.lowerText ??= dictionary.text.toLowerCase())
    : dictionary.text;
  const needleText = needle.reduce((chars, byte) => chars + String.fromCharCode(byte), "");
  const lists: number[] = [];
  for (let term = 0, from = 0; term < ends.length; from = ends[term++]!) {
    const at = text.indexOf(needleText, from);
    if (at < 0) break;
    term = lowerBound(ends, at + 1, term, ends.length - 1);
    lists.push(addresses[term]!);
  }
  return lists;
}

function takeLongest(runs: readonly Uint8Array[]): Uint8Array[] {
  return [...runs].sort((a, b) => b.length - a.length).slice(0, MAX_LOOKUPS);
}

function isHex(word: Uint8Array): boolean {
  return word.every((byte) => (CLASSES[byte]! & NON_HEX) === 0);
}
