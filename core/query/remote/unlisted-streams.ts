/**
 * Lists the streams of a scan's snapshots, as far as the querier has to know them. If the replicas
 * agree on a stream and no stored chunk overlaps it, its owner can do all the work. Of many such
 * streams the querier gets no labels and builds no spans, which would cost more than scanning them.
 */

import { checkPassSize, hashLabels32 } from "../../lib/labels/stream-pass.ts";
import { msToNs, nsToMsCeil, startOfMs } from "../../model/time.ts";
import type { ReadHints, StreamSpans, UnlistedStreams } from "../../ports/log-source.ts";
import { addRange, hasRow, newBitmap } from "../../storage/segment/row-set.ts";
import type { ChosenCopies } from "./choose-copies.ts";
import { extendPages, reachLimit } from "./pages.ts";
import type { Listing } from "./snapshot.ts";
import {
  type DescribedCopy,
  describeCopies,
  getRangeBeyond,
  listChunkSpans,
  listPageSpans,
  type PageOptions,
  type SpanOptions,
  toOwnedCopies,
} from "./snapshot-spans.ts";

export interface RecentStreams {
  readonly value: StreamSpans[];
  /** Given the stored spans, divides the streams that `value` lacks. */
  readonly listRest?: (stored: readonly StreamSpans[]) => Promise<{
    readonly listed: StreamSpans[];
    readonly unlisted: readonly UnlistedStreams[];
  }>;
}

/**
 * Returns a source's whole list. Stored spans come first, because lines with equal timestamps keep
 * the order of their spans.
 */
export async function joinStreams(
  stored: readonly StreamSpans[],
  { value, listRest }: RecentStreams,
  hints: ReadHints | undefined,
): Promise<StreamSpans[]> {
  const { listed = [], unlisted = [] } = (await listRest?.(stored)) ?? {};
  const list = stored.concat(value, listed);
  if (unlisted.length > 0) hints!.onUnlisted!(unlisted, list);
  return list;
}

interface Hinted {
  readonly hints: ReadHints;
}

/** For a scan without a page. Throws TooManyStreams. */
export async function listChunks(
  { confirmed, others }: ChosenCopies<Listing>,
  options: SpanOptions & Hinted,
): Promise<RecentStreams> {
  const spanOptions = { ...options, allowsPushdown: options.hints.allowsPushdown ?? false };
  const disputed = await describeDisputed(others, options);
  const described = [...confirmed].flatMap((owner) => listDescribed(...owner, options));
  const value = listChunkSpans(described.concat(disputed), spanOptions);
  const outlined = [...confirmed].filter(([{ outlines }]) => outlines.length > 0);
  if (outlined.length === 0) return { value };
  const listRest = async (stored: readonly StreamSpans[]) => {
    const byHash = Map.groupBy(stored, ({ stream }) => stream.hash32 ?? hashLabels32(stream));
    const parts = outlined.map(([listing, positions]) => separate(listing, positions, byHash));
    const copies = await Promise.all(
      parts.map(({ listing, overlapping }) => requestOwned(listing, overlapping, options)),
    );
    const unlisted = parts.flatMap(({ disjoint }) => disjoint ?? []);
    return { listed: listChunkSpans(copies.flat(), spanOptions), unlisted };
  };
  return { value, listRest };
}

/** Divides the outlined and confirmed streams by whether they overlap a stored span. */
function separate(
  listing: Listing,
  confirmed: readonly number[],
  storedByHash: ReadonlyMap<number, readonly StreamSpans[]>,
) {
  const { snapshot, summaries, outlines } = listing;
  const isConfirmed = newBitmap(summaries.length);
  for (const position of confirmed) addRange(isConfirmed, position, position + 1);
  const overlapping: number[] = [];
  const disjoint = newBitmap(summaries.length);
  const total = { count: 0, lineBytes: 0, minMs: Infinity, maxMs: -Infinity };
  for (let index = 0; index < outlines.length; index++) {
    const position = outlines.position(index);
    if (!hasRow(isConfirmed, position)) continue;
    const minMs = outlines.minMs(index);
    const maxMs = outlines.maxMs(index);
    const stored = storedByHash.get(outlines.hash32(index));
    if (stored !== undefined && overlapsAny(stored, minMs, maxMs)) {
      overlapping.push(position);
      continue;
    }
    addRange(disjoint, position, position + 1);
    if (stored === undefined) total.count++;
    total.lineBytes += outlines.lineBytes(index);
    total.minMs = Math.min(total.minMs, minMs);
    total.maxMs = Math.max(total.maxMs, maxMs);
  }
  const { count, lineBytes, minMs, maxMs } = total;
  if (minMs > maxMs) return { listing, overlapping };
  const bounds = { minTime: startOfMs(minMs), maxTime: msToNs(maxMs) };
  const collect = (work: Uint8Array) => snapshot.collectOutlined(work, disjoint);
  return { listing, overlapping, disjoint: { count, lineBytes, ...bounds, collect } };
}

