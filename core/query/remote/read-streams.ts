/**
 * Reads the ingesters' lines for a query in bounded memory: at once if they are few, else from a
 * snapshot that leaves them in place, else in slices that are fetched on demand.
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
import type { Block, StreamBlock, StreamId } from "../../model/block.ts";
import { TooLarge } from "../../model/errors.ts";
import { getOrInsert } from "../../model/maps.ts";
import { type Schema, touchesBolt } from "../../model/schema.ts";
import { addWarning } from "../../model/stats.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select, Span, StreamSpans } from "../../ports/log-source.ts";
import { mergeBlocks } from "../../storage/chunk/merge.ts";
import { mergeReplicas, trimBlockText } from "../../storage/chunk/replicas.ts";
import { sortedByTime } from "../../storage/chunk/sort.ts";
import { LISTING_MS } from "../../storage/store/index/listings.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { decodeResponseStreams } from "./response-streams.ts";
import { planSlices, type Slice, type SliceBounds } from "./slice-planner.ts";
import type { SnapshotRequest } from "./snapshot.ts";
import { openSnapshots } from "./snapshot.ts";
import type { StreamCache } from "./stream-cache.ts";

/** A fetch below this share of a slice bypasses the semaphore. */
const SMALL_SHARE = 1 / 8;
/** Loki 2.9 parses no query of this size. */
const QUERY_BYTES_END = 5120;
/** No limit: Loki's ingesters count in 31 bits. */
const ALL_ENTRIES = 2 ** 31 - 1;
/** Our ingesters retain flushed chunks at least so long. The store was listed when the query began. */
const RETAINED_MS = 2 * LISTING_MS;
const LATE =
  "the query has run for over two minutes: lines that ingesters stored meanwhile may be missing";
const GUESSED_STREAM_BYTES = 16 << 10;
const TOO_MANY_LINES = new TooLarge("the matching lines exceed the slice size");

interface Read extends SnapshotRequest {
  /** The target size of a slice, all replicas together. */
  readonly sliceBytes: number;
  readonly schema: Schema;
  /** Bounds the slices in flight, over all queries. */
  readonly permits: Semaphore;
}

/** By printed labels. */
type Fetched = Map<string, StreamBlock>;

export async function readStreams(read: Read): Promise<StreamSpans[]> {
  const { select, sliceBytes, permits, release, clock } = read;
  const deadlineMs = clock.ticksMs() + RETAINED_MS;
  const fetchAll = async (bytesMax?: number) =>
    Array.from((await fetchLines(read, select, bytesMax)).values(), fetchedSpans);
  const bytes = await estimateBytes(read, select);
  if (bytes === undefined) return [];
  if (bytes <= SMALL_SHARE * sliceBytes) return await fetchAll();
  // Fetched lines have no digests, so stored chunks of the same time would be read as text.
  const snapshots = await openSnapshots(read);
  if (snapshots !== undefined) return snapshots;
  if (bytes <= sliceBytes) return await permits.run(fetchAll, select.signal);
  try {
    // How many lines pass a filter is only known by trying.
    const isFiltered = select.literals?.length || (release && select.encodedPipeline);
    if (isFiltered) return await fetchAll(SMALL_SHARE * sliceBytes);
  } catch (error) {
    if (error !== TOO_MANY_LINES) throw error;
  }
  return await slicedSpans(read, bytes, deadlineMs);
}

function fetchedSpans({ stream, block }: StreamBlock): StreamSpans {
  const handle = toBlockHandle(block);
  const { minTime, maxTime, bytes } = handle;
  const open = async () => [handle];
  return { stream, spans: [{ kind: "remote", minTime, maxTime, bytes, slice: 0, open }] };
}

/** Ingesters send all streams of a slice together, so it is fetched when the first is opened. */
async function slicedSpans(read: Read, bytes: number, deadlineMs: number): Promise<StreamSpans[]> {
  const { select, quorum, known: streamCache, permits, clock } = read;
  const { matchers, from, through, wants = () => true, byStream = false, stats } = select;
  const streams = distinctStreams(await listSeries(quorum, select, streamCache)).filter(wants);
  if (streams.length === 0) return [];
  const whole = { matchers, from, through, bytes, streams };
  const slices = await planSlices(whole, {
    bytesMax: read.sliceBytes,
    byStream,
    fits: (bounds) => utf8Size(logQuery(bounds, select)) < QUERY_BYTES_END,
    estimateBytes: (bounds) => estimateBytes(read, bounds),
  });
  const fetch = (slice: Slice) =>
    permits.run(() => {
      if (stats && clock.ticksMs() > deadlineMs) addWarning(stats, LATE);
      return fetchLines(read, slice);
    }, select.signal);
  const spans = new Map(streams.map((stream) => [stream, [] as Span[]]));
  for (const [number, slice] of slices.entries()) {
    const bytes = Math.ceil(slice.bytes / slice.streams.length);
    const common = { minTime: slice.from, maxTime: slice.through - 1n, bytes, slice: number };
    let shared: Promise<Fetched> | undefined;
    for (const stream of slice.streams) {
      let opens = 0;
      // Readers keep their spans to the end, so a span gives its lines away and must fetch them again.
      const open = async () => {
        const fetched = await (opens++ === 0 ? (shared ??= fetch(slice)) : fetch(slice));
        const key = printLabels(stream.labels);
        const block = fetched.get(key)?.block;
        fetched.delete(key);
        return block === undefined ? [] : [toBlockHandle(block)];
      };
      spans.get(stream)!.push({ kind: "remote", ...common, open });
    }
  }
  return Array.from(spans, ([stream, spans]) => ({ stream, spans }));
}

