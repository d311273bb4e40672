/**
 * Reads spans (time ranges of one stream, such as chunks) as a single deduplicated sequence of
 * blocks in time order. `low` and `high` are the positions where the scan enters and leaves a span
 * or block: timestamps, negated in a backward scan.
 *
 * Spans are processed in growing batches called waves. Within a wave, a heap picks the stream with
 * the lowest next position, and that stream either opens its next span or decodes its next block.
 * Prefetching is bounded and blocks are decoded only when needed, so a query that reaches its limit
 * early skips most of the work.
 */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Block, StreamBlock, StreamId } from "../../../model/block.ts";
import type { ScanStats } from "../../../model/stats.ts";
import type { Span } from "../../../ports/log-source.ts";
import { mergeReplicas } from "../../../storage/chunk/replicas.ts";
import { readOrWarn } from "../../../storage/store/open-span.ts";
import { Heap } from "../operators/heap.ts";
import type { ScanContext } from "../runtime/context.ts";
import { FETCH_BOUNDS, type FetchBounds, Prefetcher } from "./prefetch.ts";
import type { SourceSpan } from "./scan-order.ts";
import {
  addPending,
  blockPosition,
  byAge,
  byLow,
  bytesAtStart,
  mustMerge,
  nextPosition,
  type OrderedHandle,
  type OrderedSpan,
  orderSpan,
  type ScanWindow,
  type StreamProgress,
  StreamTable,
  scanBounds,
  takeUpTo,
} from "./scan-order.ts";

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

/**
 * The size of the first wave, in bytes of lines. A wave is looked up in the index at once, but its
 * chunks are still fetched on demand. Each lookup costs round trips, so later waves are larger.
 */
const FIRST_WAVE_BYTES = 4 * 2 ** 30;
const WAVE_GROWTH = 2;

/**
 * Yields the blocks that overlap `window`, ordered by their starting position. Spans are removed
 * from `queue` as the scan proceeds.
 */
export async function* readInOrder(
  queue: SourceSpan[],
  window: ScanWindow,
  context: ScanContext,
  { fetch = FETCH_BOUNDS, endsSoon, narrow, wrap }: OrderedScanOptions = {},
): AsyncGenerator<StreamBlock> {
  const pacer = new Pacer(context.clock, context.signal);
  const table = new StreamTable();
  const prefetched: Span[] = [];
  let prefetch: Prefetcher | undefined;
  for (let bytes = narrow ? FIRST_WAVE_BYTES : Infinity; queue.length > 0; bytes *= WAVE_GROWTH) {
    const inputs = takeWave(queue, bytes, window);
    await narrow?.(inputs);
    await pacer.step();
    const wave = inScanOrder(inputs, window);
    await pacer.step();
    const wrapped = wrap?.(wave);
    wave.forEach((next, index) => {
      const entry = wrapped ? { ...next, span: wrapped[index]! } : next;
      table.get(entry.stream).spans.push(entry);
      prefetched.push(entry.span);
    });
    const bounds = endsSoon ? { ...fetch, requiredBytes: bytesAtStart(wave, window) } : fetch;
    prefetch ??= new Prefetcher(prefetched, bounds, context.memory);
    const horizon = queue[0] && scanBounds(queue[0].span!, window).low;
    yield* readUpTo(horizon, table.streams, { window, prefetch, stats: context.stats, pacer });
  }
}

/**
 * Removes and returns about `bytes` of the earliest spans in scan order. Any spans left in the
 * queue are sorted.
 */
function takeWave(queue: SourceSpan[], bytes: number, window: ScanWindow): SourceSpan[] {
  const countWaveSpans = () => {
    let sum = 0;
    return queue.findIndex(({ span }) => (sum += span!.lineBytes ?? span!.bytes) > bytes) + 1;
  };
  if (bytes === Infinity || countWaveSpans() === 0) return queue.splice(0);
  const keyed = queue
    .splice(0)
    .map((input) => ({ input, bounds: scanBounds(input.span!, window) }));
  for (const { input } of keyed.sort((a, b) => byLow(a.bounds, b.bounds))) queue.push(input);
  return queue.splice(0, countWaveSpans() || queue.length);
}

