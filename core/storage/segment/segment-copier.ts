/**
 * Takes chunks out of a stored index segment, in the form in which a builder appends them to
 * another. Segments are merged and purged this way without reading the chunks again.
 *
 * The builder interns only the terms and values that the copied rows use, so nothing of the other
 * chunks reaches the new segment.
 */

import { IntList } from "../../lib/bytes/int-list.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Codes, type Column, readCode, type Timestamps } from "../../ports/chunk-index.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { joinPlanes, sumPlanes } from "./byte-planes.ts";
import { ChunkRecords } from "./chunk-records.ts";
import type { SegmentChunkRef } from "./chunk-table.ts";
import { decodeColumn, unknownColumn } from "./column.ts";
import {
  checkSection,
  decodeFooter,
  type Footer,
  type GroupEntry,
  readFooterSize,
} from "./footer.ts";
import { decodeIdPage, SLOT_BITS } from "./id-pages.ts";
import type { ParsedLines, Pause } from "./line-parser.ts";
import { appendPostings } from "./postings.ts";
import { type RowLists, toCodes } from "./row-lists.ts";
import { decodeParts } from "./section-codec.ts";
import { type AnyShape, type ParsedFields, parseStoredShapes } from "./shapes.ts";
import { decodeDictionary } from "./term-index.ts";
import type { ParsedTerms } from "./term-index-builder.ts";
import { MARKER_COUNT, PAGE_BYTES } from "./terms.ts";

/** A stored row group with all its sections decoded. */
export interface UnpackedGroup {
  readonly timestamps: Timestamps;
  readonly lengths: Codes;
  readonly lines: ParsedLines;
  /** By name, as the chunks spell it. */
  readonly metadata: ReadonlyMap<string, Column>;
  readonly digests: ChunkRecords;
  readonly blockRanges: ChunkRecords | undefined;
}

export interface CopiedChunk {
  readonly group: UnpackedGroup;
  readonly ordinal: number;
  readonly firstRow: number;
  readonly rows: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly blocks: readonly CopiedBlock[];
}

export interface CopiedBlock {
  readonly rows: number;
  readonly coverage: number;
  /** The keys that the ID index has for the block. */
  readonly keys: Int32Array;
}

export class SegmentCopier {
  readonly #bytes: Uint8Array;
  readonly #footer: Footer;
  readonly #codecs: Codecs;
  readonly #pause: Pause;
  readonly #keysByBlock: { keys: Int32Array; ends: Int32Array };
  readonly #groups = new Map<number, Promise<UnpackedGroup>>();

  /** Takes a whole segment. This and `copy` throw Corrupt. */
  static async open(bytes: Uint8Array, codecs: Codecs, pause: Pause): Promise<SegmentCopier> {
    const stored = bytes.subarray(-readFooterSize(bytes, bytes.length));
    const { footer } = await decodeFooter(stored, bytes.length, codecs);
    return new SegmentCopier(bytes, footer, codecs, pause);
  }

  private constructor(bytes: Uint8Array, footer: Footer, codecs: Codecs, pause: Pause) {
    this.#bytes = bytes;
    this.#footer = footer;
    this.#codecs = codecs;
    this.#pause = pause;
    this.#keysByBlock = this.#readKeys();
  }

