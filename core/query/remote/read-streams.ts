/**
 * Reads a query's lines with Loki's calls, in bounded memory. This plain way serves Loki's ingesters
 * and those of other releases, and takes over when a snapshot (read-snapshots.ts) fails.
 *
 * A small amount is fetched in one request. Otherwise the read is divided by time or label value
 * into slices of about `sliceBytes`. A slice stays in memory until all its streams have been read.
 */

import { singleMessage } from "../../cluster/rpc/call.ts";
import { DIRECTIONS } from "../../cluster/rpc/logproto.ts";
import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { fromRpcFailure } from "../../cluster/rpc/status.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import type { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { quote } from "../../lib/go/quote.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { distinctStreams } from "../../lib/labels/stream-numbers.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import { type Block, EMPTY_BLOCK, type StreamBlock, type StreamId } from "../../model/block.ts";
import { ReaderLost, TooLarge } from "../../model/errors.ts";
import { type Schema, touchesBolt } from "../../model/schema.ts";
import { addWarning } from "../../model/stats.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  BlockHandle,
  ReadHints,
  RemoteSpan,
  Select,
  Span,
  StreamSpans,
} from "../../ports/log-source.ts";
import { mergeBlocks } from "../../storage/chunk/merge.ts";
import { mergeReplicas, trimBlockText } from "../../storage/chunk/replicas.ts";
import { sortedByTime } from "../../storage/chunk/sort.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { PLAN_VERSION } from "../engine/plan/message.ts";
import type { ReplicaAccess } from "./complete-reads.ts";
import { decodeResponseStreams } from "./response-streams.ts";
import { planSlices, type SliceBounds } from "./slice-planner.ts";
import { REMOTE_SPAN_BYTES } from "./snapshot.ts";
import type { StreamCache } from "./stream-cache.ts";

/** A fetch smaller than this fraction of the slice size bypasses the concurrency limit. */
const SMALL_FETCH_FRACTION = 1 / 8;
/** Loki 2.9 rejects queries of this size or larger. */
const QUERY_SIZE_LIMIT = 5120;
/** Effectively no limit. This is the largest value that Loki's ingesters support. */
const ALL_ENTRIES = 2 ** 31 - 1;
/**
 * lokits ingesters keep flushed chunks for at least this long. A later fetch may miss lines that
 * were flushed after the query listed the store.
 */
const RETAINED_MS = 2 * LISTING_MS;
const LATE_FETCH_WARNING =
  "the query has run for over two minutes: lines that ingesters stored meanwhile may be missing";
const GUESSED_STREAM_BYTES = 16 << 10;
const TOO_MANY_LINES = new TooLarge("the matching lines exceed the slice size");

export interface IngesterRead extends ReplicaAccess {
  readonly select: Select;
  /** The streams seen so far, so that equal labels map to the same object. */
  readonly streamCache: StreamCache;
  readonly clock: Clock;
  readonly hints: ReadHints;
  /** The target size of a slice, summed over all replicas. */
  readonly sliceBytes: number;
  readonly schema: Schema;
  /** Bounds the slices in flight, over all queries. */
  readonly permits: Semaphore;
}

/** The fetched lines of each stream, keyed by its printed labels. */
type LinesByStream = Map<string, StreamBlock>;
type FetchLines = (bounds: SliceBounds) => Promise<LinesByStream>;

export async function readStreams(read: IngesterRead): Promise<StreamSpans[]> {
  const { select, hints, sliceBytes, permits } = read;
  const fetchAll = async (maxBytes?: number) => {
    const lines = reserveLines(await fetchLines(read, select, maxBytes), select);
    return Array.from(lines.values(), wrapFetchedLines);
  };
  const fetchLater = createLaterFetch(read);
  const bytes = await estimateBytes(read, select);
  if (bytes === undefined) return [];
  if (hints.listsOnly) return await createSlicedSpans(read, bytes, fetchLater);
  if (bytes <= SMALL_FETCH_FRACTION * sliceBytes) return await fetchAll();
  if (bytes <= sliceBytes) return await permits.run(fetchAll, select.signal);
  try {
    // A filter may match only a few lines, so try a single size-limited fetch first.
    const isFiltered = hints.literals?.length || hints.encodedPipeline;
    if (isFiltered) return await fetchAll(SMALL_FETCH_FRACTION * sliceBytes);
  } catch (error) {
    if (error !== TOO_MANY_LINES) throw error;
  }
  return await createSlicedSpans(read, bytes, fetchLater);
}