function inScanOrder(
  inputs: readonly SourceSpan[],
  window: ScanWindow,
): (OrderedSpan & StreamSpan)[] {
  const spans = [];
  for (const input of inputs) {
    const ordered = orderSpan(input, window);
    if (ordered !== undefined) spans.push(Object.assign(ordered, { stream: input.stream }));
  }
  return spans.sort(byLow);
}

interface ReadContext {
  readonly window: ScanWindow;
  readonly prefetch: Prefetcher;
  readonly stats: ScanStats;
  readonly pacer: Pacer;
}

/**
 * Yields the streams' blocks in order. `horizon` is where the next wave begins; reading stops at
 * the first block that reaches it.
 */
async function* readUpTo(
  horizon: bigint | undefined,
  streams: readonly StreamProgress[],
  reader: ReadContext,
): AsyncGenerator<StreamBlock> {
  const heap = new Heap<{ low: bigint; progress: StreamProgress }>((a, b) => a.low < b.low);
  const enqueue = (progress: StreamProgress) => {
    const low = nextPosition(progress);
    if (low !== undefined) heap.push({ low, progress });
  };
  streams.forEach(enqueue);
  for (let top = heap.pop(); top !== undefined; top = heap.pop()) {
    const pause = reader.pacer.step();
    if (pause !== undefined) await pause;
    const { progress } = top;
    const { stream, ready } = progress;
    const first = progress.pending[0];
    const unopened = progress.spans[progress.next];
    if (ready !== undefined) {
      progress.ready = undefined;
      yield { stream, block: ready.block };
    } else if (unopened !== undefined && (first === undefined || unopened.low <= first.low)) {
      await openNext(progress, reader);
    } else if (horizon !== undefined && first!.high >= horizon) {
      return;
    } else {
      const block = await readGroup(progress, await takeGroup(progress, reader), reader);
      // If its first rows were deleted or filtered out, the block starts later than expected and is
      // requeued.
      if (block !== undefined) {
        const low = blockPosition(block, reader.window);
        if (low > top.low) progress.ready = { block, low };
        else yield { stream, block };
      }
    }
    enqueue(progress);
  }
}

async function openNext(
  progress: StreamProgress,
  { prefetch, window }: ReadContext,
): Promise<void> {
  const next = progress.spans[progress.next++]!;
  addPending(progress, next, await prefetch.take(next.span), window);
}

/**
 * Removes and returns the first pending block and all blocks that overlap it, opening further spans
 * as needed.
 */
async function takeGroup(progress: StreamProgress, reader: ReadContext): Promise<OrderedHandle[]> {
  const group = [progress.pending.shift()!];
  const spans = new Set<Span>([group[0]!.span]);
  const { high } = group[0]!;
  while (progress.next < progress.spans.length && progress.spans[progress.next]!.low <= high)
    await openNext(progress, reader);
  while (mustMerge(high, spans, progress.pending)) {
    const next = progress.pending.shift()!;
    group.push(next);
    spans.add(next.span);
  }
  return group;
}

/**
 * Merges and deduplicates overlapping blocks. It stops at the end of the first block, because the
 * overlaps between replicas can form a chain along the whole stream.
 */
async function readGroup(
  progress: StreamProgress,
  group: readonly OrderedHandle[],
  { window, stats }: ReadContext,
): Promise<Block | undefined> {
  const blocks: Block[] = [];
  const ages: number[] = [];
  for (const member of group.toSorted(byAge)) {
    const block = await readOrWarn(member.handle, stats);
    const taken = block && takeUpTo(progress, { block, of: member }, group[0]!.high, window);
    if (taken === undefined || taken.rows === 0) continue;
    blocks.push(taken);
    ages.push(member.age);
  }
  if (blocks.length <= 1) return blocks[0];
  const { block, duplicates } = mergeReplicas(blocks, ages);
  stats.duplicates += duplicates;
  return block;
}
