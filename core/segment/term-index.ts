/** Substring search over a row group's terms. */
import { viewOf } from "../bytes/copy.ts";
import { findBytes, findFolded } from "../logql/stages/bytes-find.ts";
import type { IndexAccess, RowMatch, RowSet } from "../ports/chunk-index.ts";
import { CLASSES, LETTER, NON_HEX, SPACE } from "./byte-classes.ts";
import type { GroupEntry } from "./footer.ts";
import { PLANES, sumPlanes } from "./planes.ts";
import { addPostings } from "./postings.ts";
import { intersect, newBitmap, union } from "./row-set.ts";
import type { SectionReader } from "./section-reader.ts";
import { FILTER_GRAM, MARKERS, mayHaveGrams, PAGE_BYTES } from "./terms.ts";

/** Only the longest phrases of a literal, and the longest words of a phrase, are looked up. */
const MAX_LOOKUPS = 6;

interface Dictionary {
  /** Every term, followed by a newline. */
  readonly text: Uint8Array;
  readonly ends: Uint32Array;
  readonly addresses: Uint32Array;
}

export class TermIndex {
  readonly #group: GroupEntry;
  readonly #sections: SectionReader;

  constructor(group: GroupEntry, sections: SectionReader) {
    this.#group = group;
    this.#sections = sections;
  }

  /** Folds ASCII only. `skipHex` ignores phrases of hex letters, when the id index has done better. */
  async search(
    literal: Uint8Array,
    ignoreCase: boolean,
    skipHex: boolean,
    access: IndexAccess,
  ): Promise<RowMatch> {
    const phrases = longest(
      letterRuns(literal, true).filter((phrase) => !(skipHex && isHex(phrase))),
    );
    if (phrases[0]?.length === literal.length)
      return await this.#phrase(literal, ignoreCase, access);
    const matches = await Promise.all(
      phrases.map((phrase) => this.#phrase(phrase, ignoreCase, access)),
    );
    return {
      possible: matches.map(({ possible }) => possible).reduce(intersect, "all"),
      certain: "none",
    };
  }

  async marked(marker: number, access: IndexAccess): Promise<RowSet> {
    if (!this.#has(marker)) return "none";
    const { addresses } = await this.#dictionary(access);
    return await this.#rows([addresses[marker]!], access);
  }

  #has(marker: number): boolean {
    return (this.#group.markers & (1 << marker)) !== 0;
  }

  async #phrase(phrase: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    const words = letterRuns(phrase, false);
    if (words.length === 1) return await this.#word(phrase, ignoreCase, access);
    // Only marked rows can have the phrase outside a term. Inner words touch no digit and are never left out.
    const causes: number[] = [MARKERS.split, MARKERS.dropped];
    if (isHex(words[0]!) || isHex(words.at(-1)!)) causes.push(MARKERS.hex);
    const needed = causes.some((marker) => this.#has(marker)) ? longest(words) : [];
    const [certain, marked, matches] = await Promise.all([
      this.#containing(phrase, ignoreCase, access),
      Promise.all(causes.map((marker) => this.marked(marker, access))),
      Promise.all(needed.map((word) => this.#word(word, ignoreCase, access))),
    ]);
    const others = matches.map(({ possible }) => possible).reduce(intersect, marked.reduce(union));
    return { certain, possible: union(certain, others) };
  }

  async #word(word: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch> {
    const lookups = [this.#containing(word, ignoreCase, access)];
    if (isHex(word)) lookups.push(this.marked(MARKERS.hex, access));
    if (this.#has(MARKERS.dropped)) lookups.push(this.#dropped(word, access));
    const sets = await Promise.all(lookups);
    return { certain: sets[0]!, possible: sets.reduce(union) };
  }

  async #dropped(word: Uint8Array, access: IndexAccess): Promise<RowSet> {
    const { gramFilter } = this.#group;
    if (gramFilter !== null && word.length >= FILTER_GRAM) {
      if (!mayHaveGrams(await this.#sections.raw(gramFilter, access), viewOf(word))) return "none";
    }
    return await this.marked(MARKERS.dropped, access);
  }

  async #containing(needle: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowSet> {
    return await this.#rows(findLists(await this.#dictionary(access), needle, ignoreCase), access);
  }

  async #rows(addresses: readonly number[], access: IndexAccess): Promise<RowSet> {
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
        const bytes = await this.#sections.raw(postings[page]!, access);
        for (const offset of offsets) addPostings(bitmap, bytes, offset);
      }),
    );
    return bitmap;
  }

  #dictionary(access: IndexAccess): Promise<Dictionary> {
    return this.#sections.decoded(this.#group.terms, access, (parts) => {
      const text = parts[0]!;
      const ends = sumPlanes(parts, 1);
      const addresses = sumPlanes(parts, 1 + PLANES, ends.length);
      return { value: { text, ends, addresses }, bytes: text.length + 8 * ends.length };
    });
  }
}

/** The posting list addresses of the terms that contain the needle. */
function findLists(
  { text, ends, addresses }: Dictionary,
  needle: Uint8Array,
  ignoreCase: boolean,
): number[] {
  const find = ignoreCase ? findFolded : findBytes;
  const lists: number[] = [];
  for (let term = 0, from = 0; term < ends.length; from = ends[term++]!) {
    const at = find(text, needle, from, text.length);
    if (at < 0) break;
    while (ends[term]! <= at) term++;
    lists.push(addresses[term]!);
  }
  return lists;
}

/** The maximal runs of letters; with `joinWords`, including single spaces between letters. */
function letterRuns(text: Uint8Array, joinWords: boolean): Uint8Array[] {
  const isLetter = (at: number) => at < text.length && (CLASSES[text[at]!]! & LETTER) !== 0;
  const runs: Uint8Array[] = [];
  for (let at = 0; at < text.length; at++) {
    if (!isLetter(at)) continue;
    const start = at;
    while (isLetter(at) || (joinWords && text[at] === SPACE && isLetter(at + 1))) at++;
    runs.push(text.subarray(start, at));
  }
  return runs;
}

function longest(runs: readonly Uint8Array[]): Uint8Array[] {
  return [...runs].sort((a, b) => b.length - a.length).slice(0, MAX_LOOKUPS);
}

function isHex(word: Uint8Array): boolean {
  return word.every((byte) => (CLASSES[byte]! & NON_HEX) === 0);
}
