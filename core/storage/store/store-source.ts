/**
 * A LogSource that reads from a bucket. It looks up chunks in the index and returns each as a span:
 * a handle that downloads the chunk when it is opened.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt, LimitExceeded } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import { msToNs } from "../../model/time.ts";
import type { ChunkIndex } from "../../ports/chunk-index.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  BlockHandle,
  LogSource,
  ReadHints,
  RowSelection,
  Select,
  Span,
  SpanData,
  StoredSpan,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import type { Meter } from "../../ports/meter.ts";
import type { IndexedSeries } from "../tsdb/series-cache.ts";
import type { ChunkStore } from "./chunks/chunk-store.ts";
import { estimateVolume, SMALL_BYTES } from "./index/estimate-volume.ts";
import { type Indexes, indexWindow } from "./index/index-lookup.ts";
import { openSpan } from "./open-span.ts";
import type { SegmentCatalog } from "./segments/catalog.ts";
import { ChunkPruner } from "./segments/chunk-pruner.ts";
import type { ChunkLocation } from "./sink.ts";
import { warnUnreadable } from "./unreadable.ts";

/** The estimated compressed size of one KiB of lines, used to limit prefetching. */
const COMPRESSED_BYTES_PER_KB = 300;
/** The initial size estimate for chunks whose index records no size. */
const TYPICAL_KB = 1024;
/** The weight of the latest chunk in the moving average of sizes. */
const NEWEST_SIZE_WEIGHT = 1 / 8;
/** The number of streams that are listed between chances to yield to the event loop. */
const STREAMS_PER_STEP = 256;
/**
 * For results with at most this many chunks, volumes use the exact sizes of small chunks. With
 * more, the index's rounding errors average out.
 */
const MAX_CHUNKS_FOR_EXACT_SIZES = 64;

interface StoreSourceOptions {
  readonly chunks: ChunkStore;
  readonly indexes: Indexes;
  readonly segments: SegmentCatalog;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly limits: LimitsProvider;
  readonly meter: Meter;
}

export class StoreSource implements LogSource {
  readonly #options: StoreSourceOptions;
  readonly #pruner: ChunkPruner;
  readonly #averageSize = { kb: TYPICAL_KB };

  constructor(options: StoreSourceOptions) {
    this.#options = options;
    this.#pruner = new ChunkPruner(options.segments);
  }

