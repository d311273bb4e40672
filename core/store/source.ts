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
  BlockHandle,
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
  readonly #typical = { kb: TYPICAL_KB };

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
    const reader = this.#reader(select);
    for (const { stream, chunks } of found) {
      streams.push({ stream, spans: chunks.map((ref) => new ChunkSpan(reader, stream, ref)) });
      if (streams.length % 256 === 0) await pacer.step();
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
    const reader = this.#reader(select);
    return refs.map((ref) => new ChunkSpan(reader, stream, ref));
  }

  #reader(select: Select): ChunkReader {
    return { ...this.#parts, select, typical: this.#typical };
  }
}

interface ChunkReader extends StoreParts {
  readonly select: Select;
  /** A running estimate, for chunks whose index has no size. */
  readonly typical: { kb: number };
}

/** A query creates one for each of thousands of chunks and prunes most, so nothing is computed ahead. */
class ChunkSpan implements Span, ChunkPlace {
  readonly tenant: string;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
  readonly index: ChunkIndex | undefined;
  readonly bytes: number;
  readonly lineBytes: number;
  readonly #reader: ChunkReader;
  #held = 0;

  constructor(reader: ChunkReader, stream: StreamId, ref: ChunkRef) {
    const kb = ref.entries === 0 ? Math.ceil(reader.typical.kb) : ref.kb;
    this.tenant = reader.select.tenant;
    this.fingerprint = stream.fingerprint;
    this.ref = ref;
    this.index = reader.segments;
    this.bytes = kb * PACKED_PER_KB;
    this.lineBytes = 1024 * kb;
    this.#reader = reader;
  }

  get stored(): this {
    return this;
  }

  get minTime(): bigint {
    return nsOf(this.ref.fromMs);
  }

  /** The index rounds up to the millisecond, so this bound is never too early. */
  get maxTime(): bigint {
    return nsOf(this.ref.throughMs);
  }

  held(): number {
    return this.#held;
  }

  async open(selection?: RowSelection): Promise<BlockHandle[]> {
    const { codecs, select } = this.#reader;
    const data = await this.data(selection);
    return data === undefined ? [] : await openSpan(data, { codecs, stats: select.stats });
  }

  /** The chunk's bytes. One bad object costs its own lines, not the query: the answer names it. */
  async data(selection?: RowSelection): Promise<SpanData | undefined> {
    const { chunks, clock, typical, select } = this.#reader;
    const { stats, signal } = select;
    const started = clock.ticksMs();
    try {
      const object = await chunks.get(this, signal, stats);
      if (stats !== undefined) stats.chunksDownloadMs += clock.ticksMs() - started;
      if (object === undefined) throw new Corrupt("no such object");
      this.#held = object.chunk.length;
      typical.kb += (Math.max(TYPICAL_KB, this.#held / PACKED_PER_KB) - typical.kb) / 8;
      return { kind: "chunk", name: chunks.keyOf(this), chunk: object.chunk, selection };
    } catch (error) {
      if (!(error instanceof Corrupt || error instanceof Away)) throw error;
      if (stats !== undefined) {
        const isAway = error instanceof Away;
        addWarning(stats, isAway ? error.message : `chunk ${chunks.keyOf(this)}: ${error.message}`);
      }
      return undefined;
    }
  }
}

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
