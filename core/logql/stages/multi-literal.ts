/**
 * Searches a line for many literals in one pass. A table of prefix hashes selects candidate
 * positions, at which the sorted literals are binary-searched.
 */
import type { Block } from "../../model/block.ts";
import { FOLD } from "./find-bytes.ts";
import { AnyTest, ContainsTest, FoldedTest, type LineTest, markEach } from "./line-predicates.ts";

const IDENTITY = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const HASH_BITS = 16;
const WIDTH_MAX = 4;
/** The comparison budget per line byte, since every position could be a long partial match. */
const COMPARED_MAX = 64;

class MultiLiteralTest implements LineTest {
  /**
   * Sorted and prefix-free, so only the greatest needle not above the text at a position can match
   * there.
   */
  readonly #needles: Uint8Array[] = [];
  readonly #fold: Uint8Array;
  /** The prefix length in bytes. */
  readonly #width: number;
  readonly #prefixes = new Uint8Array(1 << HASH_BITS);
  readonly #fallback: LineTest;
  #compared = 0;

  /** Replaces the given tests, whose needles must be non-empty. */
  constructor(tests: readonly ContainsTest[] | readonly FoldedTest[]) {
    this.#fold = tests[0] instanceof FoldedTest ? FOLD : IDENTITY;
    this.#fallback = new AnyTest(tests);
    for (const needle of tests.map(({ needle }) => needle).sort(compareBytes)) {
      const last = this.#needles.at(-1);
      if (last === undefined || this.#compare(last, needle, 0, needle.length) !== 0)
        this.#needles.push(needle);
    }
    this.#width = this.#needles.reduce((least, { length }) => Math.min(least, length), WIDTH_MAX);
    for (const needle of this.#needles) {
      const prefix = needle.subarray(0, this.#width).reduce((all, byte) => (all << 8) | byte, 0);
      this.#prefixes[hashPrefix(prefix)] = 1;
    }
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    const fold = this.#fold;
    const prefixes = this.#prefixes;
    const width = this.#width;
    const mask = -1 >>> (8 * (WIDTH_MAX - width));
    this.#compared = 0;
    for (let at = start, last = 0; at < end; at++) {
      last = ((last << 8) | fold[text[at]!]!) & mask;
      if (prefixes[hashPrefix(last)] === 0 || at + 1 - width < start) continue;
      if (this.#matchesAt(text, at + 1 - width, end)) return true;
      if (this.#compared > COMPARED_MAX * (end - start))
        return this.#fallback.test(text, start, end);
    }
    return false;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    markEach(this, block, rows, marks);
  }

  #matchesAt(text: Uint8Array, at: number, end: number): boolean {
    for (let low = 0, high = this.#needles.length; low < high; ) {
      const middle = (low + high) >> 1;
      const order = this.#compare(this.#needles[middle]!, text, at, end);
      if (order === 0) return true;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  /** Returns 0 if the needle matches at `at`, and a negative number if it sorts before the text. */
  #compare(needle: Uint8Array, text: Uint8Array, at: number, end: number): number {
    const fold = this.#fold;
    const size = Math.min(needle.length, end - at);
    let same = 0;
    while (same < size && needle[same] === fold[text[at + same]!]) same++;
    this.#compared += same;
    return same < size ? needle[same]! - fold[text[at + same]!]! : needle.length - size;
  }
}

function hashPrefix(bytes: number): number {
  return Math.imul(bytes, 0x9e3779b1) >>> (32 - HASH_BITS);
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const size = Math.min(a.length, b.length);
  for (let at = 0; at < size; at++) if (a[at] !== b[at]) return a[at]! - b[at]!;
  return a.length - b.length;
}

// Combines alternative line tests, searching for many literals in one pass.

/**
 * The runtime's search for one string is about twenty times faster than our loop, but is
 * case-sensitive only.
 */
const EXACT_MIN = 16;
const FOLDED_MIN = 2;

export function anyOf(tests: readonly LineTest[]): LineTest {
  const exact = tests.filter((test) => test instanceof ContainsTest);
  const folded = tests.filter((test) => test instanceof FoldedTest);
  const all = [
    ...(exact.length < EXACT_MIN ? exact : [new MultiLiteralTest(exact)]),
    ...(folded.length < FOLDED_MIN ? folded : [new MultiLiteralTest(folded)]),
    ...tests.filter((test) => !(test instanceof ContainsTest || test instanceof FoldedTest)),
  ];
  return all.length === 1 ? all[0]! : new AnyTest(all);
}
