/**
 * Encodes and decodes the footer of an index segment, a file that indexes the lines of many chunks.
 * The chunks are batched into row groups, whose columns and indexes are stored as numbered,
 * checksummed byte ranges ("sections"). The footer locates the sections and lists the row groups,
 * blocks and chunks. See FORMAT.md.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkTable } from "./chunk-table.ts";
import { decodeParts, encodeParts } from "./section-codec.ts";

/** "LKX" and the format version. */
const MAGIC = 0x4c4b5801;
export const CHECKSUM_BYTES = 4;
/** The footer's size and the magic number. */
const TRAILER_BYTES = 8;
export const MAX_GROUP_ROWS = 1 << 21;

/**
 * Describes one row group. `SectionRef` is a reference to a section: an object while building, and a section
 * number once stored.
 */
export interface GroupEntry<SectionRef = number> {
  readonly rows: number;
  /** The earliest timestamp, in Unix milliseconds. Row timestamps are relative to it. */
  readonly baseMs: number;
  readonly firstBlock: number;
  /** A bit set of the kinds of ID that are fully indexed in every block of the group. */
  readonly coverage: number;
  /** The sections with each row's timestamp and line length, and each chunk's content hashes. */
  readonly timestamps: SectionRef;
  readonly lengths: SectionRef;
  readonly digests: SectionRef;
  /** The section that locates the blocks of large chunks, if the group has any. */
  readonly blockRanges?: SectionRef;
  /** The sections that list the fields which each parser finds in each row. */
  readonly json: SectionRef;
  readonly logfmt: SectionRef;
  /** The section of each field column, or null if the column stores no values. */
  readonly fields: readonly (SectionRef | null)[];
  readonly metadata: readonly MetadataEntry<SectionRef>[];
  /** Whether `metadata` lists every name that occurs in the group. */
  readonly hasAllMetadata: boolean;
  /**
   * Set if `metadata` omits some names, and each omitted name is spelled as queries spell it:
   * `http_method`, not `http.method`.
   */
  readonly hasNormalizedOverflow?: true;
  /** The dictionary of searchable words, and the pages that list the rows of each word. */
  readonly terms: SectionRef;
  readonly postings: readonly SectionRef[];
  /** The Bloom filter of the rare words that were left out of `terms`, if there is one. */
  readonly gramFilter: SectionRef | null;
  /** Bit m is set if any row has marker term m (see `MARKERS` in terms.ts). */
  readonly markers: number;
  /** Set if the sections have all that is needed to move the group's chunks to another segment. */
  readonly isCopyable?: true;
}

export interface MetadataEntry<SectionRef = number> {
  readonly name: string;
  readonly column: SectionRef;
  /** Whether any of this name's values are stored in its column. */
  readonly hasValues: boolean;
  /** Whether any values were left out of the column. Those are hashed into the ID index instead. */
  readonly hasKeys: boolean;
}

/** Describes an ID summary (see id-summary.ts). Objects are named by the end of their keys. */
export interface SummaryEntry {
  readonly members: readonly string[];
  readonly parts: readonly string[];
  readonly pagesPerPart: number;
  /** As the chunks spell them. */
  readonly metadataNames: readonly string[];
}

export interface Footer<SectionRef = number> {
  /**
   * The part that is stored as JSON. `ids` locates the ID index, which maps hashes of identifiers
   * such as UUIDs to blocks.
   */
  readonly directory: {
    readonly groups: readonly GroupEntry<SectionRef>[];
    readonly ids: {
      readonly firstPage: number;
      readonly pages: number;
      readonly slotsPerPage: number;
      /**
       * Set if the pages follow id-pages.ts, and have every metadata pair whose value has a long
       * ID, whether or not its column stores it.
       */
      readonly isMergeable?: true;
    };
    readonly summary?: SummaryEntry;
  };
  /** Section s is the bytes `[offsets[s], offsets[s + 1])`, ending with its checksum. */
  readonly offsets: Uint32Array;
  /** The row count of each block. */
  readonly blockRows: Uint32Array;
  /** For each block, a bit set of the kinds of ID that are fully indexed. */
  readonly coverage: Uint8Array;
  readonly chunks: ChunkTable;
  /** In the head of an ID summary: the flags of its row groups, and its chunks. */
  readonly summaryParts?: readonly Uint8Array[];
}

export async function encodeFooter(
  footer: Footer<{ toJSON(): number }>,
  codecs: Codecs,
): Promise<Uint8Array> {
  const arrays = [footer.offsets, footer.blockRows, footer.coverage, footer.chunks.bytes];
  const parts = arrays.map(
    (array) => new Uint8Array(array.buffer, array.byteOffset, array.byteLength),
  );
  const directory = utf8(JSON.stringify(footer.directory));
  const body = await encodeParts([directory, ...parts, ...(footer.summaryParts ?? [])], codecs);
  const out = new ByteWriter(body.length + CHECKSUM_BYTES + TRAILER_BYTES);
  out.raw(body);
  out.u32(crc32c(body));
  out.u32(out.size + TRAILER_BYTES);
  out.u32(MAGIC);
  return out.view();
}

/** The size of the footer with its trailer, from the last bytes of a segment. */
export function readFooterSize(tail: Uint8Array, segmentSize: number): number {
  if (tail.length < TRAILER_BYTES || toDataView(tail).getUint32(tail.length - 4) !== MAGIC) {
    throw new Corrupt("not an index segment of a known version");
  }
  const size = toDataView(tail).getUint32(tail.length - TRAILER_BYTES);
  if (size < TRAILER_BYTES || size > segmentSize) throw new Corrupt(`footer claims ${size} bytes`);
  return size;
}

/**
 * Verifies a section's trailing checksum and returns the bytes before it. Throws Corrupt on a
 * mismatch.
 */
export function checkSection(section: Uint8Array): Uint8Array {
  const size = section.length - CHECKSUM_BYTES;
  if (size < 0 || crc32c(section, 0, size) !== toDataView(section).getUint32(size)) {
    throw new Corrupt("checksum mismatch");
  }
  return section.subarray(0, size);
}

export async function decodeFooter(
  stored: Uint8Array,
  segmentSize: number,
  codecs: Codecs,
): Promise<{ footer: Footer; memoryBytes: number }> {
  const parts = await decodeParts(checkSection(stored.subarray(0, -TRAILER_BYTES)), codecs);
  // Copying a part to its own buffer gives the alignment that wider typed arrays need.
  const aligned = (index: number) => new Uint8Array(parts[index]!).buffer;
  const footer: Footer = {
    directory: JSON.parse(fromUtf8(parts[0]!)),
    offsets: new Uint32Array(aligned(1)),
    blockRows: new Uint32Array(aligned(2)),
    coverage: parts[3]!,
    chunks: new ChunkTable(aligned(4)),
    summaryParts: parts.slice(5),
  };
  if (footer.offsets.at(-1) !== segmentSize - stored.length)
    throw new Corrupt("sections do not end at the footer");
  for (const { rows } of footer.directory.groups) {
    if (!(rows > 0 && rows <= MAX_GROUP_ROWS)) throw new Corrupt(`row group claims ${rows} rows`);
  }
  // The parsed directory takes about three times as much memory as its JSON text.
  return {
    footer,
    memoryBytes: parts.reduce((sum, part) => sum + part.length, 2 * parts[0]!.length),
  };
}
