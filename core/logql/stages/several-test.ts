/**
 * Whether a line has one of many texts, in one pass over it. A table tells by the last few bytes whether any text begins so; only then
 * are the texts looked at, which are sorted.
 */
import type { Block } from "../../model/block.ts";
import { FOLD } from "./bytes-find.ts";
import { AnyTest, type ContainsTest, FoldedTest, type LineTest, markEach } from "./line-test.ts";

const SAME = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const HASH_BITS = 16;
const WIDTH_MAX = 4;
/** Bytes that may be compared for each byte of a line: texts and lines may be such that each place is a long miss. */
const COMPARED_MAX = 64;

export class SeveralTest implements LineTest {
  /** Ascending, and none begins with another: of those that are not greater than a place in a line, only the last can stand there. */
  readonly #needles: Uint8Array[] = [];
  readonly #fold: Uint8Array;
  /** Bytes of a beginning. */
  readonly #width: number;
  readonly #beginnings = new Uint8Array(1 << HASH_BITS);
  readonly #each: LineTest;
  #compared = 0;

  /** In place of these, of which none looks for an empty text. */
  constructor(each: readonly ContainsTest[] | readonly FoldedTest[]) {
    this.#fold = each[0] instanceof FoldedTest ? FOLD : SAME;
    this.#each = new AnyTest(each);
    for (const needle of each.map(({ needle }) => needle).sort(compareBytes)) {
      const last = this.#needles.at(-1);
      if (last === undefined || this.#compare(last, needle, 0, needle.length) !== 0)
        this.#needles.push(needle);
    }
    this.#width = this.#needles.reduce((least, { length }) => Math.min(least, length), WIDTH_MAX);
    for (const needle of this.#needles) {
      const beginning = needle.subarray(0, this.#width).reduce((all, byte) => (all << 8) | byte, 0);
      this.#beginnings[hashOf(beginning)] = 1;
    }
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    const fold = this.#fold;
    const beginnings = this.#beginnings;
    const width = this.#width;
    const mask = -1 >>> (8 * (WIDTH_MAX - width));
    this.#compared = 0;
    for (let at = start, last = 0; at < end; at++) {
      last = ((last << 8) | fold[text[at]!]!) & mask;
      if (beginnings[hashOf(last)] === 0 || at + 1 - width < start) continue;
      if (this.#standsAt(text, at + 1 - width, end)) return true;
      if (this.#compared > COMPARED_MAX * (end - start)) return this.#each.test(text, start, end);
    }
    return false;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    markEach(this, block, rows, marks);
  }

  #standsAt(text: Uint8Array, at: number, end: number): boolean {
    for (let low = 0, high = this.#needles.length; low < high; ) {
      const middle = (low + high) >> 1;
      const order = this.#compare(this.#needles[middle]!, text, at, end);
      if (order === 0) return true;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return false;
  }

  /** 0 when the text goes on with the needle at `at`; else below 0 when the needle is less. */
  #compare(needle: Uint8Array, text: Uint8Array, at: number, end: number): number {
    const fold = this.#fold;
    const size = Math.min(needle.length, end - at);
    let same = 0;
    while (same < size && needle[same] === fold[text[at + same]!]) same++;
    this.#compared += same;
    return same < size ? needle[same]! - fold[text[at + same]!]! : needle.length - size;
  }
}

function hashOf(bytes: number): number {
  return Math.imul(bytes, 0x9e3779b1) >>> (32 - HASH_BITS);
}

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const size = Math.min(a.length, b.length);
  for (let at = 0; at < size; at++) if (a[at] !== b[at]) return a[at]! - b[at]!;
  return a.length - b.length;
}
