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
  const comparer = new EntryComparer(block);
  const { lanes } = comparer;
  // Both arrays are allocated at the first duplicate. Until then, every row so far is kept.
  let kept: Uint32Array | undefined;
  let duplicateOf: Int32Array | undefined;
  let count = 0;
  let index: RowHashTable | undefined;
  /** The position in `kept` of the first row with the current timestamp. */
  let tieStart = 0;
  let previousRow = -1;
  for (let position = 0; position < block.rows; position++) {
    const row = order === undefined ? position : order[position]!;
    const hasSameTime =
      previousRow >= 0 &&
      lanes[2 * row] === lanes[2 * previousRow] &&
      lanes[2 * row + 1] === lanes[2 * previousRow + 1];
    previousRow = row;
    if (!hasSameTime) {
      tieStart = count;
      index = undefined;
    } else {
      if (index === undefined && count - tieStart > MAX_PAIRWISE_ROWS) {
        index = new RowHashTable();
        for (let other = tieStart; other < count; other++) {
          const keptRow = rowAt(kept ?? order, other);
          index.add(comparer.hash(keptRow), keptRow);
        }
      }
      const tied = { rows: kept ?? order, start: tieStart, end: count };
      const original =
        index === undefined ? findByScan(comparer, row, tied) : findByHash(comparer, row, index);
      if (original !== NO_ROW) {
        duplicateOf ??= new Int32Array(block.rows).fill(NO_ROW);
        duplicateOf[row] = original;
        kept ??= order?.slice() ?? identityOrder(block.rows);
        continue;
      }
      index?.add(comparer.hash(row), row);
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
  const comparer = new EntryComparer(block);
  const { lanes } = comparer;
  const order = timeOrder(lanes, block.rows);
  let index: RowHashTable | undefined;
  /** The position in `order` of the first row with the current timestamp. */
  let tieStart = 0;
  for (let position = 1; position < block.rows; position++) {
    if (endsStep(position)) yield;
    const row = rowAt(order, position);
    const previousRow = rowAt(order, position - 1);
    if (compareTimes(lanes, row, lanes, previousRow) <= 0) {
      lanes[2 * row] = lanes[2 * previousRow]!;
      lanes[2 * row + 1] = lanes[2 * previousRow + 1]!;
      if (index === undefined && position - tieStart > MAX_PAIRWISE_ROWS) {
        index = new RowHashTable();
        for (let other = tieStart; other < position; other++)
          index.add(comparer.hash(rowAt(order, other)), rowAt(order, other));
      }
      const hash = index === undefined ? 0 : comparer.hash(row);
      const original =
        index?.find(hash, (other) => comparer.isSameEntry(row, other)) ??
        findByScan(comparer, row, { rows: order, start: tieStart, end: position });
      if (original === NO_ROW) {
        index?.add(hash, row);
        continue;
      }
      block.times[row]!++;
    }
    tieStart = position;
    index = undefined;
  }
}

function findByScan(
  comparer: EntryComparer,
  row: number,
  tied: { rows: Uint32Array | undefined; start: number; end: number },
): number {
  for (let position = tied.start; position < tied.end; position++) {
    const other = rowAt(tied.rows, position);
    if (comparer.isSameEntry(row, other)) return other;
  }
  return NO_ROW;
}

function findByHash(comparer: EntryComparer, row: number, index: RowHashTable): number {
  return index.find(comparer.hash(row), (other) => comparer.isSameEntry(row, other));
}

/** Compares and hashes the rows of a block. */
class EntryComparer {
  readonly lanes: Uint32Array;
  readonly #columns: TimedLines;
  readonly #metadata: MetadataColumn | undefined;
  /**
   * The metadata pairs, renumbered so that equal strings have equal indexes. Computed on first use.
   */
  #canonicalPairs: Uint32Array | undefined;

  constructor(block: Block) {
    this.lanes = toLanes(block.times);
    const { text, starts, ends, metadata } = block;
    this.#columns = { lanes: this.lanes, text, starts, ends };
    this.#metadata = metadata;
  }

  isSameEntry(leftRow: number, rightRow: number): boolean {
    if (!sameTimeAndLine(this.#columns, leftRow, rightRow)) return false;
    return samePairs(getRowPairs(this.#metadata, leftRow), getRowPairs(this.#metadata, rightRow));
  }

  hash(row: number): number {
    const pairs = getRowPairs(this.#metadata, row);
    if (pairs.start === pairs.end) return hashEntry(this.#columns, row, pairs);
    this.#canonicalPairs ??= canonicalizePairs(pairs);
    return hashEntry(this.#columns, row, { ...pairs, pairs: this.#canonicalPairs });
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

export interface TimedLines extends Lines {
  /** The timestamps, each as two 32-bit halves: low, then high. */
  readonly lanes: Uint32Array;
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

/** Whether two rows have the same timestamp and line. Metadata is not compared. */
function sameTimeAndLine(rows: TimedLines, leftRow: number, rightRow: number): boolean {
  return (
    compareTimes(rows.lanes, leftRow, rows.lanes, rightRow) === 0 &&
    sameLine(rows, leftRow, rows, rightRow)
  );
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

const MIN_SLOTS = 64;

/** A hash table from entries to row numbers. */
class RowHashTable {
  /**
   * Open addressing with linear probing. A slot holds the row number plus one, or 0 if it is free.
   */
  #slots = new Int32Array(MIN_SLOTS);
  #hashes = new Int32Array(MIN_SLOTS);
  #count = 0;

  add(hash: number, row: number): void {
    if (2 * (this.#count + 1) > this.#slots.length) this.#grow();
    this.#put(hash, row + 1);
    this.#count++;
  }

  /** Returns a row that has this hash and satisfies `isSameEntry`, or NO_ROW. */
  find(hash: number, isSameEntry: (row: number) => boolean): number {
    const mask = this.#slots.length - 1;
    for (let slot = hash & mask; this.#slots[slot] !== 0; slot = (slot + 1) & mask) {
      const row = this.#slots[slot]! - 1;
      if (this.#hashes[slot] === hash && isSameEntry(row)) return row;
    }
    return NO_ROW;
  }

  #put(hash: number, value: number): void {
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = value;
    this.#hashes[slot] = hash;
  }

  #grow(): void {
    const slots = this.#slots;
    const hashes = this.#hashes;
    this.#slots = new Int32Array(2 * slots.length);
    this.#hashes = new Int32Array(2 * slots.length);
    for (let slot = 0; slot < slots.length; slot++) {
      if (slots[slot] !== 0) this.#put(hashes[slot]!, slots[slot]!);
    }
  }
}

/**
 * Hashes the timestamp, the line, and the metadata in any order. Equal strings must
 * have equal indexes in `pairs`.
 */
function hashEntry(rows: TimedLines, row: number, { pairs, start, end }: Pairs): number {
  const { lanes, text, starts, ends } = rows;
  let hash = Math.imul(lanes[2 * row]!, 0x9e3779b1) ^ Math.imul(lanes[2 * row + 1]!, 0x85ebca77);
  const stop = ends[row]!;
  const size = stop - starts[row]!;
  hash ^= size;
  // Hash every byte. With sampling, lines that differ only in an ID would collide and take
  // quadratic time.
  for (let position = starts[row]!; position < stop; position++) {
    hash = Math.imul(hash ^ text[position]!, 0x01000193);
  }
  hash ^= hashPairs(pairs, start, end);
  hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2ae3d);
  return hash ^ (hash >>> 13);
}
