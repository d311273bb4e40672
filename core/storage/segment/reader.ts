/**
 * Opens a stored index segment, a file that indexes the lines of many chunks. Opening reads only
 * the footer, which lists the chunks. Each indexed chunk is a range of rows in a row group, whose
 * data is fetched on demand.
 */

import { mix } from "../../lib/bytes/hash.ts";
import { sumRows } from "../../model/block.ts";
import type { Digests } from "../../model/digests.ts";
import { Unavailable } from "../../model/errors.ts";
import type { IndexAccess, IndexedChunk } from "../../ports/chunk-index.ts";
import type { BlockRanges } from "./block-ranges.ts";
import type { SegmentChunkRef } from "./chunk-table.ts";
import { decodeFooter, type Footer, type GroupEntry, readFooterSize } from "./footer.ts";
import { GroupReader } from "./group-reader.ts";
import { describeGroups, GroupSearch } from "./group-search.ts";
import { IdIndex } from "./id-index.ts";
import type { SegmentSource } from "./section-reader.ts";
import { createDamageError, readExactly, SectionReader } from "./section-reader.ts";

/**
 * How much of the file's end is read if the footer's size is unknown. A larger footer needs a
 * second read.
 */
const GUESSED_FOOTER_BYTES = 64 << 10;
/** The heap size of a LocatedChunk with its two timestamps. */
const LOCATED_CHUNK_BYTES = 160;
/** A decoded group takes this much for each row and stored byte, besides its metadata codes. */
const DECODED_ROW_BYTES = 48;
const DECODED_BYTES_PER_STORED_BYTE = 6;

/** A row group whose chunks can be moved to another segment without reading them. */
export interface CopyableGroup {
  readonly rows: number;
  /** The estimated memory of the group with all sections decoded. */
  readonly decodedBytes: number;
}

export interface ListedChunk {
  readonly fingerprint: bigint;
  readonly ref: SegmentChunkRef;
  /** 0 if the chunk is not indexed. */
  readonly rows: number;
  readonly copyableGroup: CopyableGroup | undefined;
}

/**
 * Opens a segment by reading its footer. `access` carries the query's abort signal and statistics.
 * Rejects with Corrupt if the footer is damaged or of an unknown version.
 */
export async function openSegment(source: SegmentSource, access: IndexAccess): Promise<Segment> {
  const readTail = (length: number) => readExactly(source, source.size - length, length, access);
  const tail = await readTail(Math.min(source.size, source.footerSize ?? GUESSED_FOOTER_BYTES));
  const size = readFooterSize(tail, source.size);
  const stored = size <= tail.length ? tail.subarray(-size) : await readTail(size);
  try {
    const { footer, memoryBytes } = await decodeFooter(stored, source.size, source.codecs);
    return new Segment(source, footer, memoryBytes);
  } catch (error) {
    throw createDamageError(source, "footer", error);
  }
}

export class Segment {
  readonly rows: number;
  /** Memory held outside the section cache. */
  readonly memoryBytes: number;
  readonly footer: Footer;
  readonly sections: SectionReader;
  readonly groups: readonly GroupReader[];
  readonly #ids: IdIndex;
  #groupSearch: GroupSearch | undefined;
  /** By the position of their first chunk in the chunk table. Queries share these objects. */
  readonly #located = new Map<number, LocatedChunks>();
  /** For each block that begins a chunk, the chunk's position. */
  #positionByBlock: Int32Array | undefined;

