/**
 * Reads a segment's ID index to find the chunk blocks that may contain an identifier, such as a
 * UUID, or a metadata pair. The index covers the whole segment, so one cached lookup serves all row
 * groups.
 *
 * A "scheme" is a rule for finding identifiers in text and hashing them to keys. A key maps to a
 * slot in one of the index's pages, which lists the blocks for that slot. A block's coverage flags
 * say under which schemes it was indexed.
 */

import { hashString } from "../../lib/bytes/hash.ts";
import type { IndexAccess, RowSet } from "../../ports/chunk-index.ts";
import type { Footer, GroupEntry } from "./footer.ts";
import { keySlot, literalKeys, pairKey, SCHEMES } from "./id-keys.ts";
import { findBlocks } from "./id-pages.ts";
import { addRange, intersect, newBitmap } from "./row-set.ts";
import type { SectionReader } from "./section-reader.ts";

/** The part of a footer that the index needs. */
export type IdLayout = Pick<Footer, "directory" | "blockRows" | "coverage">;

export class IdIndex {
  readonly #footer: IdLayout;
  readonly #sections: SectionReader;

  constructor(footer: IdLayout, sections: SectionReader) {
    this.#footer = footer;
    this.#sections = sections;
  }

  get layout(): IdLayout {
    const { directory, blockRows, coverage } = this.#footer;
    return { directory, blockRows, coverage };
  }

  /** Whether metadata pairs with a long ID have a key even where their column stores them. */
  get hasAllLongIds(): boolean {
    return this.#footer.directory.ids.isMergeable === true;
  }

  /**
   * Returns a superset of the rows that contain the literal, ignoring ASCII case. Returns undefined
   * if the literal contains nothing that looks like an identifier.
   */
  searchLines(
    group: GroupEntry,
    literal: Uint8Array,
    access: IndexAccess,
  ): Promise<RowSet> | undefined {
    // Only the first scheme that finds an identifier in the literal is used.
    for (const scheme of SCHEMES) {
      const lookups = literalKeys(scheme, literal).map((keys) =>
        this.#search(group, keys, scheme.flag, access),
      );
      if (lookups.length === 0) continue;
      return Promise.all(lookups).then((sets) => sets.reduce(intersect));
    }
    return undefined;
  }

  /**
   * Returns a superset of the rows that have this metadata pair but whose value is not stored in a
   * column.
   */
  searchPair(group: GroupEntry, name: string, value: string, access: IndexAccess): Promise<RowSet> {
    return this.#search(group, [[pairKey(hashString(name), hashString(value))]], 0, access);
  }

  /**
   * Returns the rows of the blocks that may match. `alternatives` holds lists of keys, and a block
   * matches if it has every key of any one list.
   *
   * Blocks that were not indexed under the scheme `flag` are always included. Metadata pairs are
   * indexed in every block, so they pass a flag of 0.
   */
  async #search(
    group: GroupEntry,
    alternatives: number[][],
    flag: number,
    access: IndexAccess,
  ): Promise<RowSet> {
    const found = await this.#sections.loadCached(
      `ids ${alternatives.join(" ")}`,
      access,
      async () => {
        const lists = await Promise.all(
          alternatives.map((keys) => this.#findBlocksWithAllKeys(keys, access)),
        );
        const value = new Set(lists.flat());
        // Each element of the set is estimated at 32 bytes.
        return { value, bytes: 32 * value.size };
      },
    );
    if (found.size === 0 && (group.coverage & flag) === flag) return "none";
    const { blockRows, coverage } = this.#footer;
    let bitmap: Int32Array | undefined;
    for (let block = group.firstBlock, row = 0; row < group.rows; row += blockRows[block++]!) {
      if ((coverage[block]! & flag) === flag && !found.has(block)) continue;
      bitmap ??= newBitmap(group.rows);
      addRange(bitmap, row, Math.min(group.rows, row + blockRows[block]!));
    }
    return bitmap ?? "none";
  }

  /** Returns the numbers of the row groups that may have a key. */
  async findGroups(key: number, access: IndexAccess): Promise<number[]> {
    const { groups } = this.#footer.directory;
    const blocks = await this.#findBlocksWithAllKeys([key], access);
    return blocks.map((block) => groups.findLastIndex(({ firstBlock }) => firstBlock <= block));
  }

  async #findBlocksWithAllKeys(keys: readonly number[], access: IndexAccess): Promise<number[]> {
    const { firstPage, pages, slotsPerPage } = this.#footer.directory.ids;
    if (pages === 0) return [];
    const slots = keys.map((key) => keySlot(key, pages * slotsPerPage));
    const loaded = await Promise.all(
      slots.map((slot) =>
        this.#sections.readRaw(firstPage + Math.floor(slot / slotsPerPage), access),
      ),
    );
    const blocksAt = (index: number) =>
      findBlocks(loaded[index]!, slots[index]! % slotsPerPage, this.#footer.blockRows.length);
    let blocks = blocksAt(0);
    for (let index = 1; index < slots.length && blocks.length > 0; index++) {
      const others = new Set(blocksAt(index));
      blocks = blocks.filter((block) => others.has(block));
    }
    return blocks;
  }
}