/** One list per ingester. */
export async function listSeries(quorum: Quorum, bounds: SliceBounds, streamCache: StreamCache) {
  const { matchers, from: start, through: end } = bounds;
  const groups = matchers.length === 0 ? [] : [printMatchers(matchers)];
  const responses = await quorum.unary(QUERIER.series, { groups, start, end });
  return responses.map(({ series }) =>
    series.map(({ labels }) => streamCache.fromLabels(createLabels(labels))),
  );
}

/** Undefined where there are no lines. */
async function estimateBytes(
  { quorum, schema, select, known: streamCache }: Read,
  bounds: SliceBounds,
) {
  // Sizes are estimates, which must not miss a line on the very edge.
  const from = nsToMs(bounds.from) - 1;
  const through = nsToMsCeil(bounds.through) + 1;
  const matchers = printMatchers(bounds.matchers);
  const stats = await quorum.unary(QUERIER.stats, { matchers, from, through });
  if (stats.some(({ streams }) => streams > 0)) return stats.reduce((sum, it) => sum + it.bytes, 0);
  // With boltdb-shipper, Loki's ingesters leave flushed chunks out of their statistics, although for
  // some minutes they can be found nowhere else. They still list the streams.
  if (!touchesBolt(schema, from, through)) return undefined;
  const wider = { ...bounds, from: msToNs(from), through: msToNs(through) };
  const streams = (await listSeries(quorum, wider, streamCache)).flat().length;
  // The guess must shrink with the slice, or halving it by time would not end.
  const share = Math.min(1, (through - from) / Math.max(1, nsToMs(select.through - select.from)));
  return streams === 0 ? undefined : Math.ceil(streams * GUESSED_STREAM_BYTES * share);
}

/** Throws TOO_MANY_LINES when an ingester sends more than `bytesMax`. */
async function fetchLines(read: Read, bounds: SliceBounds, bytesMax = Infinity): Promise<Fetched> {
  const { select, release, quorum, known: streamCache } = read;
  const log = release === undefined ? undefined : select.encodedPipeline?.();
  const request = QUERIER.query.request.encode({
    selector: logQuery(bounds, select),
    start: bounds.from,
    end: bounds.through,
    limit: ALL_ENTRIES,
    direction: DIRECTIONS.forward,
    reader: log && { release: release!, log },
  });
  const replicas = await quorum.call(async (peer, options) => {
    const blocks = new Map<StreamId, Block[]>();
    let bytes = 0;
    try {
      for await (const message of peer.stream(
        QUERIER.query.path,
        singleMessage(request),
        options,
      )) {
        bytes += message.length;
        if (bytes > bytesMax) throw TOO_MANY_LINES;
        for (const { stream, block } of decodeResponseStreams(message, streamCache)) {
          if (block.rows === 0 || select.wants?.(stream) === false) continue;
          getOrInsert(blocks, stream, () => []).push(trimBlockText(block));
        }
      }
    } catch (error) {
      throw fromRpcFailure(error);
    }
    return [...blocks];
  });
  const fetched: Fetched = new Map();
  for (const [stream, blocks] of replicas.flat()) {
    const key = printLabels(stream.labels);
    const block = sortedByTime(mergeBlocks(blocks).block);
    const other = fetched.get(key)?.block;
    fetched.set(key, { stream, block: other ? mergeReplicas([other, block]).block : block });
  }
  return fetched;
}

/** With the required literals as line filters, which every ingester can apply. */
function logQuery({ matchers }: SliceBounds, { literals = [] }: Select): string {
  const filters = literals.map((any) =>
    any.length === 1 ? ` |= ${quote(any[0]!)}` : ` |~ ${quote(any.map(escapeRegex).join("|"))}`,
  );
  return printMatchers(matchers) + filters.join("");
}
