/**
 * Encodes and decodes the pages of an ID index, which map hashes of identifiers (keys) to blocks.
 *
 * Each key is scaled to a slot, and each page covers an equal range of slots. A page stores its
 * entries, `slot in the page * block count + block`, sorted and as Golomb-coded gaps.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { chooseOrder, GolombReader, GolombWriter } from "./golomb.ts";

/**
 * Every new index has 2^30 slots and a power of two of pages. Its entries can then move to another
 * index unchanged, and a range of pages of one index is a range of pages of any other.
 */
export const SLOT_BITS = 30;
export const SLOT_COUNT = 2 ** SLOT_BITS;
/** The largest value of a Golomb code. */
const MAX_GAP = 2 ** 30 - 1;

/** Returns the number of pages at which none has more than `maxPerPage` entries on average. */
export function choosePageCount(entries: number, maxPerPage: number): number {
  let pages = 1;
  while (pages * maxPerPage < entries) pages *= 2;
  return pages;
}

/** Encodes sorted entries, without duplicates. `gaps` is scratch space. */
export function encodeIdPage(entries: Float64Array, gaps = new IntList()): Uint8Array {
  gaps.length = 0;
  for (let index = 0, previous = -1; index < entries.length; index++) {
    let gap = entries[index]! - previous - 1;
    // An invented entry bridges a gap that is too wide. It is one more false positive.
    for (; gap > MAX_GAP; gap -= MAX_GAP + 1) gaps.push(MAX_GAP);
    if (gap >= 0) gaps.push(gap);
    previous = entries[index]!;
  }
  const { values, length } = gaps;
  const { order } = chooseOrder(values, length);
  const out = new ByteWriter(16 + 4 * length);
  out.uvarint(length);
  out.u8(order);
  const codes = new GolombWriter(out);
  for (let index = 0; index < length; index++) codes.write(values[index]!, order);
  codes.finish();
  return out.view();
}

/** Appends the slot and the block of each entry. `firstSlot` is the page's first slot. */
export function decodeIdPage(
  page: Uint8Array,
  { firstSlot, blockCount }: { firstSlot: number; blockCount: number },
  slots: IntList,
  blocks: IntList,
): void {
  const cursor = new ByteCursor(page);
  const count = cursor.uvarint();
  const order = cursor.u8();
  const codes = new GolombReader(page, cursor.offset);
  for (let index = 0, entry = -1; index < count; index++) {
    entry += codes.read(order) + 1;
    const slot = Math.floor(entry / blockCount);
    slots.push(firstSlot + slot);
    blocks.push(entry - slot * blockCount);
  }
}

/** Returns the blocks that a page lists for one of its slots. */
export function findBlocks(page: Uint8Array, slot: number, blockCount: number): number[] {
  const cursor = new ByteCursor(page);
  const count = cursor.uvarint();
  const order = cursor.u8();
  const codes = new GolombReader(page, cursor.offset);
  const blocks: number[] = [];
  // `block` is the entry minus the slot's first possible entry, so it is negative for earlier
  // slots.
  for (let entryIndex = 0, block = -1 - slot * blockCount; entryIndex < count; entryIndex++) {
    block += codes.read(order) + 1;
    if (block >= blockCount) break;
    if (block >= 0) blocks.push(block);
  }
  return blocks;
}
