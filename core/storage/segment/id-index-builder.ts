/**
 * Builds a segment's ID index, which finds the chunk blocks that may contain an identifier such as
 * a UUID.
 *
 * A "scheme" is a rule for recognizing identifiers and hashing substrings of them to keys (see
 * id-keys.ts). If a block has more keys under a scheme than its budget allows, they are discarded,
 * and searches must always read that block.
 */

import { IntList } from "../../lib/bytes/int-list.ts";
import type { Block } from "../../model/block.ts";
import { findRowKeys, SCHEMES, type Scheme } from "./id-keys.ts";
import { choosePageCount, encodeIdPage, SLOT_BITS, SLOT_COUNT } from "./id-pages.ts";
import { LIST_ITEMS } from "./line-kernel.ts";
import type { Pause } from "./line-parser.ts";
import type { CopiedBlock } from "./segment-copier.ts";

const MAX_ENTRIES_PER_PAGE = 768;
const PAGES_BETWEEN_PAUSES = 64;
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

  /** Takes over a block of another segment and returns its number. */
  copyBlock({ rows, coverage, keys }: CopiedBlock): number {
    const block = this.blockRows.length;
    for (let index = 0; index < keys.length; index++) {
      this.#keys.push(keys[index]!);
      this.#blocks.push(block);
    }
    this.coverage.push(coverage);
    this.blockRows.push(rows);
    return block;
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

  async finish(pause: Pause): Promise<{ slotsPerPage: number; pages: Uint8Array[] }> {
    if (this.entries === 0) return { slotsPerPage: 0, pages: [] };
    const pageCount = choosePageCount(this.entries, MAX_ENTRIES_PER_PAGE);
    const { entries, ends } = this.#groupByPage(pageCount);
    const gaps = new IntList();
    const pages: Uint8Array[] = [];
    for (let page = 0; page < pageCount; page++) {
      if (page % PAGES_BETWEEN_PAUSES === 0) await pause();
      pages.push(encodeIdPage(entries.subarray(ends[page - 1] ?? 0, ends[page]).sort(), gaps));
    }
    return { slotsPerPage: SLOT_COUNT / pageCount, pages };
  }

  #groupByPage(pageCount: number): { entries: Float64Array; ends: Int32Array } {
    const keys = this.#keys.view();
    const blocks = this.#blocks.values;
    const blockCount = this.blockRows.length;
    const pageShift = SLOT_BITS - Math.log2(pageCount);
    const slotMask = (1 << pageShift) - 1;
    const ends = new Int32Array(pageCount + 1);
    for (let index = 0; index < keys.length; index++)
      ends[((keys[index]! >>> (32 - SLOT_BITS)) >> pageShift) + 1]!++;
    for (let page = 1; page < pageCount; page++) ends[page]! += ends[page - 1]!;
    const entries = new Float64Array(keys.length);
    for (let index = 0; index < keys.length; index++) {
      const slot = keys[index]! >>> (32 - SLOT_BITS);
      // Each start offset advances to the end of its page.
      entries[ends[slot >> pageShift]!++] = (slot & slotMask) * blockCount + blocks[index]!;
    }
    return { entries, ends };
  }
}
