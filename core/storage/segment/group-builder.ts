/**
 * Builds one row group of an index segment. A row group covers the rows of consecutive chunks, and
 * stores their timestamps, line lengths, parsed fields, metadata and search terms as separate
 * sections. See FORMAT.md.
 */

import { IntList } from "../../lib/bytes/int-list.ts";
import { type Block, lineBytes } from "../../model/block.ts";
import type { Timestamps } from "../../ports/chunk-index.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { MsBounds } from "../../ports/log-source.ts";
import { splitPlanes } from "./byte-planes.ts";
import { ChunkRecordsWriter } from "./chunk-records.ts";
import { NO_VALUE } from "./column-builder.ts";
import { computeDigests, encodeDigests } from "./digests.ts";
import type { GroupEntry, MetadataEntry } from "./footer.ts";
import type { IdIndexBuilder } from "./id-index-builder.ts";
import { LineParser, type Pause } from "./line-parser.ts";
import { MetadataBuilder } from "./metadata-builder.ts";
import { encodeParts } from "./section-codec.ts";
import type { Section, SectionKind, SectionWriter } from "./section-writer.ts";
import type { CopiedChunk } from "./segment-copier.ts";
import { MAX_SPAN_MS } from "./timestamps.ts";

const TARGET_ROWS = 1 << 16;
/** Bounds the builder's memory when lines or metadata are large. */
const TARGET_BYTES = 32 << 20;
/**
 * The size budget for all field columns together is this fraction of the line bytes, plus
 * FIELD_ALLOWANCE_BYTES. To meet it, the largest columns are dropped first.
 */
const MAX_FIELD_BYTES_RATIO = 1 / 8;
const FIELD_ALLOWANCE_BYTES = 64 << 10;

export interface ChunkExtent {
  readonly timestamps: Timestamps;
  /** Uncompressed size of blocks and symbols. */
  readonly bytes: number;
  /** The earliest and the latest of the timestamps. Only rows that are not in time order need it. */
  readonly bounds?: MsBounds;
}

export interface DecodedChunk extends ChunkExtent {
  readonly blocks: readonly Block[];
  /** Undefined for rows that are no chunk, which get no digests either. */
  readonly blockRanges: Uint8Array | undefined;
}

/** Collects chunks. Call `add` or `copy` while `hasRoomFor` allows, then `finish`. */
export class GroupBuilder {
  readonly #idIndex: IdIndexBuilder;
  readonly #pause: Pause;
  readonly #firstBlock: number;
  readonly #metadata: MetadataBuilder;
  readonly #lines = new LineParser();
  readonly #lineLengths = new IntList();
  readonly #timestamps: Timestamps[] = [];
  readonly #chunkEndRows: number[] = [];
  readonly #digests = new ChunkRecordsWriter();
  readonly #blockRanges = new ChunkRecordsWriter();
  #minMs = Number.POSITIVE_INFINITY;
  #maxMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  #lineBytes = 0;

  constructor(ids: IdIndexBuilder, pause: Pause) {
    this.#pause = pause;
    this.#idIndex = ids;
    this.#firstBlock = ids.blockRows.length;
    this.#metadata = new MetadataBuilder(ids);
  }

  get rows(): number {
    return this.#lineLengths.length;
  }

  get chunks(): number {
    return this.#chunkEndRows.length;
  }

  hasRoomFor(extent: ChunkExtent): boolean {
    const { timestamps, bytes } = extent;
    const { firstMs, lastMs } = findBounds(extent);
    const spanMs = Math.max(this.#maxMs, lastMs) - Math.min(this.#minMs, firstMs);
    // End the group early if a parser has reached its key limit, so that one stream with unbounded
    // keys does not keep later streams' fields from being indexed.
    const isSaturated = this.#lines.isSaturated && this.rows >= TARGET_ROWS / 4;
    return (
      this.rows + timestamps.offsets.length <= TARGET_ROWS &&
      this.#bytes + bytes <= TARGET_BYTES &&
      spanMs <= MAX_SPAN_MS &&
      !this.#lines.terms.isFull &&
      !isSaturated
    );
  }

  /** A copied value has no other place than its column, so each name must get one. */
  hasRoomForNames({ group }: CopiedChunk): boolean {
    return this.#metadata.hasRoomFor(group.metadata.keys());
  }

  async add(chunk: DecodedChunk): Promise<void> {
    const { blocks, timestamps, blockRanges } = chunk;
    for (const block of blocks) {
      const size = lineBytes(block);
      this.#lineBytes += size;
      this.#lines.parseRows(block, 0, block.rows);
      this.#addLengths(block);
      this.#metadata.addBlock(block, this.#idIndex.addBlock(block, size));
      await this.#pause();
    }
    if (blockRanges !== undefined) {
      this.#digests.add(encodeDigests(computeDigests(blocks, timestamps)!));
      this.#blockRanges.add(blockRanges);
    }
    this.#endChunk(chunk);
  }

  /** Takes over a chunk of another segment. */
  async copy(chunk: CopiedChunk, extent: ChunkExtent): Promise<void> {
    const { lines, lengths, metadata, digests, blockRanges } = chunk.group;
    let first = chunk.firstRow;
    for (const block of chunk.blocks) {
      const end = first + block.rows;
      this.#lines.copyRows(lines, first, end);
      this.#metadata.copyBlock(metadata, first, end, this.#idIndex.copyBlock(block));
      for (; first < end; first++) {
        this.#lineLengths.push(lengths[first]!);
        this.#lineBytes += lengths[first]!;
      }
      await this.#pause();
    }
    this.#digests.add(digests.get(chunk.ordinal));
    this.#blockRanges.add(blockRanges?.get(chunk.ordinal) ?? new Uint8Array(0));
    this.#endChunk(extent);
  }

  #endChunk(extent: ChunkExtent): void {
    const { timestamps, bytes } = extent;
    const { firstMs, lastMs } = findBounds(extent);
    this.#timestamps.push(timestamps);
    this.#chunkEndRows.push(this.rows);
    this.#minMs = Math.min(this.#minMs, firstMs);
    this.#maxMs = Math.max(this.#maxMs, lastMs);
    this.#bytes += bytes;
  }

