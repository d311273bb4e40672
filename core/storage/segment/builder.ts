/**
 * Builds an index segment: a file that indexes the lines of many chunks, so that queries can avoid
 * reading them. Consecutive chunks form row groups, each with its own columns and term index.
 * FORMAT.md describes the layout.
 */

import { release } from "../../lib/bytes/release.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import { encodeBlockRanges } from "./block-ranges.ts";
import {
  type ChunkEntry,
  type ChunkLocation,
  ChunkTable,
  type SegmentChunkRef,
} from "./chunk-table.ts";
import { encodeFooter, type GroupEntry, MAX_GROUP_ROWS } from "./footer.ts";
import { type ChunkExtent, type DecodedChunk, GroupBuilder } from "./group-builder.ts";
import { IdIndexBuilder } from "./id-index-builder.ts";
import type { Pause } from "./line-parser.ts";
import { type Section, SectionWriter } from "./section-writer.ts";
import { type CopiedChunk, SegmentCopier } from "./segment-copier.ts";
import { blockTimestamps } from "./timestamps.ts";

/**
 * A segment is full when it reaches any of these limits, which bound the builder's memory and the
 * footer's size.
 */
const FULL_ROWS = 4_000_000;
const FULL_ID_ENTRIES = 4_000_000;
const FULL_BYTES = 48 << 20;
const FULL_SECTIONS = 1 << 16;
const FULL_CHUNKS = 1 << 16;
/**
 * Chunks with more uncompressed bytes than this are not indexed, because a chunk is decoded in
 * memory. A process with little memory passes a lower limit.
 */
const MAX_CHUNK_BYTES = 128 << 20;

export interface SegmentInput {
  readonly fingerprint: bigint;
  readonly ref: SegmentChunkRef;
  /** The encoded chunk, without its object header (`ChunkObject.chunk`). */
  readonly chunk: Uint8Array;
  /** The size of that header. Without it, queries always fetch the whole chunk. */
  readonly chunkOffset?: number | undefined;
}

/** A chunk that is taken from another segment, in whose directory its group is `isCopyable`. */
export interface CopyInput {
  readonly fingerprint: bigint;
  readonly ref: SegmentChunkRef;
  /** Names that segment within this build. */
  readonly source: number;
  /** The whole segment. Only the first input from it needs this. */
  readonly sourceBytes?: Uint8Array | undefined;
  /** Set if no later input is from the same row group, which can then be freed. */
  readonly isLastOfGroup: boolean;
}

export interface BuiltSegment {
  readonly bytes: Uint8Array;
  readonly footerSize: number;
  readonly rows: number;
  /**
   * The chunks that could not be decoded, numbered from 0 in the order of the inputs. The
   * segment does not list them.
   */
  readonly damaged: number[];
}

/**
 * Indexes chunks one at a time without retaining their bytes. For best results, add them in the
 * order that `clusterChunks` returns.
 */
export class SegmentBuilder {
  readonly #codecs: Codecs;
  readonly #pause: Pause;
  readonly #maxChunkBytes: number;
  readonly #sections = new SectionWriter();
  readonly #idIndex = new IdIndexBuilder();
  readonly #groups: GroupEntry<Section>[] = [];
  readonly #chunks: ChunkEntry[] = [];
  readonly #damaged: number[] = [];
  readonly #copiers = new Map<number, SegmentCopier>();
  #group: GroupBuilder | undefined;
  #inputCount = 0;
  #rows = 0;

  constructor(codecs: Codecs, pause: Pause = () => {}, maxChunkBytes = MAX_CHUNK_BYTES) {
    this.#maxChunkBytes = Math.min(maxChunkBytes, MAX_CHUNK_BYTES);
    this.#pause = pause;
    this.#codecs = codecs;
  }

  /** True when the caller should finish this segment and start another. */
  get isFull(): boolean {
    return (
      this.#rows >= FULL_ROWS ||
      this.#idIndex.entries >= FULL_ID_ENTRIES ||
      this.#sections.size >= FULL_BYTES ||
      this.#sections.count >= FULL_SECTIONS ||
      this.#chunks.length >= FULL_CHUNKS
    );
  }

  async add(input: SegmentInput): Promise<void> {
    const { fingerprint, ref, chunk } = input;
    const position = this.#inputCount++;
    let decoded: DecodedChunk | undefined;
    try {
      decoded = await decodeChunk(input, this.#codecs, this.#maxChunkBytes);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      this.#damaged.push(position);
      return;
    }
    if (decoded === undefined) {
      this.#chunks.push({ fingerprint, ref, location: undefined });
      return;
    }
    if (!this.#group?.hasRoomFor(decoded)) await this.#finishGroup();
    const nonEmpty = decoded.blocks.filter(({ rows }) => rows > 0);
    const last = nonEmpty.at(-1)!;
    const group = this.#beginChunk(input, {
      rows: decoded.timestamps.offsets.length,
      blocks: decoded.blocks.length,
      minTime: nonEmpty[0]!.times[0]!,
      maxTime: last.times[last.rows - 1]!,
    });
    await group.add(decoded);
    // Free the decompressed text, unless it is a view of the caller's chunk.
    for (const { text } of decoded.blocks) if (text.buffer !== chunk.buffer) release(text);
  }