  constructor(source: SegmentSource, footer: Footer, memoryBytes: number) {
    this.footer = footer;
    this.sections = new SectionReader(source, footer.offsets);
    this.#ids = new IdIndex(footer, this.sections);
    this.groups = footer.directory.groups.map(
      (entry, index, { length: count }) =>
        new GroupReader(entry, this.sections, this.#ids, { segment: source.size, index, count }),
    );
    this.rows = sumRows(this.groups);
    this.memoryBytes = memoryBytes + LOCATED_CHUNK_BYTES * footer.chunks.count;
  }

  /** Whether the ID index can be part of another. */
  get isMergeable(): boolean {
    return this.footer.directory.ids.isMergeable === true;
  }

  /** A search of all row groups at once. Only a mergeable segment has one. */
  get groupSearch(): GroupSearch | undefined {
    if (!this.isMergeable) return undefined;
    this.#groupSearch ??= new GroupSearch(
      describeGroups(this.footer.directory.groups),
      (key, access) => this.#ids.findGroups(key, access),
    );
    return this.#groupSearch;
  }

  /** Locates a chunk's rows. Returns undefined if the segment does not index that chunk. */
  find(fingerprint: bigint, ref: SegmentChunkRef): LocatedChunks | undefined {
    const position = this.findPosition(fingerprint, ref);
    return position < 0 ? undefined : this.#locate(position, position);
  }

  /** Returns the position of an indexed chunk in the chunk table, or -1. */
  findPosition(fingerprint: bigint, ref: SegmentChunkRef): number {
    const { chunks } = this.footer;
    const position = chunks.find(fingerprint, ref);
    const isIndexed = position >= 0 && chunks.rows[position]! > 0;
    return isIndexed && chunks.group[position]! < this.groups.length ? position : -1;
  }

  /**
   * Locates `refs[first]`, which is at `position`, together with as many of the next chunks of its
   * stream as follow it in its row group and in time. At most the chunks before `end` are taken.
   */
  locateRun(position: number, refs: readonly SegmentChunkRef[], first: number, end: number) {
    const { checksum, fromMs, throughMs, firstRow } = this.footer.chunks;
    let last = position;
    let index = first + 1;
    for (; index < end; index++) {
      const ref = refs[index]!;
      const next = this.#findNext(last);
      // A checksum covers the fingerprint too. A first row of 0 begins another group.
      const follows =
        next >= 0 &&
        checksum[next] === (ref.checksum | 0) &&
        fromMs[next] === ref.fromMs &&
        throughMs[next] === ref.throughMs &&
        firstRow[next] !== 0 &&
        ref.fromMs > throughMs[last]!;
      if (!follows) break;
      last = next;
    }
    return this.#locate(position, last, index - first);
  }

  /** Locates each chunk of the run that begins at `position`. */
  splitRun(position: number, count: number): LocatedChunks[] {
    const chunks = [this.#locate(position, position)];
    for (let next = position; chunks.length < count;) {
      next = this.#findNext(next);
      chunks.push(this.#create(next, next, 1));
    }
    return chunks;
  }

  mixChecksums(position: number, count: number): number {
    let mixed = 0;
    for (let index = 0, next = position; index < count; index++, next = this.#findNext(next))
      mixed = mix(mixed, this.footer.chunks.checksum[next]!);
    return mixed | 0;
  }

  /** Returns the position of the chunk whose blocks come next, or -1. */
  #findNext(position: number): number {
    const { firstBlock, blocks } = this.footer.chunks;
    this.#positionByBlock ??= this.#listPositionsByBlock();
    return this.#positionByBlock[firstBlock[position]! + blocks[position]!]!;
  }

  #listPositionsByBlock(): Int32Array {
    const { count, rows, firstBlock } = this.footer.chunks;
    const positions = new Int32Array(this.footer.blockRows.length + 1).fill(-1);
    for (let position = 0; position < count; position++)
      if (rows[position]! > 0) positions[firstBlock[position]!] = position;
    return positions;
  }

  #locate(first: number, last: number, count = 1): LocatedChunks {
    let located = this.#located.get(first);
    if (located?.count !== count) {
      located = this.#create(first, last, count);
      // A run is worth more than one of its chunks, which only a few queries look up.
      if (count > 1 || !this.#located.has(first)) this.#located.set(first, located);
    }
    return located;
  }

  #create(first: number, last: number, count: number): LocatedChunks {
    const group = this.groups[this.footer.chunks.group[first]!]!;
    return new LocatedChunks(this, group, first, last, count);
  }