  #addLengths({ rows, starts, ends }: Block): void {
    for (let row = 0; row < rows; row++) this.#lineLengths.push(ends[row]! - starts[row]!);
  }

  /** Adds the group's sections to `out`, and returns its entry for the segment's footer. */
  async finish(out: SectionWriter, codecs: Codecs): Promise<GroupEntry<Section>> {
    const write = async (kind: SectionKind, parts: Uint8Array[]) =>
      out.add(kind, await encodeParts(parts, codecs));
    const terms = this.#lines.terms.finish(this.#lineBytes);
    const coverage = this.#idIndex.coverage.view().subarray(this.#firstBlock);
    const fields = await this.#writeFields(out, codecs);
    return {
      rows: this.rows,
      baseMs: this.#minMs,
      firstBlock: this.#firstBlock,
      coverage: coverage.reduce((all, flags) => all & flags),
      timestamps: await write("timestamps", splitPlanes(this.#timeDeltas())),
      lengths: await write("lengths", splitPlanes(this.#lineLengths.view())),
      digests: await write("digests", this.#digests.toParts()),
      ...(!this.#blockRanges.isEmpty && {
        blockRanges: await write("blockRanges", this.#blockRanges.toParts()),
      }),
      json: await write("json", this.#lines.json.shapes.encode()),
      logfmt: await write("logfmt", this.#lines.logfmt.shapes.encode()),
      fields,
      metadata: await this.#writeMetadata(out, codecs),
      hasAllMetadata: this.#metadata.isComplete,
      ...(!this.#metadata.isComplete &&
        this.#metadata.isOverflowNormalized && { hasNormalizedOverflow: true }),
      terms: await write("terms", terms.dictionary),
      postings: terms.pages.map((page) => out.add("postings", page)),
      gramFilter: terms.filter.length === 0 ? null : out.add("gramFilter", terms.filter),
      markers: terms.markers,
      ...(this.#isCopyable(fields) && { isCopyable: true }),
    };
  }

  /**
   * A copy would lose the filter of dropped words, the shapes and names that limits left out, and
   * which rows of a dropped column are empty.
   */
  #isCopyable(fields: readonly (Section | null)[]): boolean {
    const { terms, isSaturated, fields: columns } = this.#lines;
    const losesEmptyValues = columns.builders.some(
      (builder, column) => fields[column] === null && builder.hasEmptyValue,
    );
    return this.#metadata.isComplete && !terms.hasDroppedTerms && !isSaturated && !losesEmptyValues;
  }

  /** Returns the millisecond differences between consecutive rows, modulo 2^32. */
  #timeDeltas(): Int32Array {
    const deltas = new Int32Array(this.rows);
    let row = 0;
    let previousMs = this.#minMs;
    for (const { baseMs, offsets } of this.#timestamps) {
      deltas[row++] = baseMs + offsets[0]! - previousMs;
      for (let index = 1; index < offsets.length; index++)
        deltas[row++] = offsets[index]! - offsets[index - 1]!;
      previousMs = baseMs + offsets.at(-1)!;
    }
    return deltas;
  }

  async #writeFields(out: SectionWriter, codecs: Codecs): Promise<(Section | null)[]> {
    const { builders, names } = this.#lines.fields;
    const encoded: { column: number; bytes: Uint8Array }[] = [];
    for (const [column, builder] of builders.entries()) {
      await this.#pause();
      const ids = builder.selectIdsWithinBudget(this.#chunkEndRows);
      if (hasValues(ids))
        encoded.push({ column, bytes: await encodeParts(builder.encode(ids), codecs) });
    }
    const sections = new Array<Section | null>(builders.length).fill(null);
    let budget = FIELD_ALLOWANCE_BYTES + MAX_FIELD_BYTES_RATIO * this.#lineBytes;
    for (const { column, bytes } of encoded.sort((a, b) => a.bytes.length - b.bytes.length)) {
      budget -= bytes.length;
      if (budget >= 0) sections[column] = out.add("field", bytes, names[column]);
    }
    return sections;
  }

  async #writeMetadata(out: SectionWriter, codecs: Codecs): Promise<MetadataEntry<Section>[]> {
    const entries: MetadataEntry<Section>[] = [];
    for (const [name, builder] of this.#metadata.columns) {
      await this.#pause();
      const ids = builder.selectIdsWithinBudget(this.#chunkEndRows);
      const hasKeys = ids.includes(NO_VALUE);
      this.#metadata.indexValues(name, ids);
      const column = out.add("metadata", await encodeParts(builder.encode(ids), codecs), name);
      entries.push({ name, column, hasValues: hasValues(ids), hasKeys });
    }
    return entries;
  }
}

function findBounds({ bounds, timestamps: { baseMs, offsets } }: ChunkExtent): MsBounds {
  return bounds ?? { firstMs: baseMs, lastMs: baseMs + offsets.at(-1)! };
}

function hasValues(ids: Int32Array): boolean {
  for (let index = 0; index < ids.length; index++) if (ids[index] !== NO_VALUE) return true;
  return false;
}
