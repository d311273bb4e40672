/**
 * Builds an ID summary (see id-summary.ts) from the footers and ID pages of segments, its members.
 * Pages are ordered by slot, so a part needs one range of each member, and memory follows the size
 * of a part instead of that of the day.
 */

import { IntList } from "../../lib/bytes/int-list.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { IndexAccess } from "../../ports/chunk-index.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkTable } from "./chunk-table.ts";
import { encodeFooter, type Footer, type SummaryEntry } from "./footer.ts";
import { describeGroups } from "./group-search.ts";
import { choosePageCount, decodeIdPage, encodeIdPage, SLOT_COUNT } from "./id-pages.ts";
import { SummaryChunks } from "./id-summary.ts";
import type { Pause } from "./line-parser.ts";
import type { Segment } from "./reader.ts";
import { type Section, SectionWriter } from "./section-writer.ts";

/** Pages of about 4 KiB keep a part's footer small. */
const MAX_ENTRIES_PER_PAGE = 2048;
/** The approximate size of an entry in a member's page. */
const MEMBER_ENTRY_BYTES = 3;
const MAX_BLOCKS = 0xffff;
const CONCURRENT_READS = 8;

export interface SummaryObject {
  readonly bytes: Uint8Array;
  readonly footerSize: number;
}

export class IdSummaryBuilder {
  readonly partCount: number;
  readonly #members: readonly Member[];
  readonly #pagesPerPart: number;
  readonly #groupCount: number;
  readonly #codecs: Codecs;
  readonly #pause: Pause;

