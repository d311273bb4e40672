/**
 * Gives a query the spans of planned chunks. All spans of a listing share one view, and the row groups
 * of its indexes. The rows of spans that are opened together are read together.
 */

import { lowerBound } from "../../lib/bytes/lower-bound.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { maxBigInt, minBigInt } from "../../model/bigints.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { newScanStats } from "../../model/stats.ts";
import { msToNs, nsToMsCeil, startOfMs } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type {
  BlockHandle,
  ChunkHistory,
  GroupFilter,
  IndexedGroup,
  InMemoryBlock,
  MemoryIndex,
  MemorySelection,
  MemorySpan,
  Select,
  SpanBounds,
  SpanData,
} from "../../ports/log-source.ts";
import { countRows } from "../../storage/segment/row-set.ts";
import { createInMemoryHandle, MAX_SPARSE_FRACTION } from "../../storage/store/open-span.ts";
import type { PlannedChunk } from "./planned-chunk.ts";
import type { RecentLines } from "./recent-lines.ts";
import type { RowBuffer } from "./row-buffer.ts";
import { findFrames, type RowRequest, readRows, type ViewDeps } from "./rows-view.ts";

/** The memory of a span with the scan's records of it, and of a span of selected rows. */
const SPAN_BYTES = 450;
const SELECTION_BYTES = 600;
/** More selected chunks than this are never a narrow selection. */
const MAX_NARROW_CHUNKS = 512;
const CONCURRENT_SEARCHES = 32;

type SelectedStreams = readonly { readonly chunks: readonly PlannedChunk[] }[];

interface PendingRequest {
  readonly request: RowRequest;
  readonly resolve: (blocks: InMemoryBlock[]) => void;
  readonly reject: (error: unknown) => void;
}

/** Creates the spans of one query. It may be used across turns of the event loop. */
export class SpanLister {
  readonly #lines: RecentLines;
  readonly #select: Select;
  readonly #clock: Clock;
  readonly #usesIndex: boolean;
  /** Whether the query would read so many rows in the buffer that they should be indexed first. */
  readonly isWide: boolean;
  #listing: Listing | undefined;

  /** `streams` are those that the query selects. */
  constructor(lines: RecentLines, select: Select, streams: SelectedStreams, clock: Clock) {
    this.#lines = lines;
    this.#select = select;
    this.#clock = clock;
    const firstMs = nsToMsCeil(select.from);
    const lastMs = nsToMsCeil(select.through);
    const overlaps = (chunk: PlannedChunk) => chunk.lastMs >= firstMs && chunk.firstMs <= lastMs;
    const mayHaveRows = streams.some(({ chunks }) => chunks.some(overlaps));
    const fraction = mayHaveRows ? measureFrameFraction(lines, select, streams) : 1;
    const { maxTextFraction, maxFrameFraction } = FAST_PATHS.narrowSelections.thresholds;
    this.#usesIndex = !(fraction < maxTextFraction && FAST_PATHS.narrowSelections.take());
    this.isWide = mayHaveRows && fraction >= maxFrameFraction;
  }

  /** Returns undefined unless the chunk overlaps the query's time range. */
  createSpan(chunk: PlannedChunk): MemorySpan | undefined {
    const { from, through, memory } = this.#select;
    const listing = this.#getListing();
    const isInside = chunk.firstMs > listing.firstMs && chunk.lastMs < listing.lastMs;
    if (!isInside && (chunk.maxTime < from || chunk.minTime >= through)) return undefined;
    const textParts = listing.countTextParts(chunk);
    // Mostly the index lacks only the few rows in the buffer, which may even be too new.
    const isOnlyLast = textParts === 1 && listing.isText(chunk.lastPart);
    const textFirstMs = isOnlyLast ? chunk.lastPartFirstMs : Number.NEGATIVE_INFINITY;
    let textBytes = Math.ceil((chunk.bytes * textParts) / (chunk.lastPart - chunk.firstPart + 1));
    if (isOnlyLast) textBytes = Math.max(1, chunk.bytes - chunk.earlierBytes);
    if (textFirstMs > listing.lastMs) textBytes = 0;
    // The span of an uploaded chunk hides the stored copy, which may have no index segment yet.
    const mayOmit = textBytes === 0 && chunk.storedAs === undefined;
    if (mayOmit && listing.matchingKeys?.has(chunk.key) === false) return undefined;
    memory?.reserve(SPAN_BYTES);
    return new ChunkSpan(chunk, listing, textBytes, textFirstMs);
  }