/** Rows of one millisecond are always aggregated in one place, since their order may matter. */
function overlapsAny(stored: readonly StreamSpans[], minMs: number, maxMs: number): boolean {
  return stored.some(({ spans }) =>
    spans.some((span) => nsToMsCeil(span.maxTime) >= minMs && nsToMsCeil(span.minTime) <= maxMs),
  );
}

/** For a scan with a page. Throws TooManyStreams. */
export async function listPages(
  { confirmed, others }: ChosenCopies<Listing>,
  options: PageOptions & Hinted,
): Promise<RecentStreams> {
  const { select, direction } = options;
  const compared = new Set(others.flat().map(({ listing }) => listing));
  const owners = [...confirmed].flatMap(([listing, { length }]) =>
    length > 0 || compared.has(listing) ? listing : [],
  );
  const [disputed, pages] = await Promise.all([
    describeDisputed(others, options),
    extendPages(owners, options),
  ]);
  const described = owners.flatMap((owner) => listDescribed(owner, confirmed.get(owner)!, options));
  const unfinished = owners.flatMap((listing) => {
    const { end } = pages.get(listing)!;
    if (end === undefined) return [];
    const positions = confirmed.get(listing)!.filter((position) => !listing.owned.has(position));
    return positions.length === 0 ? [] : { listing, positions, end };
  });
  const copies = described.concat(disputed);
  // A page may have lines of copies that are not read.
  const readPages = () =>
    Array.from(pages, ([listing, page]) => {
      const own = copies.filter((copy) => copy.listing === listing);
      const read = new Set(own.map(({ position }) => position));
      return { ...page, blocks: new Map([...page.blocks].filter(([at]) => read.has(at))) };
    });
  if (unfinished.length > 0 && reachLimit(readPages(), options)) {
    const unlisted = unfinished.map(({ listing, positions, end }) => {
      const range = getRangeBeyond(end, select, direction);
      return toUnlisted(listing, positions, { count: positions.length, lineBytes: 0, ...range });
    });
    const listRest = async () => ({ listed: [], unlisted });
    return { value: await listPageSpans(copies, pages, options), listRest };
  }
  checkPassSize(
    unfinished.reduce((sum, { positions }) => sum + positions.length, 0),
    select.pass,
  );
  const rest = await Promise.all(
    unfinished.map(({ listing, positions }) => requestOwned(listing, positions, options)),
  );
  return { value: await listPageSpans(copies.concat(...rest), pages, options) };
}

/** Ingesters have accepted a larger pass on the assumption that few of its streams are disputed. */
function describeDisputed(groups: ChosenCopies<Listing>["others"], options: SpanOptions & Hinted) {
  if (options.hints.onUnlisted !== undefined) checkPassSize(groups.length, options.select.pass);
  return describeCopies(groups, options);
}

function listDescribed(listing: Listing, positions: readonly number[], options: SpanOptions) {
  const { owned } = listing;
  const descriptions = positions.filter((at) => owned.has(at)).map((at) => owned.get(at)!);
  return toOwnedCopies(listing, descriptions, options);
}

async function requestOwned(
  listing: Listing,
  positions: readonly number[],
  options: SpanOptions,
): Promise<DescribedCopy[]> {
  if (positions.length === 0) return [];
  const descriptions = await listing.snapshot.describeAll(positions, { omitsDigests: true });
  return toOwnedCopies(listing, descriptions, options);
}

function toUnlisted(
  { snapshot }: Listing,
  positions: readonly number[],
  lines: Omit<UnlistedStreams, "collect">,
): UnlistedStreams {
  const { minTime, maxTime } = lines;
  const listWindows = () => positions.map((stream) => ({ stream, minTime, maxTime }));
  return { ...lines, collect: (work) => snapshot.collect(work, listWindows()) };
}
