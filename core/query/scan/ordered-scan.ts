/**
 * Reads the spans of all sources as one run of blocks in time order, each entry once. What comes next
 * is fetched ahead within a bound of bytes; blocks are decoded only when their turn comes, so a query
 * that has its limit stops before most of the work.
 */
import { encodePlain } from "../../bytes/plain-data.ts";
import { uniteCopies } from "../../chunk/copies.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { neededPairsOf } from "../../logql/stages/needed-pairs.ts";
import { type Needles, needlesOf } from "../../logql/stages/needles.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { addWarning, newScanStats } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogSource, Span, StreamSpans } from "../../ports/log-source.ts";
import { PART_BYTES, type PartWorkers } from "../exchange/tasks.ts";
import { drops, FilterAhead } from "../filter-ahead.ts";
import { Heap } from "../operators/heap.ts";
import { rowTestOf } from "../row-test.ts";
import type { Scanner, ScanRequest } from "../scanner.ts";
import { FETCH_BOUNDS, FetchAhead, type FetchBounds } from "./prefetch.ts";
import {
  addPending,
  byAge,
  byLow,
  bytesAtStart,
  joinStreams,
  lowOf,
  lowOfBlock,
  mustJoin,
  type OrderedHandle,
  type StreamProgress,
  takeUpTo,
} from "./scan-order.ts";

/** Of a source only its lines. */
export type LineSource = Pick<LogSource, "streams">;

export interface ScannerOptions {
  readonly fetch?: FetchBounds | undefined;
  readonly workers?: PartWorkers | undefined;
  /** Bytes of lines that a part has. */
  readonly partBytes?: number | undefined;
  /** With it sources are told which lines are of no use. */
  readonly search?: ByteSearch | undefined;
  /** With it others have their turn while very many streams are put in order, and a needle has a head start. */
  readonly clock?: Clock | undefined;
}

export class SourceScanner implements Scanner {
  readonly #tenant: Tenant;
  readonly #sources: readonly LineSource[];
  readonly #bounds: FetchBounds;
  readonly #search: ByteSearch | undefined;
  readonly #clock: Clock | undefined;
  readonly #parts: { workers: PartWorkers; partBytes: number } | undefined;

  /**
   * Sources in the order in which data moves: an ingester before the store that it flushes to. The
   * other way round, a chunk that moves between the two looks would be seen in neither. Workers, where there
   * are some, read ahead for whoever drops most lines.
   */
  constructor(
    tenant: Tenant,
    sources: readonly LineSource[],
    { fetch = FETCH_BOUNDS, workers, partBytes = PART_BYTES, search, clock }: ScannerOptions = {},
  ) {
    this.#tenant = tenant;
    this.#sources = sources;
    this.#bounds = fetch;
    this.#search = search;
    this.#clock = clock;
    this.#parts = workers && { workers, partBytes };
  }

  async *scan(request: ScanRequest): AsyncIterable<StreamBlock> {
    const left = new AbortController();
    const signals = request.signal === undefined ? [] : [request.signal];
    const signal = AbortSignal.any([...signals, left.signal]);
    const needles = needlesOf(request.reader?.stages ?? []);
    const endHeadStart =
      needles.length > 0 ? this.#clock?.headStart?.([...signals, signal]) : undefined;
    try {
      yield* this.#scan({ ...request, signal }, needles);
    } finally {
      endHeadStart?.();
      // Who has enough lines is not interested in what was fetched ahead.
      left.abort();
    }
  }

