/**
 * Opens the spans (time ranges, such as chunks) of a stream and decodes their blocks, for
 * ordered-scan.ts. Overlapping blocks are merged and deduplicated. An open span is charged to the
 * query's memory until its last block has been read.
 */
import type { Block } from "../../../model/block.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { BlockHandle, Span } from "../../../ports/log-source.ts";
import { mergeReplicas } from "../../../storage/chunk/replicas.ts";
import { readBlockOrWarn } from "../../../storage/store/open-span.ts";
import type { ScanContext } from "../runtime/context.ts";
import { openSpanBytes, type Prefetcher } from "./prefetch.ts";
import {
  addPending,
  byAge,
  mustMerge,
  type OrderedHandle,
  type ScanWindow,
  type StreamProgress,
  takeUpTo,
} from "./scan-order.ts";

interface OpenSpan {
  readonly bytes: number;
  /** The span from which the same blocks can be fetched again, if there is one. */
  readonly source: Span | undefined;
}

/** The estimated heap size of an open span's handles and block table. */
const SPAN_OVERHEAD_BYTES = 2048;

/** Whether the stream's next unopened span starts no later than its next pending block. */
export function mustOpenNext({ spans, next, pending }: StreamProgress): boolean {
  const unopened = spans[next];
  return unopened !== undefined && (pending.length === 0 || unopened.low <= pending[0]!.low);
}

export class StreamReader {
  /** The memory that the open spans of all streams take. */
  openBytes = 0;
  readonly #window: ScanWindow;
  readonly #prefetcher: Prefetcher;
  readonly #context: ScanContext;
  readonly #openSpans = new Map<Span, OpenSpan>();

  constructor(window: ScanWindow, prefetcher: Prefetcher, context: ScanContext) {
    this.#window = window;
    this.#prefetcher = prefetcher;
    this.#context = context;
  }

  /** Opens the stream's next span. Throws MemoryExhausted if it does not fit. */
  async openNext(progress: StreamProgress): Promise<void> {
    const next = progress.spans[progress.next++]!;
    const { span, unwrapped = span } = next;
    const handles = await this.#prefetcher.take(span);
    const pendingBefore = progress.pending.length;
    addPending(progress, next, handles, this.#window);
    if (progress.pending.length === pendingBefore) return;
    const bytes = SPAN_OVERHEAD_BYTES + openSpanBytes(span, handles);
    this.#context.memory?.reserve(bytes);
    this.openBytes += bytes;
    // Only a stored chunk whose blocks are still encoded can be unloaded and fetched again.
    const canRefetch = span.kind === "stored" && !handles[0]!.isDecoded;
    this.#openSpans.set(span, { bytes, source: canRefetch ? unwrapped : undefined });
  }

  /** Decodes the stream's first pending block. Returns undefined if it has no readable rows. */
  async readNext(progress: StreamProgress): Promise<Block | undefined> {
    const group = await this.#takeGroup(progress);
    const block = await this.#readGroup(progress, group);
    for (const { span } of group)
      if (!progress.pending.some((other) => other.span === span)) this.#release(span);
    return block;
  }

  /** Skips the rest of the stream. */
  discard(progress: StreamProgress): void {
    for (const { span } of progress.pending.splice(0)) this.#release(span);
    progress.next = progress.spans.length;
    progress.ready = undefined;
  }

  /** Frees the stream's open chunks. Each of their remaining blocks then fetches its chunk again. */
  unload({ pending }: StreamProgress): void {
    const unloaded = new Set<Span>();
    pending.forEach((block, position) => {
      const source = this.#openSpans.get(block.span)?.source;
      if (source === undefined || block.handle.isDecoded) return;
      pending[position] = { ...block, handle: refetchingHandle(source, block.index, block.handle) };
      unloaded.add(block.span);
    });
    for (const span of unloaded) this.#release(span);
  }

  close(): void {
    for (const span of this.#openSpans.keys()) this.#release(span);
  }

  #release(span: Span): void {
    const bytes = this.#openSpans.get(span)?.bytes ?? 0;
    this.#openSpans.delete(span);
    this.openBytes -= bytes;
    this.#context.memory?.release(bytes);
  }

  /**
   * Removes and returns the first pending block and all blocks that overlap it, opening further
   * spans as needed.
   */
  async #takeGroup(progress: StreamProgress): Promise<OrderedHandle[]> {
    const group = [progress.pending.shift()!];
    const spans = new Set<Span>([group[0]!.span]);
    const { high } = group[0]!;
    while (progress.next < progress.spans.length && progress.spans[progress.next]!.low <= high)
      await this.openNext(progress);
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
  async #readGroup(progress: StreamProgress, group: readonly OrderedHandle[]) {
    const { stats } = this.#context;
    const { high } = group[0]!;
    const blocks: Block[] = [];
    const ages: number[] = [];
    for (const source of group.toSorted(byAge)) {
      const block = await readBlockOrWarn(source.handle, stats);
      const taken = block && takeUpTo(progress, { block, source }, high, this.#window);
      if (taken === undefined || taken.rows === 0) continue;
      blocks.push(taken);
      ages.push(source.age);
    }
    if (blocks.length <= 1) return blocks[0];
    const { block, duplicates } = mergeReplicas(blocks, ages);
    stats.duplicates += duplicates;
    return block;
  }
}

/** Returns a handle for a span's block that does not keep the span's data in memory. */
function refetchingHandle(
  span: Span,
  index: number,
  { minTime, maxTime, rows, bytes }: BlockHandle,
): BlockHandle {
  const read = async () => {
    const handle = (await span.open())[index];
    if (handle === undefined) throw new Corrupt("a chunk became unreadable during the query");
    return await handle.read();
  };
  return { minTime, maxTime, rows, bytes, read };
}
