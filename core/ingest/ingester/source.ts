/**
 * Lets queries read the ingester's in-memory chunks through `LogSource`, the interface that the
 * object store also offers them. Each method takes a `Select`, which names the tenant, the label
 * matchers and the time range. `streams` returns handles for reading lines. The other methods serve
 * the label, series and volume endpoints without reading any lines.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import { checkPassSize, filterPass } from "../../lib/labels/stream-pass.ts";
import type { StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type {
  LogSource,
  ReadHints,
  Select,
  Span,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import { estimateVolume } from "../../storage/store/index/estimate-volume.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";
import { ChunkSpan } from "./chunk-span.ts";
import type { Ingester } from "./ingester.ts";
import type { Instance } from "./instance.ts";
import { IngesterRunListing } from "./run-listing.ts";
import { SegmentMatches } from "./segment-matches.ts";
import type { MemChunk, Stream } from "./stream.ts";
import {
  type InnerRange,
  roundSizeLikeIndex,
  summaryIfWithin,
  toInnerRange,
} from "./stream-summary.ts";

/**
 * Above this many streams per label value, probing each value is cheaper than scanning all streams.
 */
const STREAMS_PER_VALUE = 4;
/** The number of streams that are listed between chances to yield to the event loop. */
const STREAMS_PER_STEP = 256;
/** The memory of a listed stream with its span, and with its direct run in the index scan. */
const SCANNED_STREAM_BYTES = 200;

export class IngesterSource implements LogSource {
  readonly #ingester: Ingester;

  constructor(ingester: Ingester) {
    this.#ingester = ingester;
  }

  async streams(select: Select, hints: ReadHints = {}): Promise<StreamSpans[]> {
    const instance = this.#ingester.find(select.tenant);
    if (instance === undefined) return [];
    const { clock, codecs } = this.#ingester.deps;
    const pacer = new Pacer(clock, select.signal);
    const streams = selectStreams(instance, select);
    // A query that allows no runs does not use the index.
    if (hints.allowsRuns) await this.#ingester.liveIndex?.catchUp(instance, streams, select);
    const searchGroup = hints.groupFilter?.(new Set(instance.index.names()));
    const matches = searchGroup && new SegmentMatches(searchGroup, select);
    const { directRuns } = hints;
    const runListing =
      directRuns && streams.length >= directRuns.minStreams
        ? new IngesterRunListing(select, directRuns.maxChunkRows, codecs)
        : undefined;
    const found: StreamSpans[] = [];
    // A chunk may leave memory while this loop yields. Its lines are not missed, because it is then
    // in the store, which is queried afterwards.
    for (let first = 0; first < streams.length; first += STREAMS_PER_STEP) {
      await pacer.step();
      const batch = streams.slice(first, first + STREAMS_PER_STEP);
      await matches?.search(batch, pacer);
      const countBefore = found.length;
      addSpans(found, batch, { select, codecs, matches, runListing });
      select.memory?.reserve(SCANNED_STREAM_BYTES * (found.length - countBefore));
    }
    const hasLinesInRange = found.length > 0 || matches?.hasSearched;
    if (hasLinesInRange) this.#ingester.liveIndex?.noteQuery(instance);
    return found;
  }

  async labelNames(select: Select): Promise<string[]> {
    const innerRange = toInnerRange(select);
    const index = this.#ingester.find(select.tenant)?.index;
    if (index !== undefined && select.matchers.length === 0) {
      return index
        .names()
        .filter((name) => anyValueOverlaps(index.postings(name), select, innerRange));
    }
    const names = new Set<string>();
    let lastLabels: Labels = [];
    for (const stream of this.#findMatchingStreams(select)) {
      // Consecutive streams usually have the same names, which makes further checks unnecessary.
      if (haveSameNames(lastLabels, stream.labels) || !streamOverlaps(stream, select, innerRange))
        continue;
      lastLabels = stream.labels;
      for (const [name] of lastLabels) names.add(name);
    }
    return sortByBytes([...names]);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    const innerRange = toInnerRange(select);
    const index = this.#ingester.find(select.tenant)?.index;
    if (index !== undefined && select.matchers.length === 0) {
      const groups = index.sortedPostings(name);
      if (groups.length * STREAMS_PER_VALUE < index.size) {
        return listValues(groups.filter((group) => valueOverlaps(group, select, innerRange)));
      }
      // Scans in insertion order for memory locality.
      const outOfRange = new Set<Stream>();
      for (const stream of index.values())
        if (!streamOverlaps(stream, select, innerRange)) outOfRange.add(stream);
      if (outOfRange.size === 0) return listValues(groups);
      return listValues(groups.filter(([, streams]) => !isSubset(streams, outOfRange)));
    }
    const values = new Set<string>();
    for (const stream of this.#findMatchingStreams(select)) {
      if (streamOverlaps(stream, select, innerRange)) values.add(labelValue(stream.labels, name));
    }
    // The empty value comes from streams that lack the label.
    values.delete("");
    return sortByBytes([...values]);
  }

  async series(select: Select): Promise<StreamId[]> {
    const innerRange = toInnerRange(select);
    const found: StreamId[] = [];
    for (const stream of this.#findMatchingStreams(select)) {
      if (streamOverlaps(stream, select, innerRange)) found.push(stream);
    }
    return found;
  }

