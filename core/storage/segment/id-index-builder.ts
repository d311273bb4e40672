/**
 * Builds a segment's ID index, which finds the chunk blocks that may contain an identifier such as
 * a UUID.
 *
 * A "scheme" is a rule for recognizing identifiers and hashing substrings of them to keys (see
 * id-keys.ts). If a block has more keys under a scheme than its budget allows, they are discarded,
 * and searches must always read that block.
 *
 * Each key is scaled to a slot number, and the slots are divided into pages. A page stores its
 * entries, `slot in page * block count + block`, sorted and delta-encoded.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { chooseOrder, GolombWriter } from "./golomb.ts";
import { findRowKeys, keySlot, SCHEMES, type Scheme } from "./id-keys.ts";
import { IntList } from "./int-list.ts";
import { LIST_ITEMS } from "./line-kernel.ts";
import type { Pause } from "./line-parser.ts";

/**
 * The false positive target: a lookup of an absent key returns about one block per this many rows.
 */
const ROWS_PER_FALSE_BLOCK = 20_000_000;
const TARGET_ENTRIES_PER_PAGE = 512;
const PAGES_BETWEEN_PAUSES = 64;
/** This keeps a page's entries within the range of the Golomb codes. */
const MAX_ENTRY_VALUE = 2 ** 29;
/** The number of keys that a block may have on top of its size-based budget. */
const KEY_ALLOWANCE = 8;
/**
 * The fraction of its key budget that a block may use ahead of time. For example, after 30% of its
 * rows it may have used 50% of the budget.
 */
const BUDGET_SLACK = 0.2;
/** The rows that are hashed at once. Their work is wasted if the block exceeds its budget. */
const BATCH_ROWS = 64;
const RECENT_CACHE_BITS = 13;

export class IdIndexBuilder {
  /** For each block: its row count, and the flags of the schemes whose keys are all indexed. */
  readonly blockRows = new IntList();
  readonly coverage = new IntList();
  readonly #keys = new IntList();
  readonly #blocks = new IntList();
  /** A direct-mapped cache of a key and its position in `#keys`, which removes most duplicates early. */
  readonly #recentKeys = new Int32Array(2 << RECENT_CACHE_BITS);

  get entries(): number {
    return this.#keys.length;
  }

  /** Records that a block contains a key. */
  add(key: number, block: number): void {
    const slot = 2 * (key >>> (32 - RECENT_CACHE_BITS));
    if (this.#recentKeys[slot] === key) {
      // Verify the cached position, because `addBlock` discards the keys of a block that is over
      // budget.
      const index = this.#recentKeys[slot + 1]!;
      if (
        index < this.entries &&
        this.#keys.values[index] === key &&
        this.#blocks.values[index] === block
      )
        return;
    }
    this.#recentKeys[slot] = key;
    this.#recentKeys[slot + 1] = this.entries;
    this.#keys.push(key);
    this.#blocks.push(block);
  }

  /** Indexes the lines of a block and returns its number. */
  addBlock(block: Block, lineBytes: number): number {
    let coverage = 0;
    for (const scheme of SCHEMES) {
      const entriesBefore = this.entries;
      const budget = lineBytes / scheme.bytesPerKey;
      if (this.#tryAddLines(scheme, block, budget)) coverage |= scheme.flag;
      else {
        this.#keys.length = entriesBefore;
        this.#blocks.length = entriesBefore;
      }
    }
    this.coverage.push(coverage);
    this.blockRows.push(block.rows);
    return this.blockRows.length - 1;
  }

  #tryAddLines(scheme: Scheme, block: Block, budget: number): boolean {
    const baseline = this.entries + KEY_ALLOWANCE;
    // The current block is not yet in `blockRows`, so that list's length is its number.
    const blockNumber = this.blockRows.length;
    let row = 0;
    while (row < block.rows) {
      const { rows, words, firstList } = findRowKeys(
        scheme,
        block,
        row,
        Math.min(block.rows, row + BATCH_ROWS),
      );
      const batchEnd = row + rows;
      // `words` has a list of keys for each row. A list starts with the index at which it ends.
      for (let list = firstList; row < batchEnd; row++, list = words[list]!) {
        for (let position = list + LIST_ITEMS; position < words[list]!; position++)
          this.add(words[position]!, blockNumber);
        // Give up early on a block that is on course to exceed its budget.
        const allowedShare = Math.min(1, BUDGET_SLACK + (row + 1) / block.rows);
        if (this.entries - baseline > budget * allowedShare) return false;
      }
    }
    return true;
  }

  /** Encodes the pages. `rows` is the number of lines in the segment. */
  async finish(rows: number, pause: Pause): Promise<{ slotsPerPage: number; pages: Uint8Array[] }> {
    if (this.entries === 0) return { slotsPerPage: 0, pages: [] };
    const blocks = this.blockRows.length;
    const slots = Math.min((ROWS_PER_FALSE_BLOCK * this.entries) / rows, 2 ** 30);
    const pagesForEntries = this.entries / TARGET_ENTRIES_PER_PAGE;
    const pagesForValueRange = (slots * blocks) / MAX_ENTRY_VALUE;
    const pageCount = Math.ceil(Math.max(pagesForEntries, pagesForValueRange)) | 0;
    const slotsPerPage = Math.ceil(slots / pageCount) | 0;
    const lists = Array.from({ length: pageCount }, () => new IntList());
    this.#distributeToPages(lists, slotsPerPage);
    const pages: Uint8Array[] = [];
    for (const list of lists) {
      if (pages.length % PAGES_BETWEEN_PAUSES === 0) await pause();
      pages.push(encodePage(list.view().sort()));
    }
    return { slotsPerPage, pages };
  }

  #distributeToPages(pages: readonly IntList[], slotsPerPage: number): void {
    for (let index = 0; index < this.entries; index++) {
      const slot = keySlot(this.#keys.values[index]!, pages.length * slotsPerPage);
      const page = (slot / slotsPerPage) | 0;
      pages[page]!.push(
        (slot - page * slotsPerPage) * this.blockRows.length + this.#blocks.values[index]!,
      );
    }
  }
}

/** Encodes a page as Golomb-coded gaps between the sorted entries. The input is overwritten. */
function encodePage(entries: Int32Array): Uint8Array {
  let count = 0;
  for (let index = 0, previous = -1; index < entries.length; index++) {
    const entry = entries[index]!;
    // Duplicate entries are skipped.
    if (entry > previous) entries[count++] = entry - previous - 1;
    previous = entry;
  }
  const { order } = chooseOrder(entries, count);
  const out = new ByteWriter(16 + 3 * count);
  out.uvarint(count);
  out.u8(order);
  const codes = new GolombWriter(out);
  for (let index = 0; index < count; index++) codes.write(entries[index]!, order);
  codes.finish();
  return out.view();
}