/** Returns a function that fetches lines after the store has been listed. */
function createLaterFetch(read: IngesterRead): FetchLines {
  const { select, permits, clock } = read;
  const deadlineMs = clock.ticksMs() + RETAINED_MS;
  return (bounds) =>
    permits.run(() => {
      if (select.stats && clock.ticksMs() > deadlineMs)
        addWarning(select.stats, LATE_FETCH_WARNING);
      return read.callLater((quorum) => fetchLines({ ...read, quorum }, bounds));
    }, select.signal);
}

function reserveLines(lines: LinesByStream, { memory }: Select): LinesByStream {
  for (const { block } of lines.values()) memory?.reserve(block.text.length);
  return lines;
}

/**
 * Returns a wrapper that makes a span fetch its lines from a new quorum if its ingester is lost.
 * Restarting the query is no option, because a part of the result may have been sent.
 */
export function createFailover(read: IngesterRead) {
  const fetch = createLaterFetch(read);
  return (span: RemoteSpan, stream: StreamId): RemoteSpan => {
    const refetch = async (error: unknown, { minTime, maxTime }: RemoteSpan | BlockHandle) => {
      if (!(error instanceof ReaderLost)) throw error;
      // The labels of a long list are parsed on first use.
      const { labels } = stream;
      const matchers = labels.map(([name, value]) => ({ name, op: "=", value }) as const);
      const lines = await fetch({ matchers, from: minTime, through: maxTime + 1n });
      return lines.get(printLabels(labels))?.block;
    };
    const wrap = (handle: BlockHandle): BlockHandle => {
      if (handle.isDecoded) return handle;
      const failOver = async (error: unknown) => (await refetch(error, handle)) ?? EMPTY_BLOCK;
      return { ...handle, read: () => Promise.resolve(handle.read()).catch(failOver) };
    };
    const failOver = async (error: unknown) => {
      const block = await refetch(error, span);
      return block === undefined ? [] : [toBlockHandle(block)];
    };
    return { ...span, open: () => span.open().then((handles) => handles.map(wrap), failOver) };
  };
}

function wrapFetchedLines({ stream, block }: StreamBlock): StreamSpans {
  const handle = toBlockHandle(block);
  const { minTime, maxTime, bytes } = handle;
  const open = async () => [handle];
  return { stream, spans: [{ kind: "remote", minTime, maxTime, bytes, slice: 0, open }] };
}

/**
 * Returns one lazy span per stream and slice. Opening any span of a slice fetches the whole slice.
 */
async function createSlicedSpans(
  read: IngesterRead,
  bytes: number,
  fetch: FetchLines,
): Promise<StreamSpans[]> {
  const { select, hints, quorum, streamCache } = read;
  const { matchers, from, through, wants = () => true } = select;
  const streams = distinctStreams(await listSeries(quorum, select, streamCache)).filter(wants);
  if (streams.length === 0) return [];
  const whole = { matchers, from, through, bytes, streams };
  const slices = await planSlices(whole, {
    maxBytes: read.sliceBytes,
    byStream: hints.byStream ?? false,
    fits: (bounds) => utf8Size(buildLogQuery(bounds, hints)) < QUERY_SIZE_LIMIT,
    estimateBytes: (bounds) => estimateBytes(read, bounds),
  });
  const spans = new Map(streams.map((stream) => [stream, [] as Span[]]));
  for (const [sliceIndex, slice] of slices.entries()) {
    select.memory?.reserve(REMOTE_SPAN_BYTES * slice.streams.length);
    const bytes = Math.ceil(slice.bytes / slice.streams.length);
    const spanFields = {
      minTime: slice.from,
      maxTime: slice.through - 1n,
      bytes,
      slice: sliceIndex,
    };
    let sliceFetch: Promise<LinesByStream> | undefined;
    for (const stream of slice.streams) {
      let wasOpened = false;
      // Spans live until the query ends, so they must not retain their lines. Opening a span a
      // second time fetches the slice again.
      const open = async () => {
        sliceFetch ??= fetch(slice).then((lines) => reserveLines(lines, select));
        const isFirstOpen = !wasOpened;
        wasOpened = true;
        const fetched = await (isFirstOpen ? sliceFetch : fetch(slice));
        const key = printLabels(stream.labels);
        const block = fetched.get(key)?.block;
        fetched.delete(key);
        if (isFirstOpen) select.memory?.release(block?.text.length ?? 0);
        return block === undefined ? [] : [toBlockHandle(block)];
      };
      spans.get(stream)!.push({ kind: "remote", ...spanFields, open });
    }
  }
  return Array.from(spans, ([stream, spans]) => ({ stream, spans }));
}

