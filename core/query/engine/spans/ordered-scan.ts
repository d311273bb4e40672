/**
 * Reads a query's blocks of log lines in time order, without duplicates. The input is a list of
 * spans: time ranges of one stream, such as chunks. Prefetching is bounded and blocks are decoded
 * only when needed, so a query that reaches its limit early skips most of the work.
 *
 * A position is a timestamp, negated in a backward scan. The scan enters a span or block at the
 * position `low`, and leaves it at `high`.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { Heap } from "../../../lib/spill/heap.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import { EMPTY_BLOCK, type StreamId } from "../../../model/block.ts";
import type { Span, StoredSpan } from "../../../ports/log-source.ts";
import type { ScanContext } from "../runtime/context.ts";
import { FETCH_BOUNDS, type FetchBounds, isBeyondPage, Prefetcher } from "./prefetch.ts";
import {
  blockPosition,
  byLow,
  bytesAtStart,
  estimateBytesWithin,
  estimateLineBytes,
  listParts,
  nextPosition,
  type OrderedSpan,
  orderSpan,
  type ScanWindow,
  type SourceSpan,
  type StreamProgress,
  StreamTable,
  scanBounds,
} from "./scan-order.ts";
import { getSliceNumber, groupIntoScanRanges } from "./scan-ranges.ts";
import type { ScannedBlock, ScanRequest } from "./scan-request.ts";
import { mustOpenNext, StreamReader } from "./stream-reader.ts";

export interface StreamSpan {
  readonly stream: StreamId;
  readonly span: Span;
}

/** Replaces each element's `span`, in place, with the part that may contain matching rows. */
export type NarrowSpans = (spans: readonly SourceSpan[]) => Promise<void>;

export interface OrderedScanOptions {
  readonly fetch?: FetchBounds;
  /**
   * Set for a query without filters, which will probably reach its limit within the first spans.
   */
  readonly endsSoon?: boolean;
  readonly narrow?: NarrowSpans;
  /**
   * Wraps the spans that remain after narrowing, for example to filter them on workers. It receives
   * them in scan order.
   */
  readonly wrap?: ((spans: readonly StreamSpan[]) => readonly Span[]) | undefined;
}

type OrderedScanRequest = ScanWindow & Pick<ScanRequest, "byStream" | "cutoff" | "limit">;

/** A span and the stream state through which it will be read. */
interface QueuedSpan {
  readonly progress: StreamProgress;
  readonly ordered: OrderedSpan;
  readonly selectedRows?: number | undefined;
}

/**
 * The size of the first wave, in bytes of lines. A wave is looked up in the index at once, but its
 * chunks are still fetched on demand. Each lookup costs round trips, so later waves are larger.
 */
const FIRST_WAVE_BYTES = 256 << 20;
const WAVE_GROWTH = 4;
const BISECTION_STEPS = 24;
/** The estimated heap size of an unopened span and its scan state. */
const QUEUED_SPAN_BYTES = 512;
/** An ingester has reserved its spans, and most get no scan state, since the index rules them out. */
const LISTED_MEMORY_SPAN_BYTES = 64;
/** Draining starts when open spans take this much memory. It costs no requests, so this is low. */
const DRAIN_BYTES = 8 << 20;
/** Unloading starts when open spans take this fraction of the memory available to queries. */
const UNLOAD_FRACTION = 1 / 4;

/**
 * Yields the blocks that overlap the requested range, ordered by their starting position. Spans are
 * removed from `queue` as the scan proceeds.
 */
export async function* readInOrder(
  queue: SourceSpan[],
  request: OrderedScanRequest,
  context: ScanContext,
  options: OrderedScanOptions = {},
): AsyncGenerator<ScannedBlock> {
  const scan = new OrderedScan(request, context, options);
  try {
    scan.reserveQueue(queue);
    yield* request.byStream ? scan.readByStream(queue.splice(0)) : scan.readByTime(queue);
  } finally {
    scan.close();
  }
}

/**
 * Processes spans in growing batches called waves. Within a wave, a heap picks the stream with the
 * lowest next position, and that stream either opens its next span or decodes its next block.
 *
 * Interleaving streams would keep one chunk of every stream in memory. That is avoided in one of
 * three ways, depending on the request:
 *
 * - With `byStream`, nothing is interleaved.
 * - With a `cutoff`, open chunks are drained: their blocks are yielded early, up to the cutoff.
 * - Otherwise, open chunks that do not fit are unloaded, and fetched again for their next block.
 */