  /** Every segment must be `isMergeable`. A part reads about `maxReadBytes` of them at most. */
  constructor(segments: readonly Segment[], maxReadBytes: number, codecs: Codecs, pause: Pause) {
    let groupCount = 0;
    let idBytes = 0;
    this.#members = segments.map((segment) => {
      const { directory, offsets } = segment.footer;
      const { firstPage, pages } = directory.ids;
      idBytes += offsets[firstPage + pages]! - offsets[firstPage]!;
      groupCount += directory.groups.length;
      return new Member(segment, groupCount - directory.groups.length);
    });
    const pageCount = choosePageCount(idBytes / MEMBER_ENTRY_BYTES, MAX_ENTRIES_PER_PAGE);
    this.partCount = Math.min(pageCount, choosePageCount(idBytes, maxReadBytes));
    this.#pagesPerPart = pageCount / this.partCount;
    this.#groupCount = groupCount;
    this.#codecs = codecs;
    this.#pause = pause;
  }

  /** Rejects with Corrupt if a member is damaged or gone. */
  async buildPart(part: number, access: IndexAccess): Promise<SummaryObject> {
    const slotsPerPart = SLOT_COUNT / this.partCount;
    const slotsPerPage = slotsPerPart / this.#pagesPerPart;
    const firstSlot = part * slotsPerPart;
    const cursors = await mapConcurrent(this.#members, CONCURRENT_READS, (member) =>
      member.readSlots(firstSlot, firstSlot + slotsPerPart, access),
    );
    const sections = new SectionWriter();
    const gaps = new IntList();
    for (let page = 0; page < this.#pagesPerPart; page++) {
      const first = firstSlot + page * slotsPerPage;
      const entries: number[] = [];
      for (const cursor of cursors)
        cursor.take(first, first + slotsPerPage, this.#groupCount, entries);
      sections.add("ids", encodeIdPage(Float64Array.from(entries).sort(), gaps));
      await this.#pause();
    }
    return await this.#write(sections, {});
  }

  /** `parts` and `members` are the names under which those objects are stored. */
  async buildHead(names: Pick<SummaryEntry, "parts" | "members">): Promise<SummaryObject> {
    const groups = this.#members.flatMap(({ footer }) => footer.directory.groups);
    const { flags, metadataNames } = describeGroups(groups);
    const summary = { ...names, pagesPerPart: this.#pagesPerPart, metadataNames };
    const summaryParts = [flags, (await this.#listChunks()).bytes];
    return await this.#write(new SectionWriter(), { summary }, summaryParts);
  }

  async #listChunks(): Promise<SummaryChunks> {
    const members = new IntList();
    const positions = new IntList();
    const order: number[] = [];
    const capacity = this.#members.reduce((sum, { footer }) => sum + footer.chunks.count, 0);
    for (const [number, { footer }] of this.#members.entries()) {
      const { count, rows, checksum } = footer.chunks;
      for (let position = 0; position < count; position++) {
        if (rows[position] === 0) continue;
        // One number holds the sort key and the chunk's place in the two lists.
        order.push((checksum[position]! + 2 ** 31) * capacity + members.length);
        members.push(number);
        positions.push(position);
      }
      await this.#pause();
    }
    const chunks = new SummaryChunks(new ArrayBuffer(SummaryChunks.ENTRY_BYTES * order.length));
    for (const [target, key] of Float64Array.from(order).sort().entries()) {
      const { footer, firstGroup } = this.#members[members.values[key % capacity]!]!;
      const position = positions.values[key % capacity]!;
      chunks.fingerprint[target] = footer.chunks.fingerprint[position]!;
      chunks.throughMs[target] = footer.chunks.throughMs[position]!;
      chunks.checksum[target] = footer.chunks.checksum[position]!;
      chunks.group[target] = firstGroup + footer.chunks.group[position]!;
      chunks.blocks[target] = Math.min(MAX_BLOCKS, footer.chunks.blocks[position]!);
    }
    return chunks;
  }

  /** Writes a segment without chunks, which is the stored form of a summary. */
  async #write(
    sections: SectionWriter,
    entries: Pick<Footer["directory"], "summary">,
    summaryParts: readonly Uint8Array[] = [],
  ): Promise<SummaryObject> {
    const footer: Footer<Section> = {
      directory: { groups: [], ids: { firstPage: 0, pages: 0, slotsPerPage: 0 }, ...entries },
      offsets: sections.layOut(),
      blockRows: new Uint32Array(0),
      coverage: new Uint8Array(0),
      chunks: ChunkTable.from([]),
      summaryParts,
    };
    const encoded = await encodeFooter(footer, this.#codecs);
    return { bytes: sections.write(encoded), footerSize: encoded.length };
  }
}

/** A summary can have this many chunks, so that their sort keys are exact. */
export const MAX_SUMMARY_CHUNKS = 2 ** 20;

class Member {
  readonly footer: Footer;
  /** The summary's number for the segment's first row group. */
  readonly firstGroup: number;
  readonly #segment: Segment;
  readonly #groupByBlock: Int32Array;

  constructor(segment: Segment, firstGroup: number) {
    this.footer = segment.footer;
    this.firstGroup = firstGroup;
    this.#segment = segment;
    this.#groupByBlock = new Int32Array(this.footer.blockRows.length);
    const { groups } = this.footer.directory;
    for (const [number, { firstBlock }] of groups.entries())
      this.#groupByBlock.fill(firstGroup + number, firstBlock, groups[number + 1]?.firstBlock);
  }

  /** Fetches the pages of the slots [first, end). */
  async readSlots(first: number, end: number, access: IndexAccess): Promise<EntryCursor> {
    const { firstPage, pages, slotsPerPage } = this.footer.directory.ids;
    if (pages === 0) return new EntryCursor([], 0, 0, this.#groupByBlock);
    const from = Math.floor(first / slotsPerPage);
    const to = Math.ceil(end / slotsPerPage);
    const read = await this.#segment.sections.readAll(firstPage + from, firstPage + to, access);
    return new EntryCursor(read, from * slotsPerPage, slotsPerPage, this.#groupByBlock);
  }
}

/** Walks through consecutive pages of a member, of which one is decoded at a time. */
class EntryCursor {
  readonly #pages: readonly Uint8Array[];
  readonly #firstSlot: number;
  readonly #slotsPerPage: number;
  readonly #groupByBlock: Int32Array;
  readonly #slots = new IntList();
  readonly #blocks = new IntList();
  #nextPage = 0;
  #nextEntry = 0;

  constructor(
    pages: readonly Uint8Array[],
    firstSlot: number,
    slotsPerPage: number,
    groupByBlock: Int32Array,
  ) {
    this.#pages = pages;
    this.#firstSlot = firstSlot;
    this.#slotsPerPage = slotsPerPage;
    this.#groupByBlock = groupByBlock;
  }

  /** Appends the entries of the summary's page for the slots [first, end). Ranges must ascend. */
  take(first: number, end: number, groupCount: number, entries: number[]): void {
    while (this.#nextEntry < this.#slots.length || this.#decodeNextPage()) {
      const slots = this.#slots.values;
      const blocks = this.#blocks.values;
      let index = this.#nextEntry;
      for (; index < this.#slots.length && slots[index]! < end; index++) {
        if (slots[index]! >= first)
          entries.push((slots[index]! - first) * groupCount + this.#groupByBlock[blocks[index]!]!);
      }
      this.#nextEntry = index;
      if (index < this.#slots.length) return;
    }
  }

  #decodeNextPage(): boolean {
    if (this.#nextPage === this.#pages.length) return false;
    const firstSlot = this.#firstSlot + this.#nextPage * this.#slotsPerPage;
    const range = { firstSlot, blockCount: this.#groupByBlock.length };
    this.#slots.length = this.#blocks.length = this.#nextEntry = 0;
    decodeIdPage(this.#pages[this.#nextPage++]!, range, this.#slots, this.#blocks);
    return true;
  }
}