  /**
   * Adds rows that are no chunk, and that the segment does not list. Returns the number of the row
   * group that they are appended to.
   */
  async addRows(rows: DecodedChunk, { startsGroup }: { startsGroup: boolean }): Promise<number> {
    if (startsGroup || !this.#group?.hasRoomFor(rows)) await this.#finishGroup();
    this.#group ??= new GroupBuilder(this.#idIndex, this.#pause);
    this.#rows += rows.timestamps.offsets.length;
    await this.#group.add(rows);
    return this.#groups.length;
  }

  /** Throws Corrupt if the source is damaged, after which the builder must not be used. */
  async copy(input: CopyInput): Promise<void> {
    const { fingerprint, ref, source, sourceBytes, isLastOfGroup } = input;
    this.#inputCount++;
    if (sourceBytes !== undefined)
      this.#copiers.set(source, await SegmentCopier.open(sourceBytes, this.#codecs, this.#pause));
    const chunk = await this.#copiers.get(source)!.copy(fingerprint, ref, isLastOfGroup);
    const extent = measureCopy(chunk);
    if (!(this.#group?.hasRoomFor(extent) && this.#group.hasRoomForNames(chunk)))
      await this.#finishGroup();
    const { rows, minTime, maxTime } = chunk;
    const group = this.#beginChunk(input, { rows, blocks: chunk.blocks.length, minTime, maxTime });
    await group.copy(chunk, extent);
  }

  /** Lists a chunk, and returns the group that must receive its rows. */
  #beginChunk(
    { fingerprint, ref }: Pick<SegmentInput, "fingerprint" | "ref">,
    size: Pick<ChunkLocation, "rows" | "blocks" | "minTime" | "maxTime">,
  ): GroupBuilder {
    this.#group ??= new GroupBuilder(this.#idIndex, this.#pause);
    const location = {
      group: this.#groups.length,
      ordinal: this.#group.chunks,
      firstRow: this.#group.rows,
      firstBlock: this.#idIndex.blockRows.length,
      ...size,
    };
    this.#chunks.push({ fingerprint, ref, location });
    this.#rows += size.rows;
    return this.#group;
  }

  async #finishGroup(): Promise<void> {
    if (this.#group === undefined) return;
    this.#groups.push(await this.#group.finish(this.#sections, this.#codecs));
    this.#group = undefined;
  }

  async finish(): Promise<BuiltSegment> {
    await this.#finishGroup();
    this.#copiers.clear();
    const { pages, slotsPerPage } = await this.#idIndex.finish(this.#pause);
    const [firstPage] = pages.map((page) => this.#sections.add("ids", page));
    const offsets = this.#sections.layOut();
    const ids = { firstPage: firstPage?.number ?? 0, pages: pages.length, slotsPerPage };
    const footer = await encodeFooter(
      {
        directory: { groups: this.#groups, ids: { ...ids, isMergeable: true } },
        offsets,
        blockRows: new Uint32Array(this.#idIndex.blockRows.view()),
        coverage: new Uint8Array(this.#idIndex.coverage.view()),
        chunks: ChunkTable.from(this.#chunks),
      },
      this.#codecs,
    );
    const bytes = this.#sections.write(footer);
    return { bytes, footerSize: footer.length, rows: this.#rows, damaged: this.#damaged };
  }
}

function measureCopy({ group, firstRow, rows }: CopiedChunk): ChunkExtent {
  const { baseMs, offsets } = group.timestamps;
  const firstMs = offsets[firstRow]!;
  const chunkOffsets = new Uint32Array(rows);
  let bytes = 0;
  for (let row = 0; row < rows; row++) {
    chunkOffsets[row] = offsets[firstRow + row]! - firstMs;
    bytes += group.lengths[firstRow + row]!;
  }
  return { timestamps: { baseMs: baseMs + firstMs, offsets: chunkOffsets }, bytes };
}

/**
 * Decodes all blocks of a chunk. Returns undefined if the chunk is valid but cannot be indexed; the
 * segment then lists it without a `location`. Throws Corrupt if it is damaged.
 */
async function decodeChunk(
  { chunk, chunkOffset }: SegmentInput,
  codecs: Codecs,
  maxBytes: number,
): Promise<DecodedChunk | undefined> {
  const table = readTable(chunk);
  const symbols = readSymbols(chunk, table, codecs);
  const blocks: Block[] = [];
  let bytes = symbols.reduce((sum, symbol) => sum + symbol.length, 0);
  let rows = 0;
  for (const meta of table.blocks) {
    const block = readBlock(chunk, table, meta, symbols, codecs);
    // Decoding reordered these rows. Queries locate rows by stored position, so the chunk cannot be
    // indexed.
    if (block.scattered) return undefined;
    blocks.push(block);
    bytes += block.text.length;
    rows += block.rows;
    if (bytes > maxBytes || rows > MAX_GROUP_ROWS) return undefined;
  }
  const timestamps = blockTimestamps(blocks);
  const blockRanges = encodeBlockRanges({ table, symbolCount: symbols.length, chunkOffset });
  return timestamps && { blocks, timestamps, bytes, blockRanges };
}