class OrderedScan {
  readonly #request: OrderedScanRequest;
  readonly #options: OrderedScanOptions;
  readonly #pacer: Pacer;
  readonly #listMemory: MemoryReservation;
  readonly #streamTable = new StreamTable();
  /** All queued spans, in the order in which they are prefetched. */
  readonly #fetchOrder: Span[] = [];
  readonly #prefetcher: Prefetcher;
  readonly #reader: StreamReader;
  /** The position where the next wave begins. A block that reaches it must wait for that wave. */
  #nextWaveStart: bigint | undefined;

  constructor(request: OrderedScanRequest, context: ScanContext, options: OrderedScanOptions) {
    const { clock, signal, memory } = context;
    this.#request = request;
    this.#options = options;
    this.#listMemory = memory.child();
    this.#pacer = new Pacer(clock, signal);
    this.#prefetcher = new Prefetcher(this.#fetchOrder, options.fetch ?? FETCH_BOUNDS, memory);
    const unloadBytes = UNLOAD_FRACTION * memory.limitBytes;
    const maxOpenBytes = request.cutoff ? Math.min(DRAIN_BYTES, unloadBytes) : unloadBytes;
    this.#reader = new StreamReader(request, this.#prefetcher, context, maxOpenBytes);
  }

  reserveQueue(queue: readonly SourceSpan[]): void {
    let bytes = 0;
    for (const { span } of queue)
      bytes += span?.kind === "memory" ? LISTED_MEMORY_SPAN_BYTES : QUEUED_SPAN_BYTES;
    this.#listMemory.reserve(bytes);
  }