  /** Has the chunks left out that are wholly indexed, and in which the search finds no row. */
  async search(searchGroup: ReturnType<GroupFilter>): Promise<void> {
    const listing = this.#getListing();
    const { signal, stats = newScanStats() } = this.#select;
    const keys = new Set<number>();
    const addKeys = async ({ group, listRuns }: IndexedGroup) => {
      const found = await searchGroup(group);
      if (found === "unreadable" || found === "none") return found;
      const runs = await listRuns({ stats, signal });
      for (let run = 0; run < runs.keys.length; run++)
        if (countRows(found, runs.firstRows[run]!, runs.firstRows[run + 1]!) > 0)
          keys.add(runs.keys[run]!);
    };
    const groups = listing.groups.filter(
      ({ firstMs, lastMs }) => lastMs >= listing.firstMs && firstMs <= listing.lastMs,
    );
    // After a failure all chunks are listed, and the scan deals with the index.
    const results = await mapConcurrent(groups, CONCURRENT_SEARCHES, (group) =>
      addKeys(group).catch(() => "unreadable"),
    );
    if (!results.includes("unreadable")) listing.matchingKeys = keys;
  }

  /** The newest rows of every chunk must be in the view, and so must the indexes that it counts on. */
  #getListing(): Listing {
    const { buffer, extensions } = this.#lines;
    if (this.#listing?.lastBuffer !== buffer || this.#listing.extensions !== extensions)
      this.#listing = new Listing(this.#lines, this.#select, this.#usesIndex, this.#clock);
    return this.#listing;
  }
}

class Listing {
  readonly lastBuffer: RowBuffer;
  readonly extensions: number;
  /** If set, the indexed rows of other chunks cannot match the query. */
  matchingKeys: ReadonlySet<number> | undefined;
  readonly select: Select;
  readonly groups: readonly IndexedGroup[];
  readonly firstMs: number;
  readonly lastMs: number;
  readonly #clock: Clock;
  readonly #lines: RecentLines;
  readonly #view: ViewDeps;
  /** The numbers of the parts and buffers that have no index, ascending. */
  readonly #textParts: readonly number[];
  #pending: PendingRequest[] = [];

  constructor(lines: RecentLines, select: Select, usesIndex: boolean, clock: Clock) {
    this.#lines = lines;
    this.lastBuffer = lines.buffer;
    this.extensions = lines.extensions;
    const { tenant, signal } = select;
    this.select = select;
    this.firstMs = nsToMsCeil(select.from);
    this.lastMs = nsToMsCeil(select.through - 1n);
    this.#clock = clock;
    this.#view = lines.openView(tenant, usesIndex, signal);
    const { parts, buffers, indexed } = this.#view;
    this.groups = [...indexed].flatMap(({ index }) => index!.groups.get(tenant) ?? []);
    const unindexed = [...parts.filter((part) => !indexed.has(part)), ...buffers];
    this.#textParts = unindexed.map(({ number }) => number);
  }

  isText(part: number): boolean {
    const parts = this.#textParts;
    return parts[lowerBound(parts, part, 0, parts.length)] === part;
  }

  /** Counts the parts and buffers that may have rows of a chunk which the indexes lack. */
  countTextParts({ firstPart, lastPart, firstIndexedPart }: PlannedChunk): number {
    let count = Math.max(0, Math.min(firstIndexedPart, lastPart + 1) - firstPart);
    const first = Math.max(firstPart, firstIndexedPart);
    const parts = this.#textParts;
    count += lowerBound(parts, lastPart + 1, 0, parts.length);
    count -= lowerBound(parts, Math.min(first, lastPart + 1), 0, parts.length);
    return count;
  }