  /** The chunk's row group stays decoded until a call has `isLastOfGroup`. */
  async copy(
    fingerprint: bigint,
    ref: SegmentChunkRef,
    isLastOfGroup: boolean,
  ): Promise<CopiedChunk> {
    const { chunks, directory, blockRows, coverage } = this.#footer;
    const position = chunks.find(fingerprint, ref);
    const number = chunks.group[position]!;
    if (!(chunks.rows[position]! > 0) || !directory.groups[number]?.isCopyable)
      throw new Corrupt("the segment has no copy of the chunk");
    const group = await this.#groups.getOrInsertComputed(number, () =>
      this.#unpack(directory.groups[number]!),
    );
    if (isLastOfGroup) this.#groups.delete(number);
    const { keys, ends } = this.#keysByBlock;
    const blocks = Array.from({ length: chunks.blocks[position]! }, (_, index) => {
      const block = chunks.firstBlock[position]! + index;
      const blockKeys = keys.subarray(ends[block - 1] ?? 0, ends[block]);
      return { rows: blockRows[block]!, coverage: coverage[block]!, keys: blockKeys };
    });
    return {
      group,
      ordinal: chunks.ordinal[position]!,
      firstRow: chunks.firstRow[position]!,
      rows: chunks.rows[position]!,
      minTime: chunks.minTime[position]!,
      maxTime: chunks.maxTime[position]!,
      blocks,
    };
  }

  #readKeys(): { keys: Int32Array; ends: Int32Array } {
    const { firstPage, pages, slotsPerPage } = this.#footer.directory.ids;
    const blockCount = this.#footer.blockRows.length;
    const slots = new IntList();
    const blocks = new IntList();
    for (let page = 0; page < pages; page++) {
      const range = { firstSlot: page * slotsPerPage, blockCount };
      decodeIdPage(this.#readRaw(firstPage + page), range, slots, blocks);
    }
    const { items, ends } = groupItems(slots.view(), blocks.view(), blockCount);
    slots.release();
    blocks.release();
    // The lowest key of a slot stands for all of them.
    for (let index = 0; index < items.length; index++) items[index]! <<= 32 - SLOT_BITS;
    return { keys: items, ends };
  }

  async #unpack(entry: GroupEntry): Promise<UnpackedGroup> {
    const { rows, baseMs } = entry;
    const metadata = new Map<string, Column>();
    for (const { name, column } of entry.metadata)
      metadata.set(name, decodeColumn(await this.#readParts(column), rows));
    const readRecords = async (section: number) => new ChunkRecords(await this.#readParts(section));
    return {
      timestamps: { baseMs, offsets: sumPlanes(await this.#readParts(entry.timestamps), 0, rows) },
      lengths: joinPlanes(await this.#readParts(entry.lengths), 0, rows),
      lines: {
        terms: await this.#unpackTerms(entry),
        json: await this.#unpackFields(entry.json, entry),
        logfmt: await this.#unpackFields(entry.logfmt, entry),
      },
      metadata,
      digests: await readRecords(entry.digests),
      blockRanges:
        entry.blockRanges === undefined ? undefined : await readRecords(entry.blockRanges),
    };
  }

  async #unpackTerms({
    terms: section,
    postings,
    markers,
    rows,
  }: GroupEntry): Promise<ParsedTerms> {
    const { text, ends, addresses } = decodeDictionary(await this.#readParts(section));
    const pages = postings.map((page) => this.#readRaw(page));
    const termRows = new IntList();
    const terms = new IntList();
    for (let term = 0; term < addresses.length; term++) {
      if (term < MARKER_COUNT && (markers & (1 << term)) === 0) continue;
      const address = addresses[term]!;
      appendPostings(termRows, pages[Math.floor(address / PAGE_BYTES)]!, address % PAGE_BYTES);
      while (terms.length < termRows.length) terms.push(term);
    }
    const byRow = groupItems(terms.view(), termRows.view(), rows);
    terms.release();
    termRows.release();
    return { text, ends, rowTerms: { items: toCodes(byRow.items), ends: byRow.ends } };
  }

  async #unpackFields<Shape extends AnyShape>(
    section: number,
    { fields: sections, rows }: GroupEntry,
  ): Promise<ParsedFields<Shape>> {
    const parts = await this.#readParts(section);
    const stored = parseStoredShapes(parts, rows);
    const fields = stored.fields as Shape["fields"];
    const unknown = unknownColumn(rows);
    const columns: (Column | undefined)[] = [];
    for (const { column } of fields) {
      const columnSection = sections[column];
      if (columnSection === undefined) columns.push(undefined);
      else if (columnSection === null) columns.push(unknown);
      else columns.push(decodeColumn(await this.#readParts(columnSection), rows));
    }
    const values = listValuesByRow(stored.codes, stored.shapes, columns);
    return { ...stored, fields, values, dictionaries: columns };
  }

  #readRaw(section: number): Uint8Array {
    const { offsets } = this.#footer;
    return checkSection(this.#bytes.subarray(offsets[section], offsets[section + 1]));
  }

  async #readParts(section: number): Promise<Uint8Array[]> {
    await this.#pause();
    return await decodeParts(this.#readRaw(section), this.#codecs);
  }
}

/** Returns for each row the column codes of its shape's fields. A shape starts with its variant. */
function listValuesByRow(
  shapeCodes: Codes,
  shapes: readonly (readonly number[])[],
  columns: readonly (Column | undefined)[],
): RowLists {
  const columnsByShape = [[], ...shapes.map((shape) => shape.slice(1).map((at) => columns[at]))];
  const items = new IntList();
  const rowEnds = new Int32Array(shapeCodes.length);
  for (let row = 0; row < shapeCodes.length; row++) {
    const shapeColumns = columnsByShape[shapeCodes[row]!]!;
    for (let slot = 0; slot < shapeColumns.length; slot++) {
      const column = shapeColumns[slot];
      items.push(column === undefined ? 0 : readCode(column, row));
    }
    rowEnds[row] = items.length;
  }
  const lists = { items: toCodes(items.view()), ends: rowEnds };
  items.release();
  return lists;
}

/** Sorts items by their owners, which are below `ownerCount`. Returns where each owner's items end. */
function groupItems(unsorted: Int32Array, owners: Int32Array, ownerCount: number) {
  const ends = new Int32Array(ownerCount + 1);
  for (let index = 0; index < owners.length; index++) ends[owners[index]! + 1]!++;
  for (let owner = 1; owner < ownerCount; owner++) ends[owner]! += ends[owner - 1]!;
  const items = new Int32Array(unsorted.length);
  // Each start offset advances to the end of its owner's items.
  for (let index = 0; index < owners.length; index++)
    items[ends[owners[index]!]!++] = unsorted[index]!;
  return { items, ends: ends.subarray(0, ownerCount) };
}