/** Returns the matching streams, as one list per ingester. */
export async function listSeries(quorum: Quorum, bounds: SliceBounds, streamCache: StreamCache) {
  const { matchers, from: start, through: end } = bounds;
  const groups = matchers.length === 0 ? [] : [printMatchers(matchers)];
  const responses = await quorum.unary(QUERIER.series, { groups, start, end });
  return responses.map(({ series }) =>
    series.map(({ labels }) => streamCache.fromLabels(createLabels(labels))),
  );
}

/**
 * Estimates the bytes within the bounds over all replicas. Returns undefined if there are no lines.
 */
async function estimateBytes(
  { quorum, schema, select, streamCache }: IngesterRead,
  bounds: SliceBounds,
) {
  // Widen the range by 1 ms, so that a line exactly on a bound is not missed.
  const from = nsToMs(bounds.from) - 1;
  const through = nsToMsCeil(bounds.through) + 1;
  const matchers = printMatchers(bounds.matchers);
  const stats = await quorum.unary(QUERIER.stats, { matchers, from, through });
  if (stats.some(({ streams }) => streams > 0))
    return stats.reduce((sum, response) => sum + response.bytes, 0);
  // With boltdb-shipper, Loki's ingesters omit flushed chunks from their statistics, even during
  // the minutes before the store shows those chunks. They still list the streams, so guess a size
  // from the stream count.
  if (!touchesBolt(schema, from, through)) return undefined;
  const wider = { ...bounds, from: msToNs(from), through: msToNs(through) };
  const streams = (await listSeries(quorum, wider, streamCache)).flat().length;
  // Scale the guess by the slice's duration, so that splitting by time terminates.
  const fraction = Math.min(
    1,
    (through - from) / Math.max(1, nsToMs(select.through - select.from)),
  );
  return streams === 0 ? undefined : Math.ceil(streams * GUESSED_STREAM_BYTES * fraction);
}

/**
 * Fetches the lines within the bounds from a quorum of ingesters, and deduplicates them. Throws
 * TOO_MANY_LINES if one ingester sends more than the byte limit.
 */
async function fetchLines(
  read: IngesterRead,
  bounds: SliceBounds,
  maxBytes = Infinity,
): Promise<LinesByStream> {
  const { select, hints, quorum, streamCache } = read;
  const log = hints.encodedPipeline?.();
  const request = QUERIER.query.request.encode({
    selector: buildLogQuery(bounds, hints),
    start: bounds.from,
    end: bounds.through,
    limit: ALL_ENTRIES,
    direction: DIRECTIONS.forward,
    reader: log && { release: PLAN_VERSION, log },
  });
  const replicas = await quorum.call(async (peer, options) => {
    const blocks = new Map<StreamId, Block[]>();
    let bytes = 0;
    try {
      const messages = peer.stream(QUERIER.query.path, singleMessage(request), options);
      for await (const message of messages) {
        bytes += message.length;
        if (bytes > maxBytes) throw TOO_MANY_LINES;
        for (const { stream, block } of decodeResponseStreams(message, streamCache)) {
          if (block.rows === 0 || select.wants?.(stream) === false) continue;
          blocks.getOrInsertComputed(stream, () => []).push(trimBlockText(block));
        }
      }
    } catch (error) {
      throw fromRpcFailure(error);
    }
    return [...blocks];
  });
  const fetched: LinesByStream = new Map();
  for (const [stream, blocks] of replicas.flat()) {
    const key = printLabels(stream.labels);
    const block = sortedByTime(mergeBlocks(blocks).block);
    const other = fetched.get(key)?.block;
    fetched.set(key, { stream, block: other ? mergeReplicas([other, block]).block : block });
  }
  return fetched;
}

/**
 * Builds the LogQL query for the ingesters: the selector, with the required literals as line
 * filters.
 */
export function buildLogQuery({ matchers }: SliceBounds, { literals = [] }: ReadHints): string {
  const filters = literals.map((alternatives) =>
    alternatives.length === 1
      ? ` |= ${quote(alternatives[0]!)}`
      : ` |~ ${quote(alternatives.map(escapeRegex).join("|"))}`,
  );
  return printMatchers(matchers) + filters.join("");
}
