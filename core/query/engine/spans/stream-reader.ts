/**
 * Opens the spans (time ranges, such as chunks) of a stream and decodes their blocks, for
 * ordered-scan.ts. Overlapping blocks are merged and deduplicated. An open span is charged to the
 * query's memory until its last block has been read.
 */
import { minBigInt } from "../../../model/bigints.ts";
import type { Block } from "../../../model/block.ts";
import { Corrupt } from "../../../model/errors.ts";
import type { BlockHandle, Span } from "../../../ports/log-source.ts";
import { mergeReplicas } from "../../../storage/chunk/replicas.ts";
import { compactSymbols } from "../../../storage/chunk/sort.ts";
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

/**
 * If the overlapping chunks of one stream take more than this fraction of the memory for queries,
 * they are unloaded as they are opened.
 */
const MAX_STREAM_FRACTION = 1 / 4;

/** Whether the stream's next unopened span starts no later than its next pending block. */
export function mustOpenNext({ spans, next, pending }: StreamProgress): boolean {
  const unopened = spans[next];
  return unopened !== undefined && (pending.length === 0 || unopened.low <= pending[0]!.low);
}

export class StreamReader {
  /** The memory that the open spans and partly merged blocks of all streams take. */
  #openBytes = 0;
  readonly #maxOpenBytes: number;
  readonly #window: ScanWindow;
  readonly #prefetcher: Prefetcher;
  readonly #context: ScanContext;
  readonly #openSpans = new Map<Span, OpenSpan>();
  /** The spans whose blocks were still encoded when they were opened. */
  readonly #encodedSpans = new WeakSet<Span>();
  /** The memory of the blocks that each stream has decoded for a merge. */
  readonly #mergeBytes = new Map<StreamProgress, number>();

  constructor(
    window: ScanWindow,
    prefetcher: Prefetcher,
    context: ScanContext,
    maxOpenBytes: number,
  ) {
    this.#maxOpenBytes = maxOpenBytes;
    this.#window = window;
    this.#prefetcher = prefetcher;
    this.#context = context;
  }

  /** Whether the open spans take so much memory that the scan should free some. */
  get isFull(): boolean {
    return this.#openBytes > this.#maxOpenBytes;
  }

