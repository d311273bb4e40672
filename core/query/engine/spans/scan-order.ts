/**
 * Types and helpers for ordering the spans (time ranges of one stream, such as chunks) and blocks
 * of a scan.
 *
 * Positions are timestamps in a forward scan and negated timestamps in a backward scan, so the same
 * code handles both directions. `low` is the position where the scan enters a span or block, and
 * `high` is where it leaves.
 */

import { firstRowAt, toLanes } from "../../../lib/bytes/timestamp-lanes.ts";
import { labelsEqual } from "../../../lib/labels/labels.ts";
import { compareBigInts, maxBigInt, minBigInt } from "../../../model/bigints.ts";
import type { Block, StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../../model/time.ts";
import type { IndexedChunk } from "../../../ports/chunk-index.ts";
import type {
  BlockHandle,
  BlockReadOptions,
  Span,
  StreamSpans,
} from "../../../ports/log-source.ts";
import { isFilling } from "../../../ports/log-source.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { sliceRows, trimBlockText } from "../../../storage/chunk/replicas.ts";
import { toBlockHandle } from "../../../storage/store/open-span.ts";

export interface ScanBounds {
  readonly low: bigint;
  readonly high: bigint;
}

/** A span with the scan positions to read. `low` and `high` are both inclusive. */
export interface OrderedSpan extends ScanBounds {
  readonly span: Span;
  /** The original span, if `span` is a wrapper around it. */
  readonly unwrapped?: Span;
  /** The span's rank by arrival, oldest first. It orders entries with equal timestamps. */
  readonly age: number;
  /** The chunk's entry in an index segment, once it has been looked up. */
  readonly chunk?: IndexedChunk | undefined;
}

/** A block of an opened span, with its scan position. */
export interface OrderedHandle extends ScanBounds {
  readonly handle: BlockHandle;
  readonly span: Span;
  /** Whether the blocks of this span overlap each other, and so may contain duplicates. */
  readonly spanHasOverlaps: boolean;
  readonly age: number;
  /** Index among the blocks of the span. */
  readonly index: number;
}

/** The scan state of a stream: unopened spans and pending blocks, both sorted by `low`. */
export interface StreamProgress {
  readonly stream: StreamId;
  /** The stream's number within the scan. It orders streams that are at the same position. */
  readonly index: number;
  readonly spans: OrderedSpan[];
  /** Index of the first span that is not open yet. */
  next: number;
  readonly pending: OrderedHandle[];
  /**
   * A decoded block that waits for its turn. It starts later than expected, because its first rows
   * were damaged, deleted or filtered out.
   */
  ready?: { readonly block: Block; readonly low: bigint } | undefined;
}

/** The time range [from, through) in Unix nanoseconds, and the direction in which to read it. */
export interface ScanWindow {
  readonly from: bigint;
  readonly through: bigint;
  readonly direction: "forward" | "backward";
}

/** A span to be narrowed by the index scan, which updates this object in place. */
export interface ScanTarget {
  readonly stream: StreamId;
  chunk?: IndexedChunk | undefined;
  /** The part of the span that must still be read, or undefined if nothing is left. */
  span?: Span | undefined;
  /** For log queries: the number of rows that the index has selected as likely matches. */
  selectedRows?: number;
  /** If `span` is what is left of a run: the same, chunk by chunk. */
  parts?: readonly RunPart[];
  /** The span clipped to the time range that is needed. A log query has it only if it is resumed. */
  extent?: OrderedSpan | undefined;
  /**
   * For metric queries: the spans that may hold duplicates of this span's entries, or "many" if
   * there are too many to track.
   */
  overlaps?: OrderedSpan[] | "many" | undefined;
}

/** One chunk of a run. */
export interface RunPart {
  readonly span: Span;
  readonly chunk: IndexedChunk;
  readonly selectedRows?: number | undefined;
}

/** Returns the chunks to read instead of a target's span, or undefined if it is not a run. */
export function listParts({ span, parts }: ScanTarget): readonly RunPart[] | undefined {
  if (parts !== undefined || span?.kind !== "stored") return parts;
  return span.split?.().map((part) => ({ span: part, chunk: part.located! }));
}

/** A span as a source returned it. */
export interface SourceSpan extends ScanTarget {
  readonly age: number;
  /** Set if the consumer already has the span's rows before this time. */
  readonly neededFrom?: bigint | undefined;
}

/**
 * Lists the spans of all sources with the oldest data first, which is the reverse of the sources'
 * order. A flushed chunk stays in its ingester's memory for a while; in that case only the
 * in-memory copy is listed. Runs that may overlap lines in memory are split, since copies are
 * recognized chunk by chunk.
 */
export function listSpans(sources: readonly (readonly StreamSpans[])[]): SourceSpan[] {
  let all: SourceSpan[] = [];
  /** By checksum, since printing the key of each chunk would take longer than scanning it. */
  const inMemory = new Map<number, SourceSpan[]>();
  let unstoredFrom: bigint | undefined;
  let hasRuns = false;
  for (const found of sources.toReversed()) {
    for (const { stream, spans } of found) {
      for (const span of spans) {
        if (span.kind === "stored") {
          all.push({ stream, span, age: all.length, chunk: span.located });
          hasRuns ||= span.split !== undefined;
          continue;
        }
        all.push({ stream, span, age: all.length, chunk: undefined });
        if (span.storedAs !== undefined)
          inMemory.getOrInsertComputed(span.storedAs.checksum | 0, () => []).push(all.at(-1)!);
      }
    }
  }
  if (hasRuns) {
    for (const { span } of all) {
      if (span!.kind !== "stored")
        unstoredFrom = minBigInt(unstoredFrom ?? span!.minTime, span!.minTime);
    }
  }
  if (unstoredFrom !== undefined) all = splitRunsFrom(all, unstoredFrom);
  if (inMemory.size === 0) return all;
  return all.filter(({ stream, span }) => {
    if (span?.kind !== "stored") return true;
    const { ref } = span.chunk;
    return !inMemory.get(ref.checksum | 0)?.some((copy) => isStoredAs(copy, stream, ref));
  });
}

function splitRunsFrom(inputs: readonly SourceSpan[], time: bigint): SourceSpan[] {
  const all: SourceSpan[] = [];
  for (const input of inputs) {
    const { stream, chunk, age } = input;
    const parts = chunk !== undefined && chunk.maxTime >= time ? listParts(input) : undefined;
    if (parts === undefined) all.push(input);
    else for (const { span, chunk } of parts) all.push({ stream, span, age, chunk });
  }
  return all;
}

/** Compares the rest of a chunk's key. The checksum already covers the tenant and the labels. */
function isStoredAs({ stream, span }: SourceSpan, other: StreamId, ref: ChunkRef): boolean {
  const { fromMs, throughMs } = (span as Exclude<Span, { kind: "stored" }>).storedAs!;
  const hasSameBounds = fromMs === ref.fromMs && throughMs === ref.throughMs;
  return hasSameBounds && stream.fingerprint === other.fingerprint;
}

/**
 * Holds the scan state of each stream. Streams are identified by their labels, because sources can
 * return the same stream more than once.
 */
export class StreamTable {
  readonly streams: StreamProgress[] = [];
  readonly #byIdentity = new Map<StreamId, StreamProgress>();
  readonly #byFingerprint = new Map<bigint, StreamProgress[]>();

  get(stream: StreamId): StreamProgress {
    let progress = this.#byIdentity.get(stream);
    if (progress !== undefined) return progress;
    const candidates = this.#byFingerprint.get(stream.fingerprint) ?? [];
    progress = candidates.find((other) => labelsEqual(other.stream.labels, stream.labels));
    if (progress === undefined) {
      const index = this.streams.length;
      progress = { stream, index, spans: [], next: 0, pending: [], ready: undefined };
      candidates.push(progress);
      this.#byFingerprint.set(stream.fingerprint, candidates);
      this.streams.push(progress);
    }
    this.#byIdentity.set(stream, progress);
    return progress;
  }
}

/**
 * Adds scan positions to a span. Returns undefined if the span was pruned or lies outside the
 * window.
 */
export function orderSpan(
  span: Span | undefined,
  age: number,
  window: ScanWindow,
): OrderedSpan | undefined {
  return span && overlapsWindow(span, window)
    ? { span, age, ...scanBounds(span, window) }
    : undefined;
}

/** The uncompressed size of a span's lines if it is known, and otherwise the size to fetch. */
export function estimateLineBytes(span: Span): number {
  return span.lineBytes ?? span.bytes;
}

/** Assumes that the span's lines are spread evenly over its time. */
export function estimateBytesWithin(span: Span, range: Pick<ScanWindow, "from" | "through">) {
  const end = span.maxTime + 1n;
  const overlap = Number(minBigInt(end, range.through) - maxBigInt(span.minTime, range.from));
  return (estimateLineBytes(span) * Math.max(0, overlap)) / Number(end - span.minTime);
}

/** Whether each span ends before the next one begins. */
export function areDisjoint(spans: readonly ScanBounds[]): boolean {
  for (let index = 1; index < spans.length; index++)
    if (spans[index - 1]!.high >= spans[index]!.low) return false;
  return true;
}

/** The stream's next scan position; undefined at its end. */
export function nextPosition({ spans, next, pending, ready }: StreamProgress): bigint | undefined {
  // The rest of the stream starts no earlier than this block ends.
  if (ready !== undefined) return ready.low;
  const opened = pending[0]?.low;
  const unopened = spans[next]?.low;
  if (opened === undefined || unopened === undefined) return opened ?? unopened;
  return minBigInt(opened, unopened);
}

/** The scan position at which a non-empty block starts. */
export function blockPosition({ times, rows }: Block, { direction }: ScanWindow): bigint {
  return direction === "forward" ? times[0]! : -times[rows - 1]!;
}

/** Bytes of the spans that cover the start of the scan: any of them may hold its first row. */
export function bytesAtStart(spans: readonly OrderedSpan[], window: ScanWindow): number {
  const start = scanBounds({ minTime: window.from, maxTime: window.through - 1n }, window).low;
  return spans.reduce((sum, { low, span }) => sum + (low <= start ? span.bytes : 0), 0);
}

/** Adds the blocks of an opened span to the stream's pending blocks. */
export function addPending(
  progress: StreamProgress,
  { span, age }: OrderedSpan,
  handles: readonly BlockHandle[],
  window: ScanWindow,
): void {
  // Blocks with equal bounds must follow the scan direction to keep their rows in order.
  const indexed = handles.map((handle, index) => ({ handle, index }));
  if (window.direction === "backward") indexed.reverse();
  const spanHasOverlaps = hasOverlappingBlocks(handles, span);
  for (const { handle, index } of indexed) {
    if (handle.rows === 0 || !overlapsWindow(handle, window)) continue;
    progress.pending.push({
      handle,
      span,
      spanHasOverlaps,
      age,
      index,
      ...scanBounds(handle, window),
    });
  }
  progress.pending.sort(byLow);
}

/**
 * Returns the rows of a decoded block up to the scan position `high`, and puts the remaining rows
 * back among the stream's pending blocks. `source` is the handle from which the block was read.
 */
export function takeUpTo(
  { pending }: StreamProgress,
  { block, source }: { block: Block; source: OrderedHandle },
  high: bigint,
  window: ScanWindow,
): Block {
  if (source.high <= high) return block;
  const isForward = window.direction === "forward";
  const cut = firstRowAt(toLanes(block.times), block.rows, isForward ? high + 1n : -high);
  const early = sliceRows(block, 0, cut);
  const late = sliceRows(block, cut, block.rows);
  const [taken, rest] = isForward ? [early, late] : [late, early];
  if (rest.rows === 0) return block;
  const handle = toBlockHandle(rest);
  if (overlapsWindow(handle, window)) {
    const remainder = { ...source, handle, ...scanBounds(handle, window) };
    const insertAt = pending.findIndex((other) => byLow(remainder, other) <= 0);
    pending.splice(insertAt < 0 ? pending.length : insertAt, 0, remainder);
  }
  return trimBlockText(taken);
}

export function overlapsWindow(
  { minTime, maxTime }: Span | BlockHandle,
  window: Pick<ScanWindow, "from" | "through">,
): boolean {
  return maxTime >= window.from && minTime < window.through;
}

/**
 * Whether a group of blocks that ends at `high` must include the next pending block. It must if a
 * pending block overlaps the group, or starts exactly at `high` and could contain a duplicate.
 * `pending` must be sorted by `low`.
 */
export function mustMerge(
  high: bigint,
  spans: ReadonlySet<Span>,
  pending: readonly OrderedHandle[],
): boolean {
  for (const next of pending) {
    if (next.low !== high) return next.low < high;
    // A touching block of the same span holds no duplicates. Keep looking, because a block of
    // another span may also start at `high`.
    if (next.spanHasOverlaps || spans.size > 1 || !spans.has(next.span)) return true;
  }
  return false;
}

/**
 * Whether any block overlaps the previous one. If an ingester is still appending to the span,
 * sharing one timestamp also counts as overlap.
 */
export function hasOverlappingBlocks(handles: readonly BlockHandle[], span: Span): boolean {
  return handles.some(({ minTime }, index) => {
    const before = handles[index - 1];
    return before !== undefined && minTime < before.maxTime + (isFilling(span) ? 1n : 0n);
  });
}

/** The span clipped to the bounds; empty if it lies outside them. */
export function clipSpan(span: OrderedSpan, bounds: ScanBounds): OrderedSpan[] {
  if (bounds.low <= span.low && bounds.high >= span.high) return [span];
  const low = maxBigInt(bounds.low, span.low);
  const high = minBigInt(bounds.high, span.high);
  return low <= high ? [{ ...span, low, high }] : [];
}

/** Clips a block to the time bounds. Returns an empty array if the block lies outside them. */
export function clipBlock(
  handle: BlockHandle,
  bounds: Pick<Span, "minTime" | "maxTime">,
): BlockHandle[] {
  const minTime = maxBigInt(handle.minTime, bounds.minTime);
  const maxTime = minBigInt(handle.maxTime, bounds.maxTime);
  if (minTime > maxTime) return [];
  if (minTime === handle.minTime && maxTime === handle.maxTime) return [handle];
  const read = async (readOptions?: BlockReadOptions) => {
    const block = await handle.read(readOptions);
    const { first, end } = rowsWithin(block, minTime, maxTime + 1n);
    return sliceRows(block, first, end);
  };
  return [{ ...handle, minTime, maxTime, read }];
}

/**
 * Widens forward-scan bounds to whole milliseconds, the index's resolution. Finer bounds would
 * force a block to be decoded.
 */
export function widenToWholeMs({ low, high }: ScanBounds): ScanBounds {
  return { low: msToNs(nsToMs(low - 1n)) + 1n, high: msToNs(nsToMsCeil(high)) };
}

export function byLow(a: ScanBounds, b: ScanBounds): number {
  return compareBigInts(a.low, b.low) || compareBigInts(a.high, b.high);
}

/** Arrival order, as far as it is known. */
export function byAge(a: OrderedHandle, b: OrderedHandle): number {
  return a.age - b.age || a.index - b.index;
}

/** Converts time bounds to scan positions. Nothing is entered before the start of the window. */
export function scanBounds(
  { minTime, maxTime }: { minTime: bigint; maxTime: bigint },
  { direction, from, through }: ScanWindow,
): ScanBounds {
  if (direction === "forward") return { low: maxBigInt(minTime, from), high: maxTime };
  // `1n - through` is the negation of the window's last timestamp.
  return { low: maxTime < through ? -maxTime : 1n - through, high: -minTime };
}
