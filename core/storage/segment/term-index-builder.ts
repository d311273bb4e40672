/**
 * Builds the inverted index for one row group (the lines of consecutive chunks) of an index
 * segment. It consists of a dictionary of terms, which are runs of letters, spaces and common
 * punctuation, and for each term a posting list of the rows that contain it.
 *
 * If the index would exceed its size budget, rare terms are split into words. If it is still too
 * large, rare words are moved to a Bloom filter. Reserved "marker" terms record the affected rows,
 * so that searches treat them as possible matches.
 */

import { hexValue } from "../../lib/bytes/ascii.ts";
import { growArray, toDataView } from "../../lib/bytes/copy.ts";
import { mix } from "../../lib/bytes/hash.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { Interner } from "../../lib/bytes/interner.ts";
import { release } from "../../lib/bytes/release.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { TextBuffer } from "../../lib/bytes/text-buffer.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { matchesAt } from "../../logql/stages/find-bytes.ts";
import {
  ALPHANUMERIC,
  CLASSES,
  CONNECTOR,
  HEX_NEIGHBOR,
  LETTER,
  NON_HEX,
  SPECIAL,
} from "./byte-classes.ts";
import { splitPlanes } from "./byte-planes.ts";
import {
  ENTRY_SIZE,
  ENTRY_TEXT,
  LIST_ITEMS,
  LIST_TAG,
  type LineKernel,
  UNRESOLVED,
} from "./line-kernel.ts";
import { PostingsEncoder } from "./postings.ts";
import type { RowCopier, RowLists } from "./row-lists.ts";
import {
  addGrams,
  FILTER_GRAM,
  findTerms,
  findWords,
  MARKER_COUNT,
  MARKERS,
  PAGE_BYTES,
  type TermSink,
} from "./terms.ts";

/** Budgets, as shares of the line bytes. Every search reads the dictionary, so it must stay small. */
const DICTIONARY_SHARE = 1 / 32;
const FILTER_SHARE = 1 / 32;
const POSTINGS_SHARE = 1 / 8;
/**
 * The dictionary of a small group may take this share, up to that size, for the sake of phrases. A
 * merge cannot restore split terms, although the larger group would have room for them.
 */
const SMALL_GROUP_DICTIONARY_SHARE = 1 / 4;
const SMALL_GROUP_DICTIONARY_BYTES = 256 << 10;
/** The dictionary and the postings may each exceed their share by this much. */
const ALLOWANCE_BYTES = 32 << 10;
/** The estimated dictionary bytes per term, besides its text. */
const TERM_OVERHEAD = 4;
/** Distinct terms take about 70 bytes each while building, and random text has one every 8 bytes. */
const FULL_TERMS = 160_000;
/** A group cannot end within a chunk, so beyond this count the words of further rows are dropped. */
const MAX_TERMS = 240_000;

const LONG_S = utf8("\u017f");
const KELVIN_SIGN = utf8("\u212a");
/** What follows the backslash in `\u00XX`, and the size of that whole escape. */
const ESCAPE_PREFIX = utf8("u00");
const ESCAPE_BYTES = 6;
const COLON = 0x3a;
const NEWLINE = 0x0a;

export interface EncodedTerms {
  readonly dictionary: Uint8Array[];
  readonly pages: Uint8Array[];
  readonly filter: Uint8Array;
  /** Bit m is set if marker m has rows. */
  readonly markers: number;
}

/** The terms of a row group that is being copied. */
export interface ParsedTerms {
  /** Every term, followed by a newline, with one character per byte. */
  readonly text: string;
  /** The offset in `text` just after each term's newline. */
  readonly ends: Uint32Array;
  /** The numbers of each row's terms. */
  readonly rowTerms: RowLists;
}

export class TermIndexBuilder implements TermSink {
  readonly #terms = new Interner();
  /**
   * The distinct term IDs of all rows, concatenated, and the offset at which each row's IDs end.
   */
  #occurrences = new IntList();
  #rowEnds = new IntList();
  /** By term: the last row that had it, plus one, and the number of rows that have it. */
  #lastRows = new Int32Array(1024);
  #rowCounts = new Int32Array(1024);
  /** The current line. */
  #text: Uint8Array = new Uint8Array(0);
  #view = toDataView(this.#text);
  #lineStart = 0;
  #lineEnd = 0;
  /** Set if words were dropped unseen, which a filter would therefore lack. */
  #hasSkippedRows = false;

