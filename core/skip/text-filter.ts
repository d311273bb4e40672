/**
 * Which blocks of a chunk may have a text. A gram is any three or five bytes in a row of a line; a block's filter has two
 * bits for each different gram, and the bit of each gram is set: a Bloom filter of one hash. One look is wrong four times in
 * ten, but a text has a gram at each of its bytes, and a block must have all of them:
 *
 *     needle   d e a d b e e f c a f e        8 grams of five: 0.4^8, one block in 1,500 is opened in vain
 *              d e a d b e e f                4 grams of five: one in 40
 *
 * Exact sets of a few chosen grams (minimizers) take as many bytes for one in 64 at twelve bytes, and know nothing of shorter
 * texts. Grams of three cost a seventh more, and leave a tenth of the blocks for a word such as "refused".
 */

import { utf8 } from "../bytes/text.ts";
import type { Block } from "../model/block.ts";

const BITS_PER_GRAM = 2;
/** Lines of few different grams are much like what is looked for among them: they get more bits, up to one for so many bytes. */
const [BITS_PER_GRAM_MAX, BYTES_PER_BIT] = [4, 4];
const HASH_BITS = 20;
/** Of a long text so many grams tell enough. */
const LOOKS_MAX = 256;

/** What a line must have: of each list one text, which is the hashes of its grams. */
export type Wanted = readonly (readonly Int32Array[])[];

/** Lists with a text that is too short to tell anything are left out. */
export function wantedOf(needles: readonly (readonly string[])[]): Wanted {
  return needles
    .map((texts) => texts.map((text) => gramsOf(utf8(text))))
    .filter((texts) => texts.every((grams) => grams.length > 0));
}

/** The longer ones first: they are the rarer. */
function gramsOf(text: Uint8Array): Int32Array {
  const [fives, threes]: [number[], number[]] = [[], []];
  for (let at = 0, before = 0; at < text.length; at++) {
    const four = (before << 8) | text[at]!;
    if (at >= 2) threes.push(hashOfThree(four));
    if (at >= 4) fives.push(hashOfFive(before, four));
    before = four;
  }
  const grams = [...new Set([...fives, ...threes])];
  const step = Math.ceil(grams.length / LOOKS_MAX);
  return Int32Array.from(grams.filter((_, index) => index % step === 0));
}

/** Of the last three of four bytes. */
function hashOfThree(four: number): number {
  return Math.imul(four & 0xffffff, 0x2c1b3c6d) >>> (32 - HASH_BITS);
}

/** Of the first four and the last four of them. */
function hashOfFive(first: number, last: number): number {
  return Math.imul(Math.imul(first, 0x61c88647) ^ last, 0x297a2d39) >>> (32 - HASH_BITS);
}

/** The bit of a hash in a filter of so many bytes. */
function bitOf(hash: number, size: number): number {
  return (hash * (size / (1 << (HASH_BITS - 3)))) | 0;
}

/** False when the block of this filter has not what is wanted, for sure. It is `size` of the bytes, from `start` on. */
export function mayHave(
  bytes: Uint8Array,
  wanted: Wanted,
  start = 0,
  size = bytes.length,
): boolean {
  for (let list = 0; list < wanted.length; list++) {
    const texts = wanted[list]!;
    let text = 0;
    while (text < texts.length && !hasAll(bytes, start, size, texts[text]!)) text++;
    if (text === texts.length) return false;
  }
  return true;
}

function hasAll(bytes: Uint8Array, start: number, size: number, grams: Int32Array): boolean {
  for (let index = 0; index < grams.length; index++) {
    const bit = bitOf(grams[index]!, size);
    if ((bytes[start + (bit >> 3)]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

/** Scratch: a bit for each hash, since the size of a filter is known only when all grams are. */
let seen: Int32Array | undefined;

export function filterOf({ text, starts, ends, rows }: Block): Uint8Array {
  seen = seen?.fill(0) ?? new Int32Array(1 << (HASH_BITS - 5));
  for (let row = 0; row < rows; row++) markGrams(seen, text, starts[row]!, ends[row]!);
  const grams = countBits(seen) + 1;
  const bits = Math.max(
    BITS_PER_GRAM * grams,
    Math.min(BITS_PER_GRAM_MAX * grams, text.length / BYTES_PER_BIT),
  );
  return folded(seen, Math.ceil(Math.min(1 << HASH_BITS, bits) / 8));
}

function markGrams(marks: Int32Array, text: Uint8Array, start: number, end: number): void {
  if (end - start < 3) return;
  let before = (text[start]! << 8) | text[start + 1]!;
  for (let at = start + 2; at < end; at++) {
    const four = (before << 8) | text[at]!;
    const three = hashOfThree(four);
    marks[three >> 5]! |= 1 << three;
    // The first two have zeros for what is before the line, which does no harm.
    const five = hashOfFive(before, four);
    marks[five >> 5]! |= 1 << five;
    before = four;
  }
}

function countBits(words: Int32Array): number {
  let count = 0;
  for (let index = 0; index < words.length; index++) {
    const twos = (words[index]! - ((words[index]! >>> 1) & 0x55555555)) | 0;
    const fours = (twos & 0x33333333) + ((twos >>> 2) & 0x33333333);
    count += Math.imul((fours + (fours >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
  }
  return count;
}

function folded(marks: Int32Array, size: number): Uint8Array {
  const filter = new Uint8Array(size);
  for (let word = 0; word < marks.length; word++) {
    for (let left = marks[word]!; left !== 0; ) {
      const highest = 31 - Math.clz32(left);
      left ^= 1 << highest;
      const bit = bitOf(32 * word + highest, size);
      filter[bit >> 3]! |= 1 << (bit & 7);
    }
  }
  return filter;
}
