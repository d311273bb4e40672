/**
 * Reads an ID summary: one ID index over many segments, with which a search rules out a whole day
 * in a few reads. See FORMAT.md.
 *
 * The summary is searched like a row group, but each of its "rows" stands for a row group of one of
 * those segments. Its head lists the chunks of each. Its pages are in further objects, the parts,
 * each of which covers an equal range of slots.
 */
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Column, IndexAccess, RowMatch, RowSearch, RowSet } from "../../ports/chunk-index.ts";
import type { SegmentChunkRef } from "./chunk-table.ts";
import { unknownColumn } from "./column.ts";
import type { Footer, SummaryEntry } from "./footer.ts";
import { hashString } from "./hash.ts";
import { hasLongId, keySlot, literalKeys, pairKey, SCHEMES } from "./id-keys.ts";
import { findBlocks, SLOT_COUNT } from "./id-pages.ts";
import { intersect, newBitmap, union } from "./row-set.ts";
import type { SectionReader } from "./section-reader.ts";

/** The flags of a row group, above those of the ID schemes that cover it. */
export const HAS_NO_ESCAPES = 1 << 6;
export const HAS_ALL_NAMES = 1 << 7;

/** Opens a part by its name. Rejects with Corrupt if it is damaged or gone. */
export type OpenPart = (name: string, access: IndexAccess) => Promise<SectionReader>;

/** The chunks of a summary as columns, sorted by checksum. */
export class SummaryChunks {
  static readonly ENTRY_BYTES = 26;
  readonly count: number;
  readonly fingerprint: BigUint64Array;
  readonly throughMs: Float64Array;
  readonly checksum: Int32Array;
  readonly group: Int32Array;
  readonly blocks: Uint16Array;
  readonly bytes: Uint8Array;

  constructor(buffer: ArrayBuffer) {
    const count = Math.floor(buffer.byteLength / SummaryChunks.ENTRY_BYTES);
    this.count = count;
    this.bytes = new Uint8Array(buffer);
    this.fingerprint = new BigUint64Array(buffer, 0, count);
    this.throughMs = new Float64Array(buffer, 8 * count, count);
    this.checksum = new Int32Array(buffer, 16 * count, count);
    this.group = new Int32Array(buffer, 20 * count, count);
    this.blocks = new Uint16Array(buffer, 24 * count, count);
  }

  /** The chunk's position, or -1. */
  find(fingerprint: bigint, ref: SegmentChunkRef): number {
    const { checksum, count } = this;
    const target = ref.checksum | 0;
    let position = lowerBound(checksum, target, 0, count);
    for (; position < count && checksum[position] === target; position++) {
      if (this.throughMs[position] === ref.throughMs && this.fingerprint[position] === fingerprint)
        return position;
    }
    return -1;
  }
}

export class IdSummary implements RowSearch {
  readonly rows: number;
  readonly chunks: SummaryChunks;
  readonly #entry: SummaryEntry;
  readonly #groupFlags: Uint8Array;
  readonly #openPart: OpenPart;

  /** Throws Corrupt if the footer is not that of a summary's head. */
  constructor({ directory, summaryParts }: Footer, openPart: OpenPart) {
    const [groupFlags, chunks] = summaryParts ?? [];
    if (directory.summary === undefined || groupFlags === undefined || chunks === undefined)
      throw new Corrupt("not an ID summary");
    this.rows = groupFlags.length;
    this.chunks = new SummaryChunks(new Uint8Array(chunks).buffer);
    this.#entry = directory.summary;
    this.#groupFlags = groupFlags;
    this.#openPart = openPart;
  }

  async searchLines(literal: Uint8Array, _: boolean, access: IndexAccess): Promise<RowMatch> {
    for (const scheme of SCHEMES) {
      const tokens = literalKeys(scheme, literal);
      if (tokens.length === 0) continue;
      const found = await Promise.all(tokens.map((lists) => this.#findAny(lists, access)));
      const possible = union(found.reduce(intersect), this.#groupsWithout(scheme.flag));
      return { possible, certain: "none" };
    }
    return { possible: "all", certain: "none" };
  }

  async searchMetadata(name: string, value: string, access: IndexAccess): Promise<RowSet> {
    if (!hasLongId(utf8(value))) return "all";
    const keys = this.#entry.metadataNames
      .filter((spelling) => metadataName(spelling) === name)
      .map((spelling) => [pairKey(hashString(spelling), hashString(value))]);
    return union(await this.#findAny(keys, access), this.#groupsWithout(HAS_ALL_NAMES));
  }

  async metadataNames(): Promise<readonly string[] | undefined> {
    if (this.#groupsWithout(HAS_ALL_NAMES) !== "none") return undefined;
    return [...new Set(this.#entry.metadataNames.map(metadataName))];
  }

  async metadata(name: string): Promise<Column | undefined> {
    const names = await this.metadataNames();
    return names?.includes(name) === false ? undefined : unknownColumn(this.rows);
  }

  async escapedRows(): Promise<RowSet> {
    return this.#groupsWithout(HAS_NO_ESCAPES);
  }

  #groupsWithout(flag: number): RowSet {
    const groups: number[] = [];
    for (let group = 0; group < this.rows; group++)
      if ((this.#groupFlags[group]! & flag) === 0) groups.push(group);
    return this.#toRowSet(groups);
  }

  /** Returns the groups that have every key of at least one list. */
  async #findAny(lists: readonly number[][], access: IndexAccess): Promise<RowSet> {
    const found = lists.map(async (keys) => {
      let groups: RowSet = "all";
      // Each key costs a read, and the first one usually rules out everything.
      for (const key of keys)
        if (groups !== "none") groups = intersect(groups, await this.#find(key, access));
      return groups;
    });
    return (await Promise.all(found)).reduce(union, "none");
  }

  async #find(key: number, access: IndexAccess): Promise<RowSet> {
    const { parts, pagesPerPart } = this.#entry;
    const slotsPerPage = SLOT_COUNT / (parts.length * pagesPerPart);
    const slot = keySlot(key, SLOT_COUNT);
    const page = Math.floor(slot / slotsPerPage);
    const part = await this.#openPart(parts[Math.floor(page / pagesPerPart)]!, access);
    const bytes = await part.readRaw(page % pagesPerPart, access);
    return this.#toRowSet(findBlocks(bytes, slot % slotsPerPage, this.rows));
  }

  #toRowSet(groups: readonly number[]): RowSet {
    if (groups.length === 0) return "none";
    const bitmap = newBitmap(this.rows);
    for (const group of groups) bitmap[group >> 5]! |= 1 << group;
    return bitmap;
  }
}