  constructor() {
    // A marker's text is a control character, which no search looks up.
    for (let marker = 0; marker < MARKER_COUNT; marker++) {
      this.#terms.intern(toDataView(Uint8Array.of(marker)), 0, 1, 0);
    }
  }

  /** Indexes `text[start, end)` as the next row. */
  addLine(text: Uint8Array, view: DataView, start: number, end: number): void {
    if (this.#terms.count >= MAX_TERMS) return void this.#skipLine(text, start, end);
    this.#text = text;
    this.#view = view;
    this.#lineStart = start;
    this.#lineEnd = end;
    const lineClasses = findTerms(text, start, end, this);
    if ((lineClasses & SPECIAL) !== 0) this.#markFoldingAndEscapes(text, start, end);
    this.#rowEnds.push(this.#occurrences.length);
  }

  /** Like `addLine`, given the kernel's list of the line's terms. */
  addTokenizedLine(
    { words, view }: LineKernel,
    list: number,
    text: Uint8Array,
    start: number,
    end: number,
  ): void {
    if (this.#terms.count >= MAX_TERMS) return void this.#skipLine(text, start, end);
    const listEnd = words[list]!;
    for (let position = list + LIST_ITEMS; position < listEnd; position++) {
      const entry = words[position]!;
      if (words[entry] === UNRESOLVED) {
        const termStart = 4 * (entry + ENTRY_TEXT);
        words[entry] = this.#terms.intern(
          view,
          termStart,
          termStart + words[entry + ENTRY_SIZE]!,
          0,
        );
      }
      this.#addOccurrence(words[entry]!);
    }
    if (words[list + LIST_TAG] === 1) this.#markFoldingAndEscapes(text, start, end);
    this.#rowEnds.push(this.#occurrences.length);
  }

  #skipLine(text: Uint8Array, start: number, end: number): void {
    this.#hasSkippedRows = true;
    this.#addOccurrence(MARKERS.dropped);
    this.#markFoldingAndEscapes(text, start, end);
    this.#rowEnds.push(this.#occurrences.length);
  }

  /**
   * Adds a term of the current line. Letters that look like part of a hex ID are omitted, because
   * they would flood the dictionary.
   */
  addTerm(start: number, end: number, classes: number): void {
    if ((classes & NON_HEX) === 0) {
      this.#addOccurrence(MARKERS.hex);
      return;
    }
    const text = this.#text;
    const from = start > this.#lineStart ? skipHexWord(text, start, 1) : start;
    const to = end < this.#lineEnd ? skipHexWord(text, end - 1, -1) + 1 : end;
    if (to - from < end - start) this.#addOccurrence(MARKERS.hex);
    this.#addOccurrence(this.#terms.intern(this.#view, from, to, 0));
  }