  async *readByTime(queue: SourceSpan[]): AsyncGenerator<ScannedBlock> {
    const { narrow, endsSoon } = this.#options;
    const request = this.#request;
    // Without `narrow` there are no index lookups, so one wave takes all spans.
    for (let bytes = narrow ? FIRST_WAVE_BYTES : Infinity; queue.length > 0; bytes *= WAVE_GROWTH) {
      const wave = await this.#prepareWave(takeWave(queue, bytes, request));
      this.#enqueue(wave);
      const requiredBytes = estimateRequiredBytes(wave, request, endsSoon);
      if (requiredBytes !== undefined) this.#prefetcher.expectEarlyEnd(requiredBytes);
      this.#nextWaveStart = queue[0] && scanBounds(queue[0].span!, request).low;
      yield* this.#interleave(this.#streamTable.streams);
      if (this.#isComplete()) return;
    }
  }

  /** Reads each group of overlapping spans to its end before it opens the next group. */
  async *readByStream(inputs: readonly SourceSpan[]): AsyncGenerator<ScannedBlock> {
    for (const { progress, ordered } of await this.#prepareWave(inputs))
      progress.spans.push(ordered);
    // Spans from ingesters are fetched in slices, and a slice stays in memory until it is all read.
    const ranges = [...groupIntoScanRanges(this.#streamTable.streams, Infinity)];
    ranges.sort((a, b) => getSliceNumber(a) - getSliceNumber(b));
    const groups = ranges.map(
      ({ stream }, index): StreamProgress => ({ stream, index, spans: [], next: 0, pending: [] }),
    );
    this.#enqueue(
      groups.flatMap((progress, index) =>
        ranges[index]!.spans.map((ordered) => ({ progress, ordered })),
      ),
    );
    for (const group of groups) yield* this.#interleave([group]);
  }

  close(): void {
    this.#prefetcher.close();
    this.#reader.close();
    this.#listMemory.close();
  }

  /** Narrows the spans, and sorts them in the order in which `#interleave` opens them. */
  async #prepareWave(inputs: readonly SourceSpan[]): Promise<QueuedSpan[]> {
    await this.#options.narrow?.(inputs);
    await this.#pacer.step();
    const wave: QueuedSpan[] = [];
    for (const input of inputs) {
      for (const { span, selectedRows } of listParts(input) ?? [input]) {
        const ordered = orderSpan(span, input.age, this.#request);
        if (ordered === undefined) continue;
        if (ordered.span.kind === "memory")
          this.#listMemory.reserve(QUEUED_SPAN_BYTES - LISTED_MEMORY_SPAN_BYTES);
        wave.push({ progress: this.#streamTable.get(input.stream), ordered, selectedRows });
      }
    }
    wave.sort(
      (a, b) => compareBigInts(a.ordered.low, b.ordered.low) || a.progress.index - b.progress.index,
    );
    await this.#pacer.step();
    return wave;
  }

  /** Appends the spans to their streams and to the prefetch order. */
  #enqueue(wave: readonly QueuedSpan[]): void {
    const wrapped = this.#options.wrap?.(
      wave.map(({ progress, ordered }) => ({ stream: progress.stream, span: ordered.span })),
    );
    wave.forEach(({ progress, ordered }, index) => {
      const span = wrapped?.[index] ?? ordered.span;
      // The last chunks of a run from an earlier wave may begin after this span.
      let position = progress.spans.length;
      while (position > progress.next && progress.spans[position - 1]!.low > ordered.low)
        position--;
      const queued = wrapped ? { ...ordered, span, unwrapped: ordered.span } : ordered;
      progress.spans.splice(position, 0, queued);
      this.#fetchOrder.push(span);
    });
  }

  /** Yields the streams' blocks in order, until one reaches the next wave or passes the cutoff. */
  async *#interleave(streams: readonly StreamProgress[]): AsyncGenerator<ScannedBlock> {
    const heap = new Heap<{ low: bigint; progress: StreamProgress }>((a, b) =>
      a.low === b.low ? a.progress.index < b.progress.index : a.low < b.low,
    );
    const schedule = (progress: StreamProgress) => {
      const low = nextPosition(progress);
      if (low !== undefined) heap.push({ low, progress });
    };
    streams.forEach(schedule);
    for (let earliest = heap.pop(); earliest !== undefined; earliest = heap.pop()) {
      const { progress, low } = earliest;
      if (this.#isPastCutoff(low) || this.#awaitsNextWave(progress)) return;
      // The consumer may reach its limit with the rows that it has, once it knows that they are next.
      if (this.#request.limit !== undefined && opensBeyondPage(progress)) {
        const watermark = this.#request.direction === "forward" ? low : -low;
        yield { stream: progress.stream, block: EMPTY_BLOCK, watermark };
      }
      const block = await this.#advance(progress, low);
      if (block !== undefined) yield { stream: progress.stream, block };
      // Free the stream's memory only once it has moved past the scan's position. Until then, it is
      // about to be read again.
      if (this.#shouldFree(progress) && nextPosition(progress) !== low) {
        if (this.#request.cutoff === undefined) this.#reader.unload(progress);
        else yield* this.#drain(progress, low);
        if (this.#awaitsNextWave(progress)) return;
      }
      schedule(progress);
    }
  }

  /**
   * Whether to drain or unload the stream's open spans. Remote spans are always drained: many start
   * at the same position, and the consumer learns only from a block that it needs no more of them.
   */
  #shouldFree({ pending }: StreamProgress): boolean {
    if (this.#reader.isFull) return true;
    if (this.#request.cutoff === undefined || pending.length === 0) return false;
    return pending.every(({ span }) => span.kind === "remote");
  }

  /**
   * Makes one step in a stream: opens its next span or reads its next block. Returns the block if
   * it starts no later than `position`.
   */
  async #advance(progress: StreamProgress, position: bigint) {
    const pause = this.#pacer.step();
    if (pause !== undefined) await pause;
    if (progress.ready === undefined && mustOpenNext(progress)) {
      await this.#reader.openNext(progress);
      return undefined;
    }
    const block = progress.ready?.block ?? (await this.#reader.readNext(progress));
    if (block === undefined) return undefined;
    // If its first rows were deleted or filtered out, the block starts later than expected.
    const low = blockPosition(block, this.#request);
    progress.ready = low > position ? { block, low } : undefined;
    return low > position ? undefined : block;
  }

  /**
   * Frees a stream's open spans by yielding their blocks ahead of their turn, and discarding those
   * past the cutoff. The other streams are still at `scanPosition`.
   */
  async *#drain(progress: StreamProgress, scanPosition: bigint): AsyncGenerator<ScannedBlock> {
    const watermark = this.#request.direction === "forward" ? scanPosition : -scanPosition;
    // Stop at the last block that is open now, since overlapping spans may open one another.
    const end = progress.pending.at(-1)?.high;
    while (end !== undefined) {
      const position = nextPosition(progress);
      if (position === undefined) return;
      if (this.#isPastCutoff(position)) return this.#reader.discard(progress);
      if (position > end || this.#awaitsNextWave(progress)) return;
      const block = await this.#advance(progress, end);
      if (block !== undefined) yield { stream: progress.stream, block, watermark };
    }
  }

  /** Whether the stream's next block may overlap a span of the next wave. */
  #awaitsNextWave(progress: StreamProgress): boolean {
    const next = progress.pending[0];
    if (this.#nextWaveStart === undefined || next === undefined) return false;
    return (
      progress.ready === undefined && !mustOpenNext(progress) && next.high >= this.#nextWaveStart
    );
  }

  /** Whether all unread rows, including those of later waves, are past the cutoff. */
  #isComplete(): boolean {
    const positions = [this.#nextWaveStart, ...this.#streamTable.streams.map(nextPosition)];
    return positions.every((position) => position === undefined || this.#isPastCutoff(position));
  }

  #isPastCutoff(position: bigint): boolean {
    const { cutoff, direction } = this.#request;
    if (cutoff?.time === undefined) return false;
    return position > (direction === "forward" ? cutoff.time : -cutoff.time);
  }
}

function opensBeyondPage(progress: StreamProgress): boolean {
  if (progress.ready !== undefined || !mustOpenNext(progress)) return false;
  return isBeyondPage(progress.spans[progress.next]!.span);
}

/**
 * Removes and returns about `bytes` of the earliest spans in scan order. Any spans left in the
 * queue are sorted.
 */
function takeWave(queue: SourceSpan[], bytes: number, window: ScanWindow): SourceSpan[] {
  // An ingester's chunks share row groups, which each wave would search again.
  const measure = (span: Span) =>
    span.kind === "memory" ? estimateBytesWithin(span, window) : estimateLineBytes(span);
  const totalBytes = queue.reduce((sum, { span }) => sum + measure(span!), 0);
  if (totalBytes <= bytes) return queue.splice(0);
  const keyed = queue
    .splice(0)
    .map((input) => ({ input, bounds: scanBounds(input.span!, window) }));
  for (const { input } of keyed.sort((a, b) => byLow(a.bounds, b.bounds))) queue.push(input);
  let count = 0;
  for (let waveBytes = 0; waveBytes <= bytes && count < queue.length; count++)
    waveBytes += measure(queue[count]!.span!);
  return queue.splice(0, count);
}

/**
 * Estimates the bytes of the spans that the scan opens before it reaches its limit. Returns
 * undefined if it will probably open them all.
 */
function estimateRequiredBytes(
  wave: readonly QueuedSpan[],
  request: OrderedScanRequest,
  acceptsAllRows = false,
): number | undefined {
  if (!acceptsAllRows) return bytesUpToLimit(wave, request, (span) => span.selectedRows ?? 0);
  const spans = wave.map(({ ordered }) => ordered);
  // Lines in memory are of unknown number, and usually reach the limit by themselves.
  if (request.limit === undefined || spans.some(({ span }) => span.kind !== "stored"))
    return bytesAtStart(spans, request);
  const countRows = ({ ordered }: QueuedSpan) => (ordered.span as StoredSpan).chunk.ref.entries;
  if (wave.some((span) => countRows(span) === 0)) return bytesAtStart(spans, request);
  return bytesUpToLimit(wave, request, countRows);
}

/** Assumes that each span has `countRows` matches, spread evenly over its time. */
function bytesUpToLimit(
  wave: readonly QueuedSpan[],
  { limit = Infinity }: OrderedScanRequest,
  countRows: (span: QueuedSpan) => number,
): number | undefined {
  if (wave.reduce((sum, span) => sum + countRows(span), 0) < limit) return undefined;
  const origin = wave[0]!.ordered.low;
  const spans = wave.map((queued) => {
    const { span, low, high } = queued.ordered;
    const rowsPerNs = countRows(queued) / (Number(span.maxTime - span.minTime) + 1);
    const start = Number(low - origin);
    return { start, length: Number(high - low) + 1, rowsPerNs, bytes: span.bytes };
  });
  let early = 0;
  let late = spans.reduce((end, { start, length }) => Math.max(end, start + length), 0);
  for (let step = 0; step < BISECTION_STEPS; step++) {
    const middle = (early + late) / 2;
    let rows = 0;
    for (const { start, length, rowsPerNs } of spans) {
      if (start > middle) break;
      rows += rowsPerNs * Math.min(length, middle - start);
    }
    if (rows < limit) early = middle;
    else late = middle;
  }
  return spans.reduce((sum, { start, bytes }) => sum + (start <= late ? bytes : 0), 0);
}
