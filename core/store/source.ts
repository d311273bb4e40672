/** What is in a bucket, as a LogSource: the index says which chunks there are, each of them is a span. */

import { Pacer } from "../concurrency/pacer.ts";
import { compileMatcher } from "../labels/matcher.ts";
import type { StreamId } from "../model/block.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import { Away, Corrupt, LimitExceeded } from "../model/errors.ts";
import type { LimitsOf } from "../model/limits.ts";
import { addWarning } from "../model/stats.ts";
import { msOf, nsOf } from "../model/time.ts";
import type { ChunkIndex } from "../ports/chunk-index.ts";
import type { Clock } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type {
  LogSource,
  RowSelection,
  Select,
  Span,
  SpanData,
  StreamSpans,
  StreamVolume,
} from "../ports/log-source.ts";
import type { Meter } from "../ports/meter.ts";
import type { ChunkStore } from "./chunks/chunks.ts";
import { LOOKED_AT_MAX, SmallChunks } from "./chunks/small-chunks.ts";
import type { Indexes, IndexQuery } from "./index/indexes.ts";
import { weigh } from "./index/weigh.ts";
import { openSpan } from "./open-span.ts";
import type { ChunkPlace } from "./sink.ts";

/** Bytes that a chunk object takes for each KiB of lines, for bounding what is fetched ahead. */
const PACKED_PER_KB = 300;
/** What a chunk is taken to hold whose index does not say it, until some have been fetched. */
const TYPICAL_KB = 1024;

export interface StoreParts {
  readonly chunks: ChunkStore;
  readonly indexes: Indexes;
  readonly segments?: ChunkIndex | undefined;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly limits: LimitsOf;
  readonly meter?: Meter;
}

export class StoreSource implements LogSource {
  readonly #parts: StoreParts;
  readonly #small: SmallChunks;
  #typicalKb = TYPICAL_KB;

  constructor(parts: StoreParts) {
    this.#parts = parts;
    this.#small = new SmallChunks(parts.chunks);
  }

  async streams(select: Select): Promise<StreamSpans[]> {
    const found = await this.#parts.indexes.series(queryOf(select));
    const { maxChunksPerQuery } = this.#parts.limits.of(select.tenant);
    const count = found.reduce((sum, { chunks }) => sum + chunks.length, 0);
    if (select.stats !== undefined) select.stats.chunksRef += count;
    this.#parts.meter?.observe("loki_chunk_store_chunks_per_query", count);
    if (maxChunksPerQuery > 0 && count > maxChunksPerQuery) {
      throw new LimitExceeded(
        "max_chunks_per_query",
        `the query would fetch too many chunks (${count} > max_chunks_per_query ${maxChunksPerQuery}): ` +
          "narrow the time range or the selector",
      );
    }
    const pacer = new Pacer(this.#parts.clock, select.signal);
    const streams: StreamSpans[] = [];
    for (const { stream, chunks } of found) {
      streams.push({ stream, spans: chunks.map((ref) => this.#span(select, stream, ref)) });
      const turn = pacer.step();
      if (turn !== undefined) await turn;
    }
    return streams;
  }

  labelNames(select: Select): Promise<string[]> {
    return this.#parts.indexes.labelNames(queryOf(select));
  }

  labelValues(select: Select, name: string): Promise<string[]> {
    return this.#parts.indexes.labelValues(queryOf(select), name);
  }

  series(select: Select): Promise<StreamId[]> {
    return this.#parts.indexes.streams(queryOf(select));
  }

  async volume(select: Select): Promise<StreamVolume[]> {
    const { tenant, signal, wholeKb } = select;
    const query = queryOf(select);
    const volumes = await this.#parts.indexes.volumes(query);
    let count = 0;
    for (const { chunks } of volumes) count += chunks;
    if (count > LOOKED_AT_MAX) return volumes;
    const found = await this.#parts.indexes.series({ ...query, sized: true });
    const exact = found.map((series) => this.#small.exact(series, { tenant, signal, wholeKb }));
    return (await Promise.all(exact)).map(({ stream, chunks }) => {
      return { stream, ...weigh(chunks, query) };
    });
  }

  /** Chunks of a stream, whether the index names them or not. */
  spans(select: Select, stream: StreamId, refs: readonly ChunkRef[]): Span[] {
    if (select.stats !== undefined) select.stats.chunksRef += refs.length;
    return refs.map((ref) => this.#span(select, stream, ref));
  }

  #span(select: Select, { fingerprint }: StreamId, ref: ChunkRef): Span {
    let held = 0;
    const kb = ref.entries === 0 ? Math.ceil(this.#typicalKb) : ref.kb;
    const stored = { tenant: select.tenant, fingerprint, ref, index: this.#parts.segments };
    const data = async (selection?: RowSelection) => {
      const found = await this.#fetch(select, stored);
      if (found === undefined) return undefined;
      held = found.chunk.length;
      this.#typicalKb += (Math.max(TYPICAL_KB, held / PACKED_PER_KB) - this.#typicalKb) / 8;
      return { ...found, selection };
    };
    return {
      stored,
      minTime: nsOf(ref.fromMs),
      // The index rounds up to the millisecond, so this bound is never too early.
      maxTime: nsOf(ref.throughMs),
      bytes: kb * PACKED_PER_KB,
      lineBytes: 1024 * kb,
      held: () => held,
      open: async (selection) => {
        const found = await data(selection);
        const options = { codecs: this.#parts.codecs, stats: select.stats };
        return found === undefined ? [] : await openSpan(found, options);
      },
      data,
    };
  }

  /** The chunk's bytes. One bad object costs its own lines, not the query: the answer names it. */
  async #fetch({ stats, signal }: Select, place: ChunkPlace): Promise<StoredSpan | undefined> {
    const { chunks, clock } = this.#parts;
    const started = clock.ticksMs();
    try {
      const object = await chunks.get(place, signal, stats);
      if (stats !== undefined) stats.chunksDownloadMs += clock.ticksMs() - started;
      if (object === undefined) throw new Corrupt("no such object");
      return { kind: "chunk", name: chunks.keyOf(place), chunk: object.chunk };
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Away)) throw error;
      if (stats !== undefined) {
        const isAway = error instanceof Away;
        addWarning(
          stats,
          isAway ? error.message : `chunk ${chunks.keyOf(place)}: ${error.message}`,
        );
      }
      return undefined;
    }
  }
}

type StoredSpan = Extract<SpanData, { kind: "chunk" }>;

function queryOf(select: Select): IndexQuery {
  const { tenant, matchers, from, through, stats, wholeKb = false, uploadedOnly = false } = select;
  return {
    tenant,
    wholeKb,
    uploadedOnly,
    matchers: matchers.map(compileMatcher),
    fromMs: msOf(from),
    // Index bounds exclude their end: one more millisecond keeps what shares the last one.
    throughMs: msOf(through) + 1,
    warn: (text) => {
      if (stats !== undefined) addWarning(stats, text);
    },
  };
}
