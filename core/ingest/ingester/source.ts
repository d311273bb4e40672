/**
 * Lets queries read the ingester's unflushed chunks through `LogSource`, the interface that the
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
import type {
  LogSource,
  ReadHints,
  Select,
  Span,
  StreamSpans,
  StreamVolume,
} from "../../ports/log-source.ts";
import { roundToKb } from "../../storage/chunk/layout.ts";
import { estimateVolume, SMALL_BYTES } from "../../storage/store/index/estimate-volume.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";
import type { SpanLister } from "../recent/listing.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { Ingester } from "./ingester.ts";
import type { Instance } from "./instance.ts";

/**
 * Above this many streams per label value, probing each value is cheaper than scanning all streams.
 */
const STREAMS_PER_VALUE = 4;
/** The number of streams that are listed between chances to yield to the event loop. */
const STREAMS_PER_STEP = 256;
/** The memory of a listed stream, besides its spans. */
const LISTED_STREAM_BYTES = 100;

export class IngesterSource implements LogSource {
  readonly #ingester: Ingester;

  constructor(ingester: Ingester) {
    this.#ingester = ingester;
  }

  async streams(
    select: Select,
    { allowsRuns = false, groupFilter }: ReadHints = {},
  ): Promise<StreamSpans[]> {
    const ingester = this.#ingester;
    const instance = ingester.find(select.tenant);
    if (instance === undefined) return [];
    const pacer = new Pacer(ingester.deps.clock, select.signal);
    const streams = selectStreams(instance, select);
    const lister = await ingester.prepareQuery(select, streams, { usesColumns: allowsRuns });
    if (groupFilter !== undefined)
      await lister.search(groupFilter(new Set(instance.index.names())));
    const found: StreamSpans[] = [];
    // A chunk may be released while this loop yields. Its lines are not missed, because it is then in
    // the store, which is queried afterwards.
    for (let first = 0; first < streams.length; first += STREAMS_PER_STEP) {
      await pacer.step();
      const countBefore = found.length;
      addSpans(found, streams.slice(first, first + STREAMS_PER_STEP), lister, select);
      select.memory?.reserve(LISTED_STREAM_BYTES * (found.length - countBefore));
    }
    return found;
  }

  async labelNames(select: Select): Promise<string[]> {
    const range = toOuterRange(select);
    const index = this.#ingester.find(select.tenant)?.index;
    if (index !== undefined && select.matchers.length === 0) {
      return index.names().filter((name) => anyValueOverlaps(index.postings(name), range));
    }
    const names = new Set<string>();
    let lastLabels: Labels = [];
    for (const stream of this.#findMatchingStreams(select)) {
      // Consecutive streams usually have the same names, which makes further checks unnecessary.
      if (haveSameNames(lastLabels, stream.labels) || !streamOverlaps(stream, range)) continue;
      lastLabels = stream.labels;
      for (const [name] of lastLabels) names.add(name);
    }
    return sortByBytes([...names]);
  }

  async labelValues(select: Select, name: string): Promise<string[]> {
    const range = toOuterRange(select);
    const index = this.#ingester.find(select.tenant)?.index;
    if (index !== undefined && select.matchers.length === 0) {
      const groups = index.sortedPostings(name);
      if (groups.length * STREAMS_PER_VALUE < index.size) {
        return listValues(groups.filter((group) => valueOverlaps(group, range)));
      }
      // Scans in insertion order for memory locality.
      const outOfRange = new Set<Stream>();
      for (const stream of index.values())
        if (!streamOverlaps(stream, range)) outOfRange.add(stream);
      if (outOfRange.size === 0) return listValues(groups);
      return listValues(groups.filter(([, streams]) => !isSubset(streams, outOfRange)));
    }
    const values = new Set<string>();
    for (const stream of this.#findMatchingStreams(select)) {
      if (streamOverlaps(stream, range)) values.add(labelValue(stream.labels, name));
    }
    // The empty value comes from streams that lack the label.
    values.delete("");
    return sortByBytes([...values]);
  }

  async series(select: Select): Promise<StreamId[]> {
    const range = toOuterRange(select);
    const found: StreamId[] = [];
    for (const stream of this.#findMatchingStreams(select)) {
      if (streamOverlaps(stream, range)) found.push(stream);
    }
    return found;
  }

  /** Counts only unflushed chunks, because the store reports the flushed ones. */
  async volume(select: Select): Promise<StreamVolume[]> {
    const volumes: StreamVolume[] = [];
    const { from, through, wholeKb = false } = select;
    const bounds = { fromMs: nsToMs(from), throughMs: nsToMs(through) + 1, wholeKb };
    await this.#ingester.lines.settle();
    for (const stream of this.#findMatchingStreams(select)) {
      let chunks = 0;
      let entries = 0;
      let bytes = 0;
      for (const chunk of stream.chunks) {
        const { flushedMs, minTime, maxTime } = chunk;
        if (flushedMs !== undefined || maxTime < from || minTime >= through) continue;
        const isWhole = minTime >= from && maxTime < through;
        // A chunk that lies entirely within the range needs no estimate.
        const share = isWhole
          ? { entries: chunk.rows, bytes: roundSizeLikeIndex(chunk.bytes) }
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

/** Appends to `found` the streams that have spans in the query's range. */
function addSpans(
  found: StreamSpans[],
  streams: readonly Stream[],
  lister: SpanLister,
  { stats }: Select,
): void {
  for (const stream of streams) {
    let spans: Span[] | undefined;
    for (const chunk of stream.chunks) {
      const span = lister.createSpan(chunk);
      if (span === undefined) continue;
      // Most streams have one span, and an array literal allocates no spare room.
      if (spans === undefined) spans = [span];
      else spans.push(span);
      if (stats !== undefined) stats.ingesterChunks++;
    }
    if (spans !== undefined) found.push({ stream, spans });
  }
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
  range: OuterRange,
): boolean {
  for (const value of values) if (valueOverlaps(value, range)) return true;
  return false;
}

/** Whether any stream with this value overlaps the range. Usually the first does. */
function valueOverlaps(
  [, streams]: readonly [string, Iterable<Stream>],
  range: OuterRange,
): boolean {
  for (const stream of streams) if (streamOverlaps(stream, range)) return true;
  return false;
}

/**
 * Compares at millisecond precision, like the index. Nanoseconds would be too strict: Grafana truncates
 * a line's timestamp to milliseconds when it requests that line's labels.
 */
function streamOverlaps({ chunks }: Stream, { fromMs, throughMs }: OuterRange): boolean {
  for (const chunk of chunks) {
    if (chunk.lastMs < fromMs || chunk.firstMs > throughMs) continue;
    if (chunk.firstMs < throughMs || nsToMs(chunk.minTime) < throughMs) return true;
  }
  return false;
}

/** The query's range, widened to whole milliseconds. */
interface OuterRange {
  readonly fromMs: number;
  readonly throughMs: number;
}

function toOuterRange({ from, through }: Select): OuterRange {
  return { fromMs: nsToMs(from), throughMs: nsToMsCeil(through) };
}

/** Rounds to whole KiB like the index, except for small chunks, where the error would be large. */
function roundSizeLikeIndex(bytes: number): number {
  return bytes < SMALL_BYTES ? bytes : roundToKb(bytes) * 1024;
}

/** Returns the chunk's index entry, without rounding the size of a small chunk. */
function toIndexEntry({ minTime, lastMs, bytes, rows }: Chunk) {
  const kb = roundSizeLikeIndex(bytes) / 1024;
  return { fromMs: nsToMs(minTime), throughMs: lastMs, kb, entries: rows };
}