  /** Counts only unflushed chunks, because the store reports the flushed ones. */
  async volume(select: Select): Promise<StreamVolume[]> {
    const volumes: StreamVolume[] = [];
    const { from, through, wholeKb = false } = select;
    const bounds = { fromMs: nsToMs(from), throughMs: nsToMs(through) + 1, wholeKb };
    const innerRange = toInnerRange(select);
    for (const stream of this.#findMatchingStreams(select)) {
      const summary = summaryIfWithin(stream, innerRange);
      if (summary !== undefined) {
        if (summary.chunks > 0) volumes.push(summary);
        continue;
      }
      let chunks = 0;
      let entries = 0;
      let bytes = 0;
      for (const chunk of stream.chunks) {
        const { builder } = chunk;
        if (chunk.flushedMs !== undefined || builder.rows === 0) continue;
        const { minTime, maxTime } = builder.bounds();
        if (maxTime < from || minTime >= through) continue;
        const isWhole = minTime >= from && maxTime < through;
        const size = builder.uncompressedSize;
        // A chunk that lies entirely within the range needs no estimate.
        const share = isWhole
          ? { entries: builder.rows, bytes: roundSizeLikeIndex(size) }
          : estimateVolume([toIndexEntry(chunk)], bounds);
        chunks++;
        entries += share.entries;
        bytes += share.bytes;
      }
      if (chunks > 0) volumes.push({ stream, chunks, entries, bytes });
    }
    return volumes;
  }

  #findMatchingStreams({ tenant, matchers }: Select): Iterable<Stream> {
    return this.#ingester.find(tenant)?.index.select(matchers) ?? [];
  }
}

/** Returns the streams that a scan wants now. Throws TooManyStreams. */
export function selectStreams({ index }: Instance, { matchers, wants, pass }: Select): Stream[] {
  const inPass = filterPass(index.list(matchers), pass, (stream) => stream);
  const streams = wants === undefined ? inPass : inPass.filter(wants);
  checkPassSize(streams.length, pass);
  return streams;
}

interface Listing {
  readonly select: Select;
  readonly codecs: Codecs;
  readonly matches: SegmentMatches | undefined;
  readonly runListing: IngesterRunListing | undefined;
}

/** Appends to `found` the streams that have spans in the query's range. */
function addSpans(
  found: StreamSpans[],
  streams: readonly Stream[],
  { select, codecs, matches, runListing }: Listing,
): void {
  const directChunks = runListing?.chooseChunks(streams);
  for (let index = 0; index < streams.length; index++) {
    const stream = streams[index]!;
    let spans: Span[] | undefined;
    const { chunks } = stream;
    for (let position = 0; position < chunks.length; position++) {
      const chunk = chunks[position]!;
      if (matches?.rulesOut(chunk)) continue;
      const added =
        chunk === directChunks?.[index]
          ? runListing!.listSpans(chunk)
          : listSnapshot(chunk, select, codecs);
      if (added === undefined) continue;
      // Most streams have one span, and an array literal allocates no spare room.
      if (spans === undefined) spans = added;
      else spans.push(...added);
      if (select.stats !== undefined) select.stats.ingesterChunks++;
    }
    if (spans !== undefined) found.push({ stream, spans });
  }
}

function listSnapshot(chunk: MemChunk, select: Select, codecs: Codecs): Span[] | undefined {
  const span = ChunkSpan.create(chunk, select, codecs);
  return span && [span];
}

function haveSameNames(a: Labels, b: Labels): boolean {
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index++) if (a[index]![0] !== b[index]![0]) return false;
  return true;
}

function listValues(groups: readonly (readonly [string, unknown])[]): string[] {
  return groups.map(([value]) => value);
}

function isSubset(streams: Iterable<Stream>, others: ReadonlySet<Stream>): boolean {
  for (const stream of streams) if (!others.has(stream)) return false;
  return true;
}

function anyValueOverlaps(
  values: Iterable<readonly [string, Iterable<Stream>]>,
  select: Select,
  innerRange: InnerRange,
): boolean {
  for (const value of values) if (valueOverlaps(value, select, innerRange)) return true;
  return false;
}

/** Whether any stream with this value overlaps the range. Usually the first does. */
function valueOverlaps(
  [, streams]: readonly [string, Iterable<Stream>],
  select: Select,
  innerRange: InnerRange,
): boolean {
  for (const stream of streams) if (streamOverlaps(stream, select, innerRange)) return true;
  return false;
}

function streamOverlaps(stream: Stream, select: Select, innerRange: InnerRange): boolean {
  // Fast path: the whole stream usually lies within the range.
  if (summaryIfWithin(stream, innerRange) !== undefined) return true;
  for (const chunk of stream.chunks) if (chunkOverlapsInMs(chunk, select)) return true;
  return false;
}

/**
 * Whether a chunk overlaps the range at millisecond precision, like the index. Nanoseconds would be
 * too strict: Grafana truncates a line's timestamp to milliseconds when it requests that line's
 * labels.
 */
function chunkOverlapsInMs({ builder }: MemChunk, { from, through }: Select): boolean {
  if (builder.rows === 0) return false;
  const { minTime, maxTime } = builder.bounds();
  return nsToMsCeil(maxTime) >= nsToMs(from) && nsToMs(minTime) < nsToMsCeil(through);
}

/** Returns the chunk's index entry, without rounding the size of a small chunk. */
function toIndexEntry({ builder }: MemChunk) {
  const { minTime, maxTime } = builder.bounds();
  const kb = roundSizeLikeIndex(builder.uncompressedSize) / 1024;
  return { fromMs: nsToMs(minTime), throughMs: nsToMsCeil(maxTime), kb, entries: builder.rows };
}
