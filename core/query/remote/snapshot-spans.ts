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
import { getOrInsert } from "../../model/maps.ts";
import { msToNs, nsToMsCeil } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RemoteSpan, Select, StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import type { Direction } from "../../ports/query-service.ts";
import { decodeDigests } from "../../storage/segment/digests.ts";
import { toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import type { Copy } from "./choose-copies.ts";
import { findDifferences, type Interval, invertIntervals, sliceDigests } from "./differences.ts";
import { extendPages } from "./pages.ts";
import type { Listing, Page, PageRequest } from "./snapshot.ts";
import { deferLabels, type StreamCache, shouldDeferLabels } from "./stream-cache.ts";
import { clipWindow, coverBlocks, type SizedWindow } from "./windows.ts";

export interface SpanOptions {
  readonly select: Select;
  readonly clock: Clock;
  readonly streamCache: StreamCache;
  /** Makes a span fetch its lines from other ingesters if its own is lost. */
  readonly withFailover: (span: RemoteSpan, stream: StreamId) => RemoteSpan;
}

interface DescribedCopy extends Copy<Listing> {
  readonly stream: StreamId;
  chunks: readonly ChunkDescription[];
  /** The times at which the copy is read, if not all. */
  intervals: readonly Interval[] | undefined;
}

/** Leaves out the streams of which a complete page has nothing to report. */
export async function describeCopies(
  groups: readonly (readonly Copy<Listing>[])[],
  { select, clock, streamCache }: SpanOptions,
): Promise<DescribedCopy[]> {
  const defers = shouldDeferLabels(groups.length, select);
  const toCopy = (
    copy: Copy<Listing>,
    { labels, hash, chunks }: StreamDescription,
  ): DescribedCopy => ({
    listing: copy.listing,
    position: copy.position,
    replacesFirst: copy.replacesFirst,
    stream: defers && hash !== undefined ? deferLabels(labels, hash) : streamCache.fromText(labels),
    chunks,
    intervals: undefined,
  });
  const describe = async (copy: Copy<Listing>) =>
    toCopy(copy, await copy.listing.snapshot.describe(copy.position));
  const confirmed: Copy<Listing>[] = [];
  const pending: Promise<DescribedCopy[]>[] = [];
  for (const group of groups) {
    if (group.length === 1 && isOwned(group[0]!)) confirmed.push(group[0]!);
    else pending.push(Promise.all(group.map(describe)));
  }
  const pages = Array.from(new Set(confirmed.map(({ listing }) => listing)), ({ page }) => page);
  const [compared] = await Promise.all([Promise.all(pending), Promise.all(pages)]);
  const copies: DescribedCopy[] = [];
  for (const copy of confirmed) {
    const description = copy.listing.owned.get(copy.position);
    if (description !== undefined) copies.push(toCopy(copy, description));
  }
  const range = { fromMs: nsToMsCeil(select.from), endMs: nsToMsCeil(select.through) + 1 };
  const pacer = new Pacer(clock, select.signal);
  for (const group of compared) {
    for (const other of group.slice(1)) narrowToDifferences(group[0]!, other, range);
    copies.push(...group);
    await pacer.step();
  }
  const { wants } = select;
  return wants ? copies.filter(({ stream }) => wants(stream)) : copies;
}

function isOwned({ listing, position }: Copy<Listing>): boolean {
  return listing.summaries[position]!.rank === 0;
}

function narrowToDifferences(first: DescribedCopy, other: DescribedCopy, range: Interval): void {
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
  { listing: { snapshot, summaries }, position, chunks }: DescribedCopy,
  { index, interval }: { index: number; interval: Interval },
  pushdown: RemoteSpan["pushdown"],
): RemoteSpan | undefined {
  const chunk = chunks[index]!;
  const window = toWindow(chunk, interval);
  if (window === undefined) return undefined;
  const { minTime, maxTime, lineBytes } = window;
  const digests = async (): Promise<Digests | undefined> => {
    const encoded = chunk.digests ?? (await snapshot.describe(position)).chunks[index]!.digests!;
    return encoded.length === 0 ? undefined : sliceDigests(decodeDigests(encoded), interval);
  };
  return {
    kind: "remote",
    minTime,
    maxTime,
    bytes: lineBytes,
    storedAs: chunk.storedAs && toUnsizedRef(chunk.storedAs),
    rank: summaries[position]!.rank,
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

interface PageOptions extends SpanOptions {
  readonly direction: Direction;
  readonly request: PageRequest;
  /** The memory that an open span takes at most. */
  readonly maxSpanBytes: number;
}

export async function listPageSpans(
  copies: readonly DescribedCopy[],
  options: PageOptions,
): Promise<StreamSpans[]> {
  const unpaged = new Map<Listing, StreamWindow[]>();
  const owners = new Set<Listing>();
  for (const copy of copies) {
    if (isOwned(copy)) owners.add(copy.listing);
    for (const window of isOwned(copy) ? [] : listWindows(copy))
      getOrInsert(unpaged, copy.listing, () => []).push({ ...window, stream: copy.position });
  }
  const requestPage = async ([listing, windows]: [Listing, StreamWindow[]]) =>
    [listing, await listing.snapshot.page(windows, options.request)] as const;
  const [ownedPages, otherPages] = await Promise.all([
    extendPages([...owners], options),
    Promise.all(Array.from(unpaged, requestPage)).then((pages) => new Map(pages)),
  ]);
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
  const rest =
    direction === "forward"
      ? { minTime: end, maxTime: select.through - 1n }
      : { minTime: select.from, maxTime: end };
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

/** The blocks are in time order, and were reserved when they arrived. */
function wrapBlocks(blocks: readonly Block[]): RemoteSpan {
  const handles = blocks.map(toBlockHandle);
  const { minTime } = handles[0]!;
  const { maxTime } = handles.at(-1)!;
  return { kind: "remote", minTime, maxTime, bytes: 0, open: async () => handles };
}
