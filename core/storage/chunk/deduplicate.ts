/**
 * Detects duplicate log entries: rows with the same timestamp, line and structured metadata.
 * Rows with equal timestamps are compared pairwise, or through a hash table if there are many.
 */
import { compareTimes, timeOrder, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { endsStep, type Steps } from "../../lib/concurrency/steps.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { identityOrder } from "./sort.ts";

/** Up to this many rows with one timestamp are compared pairwise; more are hashed. */
const MAX_PAIRWISE_ROWS = 16;

/**
 * Scans the rows in time order (`order`, or row order if undefined). Returns the unique rows and,
 * for each duplicate, the row it repeats. Returns undefined if there are no duplicates.
 */
export function withoutDuplicates(
  block: Block,
  order: Uint32Array | undefined,
): { kept: Uint32Array; duplicateOf: Int32Array } | undefined {
  const lanes = toLanes(block.times);
  const tied = new TiedRows(block);
  // Both arrays are allocated at the first duplicate. Until then, every row so far is kept.
  let kept: Uint32Array | undefined;
  let duplicateOf: Int32Array | undefined;
  let count = 0;
  let previousRow = -1;
  /** The first row with the current timestamp. Most have no tie, and so never enter `tied`. */
  let firstRow = -1;
  for (let position = 0; position < block.rows; position++) {
    const row = rowAt(order, position);
    const hasSameTime =
      previousRow >= 0 &&
      lanes[2 * row] === lanes[2 * previousRow] &&
      lanes[2 * row + 1] === lanes[2 * previousRow + 1];
    if (!hasSameTime) firstRow = row;
    else if (previousRow === firstRow) tied.restart(firstRow);
    previousRow = row;
    if (hasSameTime) {
      const original = tied.findOrAdd(row);
      if (original !== NO_ROW) {
        duplicateOf ??= new Int32Array(block.rows).fill(NO_ROW);
        duplicateOf[row] = original;
        kept ??= order?.slice() ?? identityOrder(block.rows);
        continue;
      }
    }
    if (kept !== undefined) kept[count] = row;
    count++;
  }
  return kept && duplicateOf && { kept: kept.subarray(0, count), duplicateOf };
}

/**
 * Moves each duplicate to the next free nanosecond, in place. The rows after it move as far as is
 * needed to keep their order: the lines a, b, a, c, all at time 5, get the times 5, 5, 6, 6.
 */
export function* separateDuplicates(block: Block): Steps {
  const lanes = toLanes(block.times);
  const order = timeOrder(lanes, block.rows);
  const tied = new TiedRows(block);
  tied.restart(rowAt(order, 0));
  for (let position = 1; position < block.rows; position++) {
    if (endsStep(position)) yield;
    const row = rowAt(order, position);
    const previousRow = rowAt(order, position - 1);
    if (compareTimes(lanes, row, lanes, previousRow) <= 0) {
      lanes[2 * row] = lanes[2 * previousRow]!;
      lanes[2 * row + 1] = lanes[2 * previousRow + 1]!;
      if (tied.findOrAdd(row) === NO_ROW) continue;
      block.times[row]!++;
    }
    tied.restart(row);
  }
}

/** A set of distinct rows of a block that share one timestamp. */
class TiedRows {
  readonly #block: Block;
  /** The first `#count` elements are the set, until `#rowsByHash` takes over. */
  readonly #rows: number[] = [NO_ROW];
  #count = 0;
  /** A row whose hash is taken gets the next free key. */
  #rowsByHash: Map<number, number> | undefined;
  /**
   * The metadata pairs, renumbered so that equal strings have equal indexes. Computed on first use.
   */
  #canonicalPairs: Uint32Array | undefined;

  constructor(block: Block) {
    this.#block = block;
  }

  /** Replaces the set with the first row of another timestamp. */
  restart(row: number): void {
    this.#rows[0] = row;
    this.#count = 1;
    this.#rowsByHash = undefined;
  }

  /** Returns the row that has the same entry. If there is none, adds the row and returns NO_ROW. */
  findOrAdd(row: number): number {
    const rows = this.#rows;
    if (this.#count > MAX_PAIRWISE_ROWS) {
      if (this.#rowsByHash === undefined) {
        this.#rowsByHash = new Map();
        for (const other of rows) this.#findOrAddByHash(this.#rowsByHash, other);
      }
      return this.#findOrAddByHash(this.#rowsByHash, row);
    }
    for (let index = 0; index < this.#count; index++)
      if (this.#isSameEntry(row, rows[index]!)) return rows[index]!;
    rows[this.#count++] = row;
    return NO_ROW;
  }

  #findOrAddByHash(rowsByHash: Map<number, number>, row: number): number {
    let key = this.#hash(row);
    for (let other = rowsByHash.get(key); other !== undefined; other = rowsByHash.get(++key))
      if (this.#isSameEntry(row, other)) return other;
    rowsByHash.set(key, row);
    return NO_ROW;
  }

  #isSameEntry(row: number, other: number): boolean {
    const block = this.#block;
    return (
      sameLine(block, row, block, other) &&
      samePairs(getRowPairs(block.metadata, row), getRowPairs(block.metadata, other))
    );
  }

  /** Hashes the line, and the metadata in any order. */
  #hash(row: number): number {
    const { text, starts, ends, metadata } = this.#block;
    const end = ends[row]!;
    let hash = Math.imul(end - starts[row]!, 0x9e3779b1);
    // Hash every byte. With sampling, lines that differ only in an ID would collide and take
    // quadratic time.
    for (let position = starts[row]!; position < end; position++)
      hash = Math.imul(hash ^ text[position]!, 0x01000193);
    const pairs = getRowPairs(metadata, row);
    if (pairs.start < pairs.end) {
      this.#canonicalPairs ??= canonicalizePairs(pairs);
      hash ^= hashPairs(this.#canonicalPairs, pairs.start, pairs.end);
    }
    // The multiplication keeps similar lines from getting adjacent keys.
    return Math.imul(hash ^ (hash >>> 15), 0xc2b2ae3d);
  }
}

/** Gives equal strings one index, since concatenated symbol tables contain repeats. */
function canonicalizePairs({ symbols, pairs }: Pairs): Uint32Array {
  // An out-of-range index reads as "", so both get the same number, `symbols.length`.
  const numbers = new Map([["", symbols.length]]);
  const canonicalIndexes = Uint32Array.from(symbols, (text, index) => {
    const number = numbers.get(text);
    if (number === undefined) numbers.set(text, index);
    return number ?? index;
  });
  return pairs.map((index) => canonicalIndexes[index] ?? symbols.length);
}

function rowAt(order: Uint32Array | undefined, position: number): number {
  return order === undefined ? position : order[position]!;
}

// Entry equality for all deduplication: the same timestamp, line and structured metadata, in any
// pair order.

/** Log lines in one buffer. Line i is the bytes of `text` from `starts[i]` to `ends[i]`. */
export interface Lines {
  readonly text: Uint8Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

/**
 * The metadata of one entry. `pairs[start, end)` holds indexes into `symbols`, alternating between
 * name and value.
 */
export interface Pairs {
  readonly symbols: readonly string[];
  readonly pairs: Uint32Array;
  readonly start: number;
  readonly end: number;
}

export function sameLine(left: Lines, leftRow: number, right: Lines, rightRow: number): boolean {
  const end = left.ends[leftRow]!;
  let position = left.starts[leftRow]!;
  let other = right.starts[rightRow]!;
  if (end - position !== right.ends[rightRow]! - other) return false;
  while (position < end) if (left.text[position++] !== right.text[other++]) return false;
  return true;
}

/** Whether two entries have the same structured metadata, in any order. */
export function samePairs(left: Pairs, right: Pairs): boolean {
  const size = left.end - left.start;
  if (right.end - right.start !== size) return false;
  for (let position = 0; position < size; position++) {
    // Clients usually send pairs in the same order, so compare as sets only after a mismatch.
    if (textAt(left, position) !== textAt(right, position))
      return isSubset(left, right) && isSubset(right, left);
  }
  return true;
}

/** Returns the metadata pairs of a row. */
export function getRowPairs(metadata: MetadataColumn | undefined, row: number): Pairs {
  if (metadata === undefined) return NO_PAIRS;
  const { symbols, pairs, pairStarts } = metadata;
  return { symbols, pairs, start: 2 * pairStarts[row]!, end: 2 * pairStarts[row + 1]! };
}

/** Returns alternating names and values. */
export function pairsToStrings(pairs: Pairs): readonly string[] {
  // Avoids subarray(): the first view of a small array allocates a buffer, which lengthens GC
  // pauses.
  const texts: string[] = [];
  for (let position = 0; position < pairs.end - pairs.start; position++)
    texts.push(textAt(pairs, position));
  return texts;
}

const NO_PAIRS: Pairs = { symbols: [], pairs: new Uint32Array(0), start: 0, end: 0 };

/** An order-independent hash. Equal strings must have equal indexes. */
function hashPairs(pairs: Uint32Array, start: number, end: number): number {
  let hash = 0;
  for (let position = start; position < end; position += 2) {
    const pair =
      Math.imul(pairs[position]!, 0x9e3779b1) ^ Math.imul(pairs[position + 1]! + 1, 0x85ebca77);
    hash = (hash + Math.imul(pair ^ (pair >>> 15), 0xc2b2ae3d)) | 0;
  }
  return hash;
}

/** Returns one name or value of the metadata, or "" if its symbol index is out of range. */
function textAt({ symbols, pairs, start }: Pairs, position: number): string {
  return symbols[pairs[start + position]!] ?? "";
}

/** Whether every pair of the first argument also occurs in the second. */
function isSubset(subset: Pairs, superset: Pairs): boolean {
  for (let position = 0; position < subset.end - subset.start; position += 2) {
    const name = textAt(subset, position);
    const value = textAt(subset, position + 1);
    let other = 0;
    const end = superset.end - superset.start;
    while (
      other < end &&
      (textAt(superset, other) !== name || textAt(superset, other + 1) !== value)
    ) {
      other += 2;
    }
    if (other === end) return false;
  }
  return true;
}

/** Stands in for a row number when there is no such row. */
export const NO_ROW = -1;