  /**
   * Adds the `folding` marker if the line has U+017F or U+212A, which match "s" and "k" when case
   * is ignored. Adds the `escaped` marker if it has a `\u00XX` escape of a field name character.
   */
  #markFoldingAndEscapes(text: Uint8Array, start: number, end: number): void {
    for (let index = start; index + 1 < end; index++) {
      if ((CLASSES[text[index]!]! & SPECIAL) === 0) continue;
      if (matchesAt(text, LONG_S, index) || matchesAt(text, KELVIN_SIGN, index))
        this.#addOccurrence(MARKERS.folding);
      else if (isNameCharEscape(text, index, end)) this.#addOccurrence(MARKERS.escaped);
    }
  }

  #addOccurrence(term: number): void {
    if (term >= this.#rowCounts.length) {
      this.#rowCounts = growArray(this.#rowCounts);
      this.#lastRows = growArray(this.#lastRows);
    }
    const stamp = this.#rowEnds.length + 1;
    if (this.#lastRows[term] === stamp) return;
    this.#lastRows[term] = stamp;
    this.#rowCounts[term]!++;
    this.#occurrences.push(term);
  }

  /** Prepares to append rows of `source`, whose terms are interned as they first occur. */
  createCopier({ text, ends, rowTerms }: ParsedTerms): RowCopier {
    const idByTerm = new Int32Array(ends.length).fill(-1);
    for (let marker = 0; marker < MARKER_COUNT; marker++) idByTerm[marker] = marker;
    const buffer = new TextBuffer();
    const intern = (term: number) => {
      const start = ends[term - 1]!;
      const end = ends[term]! - 1;
      buffer.encodeLatin1(text, start, end);
      return this.#terms.intern(buffer.view, 0, end - start, 0);
    };
    return (first, end) => {
      const { items, ends: rowEnds } = rowTerms;
      let position = rowEnds[first - 1] ?? 0;
      for (let row = first; row < end; row++) {
        for (const listEnd = rowEnds[row]!; position < listEnd; position++) {
          const term = items[position]!;
          if (idByTerm[term]! < 0) idByTerm[term] = intern(term);
          this.#addOccurrence(idByTerm[term]!);
        }
        this.#rowEnds.push(this.#occurrences.length);
      }
    };
  }

  /** Whether the row group should end, to bound the memory of this builder. */
  get isFull(): boolean {
    return this.#terms.count >= FULL_TERMS;
  }

  get hasDroppedTerms(): boolean {
    return this.#rowCounts[MARKERS.dropped]! > 0;
  }

  /** Ends the build. The size of all its lines determines the budgets. */
  finish(lineBytes: number): EncodedTerms {
    let dictionaryBudget = ALLOWANCE_BYTES + DICTIONARY_SHARE * lineBytes;
    const smallBudget = Math.min(
      SMALL_GROUP_DICTIONARY_BYTES,
      SMALL_GROUP_DICTIONARY_SHARE * lineBytes,
    );
    // Many terms of a single word are random text, which no group has room for.
    if (smallBudget > dictionaryBudget && this.#measureWords() <= dictionaryBudget / 2)
      dictionaryBudget = smallBudget;
    const postingsBudget = ALLOWANCE_BYTES + POSTINGS_SHARE * lineBytes;
    let filter: Uint8Array = new Uint8Array(0);
    if (this.#findRareThreshold(dictionaryBudget, postingsBudget) > 0) {
      // Half of the dictionary is left for the words that splitting adds.
      this.#replaceRare(this.#findRareThreshold(dictionaryBudget / 2, postingsBudget), (term) =>
        this.#splitIntoWords(term),
      );
      const rareThreshold = this.#findRareThreshold(dictionaryBudget, postingsBudget);
      if (rareThreshold > 0) {
        if (!this.#hasSkippedRows)
          filter = this.#buildFilter(rareThreshold, FILTER_SHARE * lineBytes);
        this.#replaceRare(rareThreshold, () => this.#addOccurrence(MARKERS.dropped));
      }
    }
    return { ...this.#encode(), filter };
  }

  /** Returns the dictionary bytes of the terms that are a single word. */
  #measureWords(): number {
    const { bytes, offsets, count } = this.#terms;
    let total = 0;
    for (let term = MARKER_COUNT; term < count; term++) {
      const end = offsets[term + 1]!;
      let offset = offsets[term]!;
      while (offset < end && (CLASSES[bytes[offset]!]! & LETTER) !== 0) offset++;
      if (offset === end) total += end - offsets[term]! + TERM_OVERHEAD;
    }
    return total;
  }

  /**
   * Returns a threshold for rare terms: removing the terms that occur in at most this many rows
   * makes the index fit both budgets. It tries 0, 1, 3, 7 and so on, so 0 means that everything
   * fits.
   */
  #findRareThreshold(dictionaryBudget: number, postingsBudget: number): number {
    for (let rareThreshold = 0; ; rareThreshold = 2 * rareThreshold + 1) {
      let textBytes = 0;
      let postingBits = 0;
      for (let term = MARKER_COUNT; term < this.#terms.count; term++) {
        const count = this.#rowCounts[term]!;
        if (count <= rareThreshold) continue;
        textBytes += this.#terms.size(term) + TERM_OVERHEAD;
        // A posting takes about log2(rows / count) + 1 bits.
        postingBits += count * (1 + Math.clz32(count) - Math.clz32(this.#rowEnds.length));
      }
      if (textBytes <= dictionaryBudget && postingBits <= 8 * postingsBudget) return rareThreshold;
    }
  }

  /**
   * Rebuilds the occurrence lists, calling `replace` instead of adding each term whose row count is
   * at or below the threshold.
   */
  #replaceRare(rareThreshold: number, replace: (term: number) => void): void {
    const replaced = this.#occurrences;
    const occurrences = replaced.values;
    const rowEnds = this.#rowEnds.view();
    const counts = this.#rowCounts;
    this.#occurrences = new IntList();
    this.#rowEnds = new IntList();
    this.#rowCounts = new Int32Array(counts.length);
    this.#lastRows.fill(0);
    for (let row = 0, index = 0; row < rowEnds.length; row++) {
      for (; index < rowEnds[row]!; index++) {
        const term = occurrences[index]!;
        if (term < MARKER_COUNT || counts[term]! > rareThreshold) this.#addOccurrence(term);
        else replace(term);
      }
      this.#rowEnds.push(this.#occurrences.length);
    }
    replaced.release();
  }

  #splitIntoWords(term: number): void {
    // The term stays whole, and is dropped if it does not fit. Its grams include those of its words.
    if (this.#terms.count >= MAX_TERMS) return void this.#addOccurrence(term);
    const { bytes, view, offsets } = this.#terms;
    findWords(bytes, offsets[term]!, offsets[term + 1]!, (start, end) => {
      const isWhole = end - start === this.#terms.size(term);
      if (!isWhole) this.#addOccurrence(MARKERS.split);
      this.#addOccurrence(isWhole ? term : this.#terms.intern(view, start, end, 0));
    });
  }

  /**
   * Builds the Bloom filter of rare words. Returns an empty one if the budget allows under two bits
   * per gram, which would be useless.
   */
  #buildFilter(rareThreshold: number, budget: number): Uint8Array {
    const { view, offsets, count } = this.#terms;
    const dropped = new IntList();
    let grams = 0;
    for (let term = MARKER_COUNT; term < count; term++) {
      if (this.#rowCounts[term] === 0 || this.#rowCounts[term]! > rareThreshold) continue;
      dropped.push(term);
      grams += Math.max(0, this.#terms.size(term) - FILTER_GRAM + 1);
    }
    if (grams > 4 * budget) return new Uint8Array(0);
    const filter = new Uint8Array(1 + Math.min(grams, Math.floor(budget)));
    for (const term of dropped.view()) addGrams(filter, view, offsets[term]!, offsets[term + 1]!);
    return filter;
  }

  /** Lists the markers and the terms that have rows: their text, their sizes and their IDs. */
  #writeDictionary(): { text: Uint8Array; sizes: Int32Array; ids: Int32Array; markers: number } {
    const { bytes, offsets, count } = this.#terms;
    const text = new ByteWriter();
    const sizes = new IntList();
    const ids = new IntList();
    let markers = 0;
    for (let term = 0; term < count; term++) {
      const rowCount = this.#rowCounts[term]!;
      if (rowCount === 0 && term >= MARKER_COUNT) continue;
      if (rowCount > 0 && term < MARKER_COUNT) markers |= 1 << term;
      writeCodePoints(text, bytes, offsets[term]!, offsets[term + 1]!);
      text.u8(NEWLINE);
      sizes.push(this.#terms.size(term) + 1);
      ids.push(term);
    }
    return { text: text.view(), sizes: sizes.view(), ids: ids.view(), markers };
  }

  #encode(): Omit<EncodedTerms, "filter"> {
    // These start offsets become end offsets during `invert`.
    const ends = startOffsets(this.#rowCounts, this.#terms.count);
    const rows = invert(this.#occurrences.view(), this.#rowEnds.view(), ends);
    const postings = new PostingPages(rows, this.#rowEnds.length);
    const { text, sizes, ids, markers } = this.#writeDictionary();
    const addressDeltas = new IntList();
    let previous = 0;
    for (const term of ids) {
      const rowCount = this.#rowCounts[term]!;
      const address = rowCount === 0 ? previous : postings.add(ends[term]! - rowCount, ends[term]!);
      addressDeltas.push(address - previous);
      previous = address;
    }
    const dictionary = [text, ...splitPlanes(sizes), ...splitPlanes(addressDeltas.view())];
    this.#occurrences.release();
    release(new Uint8Array(rows.buffer));
    return { dictionary, pages: postings.pages.map((page) => page.take()), markers };
  }
}

/** Whether the backslash at `start` begins a `\u00XX` escape of a field name character. */
function isNameCharEscape(text: Uint8Array, start: number, end: number): boolean {
  if (start + ESCAPE_BYTES > end || !matchesAt(text, ESCAPE_PREFIX, start + 1)) return false;
  const char = (16 * hexValue(text[start + 4]!) + hexValue(text[start + 5]!)) & 0xff;
  return char === COLON || (CLASSES[char]! & (ALPHANUMERIC | CONNECTOR)) !== 0;
}

/**
 * Skips the word at one edge of a term if it looks like part of a hex ID, such as "ab" in "12ab
 * failed", and returns the new edge. `step` is 1 at the term's start and -1 at its end. The term
 * must contain a NON_HEX letter, which stops the scan.
 */
function skipHexWord(text: Uint8Array, edge: number, step: number): number {
  if ((CLASSES[text[edge - step]!]! & HEX_NEIGHBOR) === 0) return edge;
  let index = edge;
  while ((CLASSES[text[index]!]! & (LETTER | NON_HEX)) === LETTER) index += step;
  return (CLASSES[text[index]!]! & LETTER) === 0 ? index : edge;
}

/**
 * Converts bytes from Latin-1 to UTF-8. Decoding the result gives a string with one character per
 * original byte, which the reader can search with `indexOf`.
 */
function writeCodePoints(out: ByteWriter, bytes: Uint8Array, start: number, end: number): void {
  for (let index = start; index < end; index++) {
    const byte = bytes[index]!;
    if (byte < 0x80) out.u8(byte);
    else out.u16(0xc080 | ((byte >> 6) << 8) | (byte & 0x3f));
  }
}

function startOffsets(counts: Int32Array, terms: number): Int32Array {
  const starts = new Int32Array(terms);
  for (let term = 1; term < terms; term++) starts[term] = starts[term - 1]! + counts[term - 1]!;
  return starts;
}

/**
 * Converts terms by row into rows by term, concatenated. On return, `offsets` holds the end of each
 * term's rows instead of the start.
 */
function invert(occurrences: Int32Array, rowEnds: Int32Array, offsets: Int32Array): Int32Array {
  const rows = new Int32Array(occurrences.length);
  for (let row = 0, index = 0; row < rowEnds.length; row++) {
    for (const end = rowEnds[row]!; index < end; index++)
      rows[offsets[occurrences[index]!]!++] = row;
  }
  return rows;
}

/** Writes posting lists into pages. Terms that always occur together share one list. */
class PostingPages {
  readonly pages: ByteWriter[] = [];
  readonly #rows: Int32Array;
  readonly #encoder: PostingsEncoder;
  /** The latest list for each combination of first row, middle row and length. */
  readonly #written = new Map<number, { from: number; end: number; address: number }>();

  constructor(rows: Int32Array, rowCount: number) {
    this.#rows = rows;
    this.#encoder = new PostingsEncoder(rowCount);
  }

  /** Returns the address of the list `rows[from, end)`. */
  add(from: number, end: number): number {
    const rows = this.#rows;
    const key = mix(mix(mix(0, end - from), rows[from]!), rows[(from + end) >> 1]!);
    const existing = this.#written.get(key);
    if (existing !== undefined && existing.end - existing.from === end - from) {
      let index = from;
      while (index < end && rows[index] === rows[existing.from + index - from]) index++;
      if (index === end) return existing.address;
    }
    let page = this.pages.at(-1);
    if (page === undefined || page.size >= PAGE_BYTES) this.pages.push((page = new ByteWriter()));
    const address = (this.pages.length - 1) * PAGE_BYTES + page.size;
    this.#encoder.write(page, rows, from, end);
    this.#written.set(key, { from, end, address });
    return address;
  }
}
