/**
 * Turns the copies that a query reads from the ingesters' snapshots into spans.
 *
 * - A metric query gets a span for each chunk, which its ingester can aggregate.
 * - A log query gets the lines that each ingester has sent as its page, and spans that fetch the
 *   rest. They are seldom opened, unless a wrapper of the source hides lines.
 *
 * Where copies differ, digests narrow them down to the differing times.
 */

import type { ChunkDescription, StreamDescription } from "../../cluster/rpc/snapshot.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Digests } from "../../model/digests.ts";
import { getOrInsert, groupBy } from "../../model/maps.ts";
import { msToNs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RemoteSpan, Select, StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import type { Direction } from "../../ports/query-service.ts";
import { decodeDigests } from "../../storage/segment/digests.ts";
import { toUnsizedRef } from "../../storage/store/chunks/ingester-chunks.ts";
import { toBlockHandle } from "../../storage/store/open-span.ts";
import { dropDuplicates } from "../engine/scan/replicas.ts";
import { byLow, clipSpan, type OrderedSpan, widenToWholeMs } from "../engine/scan/scan-order.ts";
import type { Copy } from "./choose-copies.ts";
import type { Listing, Page, PageRequest } from "./snapshot.ts";
import type { StreamCache } from "./stream-cache.ts";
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
  readonly chunks: readonly ChunkDescription[];
  /** Whether the copy is in the page that came with the listing. */
  readonly isOwned: boolean;
}

/** Returns the copies by group. Those that must be compared come with their digests. */
export async function describeCopies(
  groups: readonly (readonly Copy<Listing>[])[],
  { select, streamCache }: SpanOptions,
): Promise<DescribedCopy[][]> {
  const pending: Promise<unknown>[] = [];
  const described = groups.map((group) => {
    const copies: DescribedCopy[] = [];
    group.forEach(({ listing, position }, index) => {
      const owned = listing.owned.get(position);
      const add = ({ labels, chunks }: StreamDescription) => {
        const stream = streamCache.fromText(labels);
        copies[index] = { listing, position, stream, chunks, isOwned: owned !== undefined };
      };
      if (owned !== undefined && group.length === 1) add(owned);
      else pending.push(listing.snapshot.describe(position).then(add));
    });
    return copies;
  });
  await Promise.all(pending);
  const { wants } = select;
  return wants
    ? described.map((copies) => copies.filter(({ stream }) => wants(stream)))
    : described;
}

export function listChunkSpans(
  groups: readonly (readonly DescribedCopy[])[],
  { allowsPushdown, withFailover }: SpanOptions & { readonly allowsPushdown: boolean },
): StreamSpans[] {
  const found: StreamSpans[] = [];
  for (const copies of groups) {
    for (const copy of copies) {
      const { stream, chunks, listing, position } = copy;
      const pushdown = allowsPushdown ? { reader: listing.snapshot, stream: position } : undefined;
      const spans = chunks.map((_, index) => createChunkSpan(copy, index, pushdown));
      // A query that may push down is repeated if it loses an ingester.
      found.push({
        stream,
        spans: pushdown ? spans : spans.map((one) => withFailover(one, stream)),
      });
    }
  }
  return found;
}

function createChunkSpan(
  { listing, position, chunks }: DescribedCopy,
  index: number,
  pushdown?: RemoteSpan["pushdown"],
): RemoteSpan {
  const chunk = chunks[index]!;
  const { minTime, maxTime, lineBytes } = toWindow(chunk);
  const { snapshot, summaries } = listing;
  const { open } = snapshot.windowSpan({ stream: position, minTime, maxTime }, lineBytes);
  const digests = async () => {
    const encoded = chunk.digests ?? (await snapshot.describe(position)).chunks[index]!.digests!;
    return encoded.length === 0 ? undefined : decodeDigests(encoded);
  };
  return {
    kind: "remote",
    minTime,
    maxTime,
    bytes: lineBytes,
    storedAs: chunk.storedAs && toUnsizedRef(chunk.storedAs),
    rank: summaries[position]!.rank,
    version: chunk.version,
    open,
    digests,
    pushdown,
  };
}

function toWindow({ minMs, maxMs, lineBytes }: ChunkDescription): SizedWindow {
  return { minTime: msToNs(minMs - 1) + 1n, maxTime: msToNs(maxMs), lineBytes };
}

interface PageOptions extends SpanOptions {
  readonly direction: Direction;
  readonly request: PageRequest;
  /** The memory that an open span takes at most. */
  readonly maxSpanBytes: number;
}

