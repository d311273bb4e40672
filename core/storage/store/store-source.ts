/**
 * A LogSource that reads from a bucket. It looks up chunks in the index and returns each as a span:
 * a handle that downloads the chunk when it is opened.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { checkPassSize, filterPass } from "../../lib/labels/stream-pass.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { LimitExceeded } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  Span,
  StoredSpan,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import type { Meter } from "../../ports/meter.ts";
import type { IndexedSeries } from "../tsdb/series-cache.ts";
import type { ChunkStore } from "./chunks/chunk-store.ts";
import { estimateVolume, SMALL_BYTES } from "./index/estimate-volume.ts";
import { type Indexes, indexWindow, type SeriesSelect } from "./index/index-lookup.ts";
import type { Lookup, Sample, SegmentCatalog } from "./segments/catalog.ts";
import { ChunkPruner } from "./segments/chunk-pruner.ts";
import type { SegmentFinder } from "./segments/finder.ts";
import {
  type ChunkReadContext,
  ChunkRunSpan,
  StoredChunkSpan,
  TYPICAL_KB,
} from "./stored-spans.ts";

/**
 * A log query looks up its chunks in the segments as it goes, because it may end early. Only this
 * much, in KiB of lines, is looked up at once for the sake of runs.
 */
const MAX_EARLY_LOOKUP_KB = 1 << 20;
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
  /** All spans of a listing share one, also if they are created one by one. */
  readonly #contexts = new WeakMap<Select, ChunkReadContext>();

  constructor(options: StoreSourceOptions) {
    this.#options = options;
    this.#pruner = new ChunkPruner(options.segments);
  }

  async streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    const { limits, meter, clock, segments } = this.#options;
    const samples: Sample[] = [];
    const { wants, pass } = select;
    let skippedChunks = 0;
    const onOtherPasses = (chunks: number) => void (skippedChunks += chunks);
    const filter = { ...(wants && { wants }), ...(pass && { pass }), onOtherPasses };
    const all = await this.#findSeries({ ...select, filter }, samples, hints);
    const { maxChunksPerQuery } = limits.forTenant(select.tenant);
    // Statistics and errors must not reveal the streams that a label policy hides.
    const wanted = wants ? all.filter(({ stream }) => wants(stream)) : all;
    // The limit is on the chunks of all passes.
    const count = countChunks(wanted) + skippedChunks;
    meter.observe("loki_chunk_store_chunks_per_query", count);
    if (maxChunksPerQuery > 0 && count > maxChunksPerQuery) {
      throw new LimitExceeded(
        "max_chunks_per_query",
        `the query would fetch too many chunks (${count} > max_chunks_per_query ${maxChunksPerQuery}): ` +
          "narrow the time range or the selector",
      );
    }
    const found = filterPass(wanted, pass, ({ stream }) => stream);
    checkPassSize(found.length, pass);
    if (select.stats !== undefined) select.stats.chunksRef += countChunks(found);
    const pacer = new Pacer(clock, select.signal);
    const streams: StreamSpans[] = [];
    const context = this.#getReadContext(select);
    if (this.#joinsChunks(found, select, hints)) {
      const { tenant, stats, signal } = select;
      await segments.openFor(samples, { tenant, stats: stats!, signal, purpose: "columns" });
      return await this.#joinChunks(found, context);
    }
    for (const { stream, chunks } of found) {
      const { fingerprint } = stream;
      streams.push({
        stream,
        spans: chunks.map((ref) => new StoredChunkSpan(context, fingerprint, ref)),
      });
      if (streams.length % STREAMS_PER_STEP === 0) await pacer.step();
    }
    return streams;
  }

  #joinsChunks(found: readonly IndexedSeries[], select: Select, hints: ReadHints = {}): boolean {
    const { isEnabled, thresholds } = FAST_PATHS.chunkRuns;
    const { fromMs, throughMs } = indexWindow(select);
    if (!isEnabled || !hints.allowsRuns || throughMs - fromMs < thresholds.minRangeMs) return false;
    if (select.stats === undefined || !this.#options.segments.isEnabled) return false;
    if (hints.locatesChunks) return true;
    let kb = 0;
    for (const { chunks } of found) for (const ref of chunks) kb += ref.kb;
    return kb <= MAX_EARLY_LOOKUP_KB;
  }

  /** Returns spans that are located in the segments, and as few as possible. */
  async #joinChunks(wanted: readonly IndexedSeries[], context: ChunkReadContext) {
    const { segments, select } = context;
    const { tenant, stats, signal } = select;
    const streams = new Array<StreamSpans>(wanted.length);
    let incomplete = Array.from(wanted.keys());
    await segments.search({ tenant, stats: stats!, signal, purpose: "columns" }, (finder) => {
      incomplete = incomplete.filter((position) => {
        const spans: Span[] = [];
        streams[position] = { stream: wanted[position]!.stream, spans };
        return !addLocatedSpans(wanted[position]!, finder, context, spans);
      });
    });
    // The caller looks up the other chunks again, which counts them.
    let unlocated = 0;
    for (const position of incomplete)
      for (const span of streams[position]!.spans) if (!(span as StoredSpan).located) unlocated++;
    segments.countLookups(countChunks(wanted) - unlocated, 0);
    return streams;
  }

  /** Adds a chunk of each index file to `samples`, if it may be looked up in the segments. */
  #findSeries(
    select: SeriesSelect,
    samples: Sample[],
    { groupFilter, locatesChunks, allowsRuns }: ReadHints = {},
  ): Promise<IndexedSeries[]> {
    const { indexes, segments } = this.#options;
    const { wants, tenant, stats, signal } = select;
    const isCertain = groupFilter !== undefined || locatesChunks;
    if (stats === undefined || !segments.isEnabled || !(isCertain || allowsRuns))
      return indexes.series(select);
    const lookup: Lookup = { tenant, stats, signal, purpose: groupFilter ? "ids" : "columns" };
    const sampling: SeriesSelect = {
      ...select,
      onDays: (days) => isCertain && segments.prefetchListings(days, lookup),
      onSample: (fingerprint, ref) => {
        samples.push({ fingerprint, ref });
        if (isCertain) segments.prefetch({ fingerprint, ref }, lookup);
      },
    };
    if (groupFilter === undefined) return indexes.series(sampling);
    const request = { groupFilter, wants, tenant, stats, signal, window: indexWindow(select) };
    return indexes.chosenSeries(sampling, async (selections) => {
      // The samples are used up here, because most of their segments will be ruled out.
      await segments.openFor(samples.splice(0), lookup);
      return await this.#pruner.prune(selections, request);
    });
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
    return new StoredChunkSpan(this.#getReadContext(select), stream.fingerprint, ref);
  }

  /** Creates the spans of chunks that another process has listed, in the order of `found`. */
  async locatedSpans(select: Select, found: readonly IndexedSeries[]): Promise<StreamSpans[]> {
    const context = this.#getReadContext(select);
    if (this.#options.segments.isEnabled) return await this.#joinChunks(found, context);
    return found.map(({ stream, chunks }) => ({
      stream,
      spans: chunks.map((ref) => new StoredChunkSpan(context, stream.fingerprint, ref)),
    }));
  }

  #getReadContext(select: Select): ChunkReadContext {
    let context = this.#contexts.get(select);
    if (context === undefined) {
      const averageSize = this.#averageSize;
      context = { ...this.#options, select, averageSize, defaultKb: Math.ceil(averageSize.kb) };
      this.#contexts.set(select, context);
    }
    return context;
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

/**
 * Appends the spans of a series, and returns whether all are located. A chunk that overlaps another
 * stays by itself, because replicas are recognized by the digests of single chunks.
 */
function addLocatedSpans(
  { stream: { fingerprint }, chunks }: IndexedSeries,
  finder: SegmentFinder,
  context: ChunkReadContext,
  spans: Span[],
): boolean {
  let isComplete = true;
  let latestEndMs = -Infinity;
  /** The chunks from the current one to before this one overlap no other. */
  let isolatedEnd = 0;
  for (let index = 0; index < chunks.length;) {
    if (isolatedEnd <= index && chunks[index]!.fromMs > latestEndMs) {
      isolatedEnd = index;
      while (chunks[isolatedEnd]!.throughMs < (chunks[isolatedEnd + 1]?.fromMs ?? Infinity))
        if (++isolatedEnd === chunks.length) break;
    }
    const located = finder.findRun(fingerprint, chunks, index, isolatedEnd);
    if (located === undefined || located.count === 1) {
      spans.push(new StoredChunkSpan(context, fingerprint, chunks[index]!, located));
    } else {
      spans.push(new ChunkRunSpan(context, fingerprint, chunks, index, located));
      FAST_PATHS.chunkRuns.uses++;
    }
    isComplete &&= located !== undefined;
    index += located?.count ?? 1;
    latestEndMs = Math.max(latestEndMs, chunks[index - 1]!.throughMs);
  }
  return isComplete;
}
