/**
 * Decides what an index segment records about identifiers, such as trace IDs and IP addresses. They
 * are too numerous to store, so the segment keeps only hashes (keys) of a few fixed-length
 * substrings (grams) of each.
 *
 * `findRowKeys` derives the keys of log lines when the index is built. `literalKeys` derives those
 * of a search string, in such a way that a line which contains the string is always found.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { hashGram, mix } from "../../lib/bytes/hash.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import type { Block } from "../../model/block.ts";
import { ALPHANUMERIC, CLASSES, CONNECTOR, DIGIT } from "./byte-classes.ts";
import { getLineKernel, LIST_ITEMS } from "./line-kernel.ts";

/**
 * A rule for recognizing and sampling identifiers. A token is a maximal run of bytes in the
 * `alphabet` class that contains a digit. A substring of `gram` bytes is hashed every `stride`
 * bytes, starting at offset `stride - 1`.
 *
 * For example, gram 8 and stride 5 hash bytes 4-11, 9-16 and so on. Any 12 consecutive bytes of the
 * token then contain one of these substrings.
 */
export interface Scheme {
  /**
   * The bit that is set in a block's coverage flags if all of its keys under this scheme are
   * indexed.
   */
  readonly flag: number;
  readonly alphabet: number;
  readonly gram: number;
  readonly stride: number;
  /** The budget: a block may have one distinct key per this many line bytes. */
  readonly bytesPerKey: number;
}

export const SCHEMES: readonly Scheme[] = [
  // UUIDs, hashes and long numbers.
  { flag: 1, alphabet: ALPHANUMERIC, gram: 8, stride: 5, bytesPerKey: 12 },
  // Addresses, host names and short ids.
  { flag: 2, alphabet: ALPHANUMERIC | CONNECTOR, gram: 6, stride: 3, bytesPerKey: 96 },
];

/** Returns the key of a structured metadata pair. */
export function pairKey(nameHash: number, valueHash: number): number {
  return mix(mix(nameHash, valueHash), 0);
}

/** Whether the text has a token of the first scheme, as a UUID or a trace ID does. */
export function hasLongId(text: Uint8Array, start = 0, end = text.length): boolean {
  scratchTokens.length = 0;
  findTokens(SCHEMES[0]!, text, start, end, scratchTokens);
  return scratchTokens.length > 0;
}

const scratchTokens = new IntList();

/** The keys of consecutive rows, as one list for each row in the layout of line-kernel.ts. */
interface KeyLists {
  readonly rows: number;
  readonly words: Int32Array;
  readonly firstList: number;
}

/**
 * Finds the keys of one or more of the rows [first, end), starting with the first. The result must
 * be read before any further lines are tokenized.
 */
export function findRowKeys(
  scheme: Scheme,
  block: Block,
  first: number,
  end: number,
  kernel = getLineKernel(),
): KeyLists {
  const rows = kernel?.loadRows(block, first, end) ?? 0;
  if (kernel === null || rows === 0) return findRowKeysPortably(scheme, block, first, end);
  const firstList = kernel.hashIds(scheme.alphabet, scheme.gram, scheme.stride);
  return { rows, words: kernel.words, firstList };
}

/** Without the kernel, no further row is started once the lists have this many words. */
const PORTABLE_BATCH_WORDS = 512;

function findRowKeysPortably(
  scheme: Scheme,
  { text, starts, ends }: Block,
  first: number,
  end: number,
): KeyLists {
  const { gram, stride } = scheme;
  const view = toDataView(text);
  const tokens = new IntList();
  const words = new IntList();
  let row = first;
  for (; row < end && words.length < PORTABLE_BATCH_WORDS; row++) {
    const list = words.length;
    while (words.length < list + LIST_ITEMS) words.push(0);
    tokens.length = 0;
    findTokens(scheme, text, starts[row]!, ends[row]!, tokens);
    for (let token = 0; token < tokens.length; token += 2) {
      const lastOffset = tokens.values[token + 1]! - gram;
      for (let offset = tokens.values[token]! + stride - 1; offset <= lastOffset; offset += stride)
        words.push(hashGram(view, offset, gram));
    }
    words.values[list] = words.length;
  }
  return { rows: row - first, words: words.values, firstList: 0 };
}

/** Appends the start and end of each token that is long enough to have a key. */
function findTokens(
  { alphabet, gram, stride }: Scheme,
  text: Uint8Array,
  start: number,
  end: number,
  out: IntList,
): void {
  const minSize = gram + stride - 1;
  for (let from = start; from + minSize <= end;) {
    // Scanning backwards from where the shortest token would end skips most bytes.
    let position = from + minSize - 1;
    let seenClasses = 0;
    for (; position >= from && (CLASSES[text[position]!]! & alphabet) !== 0; position--)
      seenClasses |= CLASSES[text[position]!]!;
    // The whole window is in the alphabet, so a token starts at `from`. Find its end.
    if (position < from) {
      for (
        position = from + minSize;
        position < end && (CLASSES[text[position]!]! & alphabet) !== 0;
        position++
      ) {
        seenClasses |= CLASSES[text[position]!]!;
      }
      if ((seenClasses & DIGIT) !== 0) {
        out.push(from);
        out.push(position);
      }
    }
    from = position + 1;
  }
}

/** Only this many identifiers of a search string are looked up. */
const MAX_TOKENS = 3;
const MAX_KEYS_PER_ALIGNMENT = 3;

/**
 * Returns the keys to look up for a search string, as `keys[identifier][alternative]`. A block can
 * match only if, for every identifier, it has all keys of at least one alternative.
 */
export function literalKeys(scheme: Scheme, literal: Uint8Array): number[][][] {
  const tokens = new IntList();
  findTokens(scheme, literal, 0, literal.length, tokens);
  const keysByToken: number[][][] = [];
  // Take the last identifiers. Each has two list elements: its start and its end.
  for (let token = Math.max(0, tokens.length - 2 * MAX_TOKENS); token < tokens.length; token += 2)
    keysByToken.push(searchKeys(scheme, literal, tokens.values[token]!, tokens.values[token + 1]!));
  return keysByToken;
}

/**
 * Returns lists of keys for one token of a search string. A matching block has all keys of at least
 * one list. A token at the start of the string may begin earlier in the line, so it gets one list
 * for each possible alignment.
 */
function searchKeys(
  { gram, stride }: Scheme,
  literal: Uint8Array,
  start: number,
  end: number,
): number[][] {
  const view = toDataView(literal);
  const alignments: number[][] = [];
  for (let offset = start === 0 ? 0 : stride - 1; offset < stride; offset++) {
    // Pick evenly spaced grams, starting from the last one that fits.
    const last = Math.floor((end - gram - start - offset) / stride);
    const step = Math.max(1, Math.ceil(last / (MAX_KEYS_PER_ALIGNMENT - 1)));
    const keys: number[] = [];
    for (let index = last; index >= 0; index -= step) {
      keys.push(hashGram(view, start + offset + index * stride, gram));
    }
    alignments.push(keys);
  }
  return alignments;
}

/** Scales a 32-bit key to a slot number in [0, slotCount). */
export function keySlot(key: number, slotCount: number): number {
  return Math.floor(((key >>> 0) / 2 ** 32) * slotCount) | 0;
}
