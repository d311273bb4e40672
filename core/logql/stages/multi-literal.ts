/**
 * Searches a line for any of many literals (needles) in one pass. The first few bytes of each
 * needle are hashed into a table of flags. The search slides a window of that many bytes over the
 * line, and where the window's hash is flagged, it binary-searches the sorted needles for a match.
 * Each byte of the line is first mapped through a fold table, which lowercases it for a
 * case-insensitive search.
 */
import type { Block } from "../../model/block.ts";
import { ASCII_LOWERCASE } from "./find-bytes.ts";
import {
  AnyOfPredicate,
  ContainsIgnoreCasePredicate,
  ContainsPredicate,
  type LinePredicate,
  markEach,
} from "./line-predicates.ts";

const IDENTITY = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const HASH_BITS = 16;
const MAX_PREFIX_LENGTH = 4;
/**
 * After this many byte comparisons per byte of the line, the search falls back to one pass per
 * literal. This bounds the cost of long partial matches.
 */
const MAX_COMPARISONS_PER_BYTE = 64;

class MultiLiteralPredicate implements LinePredicate {
  /**
   * The literals in sorted order. None is a prefix of another, so a binary search finds the only
   * one that can match at a position.
   */
  readonly #needles: Uint8Array[] = [];
  readonly #fold: Uint8Array;
  /** The number of leading bytes of each needle that are hashed, and thus the window's size. */
  readonly #prefixLength: number;
  readonly #prefixes = new Uint8Array(1 << HASH_BITS);
  readonly #fallback: LinePredicate;
  #comparedBytes = 0;

  /** Combines the given single-literal searches, whose needles must be non-empty. */
  constructor(predicates: readonly ContainsPredicate[] | readonly ContainsIgnoreCasePredicate[]) {
    this.#fold = predicates[0] instanceof ContainsIgnoreCasePredicate ? ASCII_LOWERCASE : IDENTITY;
    this.#fallback = new AnyOfPredicate(predicates);
    for (const needle of predicates.map(({ needle }) => needle).sort(compareBytes)) {
      const last = this.#needles.at(-1);
      const startsWithLast =
        last !== undefined && this.#compare(last, needle, 0, needle.length) === 0;
      if (!startsWithLast) this.#needles.push(needle);
    }
    this.#prefixLength = this.#needles.reduce(
      (least, { length }) => Math.min(least, length),
      MAX_PREFIX_LENGTH,
    );
    for (const needle of this.#needles) {
      const prefix = needle
        .subarray(0, this.#prefixLength)
        .reduce((all, byte) => (all << 8) | byte, 0);
      this.#prefixes[hashPrefix(prefix)] = 1;
    }
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    const fold = this.#fold;
    const prefixes = this.#prefixes;
    const prefixLength = this.#prefixLength;
    // The mask keeps the last `prefixLength` bytes of `recentBytes`.
    const mask = -1 >>> (8 * (MAX_PREFIX_LENGTH - prefixLength));
    this.#comparedBytes = 0;
    let recentBytes = 0;
    for (let offset = start; offset < end; offset++) {
      recentBytes = ((recentBytes << 8) | fold[text[offset]!]!) & mask;
      if (prefixes[hashPrefix(recentBytes)] === 0) continue;
      const windowStart = offset + 1 - prefixLength;
      if (windowStart < start) continue;
      if (this.#matchesAt(text, windowStart, end)) return true;
      if (this.#comparedBytes > MAX_COMPARISONS_PER_BYTE * (end - start))
        return this.#fallback.test(text, start, end);
    }
    return false;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    markEach(this, block, rows, marks);
  }

  #matchesAt(text: Uint8Array, offset: number, end: number): boolean {
    for (let low = 0, high = this.#needles.length; low < high;) {
      const middle = (low + high) >> 1;
      const order = this.#compare(this.#needles[middle]!, text, offset, end);
      if (order === 0) return true;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  /** Returns 0 if the needle matches at `offset`, and a negative number if it sorts before the text. */
  #compare(needle: Uint8Array, text: Uint8Array, offset: number, end: number): number {
    const fold = this.#fold;
    const size = Math.min(needle.length, end - offset);
    let matched = 0;
    while (matched < size && needle[matched] === fold[text[offset + matched]!]) matched++;
    this.#comparedBytes += matched;
    return matched < size
      ? needle[matched]! - fold[text[offset + matched]!]!
      : needle.length - size;
  }
}

function hashPrefix(bytes: number): number {
  return Math.imul(bytes, 0x9e3779b1) >>> (32 - HASH_BITS);
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const size = Math.min(a.length, b.length);
  for (let offset = 0; offset < size; offset++)
    if (a[offset] !== b[offset]) return a[offset]! - b[offset]!;
  return a.length - b.length;
}

/**
 * The minimum numbers of case-sensitive and case-insensitive literals for a combined search. The
 * first is higher because the runtime's native search, which is case-sensitive, is about twenty
 * times faster per pass.
 */
const MIN_EXACT = 16;
const MIN_FOLDED = 2;

/**
 * Returns a predicate that matches if any of the given ones does, combining literal searches where
 * that is faster.
 */
export function anyOf(predicates: readonly LinePredicate[]): LinePredicate {
  const exact = predicates.filter((predicate) => predicate instanceof ContainsPredicate);
  const folded = predicates.filter((predicate) => predicate instanceof ContainsIgnoreCasePredicate);
  const all = [
    ...(exact.length < MIN_EXACT ? exact : [new MultiLiteralPredicate(exact)]),
    ...(folded.length < MIN_FOLDED ? folded : [new MultiLiteralPredicate(folded)]),
    ...predicates.filter(
      (predicate) =>
        !(
          predicate instanceof ContainsPredicate || predicate instanceof ContainsIgnoreCasePredicate
        ),
    ),
  ];
  return all.length === 1 ? all[0]! : new AnyOfPredicate(all);
}