  async streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    const { limits, meter, clock } = this.#options;
    const found = await this.#findSeries(select, hints);
    const { maxChunksPerQuery } = limits.forTenant(select.tenant);
    // Statistics and errors must not reveal the streams that a label policy hides.
    const { wants } = select;
    const count = countChunks(wants ? found.filter(({ stream }) => wants(stream)) : found);
    if (select.stats !== undefined) select.stats.chunksRef += count;
    meter.observe("loki_chunk_store_chunks_per_query", count);
    if (maxChunksPerQuery > 0 && count > maxChunksPerQuery) {
      throw new LimitExceeded(
        "max_chunks_per_query",
        `the query would fetch too many chunks (${count} > max_chunks_per_query ${maxChunksPerQuery}): ` +
          "narrow the time range or the selector",
      );
    }
    const pacer = new Pacer(clock, select.signal);
    const streams: StreamSpans[] = [];
    const context = this.#createReadContext(select);
    for (const { stream, chunks } of found) {
      streams.push({
        stream,
        spans: chunks.map((ref) => new StoredChunkSpan(context, stream, ref)),
      });
      if (streams.length % STREAMS_PER_STEP === 0) await pacer.step();
    }
    return streams;
  }

  #findSeries(
    select: Select,
    { groupFilter, locatesChunks }: ReadHints = {},
  ): Promise<IndexedSeries[]> {
    const { indexes, segments } = this.#options;
    const { wants, tenant, stats, signal } = select;
    if (stats === undefined) return indexes.series(select);
    const onSample = (ref: ChunkRef) => segments.prefetch({ tenant, ref }, { stats, signal });
    const prefetching = { ...select, onSample };
    if (groupFilter === undefined) return indexes.series(locatesChunks ? prefetching : select);
    const request = { groupFilter, wants, tenant, stats, signal, window: indexWindow(select) };
    return indexes.chosenSeries(prefetching, (selections) =>
      this.#pruner.prune(selections, request),
    );
  }

  labelNames(select: Select): Promise<string[]> {
    return this.#options.indexes.labelNames(select);
  }

  labelValues(select: Select, name: string): Promise<string[]> {
    return this.#options.indexes.labelValues(select, name);
  }

  series(select: Select): Promise<StreamId[]> {
    return this.#options.indexes.streams(select);
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    let found = await this.#options.indexes.series(select, "sizes");
    if (countChunks(found) <= MAX_CHUNKS_FOR_EXACT_SIZES) {
      found = await Promise.all(found.map((series) => this.#withExactSizes(series, select)));
    }
    const window = { ...indexWindow(select), wholeKb: select.wholeKb };
    return found.map((series) => {
      const { chunks, entries, bytes } = estimateVolume(series.chunks, window);
      return { stream: series.stream, chunks, entries, bytes };
    });
  }

  /** Creates a span for a chunk, which need not be indexed yet. */
  span(select: Select, stream: StreamId, ref: ChunkRef): Span {
    if (select.stats !== undefined) select.stats.chunksRef++;
    return new StoredChunkSpan(this.#createReadContext(select), stream, ref);
  }

  #createReadContext(select: Select): ChunkReadContext {
    const averageSize = this.#averageSize;
    return { ...this.#options, select, averageSize, defaultKb: Math.ceil(averageSize.kb) };
  }

  /**
   * Replaces the indexed sizes of small chunks with exact ones. The index rounds to whole KiB,
   * which can zero or double a small stream's size.
   */
  async #withExactSizes({ stream, chunks }: IndexedSeries, { tenant, signal, wholeKb }: Select) {
    const sized = chunks.map(async (ref) => {
      if (ref.kb * 1024 >= SMALL_BYTES || (wholeKb && ref.kb > 0)) return ref;
      const location = { tenant, fingerprint: stream.fingerprint, ref };
      return { ...ref, kb: await this.#options.chunks.exactKb(location, signal) };
    });
    return { stream, chunks: await Promise.all(sized) };
  }
}

function countChunks(found: readonly IndexedSeries[]): number {
  return found.reduce((sum, { chunks }) => sum + chunks.length, 0);
}

interface ChunkReadContext extends StoreSourceOptions {
  readonly select: Select;
  /** A moving average of chunk size, used for chunks whose index records no size. */
  readonly averageSize: { kb: number };
  /** The moving average when the query began. It is fixed because a span's size must not change. */
  readonly defaultKb: number;
}

/**
 * The span of one stored chunk. A query creates thousands and prunes most, so properties are
 * computed lazily. `declare` avoids emitting field initializers, which are slow before the JIT
 * compiles them.
 */
class StoredChunkSpan implements StoredSpan, ChunkLocation {
  declare readonly tenant: string;
  declare readonly fingerprint: bigint;
  declare readonly ref: ChunkRef;
  declare readonly index: ChunkIndex;
  declare private readonly context: ChunkReadContext;
  declare private fetchedBytes: number;

  constructor(context: ChunkReadContext, stream: StreamId, ref: ChunkRef) {
    this.tenant = context.select.tenant;
    this.fingerprint = stream.fingerprint;
    this.ref = ref;
    this.index = context.segments;
    this.context = context;
    this.fetchedBytes = 0;
  }

  /** The estimated uncompressed size. */
  get lineBytes(): number {
    // An entry count of 0 means that the index records no sizes.
    return 1024 * (this.ref.entries === 0 ? this.context.defaultKb : this.ref.kb);
  }

  /** The estimated compressed size. */
  get bytes(): number {
    return (this.lineBytes / 1024) * COMPRESSED_BYTES_PER_KB;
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
      const object = await chunks.get(this, signal, stats);
      if (stats !== undefined) stats.chunksDownloadMs += clock.ticksMs() - startMs;
      if (object === undefined) throw new Corrupt("no such object");
      this.fetchedBytes = object.chunk.length;
      const estimatedKb = Math.max(TYPICAL_KB, this.fetchedBytes / COMPRESSED_BYTES_PER_KB);
      averageSize.kb += NEWEST_SIZE_WEIGHT * (estimatedKb - averageSize.kb);
      return { kind: "chunk", name: chunks.formatKey(this), chunk: object.chunk, selection };
    } catch (error) {
      warnUnreadable(stats, `chunk ${chunks.formatKey(this)}`, error);
      return undefined;
    }
  }
}