/** What is read of a copy. */
interface PagePart {
  readonly copy: DescribedCopy;
  readonly windows: readonly SizedWindow[];
  readonly isWhole: boolean;
}

export async function listPageSpans(
  groups: readonly (readonly DescribedCopy[])[],
  options: PageOptions,
): Promise<StreamSpans[]> {
  const pacer = new Pacer(options.clock, options.select.signal);
  const parts: PagePart[] = [];
  const unpaged = new Map<Listing, StreamWindow[]>();
  for (const group of groups) {
    const differences = group.length > 1 ? await findDifferences(group, options, pacer) : undefined;
    for (const copy of group) {
      const isWhole = copy.isOwned || differences === undefined;
      const windows = coverBlocks(
        isWhole ? copy.chunks.map(toWindow) : (differences.get(copy) ?? []),
      );
      parts.push({ copy, windows, isWhole });
      if (copy.isOwned) continue;
      for (const window of windows)
        getOrInsert(unpaged, copy.listing, () => []).push({ ...window, stream: copy.position });
    }
  }
  const laterPages = new Map(
    await Promise.all(
      Array.from(unpaged, async ([listing, windows]) => {
        return [listing, await listing.snapshot.page(windows, options.request)] as const;
      }),
    ),
  );
  const firstPages = new Map<Listing, Page | undefined>();
  const found: StreamSpans[] = [];
  for (const part of parts) {
    const { copy, windows } = part;
    const { listing, isOwned, stream } = copy;
    if (windows.length === 0) continue;
    if (isOwned && !firstPages.has(listing)) firstPages.set(listing, await listing.page);
    const page = (isOwned ? firstPages : laterPages).get(listing)!;
    const spans = createPageSpans(part, page, options);
    if (spans.length > 0) found.push({ stream, spans });
  }
  return found;
}

/** Returns the windows of each copy that no copy of a lower rank has. */
async function findDifferences(
  group: readonly DescribedCopy[],
  { select }: SpanOptions,
  pacer: Pacer,
): Promise<Map<DescribedCopy, SizedWindow[]>> {
  const bounds = widenToWholeMs({ low: select.from, high: select.through - 1n });
  const differences = new Map<DescribedCopy, SizedWindow[]>();
  // Different streams may share a token.
  for (const copies of groupBy(group, ({ stream }) => stream).values()) {
    const digests = new Map<OrderedSpan, Digests | undefined>();
    for (const [age, copy] of copies.entries()) {
      for (const index of copy.chunks.keys()) {
        const span = createChunkSpan(copy, index);
        const [clipped] = clipSpan({ span, age, low: span.minTime, high: span.maxTime }, bounds);
        if (clipped !== undefined) digests.set(clipped, await span.digests!());
      }
    }
    const spans = [...digests.keys()].sort(byLow);
    for (const { span, age, low, high } of await dropDuplicates(spans, digests, pacer)) {
      const whole = { minTime: span.minTime, maxTime: span.maxTime, lineBytes: span.bytes };
      const window = clipWindow(whole, { minTime: low, maxTime: high })!;
      getOrInsert(differences, copies[age]!, () => []).push(window);
    }
  }
  return differences;
}

function createPageSpans(
  { copy: { listing, position, stream, chunks }, windows, isWhole }: PagePart,
  { blocks, end }: Page,
  { select, direction, maxSpanBytes, withFailover }: PageOptions,
): RemoteSpan[] {
  const sent = blocks.get(position);
  const spans = sent === undefined ? [] : [wrapBlocks(sent)];
  // These spans have no lines of their own. They tell the scan to skip the stored copies.
  for (const chunk of isWhole ? chunks : []) {
    if (chunk.storedAs === undefined) continue;
    const storedAs = toUnsizedRef(chunk.storedAs);
    const { minTime, maxTime } = toWindow(chunk);
    spans.push({ kind: "remote", minTime, maxTime, bytes: 0, storedAs, open: async () => [] });
  }
  if (end === undefined) return spans;
  const rest =
    direction === "forward"
      ? { minTime: end, maxTime: select.through - 1n }
      : { minTime: select.from, maxTime: end };
  for (const window of windows) {
    const part = clipWindow(window, rest);
    if (part === undefined) continue;
    const { lineBytes } = part;
    const bytes = Math.max(1, Math.min(lineBytes, maxSpanBytes));
    const span = listing.snapshot.windowSpan({ ...part, stream: position }, bytes);
    spans.push(withFailover({ ...span, lineBytes, isBeyondPage: true }, stream));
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
