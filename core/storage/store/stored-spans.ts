/**
 * The handles through which a query reads stored chunks. A query creates thousands and prunes most,
 * so properties are computed lazily. `declare` avoids emitting field initializers, which are slow
 * before the JIT compiles them.
 */
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { newScanStats } from "../../model/stats.ts";
import { msToNs } from "../../model/time.ts";
import type { ChunkIndex } from "../../ports/chunk-index.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  InMemoryBlock,
  RowSelection,
  Select,
  SpanData,
  StoredSpan,
} from "../../ports/log-source.ts";
import type { LocatedChunks } from "../segment/reader.ts";
import type { ChunkStore } from "./chunks/chunk-store.ts";
import { openSpan, readBlockOrWarn } from "./open-span.ts";
import type { SegmentCatalog } from "./segments/catalog.ts";
import type { ChunkLocation } from "./sink.ts";
import { asUnreadableError, warnUnreadable } from "./unreadable.ts";

/** The estimated compressed size of one KiB of lines, used to limit prefetching. */
const COMPRESSED_BYTES_PER_KB = 300;
/** The initial size estimate for chunks whose index records no size. */
export const TYPICAL_KB = 1024;
/** The weight of the latest chunk in the moving average of sizes. */
const NEWEST_SIZE_WEIGHT = 1 / 8;

export interface ChunkReadContext {
  readonly chunks: ChunkStore;
  readonly segments: SegmentCatalog;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly select: Select;
  /** A moving average of chunk size, used for chunks whose index records no size. */
  readonly averageSize: { kb: number };
  /** The moving average when the query began. It is fixed because a span's size must not change. */
  readonly defaultKb: number;
}

/** The span of one stored chunk. */
export class StoredChunkSpan implements StoredSpan, ChunkLocation {
  declare readonly tenant: string;
  declare readonly fingerprint: bigint;
  declare readonly ref: ChunkRef;
  declare readonly index: ChunkIndex;
  declare readonly located: LocatedChunks | undefined;
  declare private readonly context: ChunkReadContext;
  declare private fetchedBytes: number;

  constructor(
    context: ChunkReadContext,
    fingerprint: bigint,
    ref: ChunkRef,
    located?: LocatedChunks,
  ) {
    this.tenant = context.select.tenant;
    this.fingerprint = fingerprint;
    this.ref = ref;
    this.index = context.segments;
    this.located = located;
    this.context = context;
    this.fetchedBytes = 0;
  }

  /** The estimated uncompressed size. */
  get lineBytes(): number {
    return 1024 * estimateKb(this.ref, this.context);
  }

  /** The estimated compressed size. */
  get bytes(): number {
    return estimateKb(this.ref, this.context) * COMPRESSED_BYTES_PER_KB;
  }

  get kind(): "stored" {
    return "stored";
  }

  get hasDeletes(): boolean {
    return false;
  }

  get chunk(): this {
    return this;
  }

  get minTime(): bigint {
    return msToNs(this.ref.fromMs);
  }

  /** The index rounds up to the millisecond, so this bound is never too early. */
  get maxTime(): bigint {
    return msToNs(this.ref.throughMs);
  }

  listRefs(): readonly ChunkRef[] {
    return [this.ref];
  }

  heldBytes(): number {
    return this.fetchedBytes;
  }

  async open(selection?: RowSelection): Promise<BlockHandle[]> {
    const { codecs, select } = this.context;
    const data = await this.data(selection);
    return data === undefined ? [] : await openSpan(data, { codecs, stats: select.stats });
  }

  /** Fetches the chunk. An unreadable one yields a warning instead of failing the query. */
  async data(selection?: RowSelection): Promise<SpanData | undefined> {
    const { chunks, clock, averageSize, select } = this.context;
    const { stats, signal } = select;
    const startMs = clock.ticksMs();
    try {
      const blocks = selection?.some(isEmpty) ? await this.#fetchBlocks(selection) : undefined;
      const chunk = blocks ?? (await chunks.getForQuery(this, signal, stats));
      if (stats !== undefined) stats.chunksDownloadMs += clock.ticksMs() - startMs;
      if (chunk === undefined) throw new Corrupt("no such object");
      this.fetchedBytes = chunk.length;
      const name = chunks.formatKey(this);
      if (blocks !== undefined)
        return {
          kind: "chunk",
          name,
          chunk,
          selection: selection!.filter((rows) => !isEmpty(rows)),
        };
      const estimatedKb = Math.max(TYPICAL_KB, this.fetchedBytes / COMPRESSED_BYTES_PER_KB);
      averageSize.kb += NEWEST_SIZE_WEIGHT * (estimatedKb - averageSize.kb);
      return { kind: "chunk", name, chunk, selection };
    } catch (error) {
      warnUnreadable(stats, `chunk ${chunks.formatKey(this)}`, error, this.ref);
      return undefined;
    }
  }