  async open(request: RowRequest, needed: SpanBounds | undefined): Promise<BlockHandle[]> {
    const blocks = await this.#read(clipRequest(request, needed));
    return blocks.map((block) => ({
      ...createInMemoryHandle(block, this.select),
      isDecoded: true,
    }));
  }

  async getData(request: RowRequest, needed: SpanBounds | undefined): Promise<SpanData> {
    return { kind: "held", blocks: await this.#read(clipRequest(request, needed)) };
  }

  #read(request: RowRequest): Promise<InMemoryBlock[]> {
    return new Promise((resolve, reject) => {
      if (this.#pending.push({ request, resolve, reject }) === 1) void this.#readPending();
    });
  }

  async #readPending(): Promise<void> {
    // The other requests of the same task or prefetch are made before this continues.
    await undefined;
    const batch = this.#pending;
    this.#pending = [];
    try {
      await this.#lines.settle();
      const pacer = new Pacer(this.#clock, this.select.signal);
      const requests = batch.map(({ request }) => request);
      const found = await readRows(this.#view, requests, pacer);
      for (const [index, { resolve }] of batch.entries()) resolve(found[index]!);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }
}

function clipRequest(request: RowRequest, needed: SpanBounds | undefined): RowRequest {
  if (needed === undefined || request.text === undefined) return request;
  const minTime = maxBigInt(request.text.minTime, needed.minTime);
  const maxTime = minBigInt(request.text.maxTime, needed.maxTime);
  const text = minTime <= maxTime ? { ...request.text, minTime, maxTime } : undefined;
  const rangeBytes = request.chunk.estimateBytes(nsToMsCeil(minTime), nsToMsCeil(maxTime));
  return { ...request, text, expectedBytes: Math.min(request.expectedBytes, rangeBytes) };
}

/** Returns the fraction of the tenant's frames that may have rows of the streams, or 1 for many. */
function measureFrameFraction(
  { parts }: RecentLines,
  { tenant }: Select,
  streams: SelectedStreams,
): number {
  if (streams.length > MAX_NARROW_CHUNKS || !FAST_PATHS.narrowSelections.isEnabled) return 1;
  const keys = Float64Array.from(streams.flatMap(({ chunks }) => chunks.map(({ key }) => key)));
  keys.sort();
  let selected = 0;
  let all = 0;
  for (const part of parts) {
    const { firstFrame = 0, endFrame = 0 } = part.directory.tenants.get(tenant) ?? {};
    all += endFrame - firstFrame;
    findFrames(part, tenant, keys, () => selected++);
  }
  return all === 0 ? 1 : selected / all;
}

/**
 * The rows of a chunk up to its newest at the time of the listing. It implements `MemoryIndex` itself
 * to save an object, because one query may list 100,000 chunks.
 */
class ChunkSpan implements MemorySpan, MemoryIndex {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly storedAs: ChunkRef | undefined;
  readonly lineBytes: number;
  readonly rows: number;
  readonly lateAppends: number;
  readonly #firstIndexedPart: number;
  /** An estimate of the rows that the indexes lack, and a time that none of them is before. */
  readonly #textBytes: number;
  readonly #textFirstMs: number;
  readonly #chunk: PlannedChunk;
  readonly #listing: Listing;
  #isSelectionReserved = false;

  constructor(chunk: PlannedChunk, listing: Listing, textBytes: number, textFirstMs: number) {
    chunk.history ??= { lateAppends: 0, maxLateMs: 0, storedAs: chunk.storedAs };
    this.minTime = chunk.minTime;
    this.maxTime = chunk.maxTime;
    this.storedAs = chunk.storedAs;
    this.lineBytes = chunk.bytes;
    this.rows = chunk.rows;
    this.lateAppends = chunk.history.lateAppends;
    this.#firstIndexedPart = chunk.firstIndexedPart;
    this.#textBytes = textBytes;
    this.#textFirstMs = textFirstMs;
    this.#chunk = chunk;
    this.#listing = listing;
  }

  // These are getters, so that they take no room in each span, and a copy does not keep them.
  get kind(): "memory" {
    return "memory";
  }

  get bytes(): number {
    return this.#chunk.estimateBytes(this.#listing.firstMs, this.#listing.lastMs);
  }

  get history(): ChunkHistory {
    return this.#chunk.history!;
  }

  get indexed(): MemoryIndex {
    return this;
  }

  get groups(): readonly IndexedGroup[] {
    return this.#listing.groups;
  }

  get key(): number {
    return this.#chunk.key;
  }

  get firstPart(): number {
    return Math.max(this.#chunk.firstPart, this.#firstIndexedPart);
  }

  get lastPart(): number {
    return this.#chunk.lastPart;
  }

  open(needed?: SpanBounds): Promise<BlockHandle[]> {
    return this.#listing.open(this.#requestAll(), needed);
  }

  data(needed?: SpanBounds): Promise<SpanData> {
    return this.#listing.getData(this.#requestAll(), needed);
  }

  select({ runs, bounds, textRange, textGroups }: MemorySelection): MemorySpan | undefined {
    const chunk = this.#chunk;
    const listing = this.#listing;
    const hasText = textRange !== undefined && (this.#textBytes > 0 || textGroups !== undefined);
    const text = hasText ? this.#clip(textRange, textGroups) : undefined;
    if (runs.length === 0 && text === undefined) return undefined;
    if (!this.#isSelectionReserved) listing.select.memory?.reserve(SELECTION_BYTES);
    this.#isSelectionReserved = true;
    let selectedRows = 0;
    for (const { run, rows } of runs) selectedRows += rows === "all" ? run.rows : rows.length;
    let lineBytes = Math.ceil((chunk.bytes * selectedRows) / chunk.rows);
    let { minTime, maxTime } = this;
    if (bounds !== undefined) {
      minTime = maxBigInt(minTime, startOfMs(bounds.firstMs));
      maxTime = minBigInt(maxTime, msToNs(bounds.lastMs));
    }
    if (text !== undefined) {
      const rangeBytes = chunk.estimateBytes(nsToMsCeil(text.minTime), nsToMsCeil(text.maxTime));
      lineBytes += Math.min(rangeBytes, textGroups ? chunk.bytes : this.#textBytes);
      minTime = runs.length === 0 ? text.minTime : minBigInt(minTime, text.minTime);
      maxTime = runs.length === 0 ? text.maxTime : maxBigInt(maxTime, text.maxTime);
    }
    const request = { chunk, text, selected: runs, expectedBytes: lineBytes };
    return {
      kind: "memory",
      minTime,
      maxTime,
      bytes: lineBytes,
      lineBytes,
      isSparse: lineBytes <= MAX_SPARSE_FRACTION * chunk.bytes && text === undefined,
      open: (needed) => listing.open(request, needed),
      data: (needed) => listing.getData(request, needed),
    };
  }

  #requestAll(): RowRequest {
    const { from, through } = this.#listing.select;
    const minTime = maxBigInt(this.minTime, from);
    const maxTime = minBigInt(this.maxTime, through - 1n);
    const text = { minTime, maxTime, firstIndexedPart: Number.POSITIVE_INFINITY };
    return { chunk: this.#chunk, text, expectedBytes: this.bytes };
  }

  #clip(
    { low, high }: NonNullable<MemorySelection["textRange"]>,
    groups: MemorySelection["textGroups"],
  ): RowRequest["text"] {
    const isRecent = groups === undefined && this.#textFirstMs > this.#chunk.firstMs;
    const minTime = maxBigInt(isRecent ? startOfMs(this.#textFirstMs) : this.minTime, low);
    const maxTime = minBigInt(this.maxTime, high);
    const firstIndexedPart = this.#firstIndexedPart;
    return minTime <= maxTime ? { minTime, maxTime, firstIndexedPart, groups } : undefined;
  }
}
