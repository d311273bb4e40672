/**
 * A list of integers for each row, packed into flat arrays. In-memory row groups keep their terms,
 * field values and ID keys this way, because a range of rows can then be copied without a search.
 *
 * For example, the lists [7, 3], [] and [5] have the items [7, 3, 5] and the counts [2, 0, 1].
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { createCodeFinder, MAX_FINDER_CODES } from "../../lib/bytes/scan-kernel.ts";
import type { Codes, RowSet } from "../../ports/chunk-index.ts";
import { usedBits } from "./byte-planes.ts";
import { newBitmap } from "./row-set.ts";

/** Only every so many rows have a stored offset, which would otherwise take four bytes a row. */
const ROWS_PER_OFFSET = 32;
const ZONES = 32;

export interface RowLists {
  /** The lists of all rows, concatenated. */
  readonly items: Codes;
  /** The length of each row's list. */
  readonly counts: Codes;
  /** `offsets[i]` is the position in `items` of the list of row `i * ROWS_PER_OFFSET`. */
  readonly offsets: Uint32Array;
}

/** Appends the rows [first, end) of one source to one builder. */
export type RowCopier = (first: number, end: number) => void;

/** Copies unsigned integers into the narrowest array that fits them. */
export function toCodes(values: Int32Array): Codes {
  const bits = usedBits(values);
  if (bits >>> 8 === 0) return new Uint8Array(values);
  return bits >>> 16 === 0 ? new Uint16Array(values) : new Uint32Array(values);
}

/** `rowEnds[r]` is the position in `items` just after the list of row r. */
export function packRowLists(items: Codes, rowEnds: Int32Array): RowLists {
  const counts = new Int32Array(rowEnds.length);
  const offsets = new Uint32Array(Math.ceil(rowEnds.length / ROWS_PER_OFFSET));
  let start = 0;
  for (let row = 0; row < rowEnds.length; row++) {
    if (row % ROWS_PER_OFFSET === 0) offsets[row / ROWS_PER_OFFSET] = start;
    counts[row] = rowEnds[row]! - start;
    start = rowEnds[row]!;
  }
  return { items, counts: toCodes(counts), offsets };
}

/** Returns the position in `items` at which a row's list starts. */
export function listStart({ counts, offsets }: RowLists, row: number): number {
  const storedRow = row - (row % ROWS_PER_OFFSET);
  let start = offsets[storedRow / ROWS_PER_OFFSET]!;
  for (let earlier = storedRow; earlier < row; earlier++) start += counts[earlier]!;
  return start;
}

/** Like `listStart`, but faster if the row is shortly after one whose start is known. */
export function seekList(
  lists: RowLists,
  knownRow: number,
  knownStart: number,
  row: number,
): number {
  if (row < knownRow || row - knownRow >= ROWS_PER_OFFSET) return listStart(lists, row);
  let start = knownStart;
  for (let earlier = knownRow; earlier < row; earlier++) start += lists.counts[earlier]!;
  return start;
}

export function rowsWithItem(lists: RowLists, item: number): RowSet {
  return collectRows(lists, (from) => lists.items.indexOf(item, from));
}

/**
 * Speeds up searches in lists of small numbers. The items are divided into 32 equal zones, and each
 * number has a bit mask of the zones in which it occurs. Similar rows are neighbors, so a search
 * can usually skip most zones.
 */
export class ZoneIndex {
  readonly #lists: RowLists;
  readonly #zoneSize: number;
  readonly zonesByItem: Int32Array;

  /** All items are below `distinctItems`. `saved` is from an earlier index of the same lists. */
  constructor(lists: RowLists, distinctItems: number, saved?: Int32Array) {
    this.#lists = lists;
    this.#zoneSize = Math.ceil(lists.items.length / ZONES);
    this.zonesByItem = saved ?? new Int32Array(distinctItems);
    if (saved === undefined) for (let zone = 0; zone < ZONES; zone++) this.#addZone(zone);
  }

  rowsWithAnyItem(wantedItems: readonly number[]): RowSet {
    const { items, counts } = this.#lists;
    const distinctItems = this.zonesByItem.length;
    const zones = wantedItems.reduce((mask, item) => mask | this.zonesByItem[item]!, 0);
    if (zones === 0) return "none";
    const find =
      (distinctItems <= 1 << 16 ? createCodeFinder(wantedItems) : undefined) ??
      createPortableFinder(wantedItems, distinctItems);
    const bitmap = newBitmap(counts.length);
    for (let zone = 0; zone < ZONES; zone++) {
      if ((zones & (1 << zone)) === 0) continue;
      const end = this.#getZoneEnd(zone);
      for (let start = zone * this.#zoneSize; start < end; start += MAX_FINDER_CODES) {
        const positions = find(items.subarray(start, Math.min(end, start + MAX_FINDER_CODES)));
        if (positions.length > 0) markRows(this.#lists, start, positions, bitmap);
      }
    }
    return bitmap;
  }

  #addZone(zone: number): void {
    const { items } = this.#lists;
    const zonesByItem = this.zonesByItem;
    const end = this.#getZoneEnd(zone);
    for (let position = zone * this.#zoneSize; position < end; position++)
      zonesByItem[items[position]!]! |= 1 << zone;
  }

  #getZoneEnd(zone: number): number {
    return Math.min((zone + 1) * this.#zoneSize, this.#lists.items.length);
  }
}

function createPortableFinder(wantedItems: readonly number[], distinctItems: number) {
  const isWanted = new Uint8Array(distinctItems);
  for (const item of wantedItems) isWanted[item] = 1;
  const positions = new Uint16Array(MAX_FINDER_CODES);
  return (items: Codes) => {
    let found = 0;
    for (let position = 0; position < items.length; position++)
      if (isWanted[items[position]!] === 1) positions[found++] = position;
    return positions.subarray(0, found);
  };
}

/** Sets the bits of the rows that have the items at these ascending distances from `start`. */
function markRows(
  { counts, offsets }: RowLists,
  start: number,
  positions: Uint16Array,
  bitmap: Int32Array,
): void {
  const firstOffset = lowerBound(offsets, start + positions[0]! + 1, 0, offsets.length) - 1;
  let row = firstOffset * ROWS_PER_OFFSET - 1;
  let rowEnd = offsets[firstOffset]! - start;
  for (let index = 0; index < positions.length; index++) {
    while (rowEnd <= positions[index]!) rowEnd += counts[++row]!;
    bitmap[row >> 5]! |= 1 << row;
  }
}

/** `findNext` returns the position of the next matching item, or -1. */
function collectRows({ counts, offsets }: RowLists, findNext: (from: number) => number): RowSet {
  let position = findNext(0);
  if (position < 0) return "none";
  const bitmap = newBitmap(counts.length);
  // The stored offsets skip the rows before the first match, which is often the only one.
  const firstOffset = lowerBound(offsets, position + 1, 0, offsets.length) - 1;
  let row = firstOffset * ROWS_PER_OFFSET - 1;
  let rowEnd = offsets[firstOffset]!;
  while (position >= 0) {
    while (rowEnd <= position) rowEnd += counts[++row]!;
    // The shift count wraps modulo 32, which selects the row's bit within its word.
    bitmap[row >> 5]! |= 1 << row;
    position = findNext(rowEnd);
  }
  return bitmap;
}