  /** Returns a chunk of only the blocks with selected rows, if that saves enough. */
  async #fetchBlocks(selection: RowSelection): Promise<Uint8Array | undefined> {
    const { chunks, segments, select } = this.context;
    const { stats, signal } = select;
    if (stats === undefined || !FAST_PATHS.blockReads.isEnabled) return undefined;
    const access = { stats, signal };
    const located = this.located ?? segments.findCached(this);
    const table = await located?.blockRanges(access).catch(asUnreadableError);
    if (table === undefined || table instanceof Error) return undefined;
    const wanted = selection.flatMap((rows, block) => (isEmpty(rows) ? [] : block));
    if (wanted.length === 0 || selection.length !== table.blocks.length) return undefined;
    return await chunks.getBlocks(this, table, wanted, access);
  }
}

/** Consecutive chunks of a stream whose rows are adjacent in one row group, as one span. */
export class ChunkRunSpan implements StoredSpan {
  declare readonly located: LocatedChunks;
  declare private readonly context: ChunkReadContext;
  declare private readonly fingerprint: bigint;
  declare private readonly refs: readonly ChunkRef[];
  declare private readonly first: number;
  declare private parts: StoredChunkSpan[] | undefined;

  /** The run's chunks begin at `refs[first]`. */
  constructor(
    context: ChunkReadContext,
    fingerprint: bigint,
    refs: readonly ChunkRef[],
    first: number,
    located: LocatedChunks,
  ) {
    this.located = located;
    this.context = context;
    this.fingerprint = fingerprint;
    this.refs = refs;
    this.first = first;
    this.parts = undefined;
  }

  get kind(): "stored" {
    return "stored";
  }

  get hasDeletes(): boolean {
    return false;
  }

  get minTime(): bigint {
    return this.located.minTime;
  }

  get maxTime(): bigint {
    return this.located.maxTime;
  }

  get lineBytes(): number {
    return 1024 * this.kb;
  }

  get bytes(): number {
    return this.kb * COMPRESSED_BYTES_PER_KB;
  }

  /** A key that names no object, and differs for any other set of chunks. */
  get chunk(): StoredSpan["chunk"] {
    const { context, fingerprint, refs, first, located, kb } = this;
    const { checksum, count, rows: entries } = located;
    const { fromMs } = refs[first]!;
    const { throughMs } = refs[first + count - 1]!;
    const ref = { fromMs, throughMs, checksum, kb, entries };
    return { tenant: context.select.tenant, fingerprint, ref };
  }

  private get kb(): number {
    const { context, refs, first, located } = this;
    let kb = 0;
    for (let index = first; index < first + located.count; index++)
      kb += estimateKb(refs[index]!, context);
    return kb;
  }

  split(): readonly StoredChunkSpan[] {
    const { context, fingerprint, refs, first, located } = this;
    this.parts ??= located
      .split()
      .map(
        (chunk, index) => new StoredChunkSpan(context, fingerprint, refs[first + index]!, chunk),
      );
    return this.parts;
  }

  listRefs(): readonly ChunkRef[] {
    return this.refs.slice(this.first, this.first + this.located.count);
  }

  heldBytes(): number {
    return this.parts?.reduce((sum, part) => sum + part.heldBytes(), 0) ?? 0;
  }

  async open(selection?: RowSelection): Promise<BlockHandle[]> {
    const handles: BlockHandle[] = [];
    let firstBlock = 0;
    for (const part of this.split()) {
      const rows = selection?.slice(firstBlock, firstBlock + part.located!.blocks);
      firstBlock += part.located!.blocks;
      if (!rows?.every(isEmpty)) handles.push(...(await part.open(rows)));
    }
    return handles;
  }

  async data(selection?: RowSelection): Promise<SpanData> {
    const { stats = newScanStats() } = this.context.select;
    const blocks: InMemoryBlock[] = [];
    for (const handle of await this.open(selection)) {
      const { minTime, maxTime, rows, bytes } = handle;
      const content = await readBlockOrWarn(handle, stats);
      if (content !== undefined) blocks.push({ minTime, maxTime, rows, bytes, content });
    }
    return { kind: "held", blocks };
  }
}

function estimateKb({ entries, kb }: ChunkRef, { defaultKb }: ChunkReadContext): number {
  // An entry count of 0 means that the index records no sizes.
  return entries === 0 ? defaultKb : kb;
}

function isEmpty(rows: RowSelection[number]): boolean {
  return rows !== "all" && rows.length === 0;
}