  #filterAhead({
    reader,
    stats = newScanStats(),
    ...window
  }: ScanRequest): FilterAhead | undefined {
    if (this.#parts === undefined || reader === undefined || !drops(reader)) return undefined;
    return new FilterAhead({ ...window, log: reader, stats }, this.#parts);
  }

  async *#scan(request: ScanRequest, needles: readonly Needles[]): AsyncGenerator<StreamBlock> {
    const filtering = this.#filterAhead(request);
    const stages = request.reader?.stages ?? [];
    const test = this.#search && rowTestOf(stages, this.#search);
    const pairs = neededPairsOf(stages);
    const { reader } = request;
    const encodedReader = reader && drops(reader) ? () => encodePlain(reader) : undefined;
    const answers = [];
    for (const source of this.#sources) {
      const found = await source.streams({
        tenant: this.#tenant,
        ...request,
        needles,
        pairs,
        test,
        encodedReader,
      });
      answers.push(
        filtering === undefined ? found : found.map((one) => filteredAhead(one, filtering)),
      );
    }
    const pacer = this.#clock && new Pacer(this.#clock, request.signal);
    const streams = await joinStreams(answers, request, pacer);
    await pacer?.step();
    const spans = streams.flatMap((progress) => progress.spans).sort(byLow);
    const keepsAll = reader !== undefined && !drops(reader);
    const ahead = new FetchAhead(
      spans.map(({ span }) => span),
      keepsAll ? { ...this.#bounds, sureBytes: bytesAtStart(spans, request) } : this.#bounds,
      request.memory,
    );

    const heap = new Heap<[low: bigint, progress: StreamProgress]>((a, b) => a[0] < b[0]);
    for (const progress of streams) heap.push([progress.spans[0]!.low, progress]);
    await pacer?.step();
    for (let top = heap.pop(); top !== undefined; top = heap.pop()) {
      request.signal?.throwIfAborted();
      const progress = top[1];
      const { ready } = progress;
      const first = progress.pending[0];
      const unopened = progress.spans[progress.next];
      if (ready !== undefined) {
        progress.ready = undefined;
        yield { stream: progress.stream, block: ready.block };
      } else if (unopened !== undefined && (first === undefined || unopened.low <= first.low)) {
        await openNext(progress, ahead, request);
      } else if (first !== undefined) {
        const block = await readGroup(progress, await takeGroup(progress, ahead, request), request);
        const low = block === undefined ? top[0] : lowOfBlock(block, request);
        const next = heap.peek();
        // Of a block that begins later than it seemed the turn comes later.
        if (block !== undefined && low > top[0] && next !== undefined && next[0] < low)
          progress.ready = { block, low };
        else if (block !== undefined) yield { stream: progress.stream, block };
      }
      const low = lowOf(progress);
      if (low !== undefined) heap.push([low, progress]);
    }
  }
}

function filteredAhead({ stream, spans }: StreamSpans, filtering: FilterAhead): StreamSpans {
  return { stream, spans: spans.map((span) => filtering.of(span, stream)) };
}

async function openNext(
  progress: StreamProgress,
  ahead: FetchAhead,
  request: ScanRequest,
): Promise<void> {
  const next = progress.spans[progress.next++]!;
  addPending(progress, next, await ahead.take(next.span), request);
}

/** The first pending block with all that overlaps it, whether open by now or not. */
async function takeGroup(
  progress: StreamProgress,
  ahead: FetchAhead,
  request: ScanRequest,
): Promise<OrderedHandle[]> {
  const group = [progress.pending.shift()!];
  const spans = new Set<Span>([group[0]!.span]);
  const { high } = group[0]!;
  for (;;) {
    const unopened = progress.spans[progress.next];
    if (unopened !== undefined && unopened.low <= high) {
      await openNext(progress, ahead, request);
      continue;
    }
    if (!mustJoin(high, spans, progress.pending)) return group;
    const next = progress.pending.shift()!;
    group.push(next);
    spans.add(next.span);
  }
}

/** Up to the end of its first block: those of replicas overlap in a chain as long as the stream. */
async function readGroup(
  progress: StreamProgress,
  group: readonly OrderedHandle[],
  request: ScanRequest,
): Promise<Block | undefined> {
  const { stats } = request;
  const blocks: Block[] = [];
  const ages: number[] = [];
  for (const member of group.toSorted(byAge)) {
    try {
      const reading = member.handle.read();
      const block = reading instanceof Promise ? await reading : reading;
      const taken = takeUpTo(progress, { block, of: member }, group[0]!.high, request);
      // Delete requests may have taken all rows.
      if (taken.rows === 0) continue;
      blocks.push(taken);
      ages.push(member.age);
    } catch (error) {
      // A damaged block costs its own lines, not the query: the answer names it.
      if (!(error instanceof Corrupt)) throw error;
      if (stats !== undefined) addWarning(stats, error.message);
    }
  }
  if (blocks.length <= 1) return blocks[0];
  const { block, duplicates } = uniteCopies(blocks, ages);
  if (stats !== undefined) stats.duplicates += duplicates;
  return block;
}