  /** Every listed chunk. */
  chunks(): ListedChunk[] {
    const { fingerprint, fromMs, throughMs, checksum, rows, group } = this.footer.chunks;
    const copyable = this.footer.directory.groups.map((entry) => this.#describeForCopy(entry));
    return Array.from(fingerprint, (fingerprint, position) => ({
      fingerprint,
      ref: {
        fromMs: fromMs[position]!,
        throughMs: throughMs[position]!,
        checksum: checksum[position]! >>> 0,
      },
      rows: rows[position]!,
      copyableGroup: rows[position]! > 0 ? copyable[group[position]!] : undefined,
    }));
  }

  #describeForCopy(entry: GroupEntry): CopyableGroup | undefined {
    if (!entry.isCopyable || !this.isMergeable) return undefined;
    const { offsets } = this.footer;
    const { rows, fields, metadata, terms, postings } = entry;
    let storedBytes = 0;
    for (const section of [...fields, ...metadata.map(({ column }) => column), terms, ...postings])
      if (section !== null) storedBytes += offsets[section + 1]! - offsets[section]!;
    const rowBytes = rows * (DECODED_ROW_BYTES + metadata.length);
    return { rows, decodedBytes: rowBytes + DECODED_BYTES_PER_STORED_BYTE * storedBytes };
  }

  /** Reads the whole segment and rejects with Corrupt if a section is damaged. */
  verify(access: IndexAccess): Promise<void> {
    return this.sections.verify(access);
  }
}

/** One entry of the chunk table, or several whose rows are adjacent. */
export class LocatedChunks implements IndexedChunk {
  // `declare` avoids emitting field initializers, which are slow before the JIT compiles them.
  declare readonly segment: Segment;
  declare readonly count: number;
  declare readonly group: GroupReader;
  declare readonly firstRow: number;
  declare readonly rows: number;
  declare readonly blocks: number;
  declare readonly minTime: bigint;
  declare readonly maxTime: bigint;
  /** Combines the checksums of the chunks. */
  declare readonly checksum: number;
  declare private readonly position: number;

  /** `first` and `last` are positions in the chunk table. */
  constructor(segment: Segment, group: GroupReader, first: number, last: number, count: number) {
    const { chunks } = segment.footer;
    this.segment = segment;
    this.count = count;
    this.group = group;
    this.firstRow = chunks.firstRow[first]!;
    this.rows = chunks.firstRow[last]! + chunks.rows[last]! - this.firstRow;
    this.blocks = chunks.firstBlock[last]! + chunks.blocks[last]! - chunks.firstBlock[first]!;
    this.minTime = chunks.minTime[first]!;
    this.maxTime = chunks.maxTime[last]!;
    this.position = first;
    this.checksum = count === 1 ? chunks.checksum[first]! : segment.mixChecksums(first, count);
  }

  get groupNumber(): number {
    return this.segment.footer.chunks.group[this.position]!;
  }

  get blockRows(): ArrayLike<number> {
    const { chunks, blockRows } = this.segment.footer;
    const first = chunks.firstBlock[this.position]!;
    return blockRows.subarray(first, first + this.blocks);
  }

  split(): LocatedChunks[] {
    return this.segment.splitRun(this.position, this.count);
  }

  async digests(access: IndexAccess): Promise<Digests> {
    if (this.count > 1) throw new Unavailable("a run of chunks has no digests");
    return await this.group.digests(this.#ordinal, access);
  }

  /** For a single chunk. Resolves to undefined if it is always fetched whole. */
  blockRanges(access: IndexAccess): Promise<BlockRanges | undefined> {
    return this.group.blockRanges(this.#ordinal, access);
  }

  get #ordinal(): number {
    return this.segment.footer.chunks.ordinal[this.position]!;
  }
}
