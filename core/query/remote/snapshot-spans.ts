/**
 * Turns the copies that a query reads from the ingesters' snapshots into spans.
 *
 * - A metric query gets a span for each chunk, which its ingester can aggregate.
 * - A log query gets the lines that each ingester has sent as its page, and spans that fetch the
 *   rest. They are seldom opened, unless a wrapper of the source hides lines.
 *
 * Of a stream's further copies, only the times at which they differ from the first are read.
 */

import type { ChunkDescription, StreamDescription } from "../../cluster/rpc/snapshot.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Digests } from "../../model/digests.ts";
import { msToNs, nsToMsCeil } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RemoteSpan, Select, StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import type { Direction } from "../../ports/query-service.ts";
import { decodeDigests } from "../../storage/segment/digests.ts";
import { toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { type ChosenCopies, type Copy, isCompared } from "./choose-copies.ts";
import { findDifferences, type Interval, invertIntervals, sliceDigests } from "./differences.ts";
import type { Listing, Page, PageRequest } from "./snapshot.ts";
import { DeferredStream, type StreamCache, shouldDeferLabels } from "./stream-cache.ts";
import { clipWindow, coverBlocks, type SizedWindow } from "./windows.ts";

export interface SpanOptions {
  readonly select: Select;
  readonly clock: Clock;
  readonly streamCache: StreamCache;
  /** Makes a span fetch its lines from other ingesters if its own is lost. */
  readonly withFailover: (span: RemoteSpan, stream: StreamId) => RemoteSpan;
}

export interface DescribedCopy extends Copy<Listing> {
  readonly stream: StreamId;
  chunks: readonly ChunkDescription[];
  /** The times at which the copy is read, if not all. */
  intervals: readonly Interval[] | undefined;
}

/** The memory for choosing and requesting a copy that differs. Its description is reserved later. */
const DISPUTED_COPY_BYTES = 500;

/** Returns the copies that need another request, with their chunks. */
export async function describeCopies(
  groups: ChosenCopies<Listing>["others"],
  options: SpanOptions,
): Promise<DescribedCopy[]> {
  const { select, clock } = options;
  select.memory?.reserve(DISPUTED_COPY_BYTES * groups.reduce((sum, { length }) => sum + length, 0));
  const defers = shouldDeferLabels(groups.length, select);
  const describe = async (copy: Copy<Listing>, index: number, group: readonly Copy<Listing>[]) => {
    const kind = { omitsDigests: !isCompared(group), standsIn: index === 0 && !isOwned(copy) };
    return toCopy(copy, await copy.listing.snapshot.describe(copy.position, kind), defers, options);
  };
  const compared = await Promise.all(groups.map((group) => Promise.all(group.map(describe))));
  const copies: DescribedCopy[] = [];
  const range = { fromMs: nsToMsCeil(select.from), endMs: nsToMsCeil(select.through) + 1 };
  const pacer = new Pacer(clock, select.signal);
  for (const group of compared) {
    for (const other of group.slice(1)) narrowToDifferences(group[0]!, other, range);
    copies.push(...group);
    await pacer.step();
  }
  return filterWanted(copies, select);
}

/** Returns the copies of an owner's confirmed streams. */
export function toOwnedCopies(
  listing: Listing,
  descriptions: readonly StreamDescription[],
  options: SpanOptions,
): DescribedCopy[] {
  const { select } = options;
  // The other owners have their streams too.
  const streams = (descriptions.length * listing.summaries.length) / listing.summaries.countOwned();
  const defers = shouldDeferLabels(streams, select);
  const copies = descriptions.map((description) =>
    toCopy({ listing, position: description.position }, description, defers, options),
  );
  return filterWanted(copies, select);
}

function toCopy(
  { listing, position, replacesFirst, isAhead }: Copy<Listing>,
  { labels, hash, latestFirstMs, chunks }: StreamDescription,
  defersLabels: boolean,
  { streamCache }: SpanOptions,
): DescribedCopy {
  const isDeferred = defersLabels && hash !== undefined;
  const stream = isDeferred ? new DeferredStream(labels, hash) : streamCache.fromText(labels);
  // The cell of a quiet stream may span an hour, and a replica has no index for it.
  const intervals = isAhead ? [{ fromMs: latestFirstMs, endMs: Infinity }] : undefined;
  return { listing, position, replacesFirst, isAhead, stream, chunks, intervals };
}

function filterWanted(copies: DescribedCopy[], { wants }: Select): DescribedCopy[] {
  return wants ? copies.filter(({ stream }) => wants(stream)) : copies;
}

function isOwned({ listing, position }: Copy<Listing>): boolean {
  return listing.summaries.rank(position) === 0;
}

function narrowToDifferences(first: DescribedCopy, other: DescribedCopy, range: Interval): void {
  if (other.isAhead) return;
  // Different streams may share a token.
  if (first.stream.fingerprint !== other.stream.fingerprint) return;
  if ([...first.chunks, ...other.chunks].some(({ digests }) => !digests?.length)) return;
  const decode = ({ digests }: ChunkDescription) => decodeDigests(digests!);
  other.intervals = findDifferences(first.chunks.map(decode), other.chunks.map(decode), range);
  if (!other.replacesFirst) return;
  first.intervals = invertIntervals(other.intervals);
  // A line that only the first copy still has was acknowledged if the others have already stored and
  // released it. These chunks are read in part, so they cannot stand in for their stored copies.
  first.chunks = first.chunks.map((chunk) => ({ ...chunk, storedAs: undefined }));
}

export function listChunkSpans(
  copies: readonly DescribedCopy[],
  { allowsPushdown, withFailover }: SpanOptions & { readonly allowsPushdown: boolean },
): StreamSpans[] {
  return copies.map((copy) => {
    const { stream, chunks, listing, position, intervals } = copy;
    const pushdown = allowsPushdown ? { reader: listing.snapshot, stream: position } : undefined;
    const spans: RemoteSpan[] = [];
    for (let index = 0; index < chunks.length; index++) {
      for (const interval of intervals ?? WHOLE) {
        const span = createChunkSpan(copy, { index, interval }, pushdown);
        // A query that may push down is repeated if it loses an ingester.
        if (span !== undefined) spans.push(pushdown ? span : withFailover(span, stream));
      }
    }
    return { stream, spans };
  });
}

const WHOLE: readonly Interval[] = [{ fromMs: -Infinity, endMs: Infinity }];

function createChunkSpan(
  { listing: { snapshot, summaries }, position, chunks, isAhead }: DescribedCopy,
  { index, interval }: { index: number; interval: Interval },
  pushdown: RemoteSpan["pushdown"],
): RemoteSpan | undefined {
  const chunk = chunks[index]!;
  const window = toWindow(chunk, interval);
  if (window === undefined) return undefined;
  const { minTime, maxTime, lineBytes } = window;
  const digests = async (): Promise<Digests | undefined> => {
    // Its interval begins inside a cell.
    if (isAhead) return undefined;
    const encoded = chunk.digests ?? (await snapshot.describe(position)).chunks[index]!.digests!;
    return encoded.length === 0 ? undefined : sliceDigests(decodeDigests(encoded), interval);
  };
  return {
    kind: "remote",
    minTime,
    maxTime,
    bytes: lineBytes,
    storedAs: chunk.storedAs && toUnsizedRef(chunk.storedAs),
    rank: summaries.rank(position),
    version: chunk.version,
    open: () => snapshot.openWindow({ stream: position, minTime, maxTime }),
    digests,
    pushdown,
  };
}

function toWindow(chunk: ChunkDescription, { fromMs, endMs } = WHOLE[0]!): SizedWindow | undefined {
  const minMs = Math.max(chunk.minMs, fromMs);
  const maxMs = Math.min(chunk.maxMs, endMs - 1);
  if (minMs > maxMs) return undefined;
  const fraction = (maxMs - minMs + 1) / (chunk.maxMs - chunk.minMs + 1);
  const lineBytes = Math.ceil(fraction * chunk.lineBytes);
  return { minTime: msToNs(minMs - 1) + 1n, maxTime: msToNs(maxMs), lineBytes };
}

export interface PageOptions extends SpanOptions {
  readonly direction: Direction;
  readonly request: PageRequest;
  /** The memory that an open span takes at most. */
  readonly maxSpanBytes: number;
}

export async function listPageSpans(
  copies: readonly DescribedCopy[],
  ownedPages: ReadonlyMap<Listing, Page>,
  options: PageOptions,
): Promise<StreamSpans[]> {
  const unpaged = new Map<Listing, StreamWindow[]>();
  for (const copy of copies) {
    for (const window of isOwned(copy) ? [] : listWindows(copy))
      unpaged
        .getOrInsertComputed(copy.listing, () => [])
        .push({ ...window, stream: copy.position });
  }
  const requestPage = async ([listing, windows]: [Listing, StreamWindow[]]) =>
    [listing, await listing.snapshot.page(windows, options.request)] as const;
  const otherPages = new Map(await Promise.all(Array.from(unpaged, requestPage)));
  const found: StreamSpans[] = [];
  for (const copy of copies) {
    const page = (isOwned(copy) ? ownedPages : otherPages).get(copy.listing);
    const spans = page === undefined ? [] : createPageSpans(copy, page, options);
    if (spans.length > 0) found.push({ stream: copy.stream, spans });
  }
  return found;
}

/** An owner's page covers its whole copy. */
function listWindows(copy: DescribedCopy): SizedWindow[] {
  const intervals = (isOwned(copy) ? undefined : copy.intervals) ?? WHOLE;
  return coverBlocks(
    copy.chunks.flatMap((chunk) => intervals.flatMap((part) => toWindow(chunk, part) ?? [])),
  );
}

function createPageSpans(
  copy: DescribedCopy,
  { blocks, end }: Page,
  { select, direction, maxSpanBytes, withFailover }: PageOptions,
): RemoteSpan[] {
  const { listing, position, stream, chunks } = copy;
  const sent = blocks.get(position);
  const spans = sent === undefined ? [] : [wrapBlocks(sent)];
  // These spans have no lines of their own. They tell the scan to skip the stored copies.
  for (const chunk of chunks) {
    if (chunk.storedAs === undefined) continue;
    const storedAs = toUnsizedRef(chunk.storedAs);
    const { minTime, maxTime } = toWindow(chunk)!;
    spans.push({ kind: "remote", minTime, maxTime, bytes: 0, storedAs, open: async () => [] });
  }
  if (end === undefined) return spans;
  const rest = getRangeBeyond(end, select, direction);
  for (const window of listWindows(copy)) {
    const part = clipWindow(window, rest);
    if (part === undefined) continue;
    const { minTime, maxTime, lineBytes } = part;
    const bytes = Math.max(1, Math.min(lineBytes, maxSpanBytes));
    const open = () => listing.snapshot.openWindow({ stream: position, minTime, maxTime });
    const span = { kind: "remote", minTime, maxTime, bytes, lineBytes, open } as const;
    spans.push(withFailover({ ...span, isBeyondPage: true }, stream));
  }
  return spans;
}

/** Returns the part of the query's range that a page has not reached. */
export function getRangeBeyond(pageEnd: bigint, { from, through }: Select, direction: Direction) {
  return direction === "forward"
    ? { minTime: pageEnd, maxTime: through - 1n }
    : { minTime: from, maxTime: pageEnd };
}

/** The blocks are in time order, and were reserved when they arrived. */
function wrapBlocks(blocks: readonly Block[]): RemoteSpan {
  const handles = blocks.map(toBlockHandle);
  const { minTime } = handles[0]!;
  const { maxTime } = handles.at(-1)!;
  return { kind: "remote", minTime, maxTime, bytes: 0, open: async () => handles };
}
