/**
 * Reads an ID summary: one ID index over many segments, with which a search rules out a whole day
 * in a few reads. See FORMAT.md.
 *
 * Its head lists the chunks of each row group of those segments. Its pages are in further objects,
 * the parts, each of which covers an equal range of slots.
 */
import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { Corrupt } from "../../model/errors.ts";
import type { IndexAccess } from "../../ports/chunk-index.ts";
import type { SegmentChunkRef } from "./chunk-table.ts";
import type { Footer } from "./footer.ts";
import { GroupSearch } from "./group-search.ts";
import { keySlot } from "./id-keys.ts";
import { findBlocks, SLOT_COUNT } from "./id-pages.ts";
import type { SectionReader } from "./section-reader.ts";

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

export class IdSummary extends GroupSearch {
  readonly chunks: SummaryChunks;

  /** Throws Corrupt if the footer is not that of a summary's head. */
  constructor({ directory, summaryParts }: Footer, openPart: OpenPart) {
    const [flags, chunks] = summaryParts ?? [];
    if (directory.summary === undefined || flags === undefined || chunks === undefined)
      throw new Corrupt("not an ID summary");
    const { parts, pagesPerPart, metadataNames } = directory.summary;
    const slotsPerPage = SLOT_COUNT / (parts.length * pagesPerPart);
    super({ flags, metadataNames }, async (key, access) => {
      const slot = keySlot(key, SLOT_COUNT);
      const page = Math.floor(slot / slotsPerPage);
      const part = await openPart(parts[Math.floor(page / pagesPerPart)]!, access);
      const bytes = await part.readRaw(page % pagesPerPart, access);
      return findBlocks(bytes, slot % slotsPerPage, flags.length);
    });
    this.chunks = new SummaryChunks(new Uint8Array(chunks).buffer);
  }
}