  /** Opens the stream's next span. Throws MemoryExhausted if it does not fit. */
  async openNext(progress: StreamProgress): Promise<void> {
    const next = progress.spans[progress.next++]!;
    const { span, unwrapped = span } = next;
    const handles = await this.#prefetcher.take(span);
    const pendingBefore = progress.pending.length;
    addPending(progress, next, handles, this.#window);
    if (progress.pending.length === pendingBefore) return;
    const symbolBytes = handles.reduce((max, handle) => Math.max(max, handle.symbolBytes ?? 0), 0);
    const bytes = SPAN_OVERHEAD_BYTES + symbolBytes + openSpanBytes(span, handles);
    this.#context.memory.reserve(bytes);
    this.#openBytes += bytes;
    // Only a stored chunk whose blocks are still encoded can be unloaded and fetched again.
    const canRefetch = span.kind === "stored" && !handles[0]!.isDecoded;
    this.#openSpans.set(span, { bytes, source: canRefetch ? unwrapped : undefined });
    if (!handles[0]!.isDecoded) this.#encodedSpans.add(span);
    if (pendingBefore > 0 && this.#isTooLarge(progress)) this.unload(progress);
  }

  /** Decodes the stream's first pending block. Returns undefined if it has no readable rows. */
  async readNext(progress: StreamProgress): Promise<Block | undefined> {
    const { group, high } = await this.#takeGroup(progress);
    const isMerging = group.length > 1 || this.#mergeBytes.has(progress);
    if (isMerging) this.#chargeMerge(progress, group);
    const block = await this.#readGroup(progress, group, high);
    if (isMerging) this.#chargeMerge(progress);
    for (const { span } of group)
      if (!progress.pending.some((other) => other.span === span)) this.#release(span);
    return block;
  }

  /** Skips the rest of the stream. */
  discard(progress: StreamProgress): void {
    for (const { span } of progress.pending.splice(0)) this.#release(span);
    this.#chargeMerge(progress);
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
    this.#context.memory.release(this.#openBytes);
  }

  #isTooLarge(progress: StreamProgress): boolean {
    const maxBytes = MAX_STREAM_FRACTION * this.#context.memory.limitBytes;
    if (this.#openBytes <= maxBytes) return false;
    let bytes = this.#mergeBytes.get(progress) ?? 0;
    for (const span of new Set(progress.pending.map(({ span }) => span)))
      bytes += this.#openSpans.get(span)?.bytes ?? 0;
    return bytes > maxBytes;
  }

  /**
   * Charges the query for the blocks that are about to be merged, and for those of which an earlier
   * merge took only a part. That replaces the stream's previous charge.
   */
  #chargeMerge(progress: StreamProgress, group: readonly OrderedHandle[] = []): void {
    const bytes = [...group, ...progress.pending.filter(({ handle }) => handle.isDecoded)]
      .filter(({ span }) => this.#encodedSpans.has(span))
      .reduce((sum, { handle }) => sum + handle.bytes, 0);
    const addedBytes = bytes - (this.#mergeBytes.get(progress) ?? 0);
    if (addedBytes > 0) this.#context.memory.reserve(addedBytes);
    else this.#context.memory.release(-addedBytes);
    this.#openBytes += addedBytes;
    if (bytes > 0) this.#mergeBytes.set(progress, bytes);
    else this.#mergeBytes.delete(progress);
  }

  #release(span: Span): void {
    const bytes = this.#openSpans.get(span)?.bytes ?? 0;
    this.#openSpans.delete(span);
    this.#openBytes -= bytes;
    this.#context.memory.release(bytes);
  }

  /**
   * Removes and returns the first pending block and the blocks that overlap it, opening further
   * spans as needed. The group reaches only to `high`, where the first of its blocks ends. Otherwise
   * one sparse block, or a chain of overlaps between replicas, could draw in the whole stream.
   */
  async #takeGroup(progress: StreamProgress): Promise<{ group: OrderedHandle[]; high: bigint }> {
    const { pending } = progress;
    let high = findFirstEnd(pending);
    while (progress.next < progress.spans.length && progress.spans[progress.next]!.low <= high) {
      await this.openNext(progress);
      high = findFirstEnd(pending);
    }
    const group = [pending.shift()!];
    const spans = new Set<Span>([group[0]!.span]);
    while (mustMerge(high, spans, pending)) {
      const next = pending.shift()!;
      group.push(next);
      spans.add(next.span);
    }
    return { group, high };
  }

  /** Merges and deduplicates overlapping blocks up to `high`. Their later rows stay pending. */
  async #readGroup(progress: StreamProgress, group: readonly OrderedHandle[], high: bigint) {
    const { stats } = this.#context;
    const blocks: Block[] = [];
    const ages: number[] = [];
    for (const source of group.toSorted(byAge)) {
      const block = await this.#readBlock(source);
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

  /**
   * Decodes a block. If its chunk has been freed or is about to be, the block must not keep a large
   * table of metadata strings alive, so it gets only the strings that it uses.
   */
  async #readBlock({ handle, span }: OrderedHandle): Promise<Block | undefined> {
    const block = await readBlockOrWarn(handle, this.#context.stats);
    if (block === undefined || (handle.symbolBytes ?? 0) <= handle.bytes) return block;
    return this.isFull || !this.#openSpans.has(span) ? compactSymbols(block) : block;
  }
}

/** Returns the lowest position at which one of the blocks ends. They must be sorted by `low`. */
function findFirstEnd(blocks: readonly OrderedHandle[]): bigint {
  let end = blocks[0]!.high;
  for (let index = 1; index < blocks.length && blocks[index]!.low < end; index++)
    end = minBigInt(end, blocks[index]!.high);
  return end;
}

/** Returns a handle for a span's block that does not keep the span's data in memory. */
function refetchingHandle(
  span: Span,
  index: number,
  { minTime, maxTime, rows, bytes, symbolBytes }: BlockHandle,
): BlockHandle {
  const read = async () => {
    const handle = (await span.open())[index];
    if (handle === undefined) throw new Corrupt("a chunk became unreadable during the query");
    return await handle.read();
  };
  return { minTime, maxTime, rows, bytes, symbolBytes, read };
}
